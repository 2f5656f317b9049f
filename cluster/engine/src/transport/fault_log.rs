//! Logs repeated faults at their onset, and then once a minute with the number of occurrences.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::base::{logging, runtime};

/// The time between two lines about the same fault.
const REPORT_EVERY: Duration = Duration::from_secs(60);
/// A fault that returns after it was over for this long is a new one. One that returns sooner is the same.
const OVER_FOR: Duration = Duration::from_secs(5);
/// How many faults are tracked separately; further ones are counted together.
const FAULTS_MAX: usize = 256;
/// The subject of those further faults.
const OTHERS: &str = "others";

/// Decides which faults are logged. A fault is a cause, and the subject that it affects: a peer, an address.
#[derive(Debug, Default)]
pub struct FaultLog {
    faults: Mutex<BTreeMap<(String, &'static str), Fault>>,
    /// An upper bound of the faults that are not over: while it is 0, no fault can end.
    under_way: AtomicUsize,
}

#[derive(Debug)]
struct Fault {
    reported_at: Instant,
    /// Occurrences that were not reported yet.
    unreported: u64,
    /// When it was last seen to be over.
    over_at: Option<Instant>,
    /// Whether there was a line about it since then.
    is_reported: bool,
}

/// A fault that is to be logged.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Report {
    /// The subject, or `others` if there are too many.
    pub(crate) subject: String,
    /// How often it has happened since the last line about it.
    pub(crate) times: u64,
}

/// The faults in what one connected peer sends.
#[derive(Debug, Clone)]
pub struct PeerFaults {
    peer: String,
    /// Shared by all connections of a node, so that a peer that reconnects causes no more lines.
    log: Arc<FaultLog>,
}

impl PeerFaults {
    /// `peer`: its name and address, for the log.
    pub fn new(peer: String, log: &Arc<FaultLog>) -> Self {
        Self { peer, log: Arc::clone(log) }
    }

    /// Warns that a message of the peer was dropped, and why.
    pub fn dropped(&self, why: &'static str) {
        if let Some(Report { subject, times }) = self.log.note(&self.peer, why) {
            logging::warn!(peer = subject, why, times, "a message of a peer was dropped");
        }
    }
}

impl FaultLog {
    /// Records an occurrence. A returned report is to be logged.
    pub(crate) fn note(&self, subject: &str, cause: &'static str) -> Option<Report> {
        self.note_at(runtime::now(), subject, cause)
    }

    fn note_at(&self, now: Instant, subject: &str, cause: &'static str) -> Option<Report> {
        let mut faults = self.faults.lock();
        let mut key = (subject.to_owned(), cause);
        if !faults.contains_key(&key) && faults.len() >= FAULTS_MAX {
            let is_recent = |fault: &Fault| now.saturating_duration_since(fault.reported_at) < REPORT_EVERY;
            faults.retain(|_, fault| is_recent(fault));
            self.under_way
                .store(faults.values().filter(|fault| fault.over_at.is_none()).count(), Ordering::Relaxed);
            if faults.len() >= FAULTS_MAX {
                key.0 = OTHERS.to_owned();
            }
        }
        let Some(fault) = faults.get_mut(&key) else {
            let report = Report { subject: key.0.clone(), times: 1 };
            self.under_way.fetch_add(1, Ordering::Relaxed);
            faults.insert(key, Fault { reported_at: now, unreported: 0, over_at: None, is_reported: true });
            return Some(report);
        };
        let over_at = fault.over_at.take();
        self.under_way.fetch_add(usize::from(over_at.is_some()), Ordering::Relaxed);
        let is_new = over_at.is_some_and(|at| now.saturating_duration_since(at) >= OVER_FOR);
        fault.unreported += 1;
        if !is_new && now.saturating_duration_since(fault.reported_at) < REPORT_EVERY {
            return None;
        }
        let report = Report { subject: key.0, times: fault.unreported };
        (fault.reported_at, fault.unreported, fault.is_reported) = (now, 0, true);
        Some(report)
    }

    /// Records that no fault affects the subject at this moment. Returns whether to log that: there was a fault
    /// until now, and it was reported.
    pub(crate) fn over(&self, subject: &str) -> bool {
        self.over_at(runtime::now(), subject)
    }

    fn over_at(&self, now: Instant, subject: &str) -> bool {
        if self.under_way.load(Ordering::Relaxed) == 0 {
            return false;
        }
        let (mut ended, mut was_reported) = (0, false);
        for ((of, _), fault) in self.faults.lock().range_mut((subject.to_owned(), "")..) {
            if of != subject {
                break;
            }
            if fault.over_at.is_none() {
                fault.over_at = Some(now);
                ended += 1;
                was_reported |= std::mem::take(&mut fault.is_reported);
            }
        }
        self.under_way.fetch_sub(ended, Ordering::Relaxed);
        was_reported
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_reported_at_its_onset_and_then_once_a_minute_with_its_number() {
        let (log, began) = (FaultLog::default(), runtime::now());
        let at = |second| began + Duration::from_secs(second);
        let reports = (0..150).filter_map(|second| log.note_at(at(second), "n2", "unreachable"));
        let times: Vec<u64> = reports.map(|report| report.times).collect();
        assert_eq!(times, [1, 60, 60]);
        assert!(log.note_at(at(150), "n3", "unreachable").is_some(), "another subject");
        assert!(log.note_at(at(150), "n2", "refused").is_some(), "another cause");
    }

    #[test]
    fn a_fault_that_was_over_is_a_new_one_unless_it_comes_and_goes() {
        let (log, began) = (FaultLog::default(), runtime::now());
        let at = |second| began + Duration::from_secs(second);
        assert!(log.note_at(at(0), "n2", "unreachable").is_some());
        assert!(log.over_at(at(0), "n2"));
        assert!(!log.over_at(at(0), "n2"), "it is over already");
        assert!(log.note_at(at(1), "n2", "unreachable").is_none(), "it flaps");
        assert!(!log.over_at(at(1), "n2"), "it was not reported");
        let later = began + Duration::from_secs(1) + OVER_FOR;
        assert_eq!(log.note_at(later, "n2", "unreachable").map(|report| report.times), Some(2));
    }

    #[test]
    fn more_subjects_than_can_be_distinguished_are_counted_together() {
        let (log, began) = (FaultLog::default(), runtime::now());
        let noted = |number: u32| log.note_at(began, &format!("10.0.0.{number}"), "refused");
        assert_eq!((0..10_000).filter_map(noted).count(), FAULTS_MAX + 1);
        let later = began + REPORT_EVERY;
        let report = log.note_at(later, "10.0.1.1", "refused");
        assert_eq!(report.map(|report| report.subject), Some("10.0.1.1".to_owned()));
    }
}
