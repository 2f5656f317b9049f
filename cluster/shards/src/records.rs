//! What the home cluster and the shards store. Each table has one record. Persistent: change them as any record type.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft::remote::raw::SLOTS;
use tabularaft::{FieldShape, Record, TableName};

use crate::error::{ShardError, refused};

/// The key of each of these records.
pub(crate) const ONLY: u8 = 0;
/// What the name of a table has at its end in a shard.
pub(crate) const PART_SUFFIX: &str = ".part";

/// In the home cluster: the shards, their tables, and the moves to be made.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.catalog", copy = "disc")]
pub(crate) struct Catalog {
    #[key]
    pub(crate) key: u8,
    /// The id that the home cluster had at the creation.
    pub(crate) id: String,
    /// False until each of the first shards has its slots.
    pub(crate) is_complete: bool,
    pub(crate) shards: BTreeMap<String, Listed>,
    /// How many fields the partition key of each table has.
    pub(crate) tables: BTreeMap<String, u32>,
    /// The same for dropped tables. Their handles would use a new table of that name, with the former partition key.
    pub(crate) dropped: BTreeMap<String, u32>,
    /// The epoch of the newest attempt to move slots.
    pub(crate) epoch: u64,
    /// That attempt, until both shards know its outcome and have deleted what they do not hold.
    pub(crate) attempt: Option<Move>,
    /// The first one stays here until an attempt succeeds.
    pub(crate) moves: Vec<Move>,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Listed {
    /// The id of its cluster, in hexadecimal.
    pub(crate) cluster: String,
    pub(crate) seeds: Vec<String>,
    pub(crate) is_draining: bool,
}

/// Slots that go from one shard to another.
#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Move {
    /// The shard that holds them.
    pub from: String,
    /// The shard that gets them.
    pub to: String,
    /// The slots.
    pub slots: Vec<u16>,
}

/// In the home cluster: what the mover last said.
#[derive(Record, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[record(table = "shards.report", copy = "ram")]
pub(crate) struct Report {
    #[key]
    pub(crate) key: u8,
    pub(crate) step: String,
    pub(crate) records: u64,
    pub(crate) problem: Option<String>,
}

/// In each shard: its slots. This is the authority, and its version fences every read and write.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.holding", copy = "disc")]
pub(crate) struct Holding {
    #[key]
    pub(crate) key: u8,
    /// The id of its catalog, and its name there.
    pub(crate) home: String,
    pub(crate) name: String,
    /// For each slot the epoch in which the shard got it; 0 if it does not hold it.
    pub(crate) epochs: Vec<u64>,
    /// Slots that it holds and does not serve, because they may have gone to another shard. Sorted.
    pub(crate) sealed: Vec<u16>,
    pub(crate) is_importing: bool,
    /// Attempts up to this epoch can change nothing here any more.
    pub(crate) decided: u64,
}

/// In the target of a move: how many batches it has. It is in memory, so it is lost whenever the imported records of ram tables are.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.import", copy = "ram")]
pub(crate) struct Import {
    #[key]
    pub(crate) key: u8,
    pub(crate) epoch: u64,
    pub(crate) batches: u64,
}

impl Catalog {
    pub(crate) fn shard(&mut self, name: &str) -> Result<&mut Listed, ShardError> {
        self.shards.get_mut(name).ok_or_else(|| no_shard(name))
    }

    pub(crate) fn check_idle(&self) -> Result<(), ShardError> {
        let Some(Move { from, to, slots }) = self.attempt.as_ref().or(self.moves.first()) else {
            return Ok(());
        };
        Err(ShardError::Busy(format!(
            "{} slots are being moved from {from} to {to}; wait for that with `store-admin shards wait`, or end it with `shards cancel`",
            slots.len()
        )))
    }
}

pub(crate) fn no_shard(name: &str) -> ShardError {
    ShardError::Refused(format!("there is no shard {name:?}; `store-admin shards status` lists them"))
}

impl Holding {
    pub(crate) fn epoch(&self, slot: u16) -> u64 {
        self.epochs.get(usize::from(slot)).copied().unwrap_or(0)
    }

    pub(crate) fn held(&self) -> impl Iterator<Item = u16> {
        (0..SLOTS).filter(|slot| self.epoch(*slot) > 0)
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = u16> {
        (0..SLOTS).filter(|slot| self.epoch(*slot) == 0)
    }

    pub(crate) fn set(&mut self, slots: &[u16], epoch: u64) {
        for slot in slots {
            if let Some(own) = self.epochs.get_mut(usize::from(*slot)) {
                *own = epoch;
            }
        }
    }

    /// Ends the attempt of this epoch here. Returns false, and changes nothing, if it has ended before.
    pub(crate) fn decide(&mut self, epoch: u64) -> bool {
        if self.decided >= epoch {
            return false;
        }
        self.decided = epoch;
        self.sealed.clear();
        self.is_importing = false;
        true
    }
}

/// The name of a table in the shards. With the suffix no program opens it by accident, past the fence.
pub(crate) fn stored_name(table: &str) -> Result<TableName, ShardError> {
    format!("{table}{PART_SUFFIX}").parse().or_else(refused)
}
