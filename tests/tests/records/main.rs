//! Records as Rust programs have them: their types, the checks of their values, and changes of their structs.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod bulk;
mod commands;
mod random_definitions;
mod random_operations;
mod reference;
mod rolling;
mod stored;
mod support;
mod versions;
mod wrong_data;
