//! The settings of a node, and their sections.

pub(crate) mod downing;
pub(crate) mod failure_detector;
pub(crate) mod membership;
pub(crate) mod node;
