//! Clients that continue through faults, and the check of what they have seen.

mod clients;
mod history;
mod run;

pub(super) use run::{SETTINGS, Traffic};
