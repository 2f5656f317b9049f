//! What one observer makes of the answers to its probes. A pure core: times go in, suspicions come out.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_engine::config::failure_detector::{DetectorMethod, FailureDetectorConfig};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;

const SAMPLES_MAX: usize = 1_000;
/// A late observer waits at most this many intervals longer.
const ALLOWANCE_INTERVALS_MAX: u32 = 8;

pub(super) struct Detector {
    config: FailureDetectorConfig,
    subjects: LiteMap<NodeId, Subject>,
}

struct Subject {
    /// When it last answered, or since when it is watched.
    silent_since: Instant,
    /// `None` until it has answered or is suspected.
    answers: Option<bool>,
    distance: Duration,
    /// More time while this observer is late itself, as in Lifeguard (Dadgar et al., 2018). An answer ends it: the
    /// observer has shown that it can send and receive.
    allowance: Duration,
    /// When it last answered a periodic probe, and the intervals before, in seconds.
    sampled_at: Option<Instant>,
    samples: VecDeque<f64>,
    expected: Duration,
}

impl Detector {
    pub(super) fn new(config: FailureDetectorConfig) -> Self {
        Self { config, subjects: LiteMap::new() }
    }

    /// Watches these nodes, at these distances, and no others.
    pub(super) fn watch(&mut self, now: Instant, subjects: &LiteMap<NodeId, Duration>) {
        self.subjects.retain(|node, _| subjects.contains_key(node));
        let expected = Duration::from_millis(self.config.interval_ms);
        for (&node, &distance) in subjects {
            let new = Subject {
                silent_since: now,
                answers: None,
                distance,
                allowance: Duration::ZERO,
                sampled_at: None,
                samples: VecDeque::new(),
                expected,
            };
            self.subjects.entry(node).or_insert(new).distance = distance;
        }
    }

    pub(super) fn answered(&mut self, now: Instant, node: NodeId, is_periodic: bool) {
        let Some(subject) = self.subjects.get_mut(&node) else { return };
        (subject.silent_since, subject.answers, subject.allowance) = (now, Some(true), Duration::ZERO);
        if is_periodic
            && self.config.method == DetectorMethod::PhiAccrual
            && let Some(before) = subject.sampled_at.replace(now)
        {
            subject.samples.truncate(SAMPLES_MAX - 1);
            subject.samples.push_front((now - before).as_secs_f64());
            subject.expected = expected_by_phi(&subject.samples, &self.config);
        }
    }

    /// The observer's timer was `due`, and has fired `now`. The time between counts as nobody's silence.
    pub(super) fn judge(&mut self, due: Instant, now: Instant) {
        let late = now.saturating_duration_since(due);
        let most = Duration::from_millis(self.config.interval_ms) * ALLOWANCE_INTERVALS_MAX;
        let pause = self.pause();
        for (_, subject) in &mut self.subjects {
            subject.allowance = (subject.allowance / 2).max(late * 2).min(most);
            subject.silent_since = now.min(subject.silent_since + late);
            // A timer is always a little late, which must not postpone the deadline for ever.
            if now + TIMER_PRECISION >= subject.deadline(pause) {
                (subject.answers, subject.sampled_at) = (Some(false), None);
            }
        }
    }

    /// When the next subject is suspected, unless it answers.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let trusted = self.subjects.values().filter(|subject| subject.answers != Some(false));
        trusted.map(|subject| subject.deadline(self.pause())).min()
    }

    /// Whether each subject answers, as far as that is known.
    pub(super) fn links(&self) -> BTreeMap<NodeId, bool> {
        self.subjects.iter().filter_map(|(node, subject)| Some((*node, subject.answers?))).lean_collect()
    }

    fn pause(&self) -> Duration {
        Duration::from_millis(self.config.acceptable_pause_ms)
    }
}

const TIMER_PRECISION: Duration = Duration::from_millis(10);

impl Subject {
    fn deadline(&self, pause: Duration) -> Instant {
        self.silent_since + self.expected + self.distance + self.allowance + pause
    }
}

/// The silence at which phi reaches its threshold, if the intervals are normally distributed.
fn expected_by_phi(samples: &VecDeque<f64>, config: &FailureDetectorConfig) -> Duration {
    let count = samples.len() as f64;
    let mean = samples.iter().sum::<f64>() / count;
    let deviation = (samples.iter().map(|sample| (sample - mean).powi(2)).sum::<f64>() / count).sqrt();
    let deviation_min = Duration::from_millis(config.interval_ms).as_secs_f64() / 10.0;
    // The normal quantile of 10^-phi: Abramowitz and Stegun, 26.2.22.
    let t = (2.0 * config.phi_threshold * std::f64::consts::LN_10).sqrt();
    let quantile = t - (2.307_53 + 0.270_61 * t) / (1.0 + 0.992_29 * t + 0.044_81 * t * t);
    Duration::from_secs_f64(mean + quantile * deviation.max(deviation_min))
}

#[cfg(test)]
mod tests {
    use tabularaft_engine::base::runtime::{self, ms};
    use tabularaft_engine::config::failure_detector::ZoneDistance;

    use super::*;

    /// A detector whose subject has answered at these intervals, and the time of the last answer.
    fn after(config: FailureDetectorConfig, intervals_ms: [u64; 2]) -> (Detector, Instant) {
        let distance = config.distance(Some("b"), Some("a"));
        let (mut detector, mut now) = (Detector::new(config), runtime::now());
        detector.watch(now, &LiteMap::from_iter([(2, distance)]));
        assert!(detector.links().is_empty(), "nothing is known yet");
        for interval in intervals_ms.repeat(600) {
            now += ms(interval);
            detector.answered(now, 2, true);
        }
        (detector, now)
    }

    fn suspected_after_ms(config: FailureDetectorConfig, intervals_ms: [u64; 2]) -> u64 {
        let (mut detector, last) = after(config, intervals_ms);
        let is_suspected = |silence: &u64| {
            detector.judge(last + ms(*silence), last + ms(*silence));
            !detector.links()[&2]
        };
        (0..).step_by(100).find(is_suspected).unwrap()
    }

    /// AK-9
    #[test]
    fn phi_accrual_waits_longer_for_an_irregular_subject_and_a_deadline_does_not() {
        let phi = |phi_threshold| FailureDetectorConfig {
            method: DetectorMethod::PhiAccrual,
            phi_threshold,
            ..Default::default()
        };
        assert_eq!(suspected_after_ms(FailureDetectorConfig::default(), [500, 1_500]), 2_500);
        // The quantiles of 10^-8 and 10^-2 are 5.61 and 2.33.
        assert_eq!(suspected_after_ms(phi(8.0), [1_000, 1_000]), 3_100);
        assert_eq!(suspected_after_ms(phi(8.0), [500, 1_500]), 5_300);
        assert_eq!(suspected_after_ms(phi(2.0), [500, 1_500]), 3_700);
    }

    /// AK-16
    #[test]
    fn a_subject_in_a_distant_zone_gets_more_time() {
        for (other, expected) in [("b", 9_500), ("c", 2_500)] {
            let zone_distances = vec![ZoneDistance { zones: ["a".into(), other.into()], extra_ms: 7_000 }];
            let config = FailureDetectorConfig { zone_distances, ..Default::default() };
            assert_eq!(suspected_after_ms(config, [1_000, 1_000]), expected);
        }
    }

    /// ME-4
    #[test]
    fn an_observer_that_was_stopped_probes_again_before_it_suspects() {
        let (mut detector, last) = after(FailureDetectorConfig::default(), [1_000, 1_000]);
        detector.judge(last + ms(1_000), last + ms(60_000));
        for (at_ms, answers) in [(61_000, true), (62_000, true), (63_000, false)] {
            detector.judge(last + ms(at_ms), last + ms(at_ms));
            assert_eq!(detector.links()[&2], answers, "{at_ms}");
        }
    }

    #[test]
    fn an_answer_ends_the_allowance_of_an_observer_that_was_stopped() {
        let (mut detector, last) = after(FailureDetectorConfig::default(), [1_000, 1_000]);
        detector.judge(last + ms(1_000), last + ms(6_000));
        detector.answered(last + ms(6_001), 2, true);
        assert_eq!(detector.next_deadline(), Some(last + ms(8_501)));
    }
}
