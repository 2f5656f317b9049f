//! Which records the operator's tables must hold, and which must stay deleted. It knows requests, answers and times, and nothing of the product.
//!
//! Each key is written once. A table is renamed and restored only within its *family* of names, so the model need not
//! know in which order concurrent requests took effect.

use std::collections::{BTreeMap, BTreeSet};

/// How long a time to live may stay in force after the model has last seen it.
const BLIND_MS: u64 = 100;

/// A record that a request has acknowledged.
#[derive(Debug, Clone, Copy)]
pub(super) struct Promise {
    pub(super) key: u64,
    pub(super) session: u64,
    pub(super) sent_ms: u64,
    pub(super) acknowledged_ms: u64,
    /// It was written at this index of the log, or before.
    pub(super) log_index: u64,
}

/// Which records a request says that it removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doomed {
    All,
    Key(u64),
    /// Those that reach this age in milliseconds, while a table has that time to live.
    OlderThan(u64),
}

/// A record that was seen to be gone.
#[derive(Debug, Clone, Copy)]
struct Absence {
    /// From when on every read must miss the record.
    known_ms: u64,
    /// The restores that had ended by this time cannot bring the record back.
    restored_before_ms: u64,
}

/// A request that says that it removes records.
struct Removal {
    session: u64,
    doomed: Doomed,
    /// Until when it may take effect; `None` if it was refused.
    until_ms: Option<u64>,
}

/// What is known about one family of tables.
#[derive(Default)]
pub(super) struct Model {
    promises: Vec<Promise>,
    refused: BTreeSet<u64>,
    removals: Vec<Removal>,
    /// When each acknowledged record was first sent. Its age counts from then at the earliest.
    written_ms: BTreeMap<u64, u64>,
    absences: BTreeMap<u64, Absence>,
    /// When each restore began, and until when it may write records.
    restores: Vec<(u64, u64)>,
    /// When the promises allowed a loss, and of the writes after which log index.
    exposures: Vec<(u64, u64)>,
}

impl Model {
    pub(super) fn promise(&mut self, promise: Promise) {
        self.written_ms.entry(promise.key).or_insert(promise.sent_ms);
        self.promises.push(promise);
    }

    pub(super) fn refuse(&mut self, key: u64) {
        self.refused.insert(key);
    }

    /// Returns its number. Without an answer it may take effect at any later time.
    pub(super) fn begin_removal(&mut self, session: u64, doomed: Doomed) -> usize {
        self.removals.push(Removal { session, doomed, until_ms: Some(u64::MAX) });
        self.removals.len() - 1
    }

    /// `done_ms` is `None` for a refusal.
    pub(super) fn end_removal(&mut self, number: usize, done_ms: Option<u64>) {
        self.removals.get_mut(number).expect("it was begun").until_ms = done_ms;
    }

    /// A table has this time to live now. It excuses a loss only if a request has asked for it.
    pub(super) fn note_ttl(&mut self, ttl_ms: u64, now_ms: u64) {
        for removal in self.removals.iter_mut().filter(|removal| removal.doomed == Doomed::OlderThan(ttl_ms))
        {
            removal.until_ms = removal.until_ms.map(|until_ms| until_ms.max(now_ms + BLIND_MS));
        }
    }

    /// A deletion has answered that it removed the record. Any restore may have left another copy in the family.
    pub(super) fn note_deleted(&mut self, key: u64, now_ms: u64) {
        self.absences.entry(key).or_insert(Absence { known_ms: now_ms, restored_before_ms: 0 });
    }

    /// Returns its number. Without an answer it may write records at any later time.
    pub(super) fn begin_restore(&mut self, now_ms: u64) -> usize {
        self.restores.push((now_ms, u64::MAX));
        self.restores.len() - 1
    }

    pub(super) fn end_restore(&mut self, number: usize, now_ms: u64) {
        self.restores.get_mut(number).expect("it was begun").1 = now_ms;
    }

    pub(super) fn expose(&mut self, now_ms: u64, safe_upto: u64) {
        self.exposures.retain(|(_, safe)| *safe < safe_upto);
        self.exposures.push((now_ms, safe_upto));
    }

    /// What a linearizable read must find that began at this time, and has ended by now.
    pub(super) fn expected(&self, began_ms: u64, now_ms: u64) -> impl Iterator<Item = &Promise> {
        self.promises
            .iter()
            .filter(move |promise| promise.acknowledged_ms < began_ms && !self.may_be_gone(promise, now_ms))
    }

    fn may_be_gone(&self, promise: &Promise, now_ms: u64) -> bool {
        let written_ms = self.written_ms.get(&promise.key).copied().unwrap_or(0);
        // A restore removes the former records, and not its own.
        let removes = |removal: &Removal| {
            let is_doomed = match removal.doomed {
                Doomed::All => true,
                Doomed::Key(key) => key == promise.key,
                Doomed::OlderThan(ttl_ms) => {
                    Some(written_ms.saturating_add(ttl_ms)) <= removal.until_ms.min(Some(now_ms))
                }
            };
            is_doomed && removal.session != promise.session && removal.until_ms >= Some(promise.sent_ms)
        };
        let loses =
            |(at_ms, safe_upto): &(u64, u64)| *at_ms >= promise.sent_ms && promise.log_index > *safe_upto;
        self.removals.iter().any(removes) || self.exposures.iter().any(loses)
    }

    /// Whether a restore, or the loss of the deletion, may have brought a record back.
    fn may_be_back(&self, key: u64, absence: &Absence) -> bool {
        let written_ms = self.written_ms.get(&key).copied().unwrap_or(0);
        let restores = |(began_ms, until_ms): &(u64, u64)| {
            *began_ms >= written_ms && *until_ms >= absence.restored_before_ms
        };
        self.restores.iter().any(restores) || self.exposures.iter().any(|(at_ms, _)| *at_ms >= written_ms)
    }

    /// Checks such a read, and returns how many records it had to find. What the read has missed must stay away.
    pub(super) fn check(
        &mut self,
        began_ms: u64,
        now_ms: u64,
        found: &BTreeSet<u64>,
    ) -> Result<usize, String> {
        if let Some(key) = found.intersection(&self.refused).next() {
            return Err(format!("record {key} was refused, and is there"));
        }
        if let Some(lost) = self.expected(began_ms, now_ms).find(|promise| !found.contains(&promise.key)) {
            return Err(format!("an acknowledged record is gone: {lost:?}; {} are left", found.len()));
        }
        for (key, absence) in &self.absences {
            if found.contains(key) && absence.known_ms < began_ms && !self.may_be_back(*key, absence) {
                return Err(format!("record {key} was deleted, and is back without a restore: {absence:?}"));
            }
        }

        let acknowledged = self.promises.iter().filter(|promise| promise.acknowledged_ms < began_ms);
        for promise in acknowledged.filter(|promise| !found.contains(&promise.key)) {
            self.absences.insert(promise.key, Absence { known_ms: now_ms, restored_before_ms: began_ms });
        }
        Ok(self.expected(began_ms, now_ms).count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_one_record() -> Model {
        let mut model = Model::default();
        model.promise(Promise { key: 7, session: 1, sent_ms: 100, acknowledged_ms: 110, log_index: 50 });
        model
    }

    fn may_be_lost(after: impl Fn(&mut Model)) -> bool {
        let mut model = with_one_record();
        after(&mut model);
        model.check(1_000, 1_010, &BTreeSet::new()).is_ok()
    }

    #[test]
    fn a_ttl_excuses_only_records_that_were_old_enough_while_it_was_in_force() {
        for (ttl_ms, last_seen_ms, excuses) in [(500, 900, true), (500, 300, false), (3_000, 1_000, false)] {
            let expire = |model: &mut Model| {
                let number = model.begin_removal(2, Doomed::OlderThan(ttl_ms));
                model.end_removal(number, Some(50));
                model.note_ttl(ttl_ms, last_seen_ms);
            };
            assert_eq!(may_be_lost(expire), excuses, "{ttl_ms} {last_seen_ms}");
        }
        assert!(!may_be_lost(|model| model.note_ttl(1, 900)), "nobody has asked for that rule");
    }

    #[test]
    fn a_deleted_record_comes_back_only_by_a_later_restore() {
        let mut model = with_one_record();
        let earlier = model.begin_restore(150);
        model.end_restore(earlier, 160);
        model.begin_removal(2, Doomed::All);
        model.check(200, 210, &BTreeSet::new()).unwrap();
        assert!(model.check(300, 310, &BTreeSet::from([7])).is_err());

        model.begin_restore(400);
        assert!(model.check(500, 510, &BTreeSet::from([7])).is_ok());
    }

    #[test]
    fn only_a_removal_that_may_follow_a_write_excuses_its_loss() {
        for (key, done_ms, excuses) in [
            (Doomed::All, Some(105), true),
            (Doomed::All, Some(99), false),
            (Doomed::All, None, false),
            (Doomed::Key(8), Some(200), false),
        ] {
            let remove = |model: &mut Model| {
                let number = model.begin_removal(2, key);
                model.end_removal(number, done_ms);
            };
            assert_eq!(may_be_lost(remove), excuses, "{key:?} {done_ms:?}");
        }
    }

    #[test]
    fn an_exposure_excuses_neither_later_writes_nor_those_on_a_disk() {
        assert!(may_be_lost(|model| model.expose(200, 49)));
        assert!(!may_be_lost(|model| model.expose(200, 50)));
        assert!(!may_be_lost(|model| model.expose(99, 0)));
    }
}
