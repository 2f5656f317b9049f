//! Real `store-admin` processes that find each other, watch each other, move and restart.
//!
//! No test here limits a time; `cargo xtask form` does.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod networks;
mod trials;
