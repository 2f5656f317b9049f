//! Everything a view holds besides the records: the same on every node at one log index.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::Schema;

use crate::entry::position::{LogIndex, Position};
use crate::entry::request::{Decided, RequestId, Seen};
use crate::os::checksummed::{self, SealError};
use crate::replicated::dedup_window::Windows;
use crate::replicated::feature_level;
use crate::replicated::membership::{DisposableMembers, Epochs, FormerStarts, HoldOnlyLists, SystemState};
use crate::replicated::version_clock::VersionClock;

/// More versions than there are in one segment of the log, which has 64 MiB and is synced before the next one begins: an
/// effect with a version takes ten bytes.
const VERSIONS_UNSYNCED_MAX: u64 = 1 << 24;

type PartsOfLevel5 = ((ClusterState, Epochs, HoldOnlyLists), FormerStarts);

/// The replicated state without the records. Cloning shares everything.
///
/// Persistent, in checkpoints and in snapshots: the order of the fields is the format.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ClusterState {
    /// The last entry that was applied; `None` until there is one.
    pub(crate) applied: Option<Position>,
    /// The last membership entry of the Raft log, as its owner encodes it.
    pub(crate) membership: Option<Bytes>,
    pub(crate) schema: Arc<Schema>,
    pub(crate) system: Arc<SystemState>,
    pub(crate) windows: Windows,
    /// The greatest version that any effect has carried, so that no version is used twice, also of deleted records.
    pub(crate) last_version: u64,
    /// When versions were written.
    pub(crate) clock: VersionClock,
    /// The term and number of the last batch that had one: what the next batch of this term must follow.
    pub(crate) last_batch: (u64, u64),
    /// The Raft group whose log `applied` refers to; always 0 so far. `system` names the cluster and its recoveries.
    pub(crate) group: u32,
}

impl ClusterState {
    /// The log index of the entry that is to be applied next.
    pub(crate) fn next_index(&self) -> u64 {
        self.applied.map_or(0, |applied| applied.index.saturating_add(1))
    }

    pub(crate) fn applied_index(&self) -> LogIndex {
        self.applied.map(Position::log_index).unwrap_or_default()
    }

    /// The entry at `position` is in the state now.
    ///
    /// If all voters lose power, versions that ram tables had without a sync are lost too, and callers may still
    /// hold them. So each term begins above all versions that the one before may have assigned without a sync.
    pub(crate) fn advance(&mut self, position: Position) {
        let expected = self.next_index();
        assert!(self.applied.is_none() || position.index == expected, "applying {position}, not {expected}");
        // The founder's first entry is of term 0, which has no leader.
        if self.applied.is_some_and(|applied| applied.term > 0 && applied.term < position.term) {
            self.last_version = self.last_version.saturating_add(VERSIONS_UNSYNCED_MAX);
        }
        self.applied = Some(position);
    }

    pub(crate) fn newest_request_of(
        &self,
        incarnation: crate::data_dir::incarnation::Incarnation,
    ) -> Option<u64> {
        self.windows.newest_of(incarnation)
    }

    /// The outcome of a request, as far as it is remembered.
    pub(crate) fn outcome(&self, request: &RequestId) -> Seen {
        match self.system.may_write(&request.incarnation) {
            true => self.windows.outcome(request),
            false => Seen::Forgotten,
        }
    }

    /// Records the outcome of a request at log index `index`.
    pub(crate) fn record(&mut self, decided: &Decided, index: LogIndex) {
        if self.system.may_write(&decided.request.incarnation) {
            self.windows.record(decided, index);
        }
    }

    /// The number of the last batch of this term that was applied; 0: none was.
    pub(crate) fn last_batch(&self, term: u64) -> u64 {
        let (of_term, number) = self.last_batch;
        if of_term == term { number } else { 0 }
    }

    /// The bytes of this state, sealed with its feature level as the format version.
    pub(crate) fn seal(&self) -> Vec<u8> {
        let SystemState { epochs, hold_only, former_starts, disposable, .. } = &*self.system;
        match self.system.feature_level() {
            level @ feature_level::DISPOSABLE_MEMBERS.. => {
                checksummed::seal(level, &(((self, epochs, hold_only), former_starts), disposable))
            }
            level @ feature_level::FORMER_STARTS => {
                checksummed::seal(level, &((self, epochs, hold_only), former_starts))
            }
            level @ feature_level::EPOCHS => checksummed::seal(level, &(self, epochs, hold_only)),
            level => checksummed::seal(level, self),
        }
    }

    pub(crate) fn unseal(bytes: &[u8]) -> Result<Self, SealError> {
        let known = bytes.first().copied().filter(|level| feature_level::is_known(*level));
        let level = known.unwrap_or(feature_level::NEWEST);
        let (((mut state, epochs, hold_only), former_starts), disposable) = match level {
            feature_level::DISPOSABLE_MEMBERS.. => checksummed::unseal(level, bytes)?,
            _ => (Self::unseal_below_level_6(level, bytes)?, DisposableMembers::default()),
        };

        let system = Arc::make_mut(&mut state.system);
        system.raised_to = known.filter(|level| *level > feature_level::FIRST);
        system.epochs = epochs;
        system.hold_only = hold_only;
        system.former_starts = former_starts;
        system.disposable = disposable;
        Ok(state)
    }

    fn unseal_below_level_6(level: u8, bytes: &[u8]) -> Result<PartsOfLevel5, SealError> {
        Ok(match level {
            feature_level::FORMER_STARTS => checksummed::unseal(level, bytes)?,
            feature_level::EPOCHS => (checksummed::unseal(level, bytes)?, FormerStarts::new()),
            _ => (
                (checksummed::unseal(level, bytes)?, Epochs::default(), HoldOnlyLists::new()),
                FormerStarts::new(),
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir::incarnation::Incarnation;
    use crate::replicated::member_change::MemberChange;

    #[test]
    fn what_the_cluster_went_through_comes_back() {
        let mut state = ClusterState { last_batch: (3, 8), ..ClusterState::default() };
        let changes = [
            MemberChange::Bootstrap { cluster_id: 7, cluster_name: "c".to_owned(), formed_at_unix_ms: 5 },
            MemberChange::Admit {
                node: 1,
                name: "a@h".parse().unwrap(),
                address: String::new(),
                may_vote: true,
            },
            MemberChange::Recover { node: 1, cluster_id: 9, at_unix_ms: 5 },
        ];
        for change in &changes {
            state.system = Arc::new(state.system.apply(change, LogIndex(3)).unwrap());
        }
        state.clock.log(7, 1_000);
        let again = ClusterState::unseal(&state.seal()).unwrap();
        assert_eq!((&again.system, again.last_version), (&state.system, state.last_version));
        assert_eq!((again.clock, again.last_batch), (state.clock, (3, 8)));
    }

    #[test]
    fn incarnations_that_are_over_and_removed_nodes_write_nothing_and_are_not_remembered_however_many_there_were()
     {
        let mut state = ClusterState::default();
        let request =
            |node, start| RequestId { incarnation: Incarnation { node, start: start << 32 }, sequence: 1 };
        let apply = |state: &mut ClusterState, change: MemberChange, at: u64| {
            state.system = Arc::new(state.system.apply(&change, LogIndex(at)).unwrap());
            let system = Arc::clone(&state.system);
            state.windows.retain(|incarnation| system.may_write(incarnation));
        };
        let bootstrap =
            MemberChange::Bootstrap { cluster_id: 7, cluster_name: "c".to_owned(), formed_at_unix_ms: 5 };
        apply(&mut state, bootstrap, 0);
        for node in 1..=100 {
            let name = format!("a{node}@h").parse().unwrap();
            let address = String::new();
            let admit = MemberChange::Admit { node, name, address: address.clone(), may_vote: true };
            apply(&mut state, admit, node);
            for start in 1..=3 {
                let started = MemberChange::Started {
                    node,
                    start: start << 32,
                    address: address.clone(),
                    labels: Box::default(),
                };
                apply(&mut state, started, node);
                let decided =
                    Decided { request: request(node, start), completed_below: 0, results: Vec::new() };
                state.record(&decided, LogIndex(node));
            }
            if node > 1 {
                apply(
                    &mut state,
                    MemberChange::Remove { node, reason: crate::replicated::member::RemovalReason::Left },
                    node * 1_000,
                );
            }
        }
        let bytes = state.seal().len();
        assert!(bytes < 2_000, "{bytes} bytes");
        assert_eq!(state.system.removed.len(), 25);
        assert!(matches!(state.outcome(&request(1, 3)), Seen::Done { .. }));
        for (node, start) in [(1, 2), (2, 3), (100, 3)] {
            assert_eq!(state.outcome(&request(node, start)), Seen::Forgotten);
            let late = Decided { request: request(node, start), completed_below: 0, results: Vec::new() };
            state.record(&late, LogIndex(9));
        }
        assert_eq!(state.seal().len(), bytes, "what comes late leaves nothing");
        assert_eq!(state.system.removal(100), Some(LogIndex(100_000)));
        assert_eq!(state.system.removal(2), Some(LogIndex(76_000)), "by then");
        assert_eq!((state.system.removal(1), state.system.removal(101)), (None, None));
    }

    #[test]
    fn each_term_begins_above_the_versions_that_the_one_before_may_have_given_in_vain() {
        let mut state = ClusterState::default();
        state.advance(Position::new(0, 0));
        state.advance(Position::new(1, 1));
        assert_eq!(state.last_version, 0);
        state.last_version = 7;
        state.advance(Position::new(1, 2));
        assert_eq!(state.last_version, 7);
        state.advance(Position::new(3, 3));
        assert_eq!(state.last_version, 7 + (1 << 24));
    }

    #[test]
    #[should_panic(expected = "applying T1-N3, not 5")]
    fn applying_an_entry_twice_is_a_bug() {
        let mut state = ClusterState { applied: Some(Position::new(1, 4)), ..ClusterState::default() };
        state.advance(Position::new(1, 3));
    }

    #[test]
    fn a_batch_of_another_term_is_none_of_this_term() {
        let state = ClusterState { last_batch: (3, 8), ..ClusterState::default() };
        assert_eq!((state.last_batch(3), state.last_batch(4)), (8, 0));
    }

    #[test]
    fn a_level_rises_only_if_each_member_understands_it_and_is_the_format_of_the_state() {
        let mut state = ClusterState::default();
        let admit = MemberChange::Admit {
            node: 1,
            name: "a@h".parse().unwrap(),
            address: String::new(),
            may_vote: true,
        };
        let system = state.system.apply(&admit, LogIndex(1)).unwrap();
        let raise = |level, start| MemberChange::RaiseLevel {
            level,
            understood_by: vec![Incarnation { node: 1, start }],
        };
        let refused = system.apply(&raise(feature_level::TRIAL, 7), LogIndex(2)).unwrap_err();
        assert!(refused.to_string().contains("a@h"), "{refused}");
        assert_eq!(state.seal()[0], feature_level::FIRST);

        let raised = system.apply(&raise(feature_level::TRIAL, 0), LogIndex(2)).unwrap();
        state.system = Arc::new(raised.apply(&raise(feature_level::FIRST, 0), LogIndex(3)).unwrap());
        assert_eq!(state.seal()[0], feature_level::TRIAL);
        assert_eq!(ClusterState::unseal(&state.seal()).unwrap().system.feature_level(), feature_level::TRIAL);
    }

    #[test]
    fn a_state_of_a_newer_build_is_refused_by_name() {
        let sealed = checksummed::seal(8, &0u8);
        let refused = ClusterState::unseal(&sealed).unwrap_err();
        assert_eq!(refused, SealError::NewerFormat { found: 8, newest: feature_level::NEWEST.into() });
    }
}
