//! The node's side of the requests of remote tables.

mod answer;
mod changes;
mod reads;
mod writes;

pub(crate) use answer::serve;
pub(super) use answer::{Origin, answer, seen, voters};
pub(super) use changes::WATCH_WAIT;
