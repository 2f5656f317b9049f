//! Records as Rust programs have them: their types, the checks of their values, and changes of their structs.

mod bulk;
mod commands;
mod lent;
mod random_definitions;
mod random_operations;
mod reference;
mod rolling;
mod stored;
mod support;
mod versions;
mod wrong_data;
