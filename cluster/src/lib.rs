//! A replicated, embedded table store for Rust services, in the tradition of Mnesia. Tables live inside your process,
//! reads are local, and Raft orders the writes.
//!
//! This page is a tour. The [`guide`] has a tutorial and a chapter on each topic, with programs that run.
//!
//! # Tables
//!
//! A struct that derives [`Record`](derive@Record) declares a table. Its [`CopyMode`] says how a node holds it: `ram`,
//! `disc` (in memory and on disk), or `disc-only`. A [`Node`] opens a [`Table`], and runs transactions over several tables.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use tabularaft::{Node, Record};
//!
//! #[derive(Record, Serialize, Deserialize)]
//! #[record(table = "account", copy = "ram")]
//! struct Account { #[key] name: String, cents: u64 }
//!
//! #[tokio::main]
//! async fn main() -> Result<(), tabularaft::Error> {
//!     let first = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0");
//!     let node = first.start().await?;
//!     node.create_table::<Account>().await?;
//!     let accounts = node.table::<Account>()?;
//!
//!     // A write is replicated. A read needs no network, and sees the node's own writes.
//!     accounts.insert(&Account { name: "ann".into(), cents: 500 }).await?;
//!     assert!(accounts.get("ann")?.is_some());
//!
//!     // Both changes happen, or neither.
//!     node.transaction(|tx| {
//!         let accounts = tx.table::<Account>()?;
//!         accounts.update("ann", Account::fields().cents.plus(-200), None)?;
//!         accounts.insert(&Account { name: "bob".into(), cents: 200 })
//!     }).await?;
//!
//!     // A node that joins copies the tables.
//!     let second = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0");
//!     let second = second.join(node.listen_address().to_string()).start().await?;
//!     assert_eq!(second.table::<Account>()?.count()?, 2);
//!
//!     second.shutdown().await;
//!     node.shutdown().await;
//!     Ok(())
//! }
//! ```
//!
//! A node that keeps its data has a [`data_dir`](NodeBuilder::data_dir), and nodes on several machines share a [`Secret`].
//! After a restart in a cluster, [`Node::wait_for_tables`] waits until the node has caught up.
//!
//! # Where to go next
//!
//! | to | begin with | more in |
//! |---|---|---|
//! | read by key, range or index | [`Table::get`], [`Table::range`], [`Table::by`] | [`table`] |
//! | filter and sort | [`Table::query`] | [`query`] |
//! | change several records at once | [`Node::transaction`] | [`transaction`] |
//! | follow changes | [`Table::subscribe`] | [`events`] |
//! | use a table without a copy, or without a node | [`Node::remote_table`], [`remote::Client`] | [`remote`] |
//! | let each part of a program declare its tables | [`Module`] | [`guide::modules`], [`lifecycle`] |
//! | form a cluster, and watch its members | [`NodeBuilder::join`], [`Node::membership`] | [`discovery`], [`membership`] |
//! | call a service by its name | [`Node::serve`], [`Node::proxy`] | [`services`], [`calls`], [`needs`] |
//! | do something on one node only | [`Node::lock`], [`Node::singleton`] | [`locks`], [`singletons`] |
//! | operate a cluster | [`NodeConfig`], [`Node::backup`], [`Node::health`] | [`config`], [`backup`], [`admin`] |
//! | decide whether to retry | [`WriteError`], [`ReadError`] | [`error`] |
//! | test your program | the crate `tabularaft-testing` | [`guide::testing`] |
//!
//! # Promises and limits
//!
//! An acknowledged write survives the loss of any minority of the voters, and a network partition causes no split brain.
//! Each voter holds every table, so a cluster's data must fit on one machine. The guide has
//! [the exact guarantees](guide::comparison) and [all limits](guide::reference::limits).
//!
//! Tabularaft is young: nobody is known to run it in production.
//!
//! # Cargo features
//!
//! None is on by default.
//!
//! | feature | adds |
//! |---|---|
//! | `discovery-dns`, `discovery-etcd`, `discovery-kubernetes` | these [discovery] strategies |
//! | `chrono`, `jiff`, `time`, `uuid` | the types of these crates as fields and keys |
//! | `metrics` | `Metrics::record`, for the recorder of the crate `metrics` |
//! | `s3` | [scheduled backups](Node::schedule_backups) to S3 |

#![cfg_attr(not(any(test, feature = "test-hooks")), warn(missing_debug_implementations))]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

/// The README's program runs.
#[cfg(doctest)]
#[doc = include_str!(concat!("../", env!("CARGO_PKG_README")))]
struct Readme;

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
mod start;

mod data;
mod node;

pub mod membership;

mod coordination;

pub mod admin;
pub mod error;
// For the documentation alone.
pub mod guide;
#[doc(hidden)]
pub mod internal;
pub mod remote;
mod server;
mod topics;

pub use coordination::{calls, locks, needs, services, singletons};
pub use data::query;
pub use tabularaft_schema as schema;
pub use topics::{backup, config, discovery, events, lifecycle, recover, table, transaction, transport};

// What most programs need. The empty lines keep the groups apart.
pub use data::events::Subscription;
pub use data::query::Query;
pub use data::table::Table;
pub use data::transaction::{ReadView, Tx, TxTable};
pub use node::handle::Node;
pub use server::builder::NodeBuilder;
#[doc(inline)]
pub use tabularaft_engine::base::clocks::MajorityTime;
#[doc(inline)]
pub use tabularaft_engine::config::node::NodeConfig;
#[doc(inline)]
pub use tabularaft_engine::transport::Secret;
#[doc(inline)]
pub use tabularaft_schema::{
    Boot, CopyMode, CopyModes, FieldShape, Module, NodeName, Record, TableName, register_module,
};

// The further names that the manual and the examples import from here. Their pages are in their modules.
#[doc(no_inline)]
pub use {
    backup::{
        BackupOptions, BackupReader, BackupRecord, BackupSchedule, BackupWriter, FoundingOptions, OnExisting,
        RestoreOptions, RestoreSettings,
    },
    error::{
        CallError, Error, InvalidPosition, JoinError, LockError, ReadError, Rejection, RemoteError,
        SubscribeError, TableError, TransactionError, TxError, WriteError,
    },
    events::{ChangeKind, ClusterPosition},
    lifecycle::{Lifecycle, Reason, ShutdownHook, ShutdownPhase, StopCause},
    locks::LockGuard,
    membership::{Incarnation, JoinCheck, Joined, LocalData, MemberStatus, NodeId, RemoveOptions, Ring},
    table::{
        Cursor, Durability, Function, LogIndex, Page, Records, Sequence, Sum, TableDef, Update, Versioned,
    },
    transaction::{ReadTable, Transacted, TransactionOptions},
};
