//! The node's side of the requests of remote tables.

mod answer;
mod changes;
mod reads;
mod tables;
mod writes;

pub(crate) use answer::serve;
pub(super) use answer::{answer, voters};
pub(super) use changes::WATCH_WAIT;

pub(super) use tables::{Origin, seen};
