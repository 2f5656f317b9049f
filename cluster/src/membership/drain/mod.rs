//! Draining a node, and whether a node may stop now.

mod api;
mod planned_stop;
mod safety;
mod unsaved_tables;
