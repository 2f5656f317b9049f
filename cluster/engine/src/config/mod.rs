//! The settings of a node, and their sections.

pub mod downing;
pub mod failure_detector;
pub mod membership;
pub mod node;
