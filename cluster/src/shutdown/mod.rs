//! Drain and coordinated shutdown: the application's hooks in phases, and whether a node may stop now.

mod api;
pub(crate) mod hooks;
mod safety;
pub(crate) mod stop;
