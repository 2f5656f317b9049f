//! A simulated Tabularaft [`Cluster`] for your own tests.
//!
#![doc = include_str!("../guide.md")]

mod cluster;
#[doc(hidden)]
pub mod sim;

pub use cluster::Cluster;
