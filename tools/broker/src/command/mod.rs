//! The command line.

mod cli;
mod ctl;
mod demo;

pub use cli::main;
