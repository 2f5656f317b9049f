//! The names under which the figures are exported. They are an interface: add, never change or remove one.

use tabularaft_engine::base::counters::Histogram;

use super::metrics::{Metrics, PeerMetrics, TableMetrics};

/// The series of one metric, named by the conventions of Prometheus.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct MetricFamily {
    /// Its name, without the prefix `tabularaft_`. That of a counter ends in `_total`.
    pub name: &'static str,
    /// One sentence.
    pub help: &'static str,
    /// At least one, all with the same kind of value.
    pub series: Vec<Series>,
}

/// One series of a [`MetricFamily`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Series {
    /// Its labels, as names and values.
    pub labels: Vec<(&'static str, String)>,
    /// Its value.
    pub value: MetricValue,
}

/// The value of a [`Series`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum MetricValue {
    /// It only rises.
    Counter(u64),
    /// It rises and falls.
    Gauge(f64),
    /// Times in seconds.
    Histogram(Histogram),
}

#[derive(Default)]
struct Families(Vec<MetricFamily>);

impl Families {
    fn add(&mut self, name: &'static str, help: &'static str, series: impl IntoIterator<Item = Series>) {
        let series: Vec<_> = series.into_iter().collect();
        self.0.extend((!series.is_empty()).then_some(MetricFamily { name, help, series }));
    }

    fn one(&mut self, name: &'static str, help: &'static str, value: impl Into<Option<MetricValue>>) {
        self.add(name, help, value.into().map(|value| Series { labels: Vec::new(), value }));
    }
}

fn gauge(value: impl Into<u64>) -> MetricValue {
    MetricValue::Gauge(value.into() as f64)
}

fn seconds(time: std::time::Duration) -> MetricValue {
    MetricValue::Gauge(time.as_secs_f64())
}

fn labelled(label: &'static str, text: impl ToString, value: MetricValue) -> Series {
    Series { labels: vec![(label, text.to_string())], value }
}

impl Metrics {
    /// The figures under their names, for a program that exports them in its own way. What the node does not know is left
    /// out. The number of series grows only with the members and the shards.
    pub fn families(&self) -> Vec<MetricFamily> {
        let mut all = Families::default();
        self.of_cluster(&mut all);
        self.of_connections(&mut all);
        self.of_writes(&mut all);
        self.of_space(&mut all);
        self.of_work(&mut all);
        self.of_shards(&mut all);
        all.0
    }

    fn of_cluster(&self, all: &mut Families) {
        let labels = vec![
            ("node", self.node.clone()),
            ("cluster", self.cluster.clone()),
            ("version", self.version.clone()),
        ];
        all.add(
            "node_info",
            "The node, its cluster and its version.",
            [Series { labels, value: gauge(true) }],
        );
        all.one("ready", "1 if all health checks pass.", gauge(self.ready));
        all.one("draining", "1 if the node drains.", gauge(self.draining));
        all.one(
            "quorum_reachable",
            "1 if the node has a leader that a majority answers.",
            gauge(self.has_quorum),
        );
        all.one("failures_tolerated", "How many more voters may fail.", self.failures_tolerated.map(gauge));
        all.one("members", "The members of the cluster.", gauge(self.members));
        all.one("raft_is_leader", "1 if the node leads.", gauge(self.is_leader));
        all.one("raft_term", "The Raft term.", gauge(self.term));
        all.one(
            "raft_leader_changes_total",
            "Changes of the leader.",
            MetricValue::Counter(self.leader_changes),
        );
        all.one("raft_committed_index", "The last committed log index.", gauge(self.committed_index));
        all.one("raft_applied_index", "The last applied log index.", gauge(self.applied_index));
        let peers = |value: fn(&PeerMetrics) -> Option<MetricValue>| {
            self.peers.iter().filter_map(move |peer| Some(labelled("peer", &peer.name, value(peer)?)))
        };
        all.add(
            "member_unreachable",
            "1 if the node does not reach the member.",
            peers(|it| Some(gauge(!it.reachable))),
        );
        all.add(
            "peer_round_trip_seconds",
            "The round trip of the last probe.",
            peers(|it| it.round_trip.map(seconds)),
        );
        all.add(
            "replication_lag_entries",
            "Committed entries that the member lacks.",
            peers(|it| it.lag_entries.map(gauge)),
        );
        let contacts = peers(|it| it.last_contact.map(seconds));
        all.add(
            "replication_last_contact_seconds",
            "The time since the member answered the leader.",
            contacts,
        );
    }

    fn of_connections(&self, all: &mut Families) {
        all.one(
            "connections_refused_total",
            "Refused connections.",
            MetricValue::Counter(self.connections_refused),
        );
        all.one("clients", "The connections of clients.", gauge(self.clients));
        all.one("clients_limit", "Beyond this number clients are refused.", gauge(self.clients_limit));
        all.one(
            "clients_refused_total",
            "Clients that found no room.",
            MetricValue::Counter(self.clients_refused),
        );
    }

    fn of_writes(&self, all: &mut Families) {
        let (writes, times) = (&self.writes, |times: &Histogram| MetricValue::Histogram(times.clone()));
        let outcomes = [
            ("committed", writes.committed),
            ("conflict", writes.conflict),
            ("rejected", writes.rejected),
            ("unknown", writes.unknown),
            ("overloaded", writes.overloaded),
            ("no_quorum", writes.no_quorum),
        ];
        let outcomes =
            outcomes.map(|(outcome, count)| labelled("outcome", outcome, MetricValue::Counter(count)));
        all.add("writes_total", "Writes that were made on the node.", outcomes);
        all.one("write_duration_seconds", "The time of committed writes.", times(&self.write_duration));
        all.one(
            "log_sync_duration_seconds",
            "The wait of log entries for their fsync.",
            times(&self.log_sync_duration),
        );
        all.one("apply_duration_seconds", "The time to apply a run of entries.", times(&self.apply_duration));
        all.one("fsync_pending_seconds", "The age of the oldest pending fsync.", seconds(self.fsync_pending));
        all.one("write_queue_bytes", "The size of the pending writes.", gauge(self.write_queue_bytes));
        all.one(
            "write_queue_limit_bytes",
            "Beyond this size writers wait.",
            gauge(self.write_queue_limit_bytes),
        );
        all.one(
            "checkpoint_behind_entries",
            "Applied entries that the checkpoint lacks.",
            gauge(self.checkpoint_behind_entries),
        );
        all.one("checkpoints_total", "Written checkpoints.", MetricValue::Counter(self.checkpoints));
        all.one(
            "last_checkpoint_duration_seconds",
            "The time of the last one.",
            seconds(self.last_checkpoint_duration),
        );
    }

    fn of_space(&self, all: &mut Families) {
        all.one("log_size_bytes", "The size of the log.", gauge(self.log_bytes));
        all.one("history_bytes", "The changes that are kept for subscribers.", gauge(self.history_bytes));
        all.one(
            "oldest_view_seconds",
            "The age of the oldest held view, or 0 below 5 s.",
            seconds(self.oldest_view),
        );
        all.one(
            "disk_free_bytes",
            "Free space on the volume of the data directory.",
            self.disk_free_bytes.map(gauge),
        );
        all.one("disk_failed", "1 if the log or the store has failed.", gauge(self.disk_failed));
        all.one("tables", "The tables that the node holds.", gauge(self.tables));
        all.one("records", "Their records.", gauge(self.records));
        all.one("record_bytes", "The size of these records and their keys.", gauge(self.record_bytes));
        let tables = |value: fn(&TableMetrics) -> Option<MetricValue>| {
            self.largest_tables
                .iter()
                .filter_map(move |table| Some(labelled("table", &table.name, value(table)?)))
        };
        all.add("table_records", "The records of the table.", tables(|it| Some(gauge(it.records))));
        all.add("table_bytes", "The size of its records and keys.", tables(|it| Some(gauge(it.bytes))));
        all.add(
            "table_limit_ratio",
            "How much of its limit it uses.",
            tables(|it| it.limit_ratio.map(MetricValue::Gauge)),
        );
    }

    fn of_work(&self, all: &mut Families) {
        all.one("copies_running", "The tables that the node is copying.", gauge(self.copies_running));
        all.one(
            "copy_remaining_records",
            "The records that these copies lack.",
            gauge(self.copy_remaining_records),
        );
        all.one("locks_held", "The locks that are held in the cluster.", gauge(self.locks_held));
        all.one("registrations", "The names that are registered in the cluster.", gauge(self.registrations));
        all.one(
            "verify_mismatches_total",
            "Tables whose copies differed, and stored indexes that differed from their tables.",
            MetricValue::Counter(self.verify_mismatches),
        );
        let backed_up = self.last_backup_unix_ms.map(|at| gauge(at / 1_000));
        all.one("last_backup_timestamp_seconds", "When the last good backup was taken.", backed_up);
        all.one("last_backup_age_seconds", "The time since then.", self.last_backup_age.map(seconds));
        all.one(
            "backup_failing",
            "1 if scheduled backups fail, or have stopped.",
            gauge(self.backup_failing),
        );
        let calls = [
            ("ok", self.call_duration.count()),
            ("failed", self.calls_failed),
            ("refused", self.calls_refused),
        ];
        let calls = calls.map(|(outcome, count)| labelled("outcome", outcome, MetricValue::Counter(count)));
        all.add("service_calls_total", "Calls of the node's services.", calls);
        all.one(
            "service_call_duration_seconds",
            "The time of successful calls.",
            MetricValue::Histogram(self.call_duration.clone()),
        );
        all.one(
            "request_memory_bytes",
            "What large requests and answers hold.",
            gauge(self.request_memory_bytes),
        );
    }

    fn of_shards(&self, all: &mut Families) {
        if !self.is_home {
            return;
        }
        all.one(
            "shards_watched",
            "1 if the node has checked the shards within 30 s.",
            gauge(self.shards.is_some()),
        );
        let Some(shards) = &self.shards else { return };
        all.one(
            "shards_unreconciled",
            "1 if the home or a shard must be reconciled.",
            gauge(shards.is_unreconciled),
        );
        // An unreconciled home knows nothing more, and a zero would say that all is well.
        if shards.sealed_slots.is_empty() {
            return;
        }

        let by_shard = shards.sealed_slots.iter();
        all.add(
            "shard_unreachable",
            "1 if the shard does not answer with a quorum.",
            by_shard.clone().map(|(name, sealed)| labelled("shard", name, gauge(sealed.is_none()))),
        );
        all.add(
            "shard_sealed_slots",
            "The slots that the shard holds and does not serve.",
            by_shard.filter_map(|(name, sealed)| Some(labelled("shard", name, gauge((*sealed)?)))),
        );
        all.one("shards_move_stuck", "1 if a move fails, or has no mover.", gauge(shards.is_move_stuck));
        all.one("shards_unheld_slots", "The slots that no shard holds.", gauge(shards.unheld_slots));
        all.one("shards_doubled_slots", "The slots that several shards hold.", gauge(shards.doubled_slots));
    }
}
