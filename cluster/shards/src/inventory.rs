//! What the voters of a shard store, and how much space they have left.

use tabularaft::CopyMode;
use tabularaft::NodeName;
use tabularaft::admin::{ClusterStatus, NodeRole, NodeStatus};

use crate::error::ShardError;
use crate::records::PART_SUFFIX;
use crate::routing::Shard;

pub(crate) struct Inventory {
    status: ClusterStatus,
}

/// The size of a shard's part of a table.
#[derive(Clone, Copy)]
pub(crate) struct PartSize<'a> {
    /// The name of the sharded table.
    pub(crate) table: &'a str,
    pub(crate) records: u64,
    /// At least the bytes of the keys and values.
    pub(crate) bytes: u64,
}

impl Inventory {
    pub(crate) async fn of(shard: &Shard) -> Result<Self, ShardError> {
        let asked = shard.admin().await?.status().await;
        let status = asked.map_err(|error| ShardError::from(error).at(&shard.name))?;

        let inventory = Self { status };
        if inventory.newest_voter().is_none() {
            return Err(ShardError::Busy(format!("no voter of shard {} reports its tables", shard.name)));
        }
        Ok(inventory)
    }

    /// All parts that the shard has, also those that the catalog does not list.
    pub(crate) fn parts(&self) -> impl Iterator<Item = PartSize<'_>> {
        self.newest_voter().into_iter().flat_map(|voter| &voter.tables).filter_map(|copy| {
            Some(PartSize {
                table: copy.table.as_str().strip_suffix(PART_SUFFIX)?,
                records: copy.records?,
                bytes: copy.bytes?,
            })
        })
    }

    /// Whether a majority of the voters has this table on disk. `None` if that depends on voters that have not answered.
    pub(crate) fn is_on_disks(&self, stored_name: &str) -> Option<bool> {
        let answers: Vec<_> = self.voters().map(|voter| has_on_disk(voter, stored_name)).collect();
        let majority = tabularaft::internal::majority_of(answers.len());
        let certain = answers.iter().filter(|answer| **answer == Some(true)).count();
        let possible = answers.iter().filter(|answer| **answer != Some(false)).count();
        (certain >= majority || possible < majority).then_some(certain >= majority)
    }

    /// The modes in which the voters hold this table.
    pub(crate) fn modes_of(&self, stored_name: &str) -> impl Iterator<Item = CopyMode> {
        let copies = self.voters().flat_map(|voter| &voter.tables);
        copies.filter(move |copy| copy.table.as_str() == stored_name).map(|copy| copy.mode)
    }

    /// The voter with the least free space, and its free bytes. `None` if no voter that answers has a disk.
    pub(crate) fn fullest_voter(&self) -> Option<(&NodeName, u64)> {
        let free = self.voters().filter_map(|voter| Some((&voter.name, voter.disk_free_bytes?)));
        free.min_by_key(|(_, free_bytes)| *free_bytes)
    }

    fn voters(&self) -> impl Iterator<Item = &NodeStatus> {
        self.status.nodes.iter().filter(|node| node.role == NodeRole::Voter)
    }

    fn newest_voter(&self) -> Option<&NodeStatus> {
        self.voters().filter(|voter| !voter.tables.is_empty()).max_by_key(|voter| voter.applied)
    }
}

/// `None` if the voter has not reported that.
fn has_on_disk(voter: &NodeStatus, stored_name: &str) -> Option<bool> {
    let copy = voter.tables.iter().find(|copy| copy.table.as_str() == stored_name)?;
    // A node without a disk keeps its disc copies in memory.
    voter.version.is_some().then(|| copy.mode.is_on_disk() && voter.disk_free_bytes.is_some())
}
