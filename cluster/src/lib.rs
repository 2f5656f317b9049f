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
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub mod decoders;
pub mod discovery;
pub mod error;
// For the documentation alone.
pub mod calls;
#[cfg(any(doc, doctest))]
pub mod guide;
pub mod locks;
pub mod needs;
pub mod query;
pub mod recover;
pub mod services;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub mod simulation;
pub mod singletons;
pub mod system_tables;
pub mod transport;

mod backup;
mod copy;
mod downing;
mod events;
mod failure_detector;
mod former_names;
mod indexes;
mod members;
mod membership;
mod mutex;
mod node;
mod progress;
mod raft;
mod replica;
mod rpc;
mod runtime;
mod shutdown;
#[cfg(not(any(test, feature = "test-hooks")))]
#[allow(dead_code, unreachable_pub, reason = "a simulation alone uses the rest")]
mod simulation;
mod table;
mod tables;
mod text;
mod transaction;
mod write;

#[doc(hidden)]
pub use tabularaft_discovery::text_file;
pub use tabularaft_schema as schema;
pub use tabularaft_schema::{
    Boot, CopyMode, CopyModes, FieldShape, Layout, Module, NodeId, NodeName, Operand, Record, Subject,
    TableDef, TableKind, TableName, register_module,
};
#[doc(hidden)]
pub use tabularaft_store as store;
pub use tabularaft_store::{
    BackedUp, BackupError, BackupHeader, BackupReader, BackupRecord, BackupTable, BackupWriter, Incarnation,
    IndexReadError, LabelOverride, LogIndex, MemberStatus, RemovalReason,
};

pub use backup::{
    BackupFailure, BackupOptions, BackupReport, BackupTableReport, OnExisting, RestoreOptions, RestoreReport,
    Restored, RestoredTable,
};
pub use downing::config::{DowningConfig, DowningStrategy, OnDown};
pub use error::{
    CallError, Error, FailedWrite, FlushError, JoinError, LockError, MembershipError, Mismatch, NotReady,
    ReadError, RegisterError, StartError, TableError, TooLarge, WriteError,
};
pub use events::{
    AnyRecord, Change, ChangeKind, ClusterPosition, InvalidPosition, SubscribeError, Subscription,
};
pub use failure_detector::config::{DetectorMethod, FailureDetectorConfig, ZoneDistance};
pub use failure_detector::reachability::{Reachability, ReachabilityEvent};
#[doc(hidden)]
#[expect(deprecated, reason = "the former names are kept")]
pub use former_names::{IndexProgress, LeaveError};
pub use indexes::{IndexInfo, IndexScan};
pub use members::config::MembershipConfig;
pub use members::event::{MemberEvent, MemberEventKind};
pub use members::ring::Ring;
pub use members::snapshot::{MemberInfo, Membership};
pub use members::subscription::{MemberSubscription, MemberUpdate};
pub use membership::LocalData;
pub use membership::join_checks::JoinCheck;
pub use membership::outcome::{Joined, RemoveOptions, Removed};
pub use node::builder::NodeBuilder;
pub use node::config::NodeConfig;
pub use node::handle::Node;
pub use node::lifecycle::{Lifecycle, PrepareHook, RebootHook};
pub use node::reason::{Reason, StopCause};
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use node::testing::{Entry, Remains, Standing};
pub use progress::Progress;
pub use query::Query;
pub use shutdown::hooks::{HookFailed, ShutdownHook, ShutdownPhase};
pub use table::record_iter::Records;
pub use table::{BulkError, Cursor, Index, InvalidCursor, NoWait, Page, Sum, Table, TypedIndex, Versioned};
#[doc(hidden)]
pub use tables::functions::{AnyFunction, Registered};
pub use tables::functions::{Function, Update};
pub use tables::sequence::Sequence;
pub use tables::versions::MemberVersions;
pub use transaction::{
    ReadTable, ReadView, Scan, Transacted, TransactionError, TransactionOptions, Tx, TxError, TxTable,
};
pub use transport::{Secret, SecretError};
pub use write::{Delta, DuplicateValue, Rejection, TableLimit};
