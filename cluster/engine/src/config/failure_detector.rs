//! The settings of the failure detector.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::base::text::in_range;

const TIME_MS_MAX: u64 = 3_600_000;

/// When this node suspects a member that it watches. Each node may have other values. Times are at most an hour.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FailureDetectorConfig {
    /// How silence is judged. Default `deadline`.
    pub method: DetectorMethod,
    /// The time between two probes of a member. Default 1,000, at least 10.
    pub interval_ms: u64,
    /// How much later than expected an answer may be. Default 1,500, at least `interval_ms`.
    pub acceptable_pause_ms: u64,
    /// For `phi-accrual`: a suspicion is wrong with a probability of 10 to the power of minus this. Default 8, range
    /// 1 to 16.
    pub phi_threshold: f64,
    /// More time for members in other zones. Default: none.
    pub zone_distances: Vec<ZoneDistance>,
}

/// How an observer judges silence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DetectorMethod {
    /// It expects an answer each `interval_ms`.
    Deadline,
    /// It expects what the mean and the deviation of the last 1,000 intervals suggest (Hayashibara et al., 2004).
    PhiAccrual,
}

/// How far two zones are apart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ZoneDistance {
    /// The zones, in any order.
    pub zones: [String; 2],
    /// What is added to `acceptable_pause_ms` between them.
    pub extra_ms: u64,
}

impl Default for FailureDetectorConfig {
    fn default() -> Self {
        Self {
            method: DetectorMethod::Deadline,
            interval_ms: 1_000,
            acceptable_pause_ms: 1_500,
            phi_threshold: 8.0,
            zone_distances: Vec::new(),
        }
    }
}

impl FailureDetectorConfig {
    pub(crate) fn validate(&self) -> Result<(), String> {
        in_range("failure_detector.interval_ms", self.interval_ms, 10, TIME_MS_MAX)?;
        in_range(
            "failure_detector.acceptable_pause_ms",
            self.acceptable_pause_ms,
            self.interval_ms,
            TIME_MS_MAX,
        )?;
        for distance in &self.zone_distances {
            crate::config::membership::check_labels("zone", &distance.zones)?;
            in_range("extra_ms of a zone distance", distance.extra_ms, 0, TIME_MS_MAX)?;
        }
        in_range("failure_detector.phi_threshold", self.phi_threshold, 1.0, 16.0)
    }

    #[doc(hidden)]
    pub fn distance(&self, from: Option<&str>, to: Option<&str>) -> Duration {
        let is_between = |a: &str, b: &str| (from, to) == (Some(a), Some(b));
        let mut distances = self.zone_distances.iter();
        let distance =
            distances.find(|ZoneDistance { zones: [a, b], .. }| is_between(a, b) || is_between(b, a));
        Duration::from_millis(distance.map_or(0, |distance| distance.extra_ms))
    }
}
