//! The five promises of the broker's README, judged from a history whose clients are at rest.

mod counts;
mod excuses;
mod promises;

pub(crate) use counts::Counts;
pub(crate) use promises::judge;
