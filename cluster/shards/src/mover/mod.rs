//! Moves slots. See decision 0045.
//!
//! ```text
//! home: attempt e | target: importing | copy, and follow the changes | source: sealed | the last changes | target: holds them in e
//! then, also after any failure:  target: e is decided | source: gives them up, or unseals | both delete | home: no attempt
//! ```

mod attempt;
mod copy;
mod steps;
mod task;

pub use task::run_mover;
