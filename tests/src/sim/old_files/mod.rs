//! A cluster grows from one node, and then a node starts on a snapshot from any earlier time: in place of its files, or as a
//! drill on another machine (`trial.rs`). Or a machine returns to a snapshot with its memory (`rollbacks.rs`). The oracle knows
//! only which writes were acknowledged where, and what the nodes hold and say.

#[cfg(test)]
mod rollback_scenarios;
pub(super) mod rollbacks;
#[cfg(test)]
mod scenarios;
mod site;
mod trial;

pub(super) use trial::{BUGS, run_with};
