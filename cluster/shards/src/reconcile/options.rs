//! What an operator tells a reconciliation, and learns from it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The options of [`Shards::reconcile`](crate::Shards::reconcile) and [`Shards::rebuild`](crate::Shards::rebuild).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReconcileOptions {
    /// The shards that have new addresses, or that the home does not list, each with the addresses of some members.
    pub seeds: BTreeMap<String, Vec<String>>,
    /// The shards that are lost for good. Their slots have no holder afterwards. A shard that answers is refused.
    pub give_up: BTreeSet<String>,
    /// The fields of the partition key, for tables that neither the home nor a shard has noted. Shards without the table
    /// `shards.directory` note none. A key is needed only where the records leave a choice; the error names the table. A
    /// table that is noted as dropped, and of which a shard has a part, is listed again if it is named here.
    pub partition_keys: BTreeMap<String, Vec<String>>,
    /// Where a shard's records of slots that it does not hold are saved before they are deleted. With `None` these records
    /// stay, and their shard stays unreconciled.
    pub export_folder: Option<PathBuf>,
}

/// What a reconciliation has done, and what is left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReconcileReport {
    /// The shards that need another reconciliation. No slot moves until there is none.
    pub unreconciled: Vec<String>,
    /// The shards that have not answered, each with the reason.
    pub silent: BTreeMap<String, String>,
    /// The slots that a shard holds and does not serve, because a silent shard may hold them in a higher epoch.
    pub withheld: Vec<u16>,
    /// The slots that no shard holds.
    pub unheld: Vec<u16>,
    /// The backup files with the deleted records, each with its number of records.
    pub exports: BTreeMap<PathBuf, u64>,
    /// What else has changed, or needs the operator.
    pub notes: Vec<String>,
}
