//! The counters of a broker, their typed snapshot, its text for Prometheus, and the log of refusals.

mod counters;
mod incidents;
mod snapshot;

pub(crate) use counters::Counters;
pub(crate) use incidents::{Incident, Incidents, Party};
pub(crate) use snapshot::Snapshot;
