//! openraft's own suite for storages, run on the adapters.

use openraft::testing::log::{StoreBuilder, Suite};
use tabularaft_schema::NodeName;
use tabularaft_store::log::{LogOptions, RaftLog};
use tabularaft_store::{Store, StoreOptions};

use super::log_store::LogStore;
use super::state_machine::StateMachine;
use super::types::{Peer, TypeConfig};

type StorageError = openraft::StorageError<TypeConfig>;

impl Default for Peer {
    fn default() -> Self {
        Self { name: NodeName::new("n@h").unwrap(), address: String::new() }
    }
}

struct OnDisc;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, tempfile::TempDir> for OnDisc {
    async fn build(&self) -> Result<(tempfile::TempDir, LogStore, StateMachine), StorageError> {
        let dir = tempfile::tempdir().unwrap();
        // A segment is allocated whole, and the suite writes a few entries.
        let options = LogOptions { segment_bytes: 64 * 1024, ..LogOptions::default() };
        let (log, _) = RaftLog::open(&dir.path().join("log"), options).unwrap();
        let store =
            Store::open(StoreOptions::new(NodeName::new("n@h").unwrap()).with_dir(dir.path())).unwrap();
        Ok((
            dir,
            LogStore::new(log.clone(), Default::default()),
            StateMachine::new(
                store,
                log,
                super::AppliedSignals::at(0),
                Default::default(),
                Default::default(),
            ),
        ))
    }
}

type OurSuite = Suite<TypeConfig, LogStore, StateMachine, OnDisc, tempfile::TempDir>;

/// Runs tests of the suite, each on a store of its own, and returns the names of those that failed.
macro_rules! failures {
    ($($name:ident)*) => {{
        let mut failures: Vec<String> = Vec::new();
        $({
            let (_dir, log, machine) = OnDisc.build().await.unwrap();
            if let Err(error) = OurSuite::$name(log, machine).await {
                failures.push(format!("{}: {error}", stringify!($name)));
            }
        })*
        failures
    }};
}

#[tokio::test]
async fn the_adapters_keep_the_contract_of_openraft() {
    // Left out: `last_applied_state`, which applies entries with a gap between them, which a leader never does and
    // our store rejects; and `transfer_snapshot`, since a snapshot is never handed over in one process here.
    let failures = failures! {
        last_membership_in_log_initial
        last_membership_in_log
        last_membership_in_log_multi_step
        get_membership_initial
        get_membership_from_log_and_empty_sm
        get_membership_from_empty_log_and_sm
        get_membership_from_log_le_sm_last_applied
        get_membership_from_log_gt_sm_last_applied_1
        get_membership_from_log_gt_sm_last_applied_2
        get_initial_state_without_init
        get_initial_state_membership_from_empty_log_and_sm
        get_initial_state_membership_from_sm_inlog_is_smaller
        get_initial_state_membership_from_log_insm_is_smaller
        get_initial_state_with_state
        get_initial_state_last_log_gt_sm
        get_initial_state_last_log_lt_sm
        get_initial_state_inverted_log_order
        get_initial_state_conflict_at_same_index
        get_initial_state_last_log_lt_sm_past_snapshot
        get_initial_state_sm_lt_purged
        get_initial_state_re_apply_committed
        save_vote
        get_log_entries
        limited_get_log_entries
        leader_bounded_stream
        entries_stream
        try_get_log_entry
        log_reader_reads_new_entries
        initial_logs
        get_log_state
        get_log_id
        last_id_in_log
        purge_logs_upto_0
        purge_logs_upto_5
        purge_logs_upto_20
        delete_logs_after_11
        delete_logs_after_5
        delete_logs_after_0
        delete_logs_after_none
        append_to_log
        snapshot_meta
        snapshot_meta_optional
        apply_single
        apply_multiple
    };
    assert!(failures.is_empty(), "{failures:#?}");

    // Only the last step of this test applies entries with a gap.
    let failures = failures! { get_initial_state_log_ids };
    assert!(failures.iter().all(|failure| failure.contains("entry 13 arrived where 7")), "{failures:#?}");
}
