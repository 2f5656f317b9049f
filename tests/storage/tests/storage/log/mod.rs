//! The Raft log, driven from outside: what it promises about order, durability, crashes and damage.

mod crashes;
mod damage;
mod faults;
mod fixtures;
mod groups;
mod model;
mod segments;
pub(crate) mod support;
