//! The command line.

mod cli;

pub use cli::main;
