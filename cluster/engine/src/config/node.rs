//! The settings of a node.

use std::collections::BTreeSet;
use std::time::Duration;

use tabularaft_discovery::{DiscoveryConfig, Strategy};
use tabularaft_store::Labels;

use crate::base::text::in_range;
use crate::config::downing::DowningConfig;
use crate::config::failure_detector::FailureDetectorConfig;
use crate::config::membership::{MembershipConfig, check_labels, check_roles};
use crate::error::StartError;
use crate::transport::CLIENTS_MAX_DEFAULT;

/// Settings of a node, all with defaults. Times in milliseconds, sizes in bytes.
///
/// ```
/// let config = tabularaft::NodeConfig { heartbeat_ms: 100, ..Default::default() };
/// assert!(config.heartbeat_ms < config.election_ms);
/// ```
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NodeConfig {
    /// Nodes only talk to nodes of a cluster with this name. Default `tabularaft`.
    pub cluster_name: String,
    /// False: this node never votes (a learner), and may hold only some of the tables. Default true.
    pub voter: bool,
    /// True: this node is a diskless learner that may come and go, as
    /// [`NodeBuilder::disposable`](struct.NodeBuilder.html#method.disposable) describes. Default false.
    pub disposable: bool,
    /// How many voters a cluster gets at most; later nodes are learners. Default 5, range 1 to 9. Must be the same on
    /// all nodes.
    pub voters_max: u32,
    /// Interval between the leader's heartbeats. Default 300, at most a third of `election_ms`.
    pub heartbeat_ms: u64,
    /// How long followers wait for a *hung* leader before an election, plus a random time of up to a third of it. A
    /// leader whose process is gone is detected by its broken connection, without waiting. Default 1,200, at least
    /// 3 × `heartbeat_ms` and more than 3 × the round trip between nodes. Above the default, the other waits for nodes grow
    /// with it.
    pub election_ms: u64,
    /// The largest record with its key. Default 1 MiB, at most 8 MiB. A table may set another limit.
    pub record_bytes_max: u32,
    /// How long a write may take if the caller gives no deadline. Default 10,000.
    pub write_timeout_ms: u64,
    /// Changes that are gathered before a checkpoint is written. Default 64 MiB.
    pub checkpoint_bytes: u64,
    /// Log kept from before the checkpoint, so that a follower that was away for a short while needs no copy.
    /// Default 64 MiB.
    pub log_keep_bytes: u64,
    /// How long a restarted leader waits for absent members that may still hold a ram table before it declares the
    /// table's content lost and starts it empty. Default 2,000.
    pub ram_grace_ms: u64,
    /// How long the leader may have no contact with a member before the records that the member owns (in `owned`
    /// tables) are deleted on all nodes. A member that reconnects in time, in the same incarnation, keeps them; one
    /// that reconnects later must write them again. A new leader starts the count again. Default 60,000, at least
    /// `election_ms`.
    pub owner_grace_ms: u64,
    /// How long after this node's last answer its locks and singletons pass to other nodes. The node gives them up earlier, so
    /// an outage of the quorum for half of this time may end them. Default: 10,000, or 4 × `election_ms` if that is more;
    /// range 4 × `election_ms` to a day.
    pub lock_lease_ms: Option<u64>,
    /// How many names, components and singletons this node may register. Default 1,000,000.
    pub registrations_max: u32,
    /// How many connections of typed clients and of service clients the node serves at once. Members and administrative
    /// requests do not count. Default 10,000.
    pub clients_max: u32,
    /// For how many days the node keeps the files of records that a join has discarded. Default 7; with 0 the join deletes
    /// the files.
    pub keep_discarded_days: u32,
    /// How many bytes of changes are kept in memory for subscribers of tables: one that falls further behind has to
    /// take a new view. 0 keeps none, so this node accepts no subscriptions. Default 16 MiB, at most 16 GiB.
    pub history_bytes: u64,
    /// How often the closure of a transaction runs at most before it fails with a conflict. Default 64, at least 1.
    pub transaction_attempts_max: u32,
    /// How many records and ranges a transaction may read and write. Default 50,000, range 1 to 1,000,000.
    pub transaction_records_max: u32,
    /// How many bytes of keys and records a transaction may hold. Default 4 MiB, range 1 KiB to 8 MiB.
    pub transaction_bytes_max: u32,
    /// What the application uses this node for. At most 16. A role, a zone and a version have 1 to 64 bytes, without
    /// spaces and commas. Default: none.
    pub roles: BTreeSet<String>,
    /// The failure domain of this node. The leader spreads the voters over the zones. Default: none.
    pub zone: Option<String>,
    /// The version of the application, for other members to see. Default: none.
    pub app_version: Option<String>,
    /// How this node finds the others, and when it forms a cluster.
    pub discovery: DiscoveryConfig,
    /// When members are up, and what the leader does about them.
    pub membership: MembershipConfig,
    /// When a member is unreachable.
    pub failure_detector: FailureDetectorConfig,
    /// Whose services continue during a partition.
    pub downing: DowningConfig,
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            cluster_name: "tabularaft".to_owned(),
            voter: true,
            disposable: false,
            voters_max: 5,
            heartbeat_ms: 300,
            election_ms: ELECTION_MS_DEFAULT,
            record_bytes_max: 1024 * 1024,
            write_timeout_ms: 10_000,
            checkpoint_bytes: 64 * 1024 * 1024,
            log_keep_bytes: 64 * 1024 * 1024,
            ram_grace_ms: 2_000,
            owner_grace_ms: 60_000,
            lock_lease_ms: None,
            registrations_max: 1_000_000,
            clients_max: CLIENTS_MAX_DEFAULT,
            keep_discarded_days: 7,
            history_bytes: 16 * 1024 * 1024,
            transaction_attempts_max: 64,
            transaction_records_max: 50_000,
            transaction_bytes_max: 4 * 1024 * 1024,
            roles: BTreeSet::new(),
            zone: None,
            app_version: None,
            discovery: DiscoveryConfig::default(),
            membership: MembershipConfig::default(),
            failure_detector: FailureDetectorConfig::default(),
            downing: DowningConfig::default(),
        }
    }
}

const ELECTION_MS_DEFAULT: u64 = 1_200;
/// The upper limit of `record_bytes_max` and `transaction_bytes_max`.
const RECORD_BYTES_LIMIT: u32 = 8 * 1024 * 1024;

impl NodeConfig {
    /// Checks the settings against their ranges and each other.
    ///
    /// # Errors
    ///
    /// Names the setting, its value and what it must be.
    pub fn validate(&self) -> Result<(), StartError> {
        self.check().map_err(StartError::Configuration)
    }

    fn check(&self) -> Result<(), String> {
        if self.cluster_name.is_empty() || self.cluster_name.len() > 128 {
            return Err(format!("cluster_name has {} bytes, it must have 1 to 128", self.cluster_name.len()));
        }
        in_range("voters_max", self.voters_max, 1, 9)?;
        if self.heartbeat_ms == 0 || self.election_ms < self.heartbeat_ms.saturating_mul(3) {
            return Err(format!(
                "election_ms is {}, it must be at least 3 × heartbeat_ms ({})",
                self.election_ms, self.heartbeat_ms
            ));
        }
        in_range("record_bytes_max", self.record_bytes_max, 1, RECORD_BYTES_LIMIT)?;
        if self.transaction_attempts_max == 0 {
            return Err("transaction_attempts_max is 0, it must be at least 1".to_owned());
        }
        in_range("transaction_records_max", self.transaction_records_max, 1, 1_000_000)?;
        in_range("transaction_bytes_max", self.transaction_bytes_max, 1024, RECORD_BYTES_LIMIT)?;
        if self.owner_grace_ms < self.election_ms {
            return Err(format!(
                "owner_grace_ms is {}, it must be at least election_ms ({})",
                self.owner_grace_ms, self.election_ms
            ));
        }
        in_range("history_bytes", self.history_bytes, 0, 16 * 1024 * 1024 * 1024)?;
        if self.checkpoint_bytes < 64 * 1024 {
            return Err(format!("checkpoint_bytes is {}, it must be at least 65536", self.checkpoint_bytes));
        }
        if let Some(ms) = self.lock_lease_ms {
            in_range("lock_lease_ms", ms, self.election_ms.saturating_mul(4), 86_400_000)?;
        }
        check_roles(&self.roles)?;
        check_labels("zone", &self.zone)?;
        check_labels("app_version", &self.app_version)?;
        self.discovery.validate().map_err(|error| error.0)?;
        self.membership.validate(self.election_ms)?;
        self.failure_detector.validate()?;
        self.downing.validate()
    }

    /// These settings, with the defaults that depend on other settings filled in.
    #[must_use]
    pub fn effective(&self) -> Self {
        let membership =
            MembershipConfig { down_after_ms: Some(self.down_after_ms()), ..self.membership.clone() };
        Self { lock_lease_ms: Some(self.lease_ms()), membership, ..self.clone() }
    }

    pub(crate) fn labels(&self) -> Labels {
        Labels { roles: self.roles.clone(), zone: self.zone.clone(), app_version: self.app_version.clone() }
    }

    #[doc(hidden)]
    pub fn is_singleton(&self) -> bool {
        self.discovery.strategy == Strategy::Singleton
    }

    /// The default leaves a node its whole grace period: its next incarnation does not own the records of this one.
    #[doc(hidden)]
    pub fn down_after_ms(&self) -> u64 {
        self.membership.down_after_ms.unwrap_or(self.owner_grace_ms.saturating_mul(2).max(120_000))
    }

    #[doc(hidden)]
    pub fn lease_ms(&self) -> u64 {
        self.lock_lease_ms.unwrap_or(self.election_ms.saturating_mul(4).max(10_000))
    }

    /// The time to wait for other nodes, where `default` suits the default `election_ms`. It grows with that setting, which says
    /// how slow the network and the machines are.
    #[doc(hidden)]
    pub fn patience(&self, default: Duration) -> Duration {
        Duration::from_millis(self.patience_ms(default.as_millis() as u64))
    }

    #[doc(hidden)]
    pub fn patience_ms(&self, default_ms: u64) -> u64 {
        default_ms.saturating_mul(self.election_ms.max(ELECTION_MS_DEFAULT)) / ELECTION_MS_DEFAULT
    }

    /// A disk that takes less time for a sync is only slow.
    pub(crate) fn hung_after(&self) -> Duration {
        Duration::from_millis(self.election_ms.saturating_mul(2).max(5_000))
    }

    /// A segment is reserved at once and deleted as a whole, so it is a fraction of what the log holds.
    pub(crate) fn segment_bytes_for(log_bytes: u64) -> u64 {
        (log_bytes / 8).clamp(1 << 20, 64 << 20)
    }

    #[doc(hidden)]
    pub fn write_timeout(&self) -> Duration {
        Duration::from_millis(self.write_timeout_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// AK-8, EK-49
    #[test]
    fn the_defaults_remove_and_stop_nothing_and_times_are_checked_at_their_limits() {
        let NodeConfig { discovery, membership, downing, .. } = NodeConfig::default();
        assert_eq!(
            (discovery.strategy, discovery.give_up_ms, membership.autoclean_ms),
            (Strategy::Manual, None, None)
        );
        assert_eq!(
            (downing.on_down, downing.down_all_when_unstable_ms),
            (crate::config::downing::OnDown::Rejoin, None)
        );
        for (table, key, good, bad) in [
            ("membership", "autoclean_ms", 1_200, 1_199),
            ("membership", "down_after_ms", 1_200, 1_199),
            ("failure_detector", "interval_ms", 10, 9),
            ("failure_detector", "acceptable_pause_ms", 3_600_000, 3_600_001),
            ("failure_detector", "phi_threshold", 16, 17),
        ] {
            let with = |value: u64| {
                serde_json::from_value::<NodeConfig>(serde_json::json!({ table: { key: value } }))
                    .unwrap()
                    .check()
            };
            with(good).unwrap();
            assert!(with(bad).unwrap_err().contains(key));
        }
    }

    #[test]
    fn the_defaults_are_valid() {
        assert!(NodeConfig::default().validate().is_ok());
    }

    #[test]
    fn a_setting_out_of_range_is_named_with_its_value() {
        let config = NodeConfig { election_ms: 100, ..NodeConfig::default() };
        let error = config.validate().unwrap_err().to_string();
        assert!(error.contains("election_ms is 100"), "{error}");
    }
}
