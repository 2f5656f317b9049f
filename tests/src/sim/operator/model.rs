//! Which records the operator's tables must hold. It knows requests, answers and times, and nothing of the product.
//!
//! Each key is written once. A table is renamed and restored only within its *family* of names, so the model need not
//! know in which order concurrent requests took effect.

use std::collections::BTreeSet;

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

/// A request that says that it removes records.
struct Removal {
    session: u64,
    /// `None`: all.
    key: Option<u64>,
    /// Until when it may take effect; `None` if it was refused.
    until_ms: Option<u64>,
}

/// What is known about one family of tables.
#[derive(Default)]
pub(super) struct Model {
    promises: Vec<Promise>,
    refused: BTreeSet<u64>,
    removals: Vec<Removal>,
    /// When the promises allowed a loss, and of the writes after which log index.
    exposures: Vec<(u64, u64)>,
}

impl Model {
    pub(super) fn promise(&mut self, promise: Promise) {
        self.promises.push(promise);
    }

    pub(super) fn refuse(&mut self, key: u64) {
        self.refused.insert(key);
    }

    /// Returns its number. Without an answer it may take effect at any later time.
    pub(super) fn begin_removal(&mut self, session: u64, key: Option<u64>) -> usize {
        self.removals.push(Removal { session, key, until_ms: Some(u64::MAX) });
        self.removals.len() - 1
    }

    /// `done_ms` is `None` for a refusal.
    pub(super) fn end_removal(&mut self, number: usize, done_ms: Option<u64>) {
        self.removals.get_mut(number).expect("it was begun").until_ms = done_ms;
    }

    pub(super) fn expose(&mut self, now_ms: u64, safe_upto: u64) {
        self.exposures.retain(|(_, safe)| *safe < safe_upto);
        self.exposures.push((now_ms, safe_upto));
    }

    /// What a linearizable read must find that began at this time, and has ended by now.
    pub(super) fn expected(&self, began_ms: u64) -> impl Iterator<Item = &Promise> {
        self.promises
            .iter()
            .filter(move |promise| promise.acknowledged_ms < began_ms && !self.may_be_gone(promise))
    }

    fn may_be_gone(&self, promise: &Promise) -> bool {
        // A restore removes the former records, and not its own.
        let removes = |removal: &Removal| {
            removal.session != promise.session
                && removal.key.is_none_or(|key| key == promise.key)
                && removal.until_ms >= Some(promise.sent_ms)
        };
        let loses =
            |(at_ms, safe_upto): &(u64, u64)| *at_ms >= promise.sent_ms && promise.log_index > *safe_upto;
        self.removals.iter().any(removes) || self.exposures.iter().any(loses)
    }

    /// Checks such a read, and returns how many records it had to find.
    pub(super) fn check(&self, began_ms: u64, found: &BTreeSet<u64>) -> Result<usize, String> {
        if let Some(key) = found.intersection(&self.refused).next() {
            return Err(format!("record {key} was refused, and is there"));
        }
        match self.expected(began_ms).find(|promise| !found.contains(&promise.key)) {
            Some(lost) => Err(format!("an acknowledged record is gone: {lost:?}; {} are left", found.len())),
            None => Ok(self.expected(began_ms).count()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn may_be_lost(after: impl Fn(&mut Model)) -> bool {
        let mut model = Model::default();
        model.promise(Promise { key: 7, session: 1, sent_ms: 100, acknowledged_ms: 110, log_index: 50 });
        after(&mut model);
        model.check(1_000, &BTreeSet::new()).is_ok()
    }

    #[test]
    fn only_a_removal_that_may_follow_a_write_excuses_its_loss() {
        for (key, done_ms, excuses) in [
            (None, Some(105), true),
            (None, Some(99), false),
            (None, None, false),
            (Some(8), Some(200), false),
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
