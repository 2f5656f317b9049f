//! The members as the log records them: their status and labels, subscriptions, and the tasks that change them.
//!
//! # Invariants
//!
//! A leader that lacks a needed function gives way to a voter that has the function. No two voters pass the
//! leadership back and forth (`succession.rs`, `needed_functions.rs`; decision 0029).

pub(crate) mod advice_report;
mod api;
pub(crate) mod autopilot;
pub(crate) mod clocks;
pub(crate) mod details;
pub(crate) mod full_volumes;
mod index_memory;
pub(crate) mod leadership;
pub(crate) mod needed_functions;
pub(crate) mod own_status;
pub(crate) mod placement;
pub(crate) mod settings_drift;
pub(crate) mod status_advice;
pub(crate) mod status_details;
pub(crate) mod subscription;
mod succession;
pub(crate) mod upgrade;
