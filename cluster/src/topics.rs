//! The public modules that gather the names of one topic from several layers.

pub mod table {
    //! What the methods of a [`Table`] take and return.
    //!
    //! | to read | use | which returns |
    //! |---|---|---|
    //! | by key range or prefix | [`Table::range`], [`Table::prefix`], [`Table::under`], [`Table::iter`] | [`Records`], an iterator that can also be read in pages |
    //! | the same in a transaction or a view | the methods of [`ReadTable`](crate::ReadTable) | a [`Scan`](crate::transaction::Scan), whose range the commit checks |
    //! | through one secondary index | [`Table::by`] | an [`IndexScan`] for a value or a range |
    //! | by several conditions, or sorted by a field | [`Table::query`] | a [`Query`](crate::Query), which chooses the key or an index |
    //!
    //! | to change | use |
    //! |---|---|
    //! | a whole record | [`Table::insert`] |
    //! | a counter or a list | [`Table::update`] |
    //! | a record, unless another writer has changed it | [`Table::compare_and_swap`] |
    //! | several records at once, or what depends on a read | [`Node::transaction`](crate::Node::transaction) |
    //! | very many records | [`Table::insert_many`] |

    pub use tabularaft_engine::base::progress::Progress;
    pub use tabularaft_engine::write::functions::{Function, Update};
    pub use tabularaft_engine::write::{Delta, Durability};
    pub use tabularaft_schema::{Layout, Operand, RecordRef, Subject, TableDef, TableKind};
    pub use tabularaft_store::LogIndex;

    pub use crate::data::ddl::sequence::Sequence;
    pub use crate::data::ddl::versions::MemberVersions;
    pub use crate::data::indexes::{IndexInfo, IndexScan};
    #[doc(no_inline)]
    pub use crate::data::table::Table;
    pub use crate::data::table::record_iter::Records;
    pub use crate::data::table::{Cursor, Index, NoWait, Page, Sum, TypedIndex, Versioned};
}

pub mod transaction {
    //! Transactions over several tables, and consistent views.
    //!
    //! [`Node::transaction`](crate::Node::transaction) runs a closure with a [`Tx`], and commits all of its writes or none.
    //! [`Node::view`](crate::Node::view) only reads, and needs no leader.

    pub use crate::data::transaction::{ReadTable, Scan, Transacted, TransactionOptions};
    #[doc(no_inline)]
    pub use crate::data::transaction::{ReadView, Tx, TxTable};
}

pub mod events {
    //! The changes of records, in the order of the log.
    //!
    //! [`Table::subscribe`](crate::Table::subscribe) follows one table, and [`Node::subscribe`](crate::Node::subscribe) all.

    #[doc(no_inline)]
    pub use crate::data::events::Subscription;
    pub use crate::data::events::{AnyRecord, Change, ChangeKind, ClusterPosition};
}

pub mod lifecycle {
    //! The hooks that run when a node joins, leaves or stops, and its health meanwhile.
    //!
    //! [`NodeBuilder`](crate::NodeBuilder) takes the hooks. The [guide](crate::guide::modules) shows their order.

    pub use crate::admin::monitoring::{Health, Metrics};
    #[doc(no_inline)]
    pub use crate::error::StopCause;
    pub use crate::node::lifecycle::Lifecycle;
    pub use crate::node::reason::Reason;
    pub use crate::node::shutdown_hooks::{ShutdownHook, ShutdownPhase};
}

pub mod config {
    //! The sections of a [`NodeConfig`]. That of the discovery is in [`discovery`](crate::discovery).

    pub use tabularaft_engine::config::downing::{DowningConfig, DowningStrategy, OnDown};
    pub use tabularaft_engine::config::failure_detector::{
        DetectorMethod, FailureDetectorConfig, ZoneDistance,
    };
    pub use tabularaft_engine::config::membership::MembershipConfig;
    #[doc(no_inline)]
    pub use tabularaft_engine::config::node::NodeConfig;
}

pub mod backup {
    //! The options and reports of [`Node::backup`](crate::Node::backup) and [`Node::restore`](crate::Node::restore), and
    //! the reader and writer of their files.

    pub use tabularaft_store::{
        BackedUp, BackupHeader, BackupReader, BackupRecord, BackupTable, BackupWriter,
    };

    pub use crate::admin::backup::scheduled::{BackupLocation, BackupSchedule, ChosenBackup, StoredBackup};
    pub use crate::admin::backup::{
        BackupOptions, BackupReport, BackupTableReport, OnExisting, RestoreOptions, RestoreOutcome,
        RestoreReport, RestoreSettings, Restored, RestoredTable,
    };
    pub use crate::admin::protocol::FoundingOptions;
}

pub mod discovery {
    //! How nodes find each other, and which of them forms the cluster.
    //!
    //! The [guide](crate::guide::forming) says what to set.

    pub use crate::membership::formation::*;
}

pub mod recover {
    //! Offline recovery of stopped nodes: after a lost majority, and of damaged data.
    //!
    //! ```no_run
    //! use tabularaft::recover::Survivor;
    //!
    //! let survivor = Survivor::open("data".as_ref())?;
    //! let plan = survivor.plan(&["n1@host".parse()?])?;
    //! println!("{plan}");                       // what may be lost
    //! let record = survivor.recover(&plan)?;      // the other members are given up
    //! println!("cluster {:032x} is {:032x} now", record.former_id, record.cluster_id);
    //! # Ok::<(), Box<dyn std::error::Error>>(())
    //! ```

    pub use crate::membership::recover::*;
}

pub mod transport {
    //! Authenticated, encrypted connections between nodes, and from tools to nodes.
    //!
    //! Only addresses, the secret and the errors that a node reports are public.
    //!
    //! One TCP connection per peer and lane carries pipelined requests one way and their replies the other way, so
    //! that a table copy on the bulk lane never delays a heartbeat on its own lane.

    pub use tabularaft_engine::transport::{Closed, Refusal, check_address};

    #[doc(no_inline)]
    pub use tabularaft_engine::transport::{ConnectError, Secret, SecretError, TransportError};
}
