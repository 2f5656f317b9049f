//! The warnings and the next step of the status, as values. They travel as JSON, so codes are strings: a newer node may
//! send a code that this release does not know.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeName, TableName};

/// A warning of the status. The chapter [Reading the status](crate::guide::status) has a section for each code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StatusWarning {
    /// A stable code, such as `few-disks`.
    pub code: String,
    /// For people. The wording may change.
    pub text: String,
}

/// What the operator should do about the most urgent problem. Read the status again afterwards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NextStep {
    /// The stable code of the problem, such as `no-quorum`.
    pub code: String,
    /// The members whose fault or absence is the cause.
    pub members: Vec<NodeName>,
    /// What to do now, in this order.
    pub actions: Vec<AdvisedAction>,
    /// What to do only if [`last_resort_if`](Self::last_resort_if) is true. These actions may lose writes.
    pub last_resort: Vec<AdvisedAction>,
    /// A condition that only the operator can check, such as that a machine is permanently lost.
    pub last_resort_if: Option<String>,
    /// The tables of which the last resort may give up the newest copy, or the last copy on a disk.
    pub tables_at_risk: Vec<TableName>,
}

/// One action of a [`NextStep`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AdvisedAction {
    /// A stable code, such as `start` or `back-up`.
    pub code: String,
    /// The member that the action concerns; for a restore, the member whose backup is read.
    pub node: NodeName,
    /// For a backup or a restore: the tables by their names in the backup, each with its name in the cluster.
    pub tables: BTreeMap<TableName, TableName>,
    /// For people. The wording may change.
    pub text: String,
    /// The arguments of `store-admin`; empty if the action is no command, such as the start of a process.
    pub command: Vec<String>,
}
