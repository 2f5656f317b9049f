//! Clients that continue through faults, and the check of what they have seen.

mod clients;
mod departures;
mod history;
mod ledger;
mod run;

pub(crate) use run::{SETTINGS, Traffic};
