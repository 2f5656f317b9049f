//! The pages of the manual agree with the code.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod blocks;
mod command_line;
mod configuration;
mod errors;
mod guide;
mod limits;
mod mistakes;
mod printed_blocks;
mod recipes;
mod rows;
mod shell;
mod small_broker;
mod tutorial;
mod under_faults;
