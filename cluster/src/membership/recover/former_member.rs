//! A member of a stopped node's cluster, which a recovery asks first (`admin/client/member_answer.rs`).

use tabularaft_schema::NodeName;

/// An address at which a stopped node has last known a member of its cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct FormerMember {
    /// The member.
    pub name: NodeName,
    /// Its address.
    pub address: String,
    pub(crate) cluster_id: Option<u128>,
}

impl FormerMember {
    pub(super) fn new(name: &NodeName, address: &str, cluster_id: Option<u128>) -> Self {
        Self { name: name.clone(), address: address.to_owned(), cluster_id }
    }
}
