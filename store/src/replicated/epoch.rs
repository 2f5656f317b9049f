//! Epochs: how each history of a cluster gets versions above those of the histories before it.
//!
//! A founding, a recovery and the restore of another cluster's backup each begin a history. Its versions begin above
//!
//! ```text
//! epoch × 2^48 + Unix time in microseconds
//! ```
//!
//! The epoch puts the history above those that it knows of, whatever the clock says. The time separates histories that
//! do not know of each other and so have the same epoch, such as those of two survivors. Below feature level 4 the
//! epoch is the number of recoveries, and the time is 0.

use super::feature_level::EPOCHS;
use super::membership::{MemberError, SystemState};
use crate::entry::position::LogIndex;

/// At a million writes a second, the versions of one epoch last for nine years.
const VERSIONS_PER_EPOCH: u64 = 1 << 48;

impl SystemState {
    /// Whether both are states of one cluster, at any of its epochs.
    #[doc(hidden)]
    pub fn is_same_cluster(&self, other: &Self) -> bool {
        self.cluster.as_ref().map(|cluster| cluster.id) == other.cluster.as_ref().map(|cluster| cluster.id)
    }

    /// The cluster's epoch. A recovery adds one, and the restore of another cluster's backup raises it above the
    /// backup's.
    pub fn epoch(&self) -> u16 {
        self.epoch_at(LogIndex(u64::MAX))
    }

    /// The epoch at an entry that this state includes, so that the entry has the same position on every node, however
    /// late it is read.
    pub fn epoch_at(&self, index: LogIndex) -> u16 {
        match self.epochs.rises.iter().rfind(|(from, _)| *from <= index) {
            Some((_, epoch)) => *epoch,
            None => u16::try_from(self.recoveries.len()).unwrap_or(u16::MAX),
        }
    }

    /// Every version of the present history is greater than this one. The leader and the applier both jump to it with
    /// each change of this state.
    pub fn versions_begin(&self) -> u64 {
        versions_begin(self.epoch(), self.epochs.began_unix_ms)
    }

    /// Begins the history of a cluster that has just got its id, by a founding or a recovery.
    pub(super) fn begin_history(&mut self, epoch: u16, unix_ms: u64) -> Result<(), MemberError> {
        // The releases of the lower levels apply the same entries, and do not jump.
        if self.feature_level() < EPOCHS {
            return Ok(());
        }

        // Positions under the former id are refused, so no earlier epoch is needed any more.
        self.epochs.rises.clear();
        self.raise_epoch(epoch, unix_ms, LogIndex(0))
    }

    pub(super) fn raise_epoch(
        &mut self,
        at_least: u16,
        unix_ms: u64,
        at: LogIndex,
    ) -> Result<(), MemberError> {
        self.require_level(EPOCHS, "raising the epoch")?;

        let epoch = self.epoch().max(at_least);
        let unix_ms = self.epochs.began_unix_ms.max(unix_ms);
        if versions_begin(epoch, unix_ms).checked_add(VERSIONS_PER_EPOCH).is_none() {
            return Err(MemberError::NoVersionsLeft { epoch, unix_ms });
        }

        if epoch > self.epoch() {
            self.epochs.rises.push((at, epoch));
        }
        self.epochs.began_unix_ms = unix_ms;
        Ok(())
    }
}

fn versions_begin(epoch: u16, unix_ms: u64) -> u64 {
    (u64::from(epoch) * VERSIONS_PER_EPOCH).saturating_add(unix_ms.saturating_mul(1_000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replicated::feature_level::DECLARATIONS;
    use crate::replicated::member_change::MemberChange;

    fn founded(level: u8, formed_at_unix_ms: u64) -> SystemState {
        let changes = [
            MemberChange::RaiseLevel { level, understood_by: Vec::new() },
            bootstrap(formed_at_unix_ms),
            MemberChange::Admit {
                node: 1,
                name: "a@h".parse().unwrap(),
                address: String::new(),
                may_vote: true,
            },
        ];
        changes.iter().fold(SystemState::default(), |state, change| state.apply(change, LogIndex(2)).unwrap())
    }

    fn bootstrap(formed_at_unix_ms: u64) -> MemberChange {
        MemberChange::Bootstrap { cluster_id: 7, cluster_name: "c".to_owned(), formed_at_unix_ms }
    }

    fn recovered(state: &SystemState, at_unix_ms: u64) -> SystemState {
        let cluster_id = state.cluster.as_ref().unwrap().id + 1;
        state.apply(&MemberChange::Recover { node: 1, cluster_id, at_unix_ms }, LogIndex(50)).unwrap()
    }

    fn raised(
        state: &SystemState,
        at_least: u16,
        at_unix_ms: u64,
        at: u64,
    ) -> Result<SystemState, MemberError> {
        state.apply(&MemberChange::RaiseEpoch { at_least, at_unix_ms }, LogIndex(at))
    }

    #[test]
    fn a_founding_begins_at_its_time_and_repeating_it_changes_nothing() {
        let state = founded(EPOCHS, 5);
        assert_eq!((state.epoch(), state.versions_begin()), (0, 5_000));
        assert_eq!(state.apply(&bootstrap(9), LogIndex(3)).unwrap(), state);
    }

    #[test]
    fn two_recoveries_of_one_state_are_ordered_by_their_times_and_a_reset_clock_takes_nothing_back() {
        let state = founded(EPOCHS, 5);
        let first = recovered(&state, 8);
        assert_eq!(first.versions_begin(), VERSIONS_PER_EPOCH + 8_000);
        assert_eq!(recovered(&state, 9).versions_begin(), VERSIONS_PER_EPOCH + 9_000);
        assert_eq!(recovered(&first, 0).versions_begin(), 2 * VERSIONS_PER_EPOCH + 8_000);
    }

    #[test]
    fn an_epoch_never_falls_and_a_recovery_counts_on_from_it() {
        let state = raised(&founded(EPOCHS, 5), 3, 6, 10).unwrap();
        let state = raised(&state, 1, 7, 20).unwrap();
        assert_eq!(state.versions_begin(), 3 * VERSIONS_PER_EPOCH + 7_000);

        let state = raised(&state, 5, 0, 30).unwrap();
        assert_eq!([9, 10, 29, 30].map(|index| state.epoch_at(LogIndex(index))), [0, 3, 3, 5]);

        let state = recovered(&state, 0);
        assert_eq!((state.epoch_at(LogIndex(0)), state.epoch()), (6, 6));
        assert_eq!(state.versions_begin(), 6 * VERSIONS_PER_EPOCH + 7_000);
    }

    #[test]
    fn a_lower_level_counts_as_its_release_does_and_an_upgrade_keeps_the_count() {
        let state = recovered(&founded(DECLARATIONS, 5), 8);
        assert_eq!((state.epoch(), state.versions_begin()), (1, VERSIONS_PER_EPOCH));
        let refused = raised(&state, 2, 9, 60).unwrap_err().to_string();
        assert!(refused.contains("`store-admin cluster upgrade`"), "{refused}");

        let upgraded = SystemState { raised_to: Some(EPOCHS), ..state };
        assert_eq!(upgraded.versions_begin(), VERSIONS_PER_EPOCH);
        assert_eq!(recovered(&upgraded, 9).versions_begin(), 2 * VERSIONS_PER_EPOCH + 9_000);
    }

    #[test]
    fn an_epoch_or_a_time_that_leaves_too_few_versions_is_refused() {
        let state = founded(EPOCHS, 5);
        for (epoch, unix_ms) in [(u16::MAX, 5), (1, u64::MAX), (65_530, 1_800_000_000_000)] {
            assert_eq!(
                raised(&state, epoch, unix_ms, 10),
                Err(MemberError::NoVersionsLeft { epoch, unix_ms })
            );
        }

        let last = raised(&state, u16::MAX - 1, 5, 10).unwrap();
        let recover = MemberChange::Recover { node: 1, cluster_id: 8, at_unix_ms: 5 };
        assert!(matches!(last.apply(&recover, LogIndex(11)), Err(MemberError::NoVersionsLeft { .. })));
    }
}
