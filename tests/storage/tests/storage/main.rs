//! The store and the schema, driven from outside. In their own packages these tests would be optimised with them, which
//! takes longer than it saves.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod backup;
mod data_dir;
mod derive;
mod log;
mod schema_fixtures;
mod state;
mod whole_node;
