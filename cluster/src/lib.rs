//! **Tabularaft**: tables that live inside your process, with a copy on every node that wants one, and Raft to order
//! the writes. Reads are local and cost nanoseconds; a partition loses nothing that was acknowledged.
//!
//! Declare a table as a record type, start a [`Node`], join a cluster, read and write:
//!
//! ```
//! # tokio::runtime::Runtime::new().unwrap().block_on(async {
//! use serde::{Deserialize, Serialize};
//! use tabularaft::{Node, Record};
//!
//! #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
//! #[record(table = "subscription", kind = "bag", copy = "ram")]
//! struct Subscription { #[key] topic: String, client: String }
//!
//! let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
//! node.create_table::<Subscription>().await?;
//! let subscriptions = node.table::<Subscription>()?;
//! subscriptions.insert(&Subscription { topic: "sensors/1".into(), client: "c1".into() }).await?; // replicated
//! assert_eq!(subscriptions.get_all("sensors/1")?.len(), 1);                    // local, no network
//! # node.shutdown().await;
//! # Ok::<(), tabularaft::Error>(()) }).unwrap();
//! ```
//!
//! Where to continue: [`Node`] for membership, [`Table`] for records, [`schema`] for definitions and modules whose
//! tables are created at boot, [`NodeConfig`] for settings, [`admin`] for the operator's requests. Nodes work
//! together through [`services`], [`calls`], [`needs`], [`locks`] and [`singletons`].

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

/// The README's program runs.
#[cfg(doctest)]
#[doc = include_str!(concat!("../", env!("CARGO_PKG_README")))]
struct Readme;

pub mod admin;
pub mod error;
// For the documentation alone.
#[cfg(any(doc, doctest))]
pub mod guide;
pub mod transport;

mod base;
mod coordination;
mod data;
mod engine;
mod membership;
mod node;
mod server;

#[doc(hidden)]
pub use base::backoff::Backoff;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use base::simulation;
pub use coordination::calls;
pub use coordination::locks;
pub use coordination::needs;
pub use coordination::registry as system_tables;
pub use coordination::services;
pub use coordination::singletons;
pub use data::query;
pub use membership::formation as discovery;
pub use membership::recover;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub use server::decoders;

#[doc(hidden)]
pub use tabularaft_discovery::text_file;
pub use tabularaft_schema as schema;
pub use tabularaft_schema::{
    Boot, CopyMode, CopyModes, FieldShape, Layout, Module, NodeId, NodeName, Operand, Record, RecordRef,
    Subject, TableDef, TableKind, TableName, register_module,
};
#[doc(hidden)]
pub use tabularaft_store as store;
pub use tabularaft_store::{
    BackedUp, BackupError, BackupHeader, BackupReader, BackupRecord, BackupTable, BackupWriter, Incarnation,
    IndexReadError, LabelOverride, LogIndex, MemberStatus, RemovalReason,
};

pub use admin::backup::{
    BackupFailure, BackupOptions, BackupReport, BackupTableReport, OnExisting, RestoreOptions, RestoreReport,
    Restored, RestoredTable,
};
pub use admin::monitoring::{Health, Metrics};
pub use base::progress::Progress;
pub use data::ddl::sequence::Sequence;
pub use data::ddl::versions::MemberVersions;
pub use data::events::{
    AnyRecord, Change, ChangeKind, ClusterPosition, InvalidPosition, SubscribeError, Subscription,
};
pub use data::indexes::{IndexInfo, IndexScan};
pub use data::member_view::event::{MemberEvent, MemberEventKind};
pub use data::member_view::ring::Ring;
pub use data::member_view::snapshot::{MemberInfo, Membership};
pub use data::query::Query;
pub use data::table::record_iter::Records;
pub use data::table::{
    BulkError, Cursor, Index, InvalidCursor, NoWait, Page, Sum, Table, TypedIndex, Versioned,
};
pub use data::transaction::{
    ReadTable, ReadView, Scan, Transacted, TransactionError, TransactionOptions, Tx, TxError, TxTable,
};
pub use engine::config::downing::{DowningConfig, DowningStrategy, OnDown};
pub use engine::config::failure_detector::{DetectorMethod, FailureDetectorConfig, ZoneDistance};
pub use engine::config::membership::MembershipConfig;
pub use engine::config::node::NodeConfig;
pub use engine::rpc::member_outcome::{Joined, RemoveOptions, Removed};
#[doc(hidden)]
pub use engine::write::functions::{AnyFunction, Registered};
pub use engine::write::functions::{Function, Update};
pub use engine::write::{Delta, DuplicateValue, Durability, Rejection, TableLimit};
#[doc(hidden)]
#[expect(deprecated, reason = "the former names are kept")]
pub use error::LeaveError;
pub use error::{
    CallError, Error, FailedWrite, FlushError, JoinError, LockError, MembershipError, Mismatch, NotReady,
    ReadError, RegisterError, StartError, TableError, TooLarge, WriteError,
};
pub use membership::changes::LocalData;
pub use membership::changes::join_checks::JoinCheck;
pub use membership::failure_detector::reachability::{Reachability, ReachabilityEvent};
pub use membership::roster::subscription::{MemberSubscription, MemberUpdate};
pub use node::handle::Node;
pub use node::lifecycle::{Lifecycle, PrepareHook, RebootHook};
pub use node::reason::{Reason, StopCause};
pub use node::shutdown_hooks::{HookFailed, ShutdownHook, ShutdownPhase};
pub use server::builder::NodeBuilder;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use server::testing::{Entry, Remains, Standing};
pub use transport::{Secret, SecretError};

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `Progress`")]
pub type IndexProgress = Progress;
