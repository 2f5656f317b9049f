//! Draining a node, and whether a node may stop now.

mod api;
mod safety;
mod unsaved_tables;
