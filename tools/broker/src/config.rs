//! The settings file. An unknown key is an error. Relative paths start at the working directory.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use tabularaft::{BackupSchedule, NodeConfig, NodeName};

use crate::access::acl::Acl;
use crate::chunks::{CHUNK_BYTES, CHUNK_RECORDS};
use crate::mqtt::packet::NEVER;

/// A broker's default for the store's `history_bytes`. Its subscribers of changes only wake sessions, and resync cheaply.
pub const HISTORY_BYTES: u64 = 4 << 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    pub(crate) node: NodeSettings,
    /// The keys of `store-admin node run --config`, among them `discovery`.
    #[serde(default)]
    pub(crate) store: NodeConfig,
    #[serde(rename = "listener")]
    pub(crate) listeners: Vec<ListenerSettings>,
    #[serde(default)]
    pub(crate) connect: ConnectSettings,
    #[serde(default)]
    pub(crate) partition: Partition,
    #[serde(default)]
    pub(crate) limits: Limits,
    #[serde(default)]
    pub(crate) auth: Auth,
    #[serde(default)]
    pub(crate) acl: Acl,
    #[serde(default)]
    pub(crate) metrics: MetricsSettings,
    /// The console, the API, the metrics and the health checks of the store.
    pub(crate) http: Option<tabularaft_http::Settings>,
    pub(crate) backup: Option<BackupSchedule>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeSettings {
    /// The command line may give it instead.
    pub(crate) name: Option<NodeName>,
    /// A disposable broker needs no data directory, and ignores this key.
    pub(crate) data_dir: Option<PathBuf>,
    #[serde(default)]
    pub(crate) disposable: bool,
    /// For other nodes, `broker ctl` and `store-admin`.
    pub(crate) listen: String,
    pub(crate) advertise: Option<String>,
    pub(crate) secret_file: Option<PathBuf>,
    /// Where other brokers send their clients when they drain. Default: the host of `name`, with the first listener's port.
    pub(crate) server_reference: Option<String>,
}

impl NodeSettings {
    pub(crate) fn name(&self) -> Result<&NodeName, &'static str> {
        self.name
            .as_ref()
            .ok_or("the broker has no name: set `name` under [node], --name, or STORE_NODE_NAME")
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListenerSettings {
    pub(crate) address: SocketAddr,
    #[serde(default)]
    pub(crate) websocket: bool,
    pub(crate) tls: Option<TlsSettings>,
    /// Default: an equal share of the file descriptors that the store does not need.
    pub(crate) connections_max: Option<NonZeroU32>,
    pub(crate) connects_per_second_max: Option<NonZeroU32>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsSettings {
    pub(crate) certificate_file: PathBuf,
    pub(crate) key_file: PathBuf,
    /// The common name of a certificate from these authorities is the client's user name.
    pub(crate) client_ca_file: Option<PathBuf>,
    #[serde(default)]
    pub(crate) require_client_certificate: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ConnectSettings {
    pub(crate) when_unavailable: WhenUnavailable,
}

/// What a broker that cannot serve for now tells a client.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum WhenUnavailable {
    /// `Close` for MQTT 3.1.1, and `Connack` for MQTT 5.
    #[default]
    ByVersion,
    /// The socket is closed without a CONNACK, as if the broker were killed.
    Close,
    Connack,
    /// As `Close`, and a connection ends without a DISCONNECT if its client should return.
    CloseAlways,
}

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Partition {
    pub(crate) policy: PartitionPolicy,
    /// How long clients wait for a leader before the policy applies.
    pub(crate) after_ms: u32,
}

impl Default for Partition {
    fn default() -> Self {
        Self { policy: PartitionPolicy::Refuse, after_ms: 5_000 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PartitionPolicy {
    /// Clients are disconnected and refused.
    Refuse,
    /// All continues that needs no write to the store.
    ServeLocal,
}

/// Each holds for one client.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Limits {
    pub(crate) packet_bytes_max: u32,
    pub(crate) client_id_bytes_max: u16,
    /// Of topics and filters.
    pub(crate) topic_bytes_max: u16,
    pub(crate) topic_aliases_max: u16,
    pub(crate) subscriptions_max: u32,
    /// Unacknowledged messages from a client of MQTT 5.
    pub(crate) receive_maximum: u16,
    /// Unacknowledged messages to a client.
    pub(crate) in_flight_max: u16,
    /// Only MQTT 5 lets a server lower the keep-alive.
    pub(crate) keep_alive_s_max: Option<u16>,
    pub(crate) session_expiry_s_max: u32,
    /// Beyond it the broker stops reading for a moment.
    pub(crate) messages_per_second_max: Option<NonZeroU32>,
    /// Messages that wait in memory for a connected client.
    pub(crate) mailbox_messages_max: u32,
    pub(crate) mailbox_bytes_max: u32,
    pub(crate) slow_consumer: SlowConsumerPolicy,
    /// Messages that wait in the store for a durable session. A full queue takes no more.
    pub(crate) queue_messages_max: u32,
    /// It also limits the bytes in flight.
    pub(crate) queue_bytes_max: u32,
    /// How long the full queue of a connected client may hold up publishers, beyond what it earns by taking messages.
    pub(crate) queue_wait_ms: u32,
    /// The sessions in the store, of all clients together.
    pub(crate) sessions_max: u32,
    /// Their client ids, user names and wills.
    pub(crate) sessions_bytes_max: u64,
    /// For the handshake, and then for the CONNECT.
    pub(crate) connect_timeout_ms: u32,
    /// For a packet that has begun to arrive, and for a client to read anything.
    pub(crate) packet_timeout_ms: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            packet_bytes_max: 1_000_000,
            client_id_bytes_max: 1_024,
            topic_bytes_max: 4_096,
            topic_aliases_max: 32,
            subscriptions_max: 1_000,
            receive_maximum: 128,
            in_flight_max: 128,
            keep_alive_s_max: None,
            session_expiry_s_max: NEVER,
            messages_per_second_max: None,
            mailbox_messages_max: 10_000,
            mailbox_bytes_max: 16 << 20,
            slow_consumer: SlowConsumerPolicy::DropOldest,
            queue_messages_max: 1_000,
            queue_bytes_max: 16 << 20,
            queue_wait_ms: 5_000,
            sessions_max: 1_000_000,
            sessions_bytes_max: 1 << 30,
            connect_timeout_ms: 10_000,
            packet_timeout_ms: 60_000,
        }
    }
}

/// What happens when a mailbox is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SlowConsumerPolicy {
    /// Those of QoS 0 go first.
    DropOldest,
    DropNewest,
    Disconnect,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Auth {
    /// A client without a known user name connects as no user.
    pub(crate) allow_anonymous: bool,
    /// Lines of `NAME:HASH`, for users that the table does not have. SIGHUP reloads it.
    pub(crate) users_file: Option<PathBuf>,
}

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MetricsSettings {
    /// Serves `/metrics` and `/readyz`.
    pub(crate) listen: Option<SocketAddr>,
    /// 0 publishes no `$SYS` topics.
    pub(crate) sys_interval_ms: u32,
}

impl Default for MetricsSettings {
    fn default() -> Self {
        Self { listen: None, sys_interval_ms: 10_000 }
    }
}

/// The limit of the settings, and of files of certificates and keys.
pub(crate) const FILE_BYTES_MAX: u64 = 16 << 20;

impl Config {
    pub(crate) fn read(path: &Path) -> Result<Self, String> {
        let text = tabularaft::internal::text_file::read_path(path, FILE_BYTES_MAX)
            .map_err(|error| format!("cannot read the settings: {error}"));
        text.and_then(|text| Self::parse(&text)).map_err(|why| format!("{}: {why}", path.display()))
    }

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut config: Self =
            toml::from_str(text).map_err(|error| error.to_string().trim_end().to_owned())?;
        if text
            .parse::<toml::Table>()
            .is_ok_and(|file| file.get("store").and_then(|store| store.get("history_bytes")).is_none())
        {
            config.store.history_bytes = HISTORY_BYTES;
        }
        config.store.validate().map_err(|error| format!("[store]: {error}"))?;
        config.acl.validate()?;
        match config.lower_bounds().into_iter().find(|(_, value, least)| value < least) {
            Some((name, value, least)) => Err(format!("{name} is {value}, it must be at least {least}")),
            None => Ok(config),
        }
    }

    fn lower_bounds(&self) -> [(&'static str, u64, u64); 14] {
        let Self { limits, store, .. } = self;
        let names = u64::from(limits.topic_bytes_max) + u64::from(limits.client_id_bytes_max);
        // Beside its packet a record has a topic and a client id in key and fields, and subscription identifiers.
        let record =
            u64::from(limits.packet_bytes_max) + 3 * names + 4 * u64::from(limits.subscriptions_max) + 256;
        [
            ("the number of listeners", self.listeners.len() as u64, 1),
            ("limits.packet_bytes_max", limits.packet_bytes_max.into(), 32),
            ("limits.client_id_bytes_max", limits.client_id_bytes_max.into(), 23),
            ("limits.topic_bytes_max", limits.topic_bytes_max.into(), 1),
            ("limits.receive_maximum", limits.receive_maximum.into(), 1),
            ("limits.in_flight_max", limits.in_flight_max.into(), 1),
            ("limits.keep_alive_s_max", limits.keep_alive_s_max.unwrap_or(1).into(), 1),
            ("limits.mailbox_messages_max", limits.mailbox_messages_max.into(), 1),
            ("limits.connect_timeout_ms", limits.connect_timeout_ms.into(), 1),
            ("limits.packet_timeout_ms", limits.packet_timeout_ms.into(), 1),
            (
                "for packets of limits.packet_bytes_max, store.record_bytes_max",
                store.record_bytes_max.into(),
                record,
            ),
            (
                "store.transaction_bytes_max",
                store.transaction_bytes_max.into(),
                record + 2 * CHUNK_BYTES as u64,
            ),
            ("store.transaction_records_max", store.transaction_records_max.into(), 2 * CHUNK_RECORDS as u64),
            ("store.history_bytes", store.history_bytes, CHUNK_BYTES as u64),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_file_has_the_true_defaults_and_valid_examples() {
        let parsed = |mark| {
            format!("{:?}", Config::parse(&include_str!("../broker.toml").replace(mark, "\n")).unwrap())
        };
        assert_eq!(parsed("\n#= "), parsed("\n"));
        assert_ne!(parsed("\n#? "), parsed("\n"));
    }
}
