//! Who belongs to the cluster: forming, joining, leaving, failure detection, downing, drain and recovery. It imports from `data`
//! and the layers below it.

pub(crate) mod changes;
pub(crate) mod downing;
pub(crate) mod drain;
pub(crate) mod failure_detector;
pub mod formation;
pub mod recover;
pub(crate) mod roster;
pub(crate) mod state;
