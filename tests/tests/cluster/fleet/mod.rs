//! Real `store-admin` processes that find each other, watch each other, move and restart.
//!
//! No test here limits a time; `cargo xtask form` does.

mod networks;
mod trials;
