//! The exactly-once windows: which requests of each incarnation have been applied, and with what results.
//!
//! What is remembered, and for how long:
//!
//! * an outcome, until its incarnation has said (`completed_below`) that its caller has been answered;
//! * at most [`OUTCOMES_PER_INCARNATION`] outcomes per incarnation, and [`RESULT_BYTES_PER_INCARNATION`] of what
//!   functions have returned, the newest ones: they are part of each snapshot;
//! * nothing of incarnations that may not write any more: no caller waits for their requests.
//!
//! For requests that are no longer remembered the outcome is [`Seen::Forgotten`], never [`Seen::No`].

use std::collections::VecDeque;
use std::sync::Arc;

use crate::data_dir::incarnation::Incarnation;
use crate::entry::op_results::OpResults;
use crate::entry::position::LogIndex;
use crate::entry::request::{Decided, OpResult, RequestId, Seen};
use serde::{Deserialize, Serialize};

/// How many outcomes are kept for one incarnation.
pub const OUTCOMES_PER_INCARNATION: usize = 65_536;

/// How many bytes of returned values are kept for one incarnation.
pub const RESULT_BYTES_PER_INCARNATION: usize = 16 * 1024 * 1024;

/// Neighbouring sequence numbers share a chunk, so that a change after a view was taken copies little.
const CHUNK_SEQUENCES: u64 = 64;

/// All windows at one log index. Cloning shares everything.
///
/// Persistent: the order of the fields is the format. Each list of pairs is sorted by its keys, and encoded as a map is. Each
/// entry copies three of these lists, which is cheaper than copying trees.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Windows {
    by_incarnation: Arc<Vec<(Incarnation, Window)>>,
}

#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
struct Window {
    /// Outcomes of lower sequence numbers are dropped.
    completed_below: u64,
    /// How many outcomes all chunks hold.
    outcomes: usize,
    /// The bytes of the returned values in them.
    result_bytes: usize,
    chunks: Arc<VecDeque<(u64, Arc<Chunk>)>>,
}

type Chunk = VecDeque<(u64, Outcome)>;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Outcome {
    index: LogIndex,
    results: OpResults,
}

impl Outcome {
    fn result_bytes(&self) -> usize {
        let value = |result: &OpResult| if let OpResult::Value(value) = result { value.len() } else { 0 };
        self.results.iter().map(value).sum()
    }
}

impl Windows {
    pub(crate) fn outcome(&self, request: &RequestId) -> Seen {
        self.window_of(request.incarnation).map_or(Seen::No, |window| window.outcome(request.sequence))
    }

    /// The highest sequence number of the incarnation whose outcome is remembered.
    pub(crate) fn newest_of(&self, incarnation: Incarnation) -> Option<u64> {
        let (_, chunk) = self.window_of(incarnation)?.chunks.back()?;
        chunk.back().map(|(sequence, _)| *sequence)
    }

    fn window_of(&self, incarnation: Incarnation) -> Option<&Window> {
        self.by_incarnation.get(self.place_of(incarnation).ok()?).map(|(_, window)| window)
    }

    /// Records the outcome of a request at log index `index`.
    pub(crate) fn record(&mut self, decided: &Decided, index: LogIndex) {
        let RequestId { incarnation, sequence } = decided.request;
        let found = self.place_of(incarnation);
        let windows = Arc::make_mut(&mut self.by_incarnation);
        let place = found.unwrap_or_else(|free| {
            windows.insert(free, (incarnation, Window::default()));
            free
        });
        let Some((_, window)) = windows.get_mut(place) else { return };

        // The outcomes that are dropped first need not be copied.
        window.forget_below(decided.completed_below);
        window.insert(sequence, Outcome { index, results: decided.results.as_slice().into() });
        window.forget_beyond(OUTCOMES_PER_INCARNATION);
    }

    /// Drops the windows of incarnations that may not write any more.
    pub(crate) fn retain(&mut self, may_write: impl Fn(&Incarnation) -> bool) {
        if self.by_incarnation.iter().any(|(incarnation, _)| !may_write(incarnation)) {
            Arc::make_mut(&mut self.by_incarnation).retain(|(incarnation, _)| may_write(incarnation));
        }
    }

    fn place_of(&self, incarnation: Incarnation) -> Result<usize, usize> {
        self.by_incarnation.binary_search_by_key(&incarnation, |(key, _)| *key)
    }
}

impl Window {
    fn outcome(&self, sequence: u64) -> Seen {
        if sequence < self.completed_below {
            return Seen::Forgotten;
        }
        match value_of(&self.chunks, sequence / CHUNK_SEQUENCES).and_then(|chunk| value_of(chunk, sequence)) {
            Some(outcome) => Seen::Done { index: outcome.index, results: outcome.results.to_vec() },
            None => Seen::No,
        }
    }

    fn insert(&mut self, sequence: u64, outcome: Outcome) {
        if sequence < self.completed_below {
            return;
        }
        let number = sequence / CHUNK_SEQUENCES;
        let chunks = Arc::make_mut(&mut self.chunks);
        let place = search(chunks, number).unwrap_or_else(|free| {
            chunks.insert(free, (number, Arc::default()));
            free
        });
        let Some((_, chunk)) = chunks.get_mut(place) else { return };

        let chunk = Arc::make_mut(chunk);
        match search(chunk, sequence) {
            Ok(taken) => chunk.range_mut(taken..=taken).for_each(|(_, known)| *known = outcome.clone()),
            Err(free) => {
                self.outcomes += 1;
                self.result_bytes += outcome.result_bytes();
                chunk.insert(free, (sequence, outcome));
            }
        }
    }

    /// Outcomes below `sequence` are dropped at once, so that the next change has few to copy.
    fn forget_below(&mut self, sequence: u64) {
        if sequence <= self.completed_below {
            return;
        }
        self.completed_below = sequence;
        while self.chunks.front().is_some_and(|(lowest, _)| *lowest < sequence / CHUNK_SEQUENCES) {
            self.drop_lowest_chunk();
        }
        let Some((_, lowest)) = Arc::make_mut(&mut self.chunks).front_mut() else { return };
        while lowest.front().is_some_and(|(first, _)| *first < sequence)
            && let Some((_, outcome)) = Arc::make_mut(lowest).pop_front()
        {
            self.outcomes = self.outcomes.saturating_sub(1);
            self.result_bytes = self.result_bytes.saturating_sub(outcome.result_bytes());
        }
    }

    fn forget_beyond(&mut self, limit: usize) {
        while (self.outcomes > limit || self.result_bytes > RESULT_BYTES_PER_INCARNATION)
            && let Some(&(lowest, _)) = self.chunks.front()
        {
            self.completed_below =
                self.completed_below.max(lowest.saturating_add(1).saturating_mul(CHUNK_SEQUENCES));
            self.drop_lowest_chunk();
        }
    }

    fn drop_lowest_chunk(&mut self) {
        if let Some((_, chunk)) = Arc::make_mut(&mut self.chunks).pop_front() {
            self.outcomes = self.outcomes.saturating_sub(chunk.len());
            let result_bytes = chunk.iter().map(|(_, outcome)| outcome.result_bytes()).sum();
            self.result_bytes = self.result_bytes.saturating_sub(result_bytes);
        }
    }
}

/// The place of a key in a sorted list, or where it would be inserted. Most keys are the last one, or come after it.
fn search<T>(sorted: &VecDeque<(u64, T)>, key: u64) -> Result<usize, usize> {
    match sorted.back() {
        Some((last, _)) if *last > key => sorted.binary_search_by_key(&key, |(key, _)| *key),
        Some((last, _)) if *last == key => Ok(sorted.len() - 1),
        _ => Err(sorted.len()),
    }
}

fn value_of<T>(sorted: &VecDeque<(u64, T)>, key: u64) -> Option<&T> {
    sorted.get(search(sorted, key).ok()?).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;

    const INCARNATION: Incarnation = Incarnation { node: 3, start: 5 };

    fn decided(incarnation: Incarnation, sequence: u64, completed_below: u64) -> Decided {
        let request = RequestId { incarnation, sequence };
        Decided { request, completed_below, results: vec![OpResult::Version(sequence)] }
    }

    fn seen(windows: &Windows, incarnation: Incarnation, sequence: u64) -> Seen {
        windows.outcome(&RequestId { incarnation, sequence })
    }

    fn done(index: u64, sequence: u64) -> Seen {
        Seen::Done { index: LogIndex(index), results: vec![OpResult::Version(sequence)] }
    }

    #[test]
    fn a_request_is_remembered_until_its_incarnation_says_that_it_is_answered() {
        let mut windows = Windows::default();
        assert_eq!(seen(&windows, INCARNATION, 7), Seen::No);
        windows.record(&decided(INCARNATION, 7, 0), LogIndex(40));
        assert_eq!(seen(&windows, INCARNATION, 7), done(40, 7));
        assert_eq!(seen(&windows, INCARNATION, 6), Seen::No, "a lower number may still arrive");
        windows.record(&decided(INCARNATION, 9, 8), LogIndex(41));
        assert_eq!(seen(&windows, INCARNATION, 7), Seen::Forgotten);
        assert_eq!(seen(&windows, INCARNATION, 8), Seen::No);
        assert_eq!(seen(&windows, INCARNATION, 9), done(41, 9));
    }

    /// The stored form of the windows, as a program without their types reads it.
    type StoredWindows =
        BTreeMap<Incarnation, (u64, usize, usize, BTreeMap<u64, BTreeMap<u64, (LogIndex, Vec<OpResult>)>>)>;

    proptest! {
        #[test]
        fn outcomes_in_any_order_are_found_and_stored_as_sorted_maps(
            requests in prop::collection::vec((0u64..3, 0u64..300, 0u64..150), 0..100),
        ) {
            let mut windows = Windows::default();
            for (index, (node, sequence, below)) in (0..).zip(&requests) {
                windows.record(&decided(Incarnation { node: *node, start: 1 }, *sequence, *below), LogIndex(index));
            }

            for (node, sequence) in (0..3).flat_map(|node| (0..300).map(move |sequence| (node, sequence))) {
                let is_answered = requests.iter().any(|request| request.0 == node && request.2 > sequence);
                let expected = match requests.iter().rposition(|request| (request.0, request.1) == (node, sequence)) {
                    _ if is_answered => Seen::Forgotten,
                    Some(index) => done(index as u64, sequence),
                    None => Seen::No,
                };
                prop_assert_eq!(seen(&windows, Incarnation { node, start: 1 }, sequence), expected);
            }

            let bytes = postcard::to_stdvec(&windows).unwrap();
            let stored: StoredWindows = postcard::from_bytes(&bytes).unwrap();
            prop_assert_eq!(postcard::to_stdvec(&stored).unwrap(), bytes);
            for (_, count, _, chunks) in stored.values() {
                prop_assert_eq!(*count, chunks.values().map(BTreeMap::len).sum::<usize>());
            }
        }
    }

    #[test]
    fn a_window_is_bounded_and_forgets_its_oldest_outcomes_first() {
        let mut windows = Windows::default();
        let newest = OUTCOMES_PER_INCARNATION as u64 + 1000;
        for sequence in 0..=newest {
            windows.record(&decided(INCARNATION, sequence, 0), LogIndex(sequence));
        }
        assert!(windows.by_incarnation[0].1.outcomes <= OUTCOMES_PER_INCARNATION);
        assert_eq!(seen(&windows, INCARNATION, 0), Seen::Forgotten);
        assert_eq!(seen(&windows, INCARNATION, newest), done(newest, newest));
    }

    #[test]
    fn incarnations_that_may_not_write_any_more_are_forgotten() {
        let mut windows = Windows::default();
        let other = Incarnation { node: 4, start: 1 };
        [INCARNATION, other]
            .iter()
            .for_each(|incarnation| windows.record(&decided(*incarnation, 1, 0), LogIndex(1)));
        windows.retain(|incarnation| *incarnation == other);
        assert_eq!(seen(&windows, other, 1), done(1, 1));
        assert_eq!(windows.by_incarnation.len(), 1);
    }

    #[test]
    fn a_clone_does_not_change_with_its_original() {
        let mut windows = Windows::default();
        windows.record(&decided(INCARNATION, 1, 0), LogIndex(1));
        let before = windows.clone();
        windows.record(&decided(INCARNATION, 2, 2), LogIndex(2));
        assert_eq!(seen(&before, INCARNATION, 1), done(1, 1));
        assert_eq!(seen(&before, INCARNATION, 2), Seen::No);
    }

    #[test]
    fn the_kept_results_of_functions_are_limited_in_bytes() {
        let mut windows = Windows::default();
        let returned = Bytes::from(vec![7; 64 * 1024]);
        for sequence in 0..1_000 {
            let results = vec![OpResult::Value(returned.clone())];
            windows.record(&Decided { results, ..decided(INCARNATION, sequence, 0) }, LogIndex(sequence));
        }
        assert_eq!(seen(&windows, INCARNATION, 100), Seen::Forgotten);
        let kept =
            (0..1_000).filter(|sequence| matches!(seen(&windows, INCARNATION, *sequence), Seen::Done { .. }));
        let most = RESULT_BYTES_PER_INCARNATION / returned.len();
        let kept = kept.count();
        assert!(kept <= most && kept + 64 > most, "{kept}");
    }
}
