//! The counters of a broker, their typed snapshot, and its text for Prometheus.

mod counters;
mod snapshot;

pub(crate) use counters::Counters;
pub(crate) use snapshot::Snapshot;
