//! What a node shows to those who watch it: metrics, health and events.

#[cfg(feature = "metrics")]
mod facade;
mod families;
mod health;
mod metrics;
pub(crate) mod observer;
pub(crate) mod reports;
pub(crate) mod shards;

pub use families::{MetricFamily, MetricValue, Series};
pub use health::{Health, HealthCheck};
pub use metrics::{Metrics, PeerMetrics, TableMetrics, WriteCounts};
pub use reports::NodeReport;
pub use tabularaft_engine::base::counters::Histogram;

pub use crate::node::journal::{Event, EventKind};
