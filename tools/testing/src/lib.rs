//! A simulated Tabularaft [`Cluster`] for your own tests.
//!
//! # The guide's chapter
//!
//! This is the text of `docs/guide/testing.md`. The Tabularaft book renders it with its links; run `cargo xtask book` in a
//! checkout to build the book.
//!
#![cfg_attr(doc, doc = concat!("~~~~~~text\n", include_str!("../guide.md"), "\n~~~~~~"))]

/// The programs of the guide's chapter run. `guide.md` is a symbolic link to that chapter.
#[cfg(doctest)]
#[doc = include_str!("../guide.md")]
struct Guide;

mod cluster;
#[doc(hidden)]
pub mod sim;

pub use cluster::Cluster;
