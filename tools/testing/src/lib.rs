//! A simulated Tabularaft [`Cluster`] for your own tests.
//!
//! The guide's chapter on [testing](tabularaft::guide::testing) has examples.

/// The programs of the guide's chapter run. `guide.md` is a symbolic link to that chapter.
#[cfg(doctest)]
#[doc = include_str!("../guide.md")]
struct Guide;

mod cluster;
#[doc(hidden)]
pub mod sim;

pub use cluster::Cluster;
