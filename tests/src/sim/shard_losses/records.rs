//! The sharded tables: a set and a bag on disk whose structs gain fields, and a set that begins in memory and expires.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tabularaft::internal::raw::slot_of;
use tabularaft::{Record, TableName};
use tabularaft_shards::{ShardError, Shards};

use super::ledger::{Place, Table};
use crate::sim::restores::history::{Rules, Stamp};

pub(super) const NEWEST_VERSION: u32 = 3;
/// What the type [`Session`] declares.
pub(super) const DECLARED_RULES: Rules = Rules { by_field: true, is_ram: true, ..Rules::NONE };
const PARTITION_KEY: &[&str] = &["owner"];

macro_rules! version {
    ($version:tt: $item:ident, $mark:ident $(, $added:ident)*) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = "item", copy = "disc", version = $version)]
        pub(super) struct $item {
            #[key]
            pub(super) owner: u64,
            #[key]
            pub(super) number: u64,
            pub(super) stamp: u64,
            $($added: Option<u64>,)*
        }

        #[derive(Record, Serialize, Deserialize)]
        #[record(table = "mark", kind = "bag", copy = "disc", version = $version)]
        pub(super) struct $mark {
            #[key]
            pub(super) owner: u64,
            pub(super) number: u64,
            $($added: Option<u64>,)*
        }
    };
}

// The callers keep using the first version.
version!(1: Item, Mark);
version!(2: SecondItem, SecondMark, note);
version!(3: ThirdItem, ThirdMark, note, price);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session", copy = "ram")]
pub(super) struct Session {
    #[key]
    pub(super) owner: u64,
    #[key]
    pub(super) number: u64,
    pub(super) stamp: u64,
    #[expires]
    pub(super) ends: Option<SystemTime>,
}

/// Creates the set and the bag, or expands both tables to a version of their structs.
pub(super) async fn declare(shards: Shards, version: u32) -> Result<(), ShardError> {
    match version {
        1 => declare_pair::<Item, Mark>(&shards).await,
        2 => declare_pair::<SecondItem, SecondMark>(&shards).await,
        _ => declare_pair::<ThirdItem, ThirdMark>(&shards).await,
    }
}

async fn declare_pair<I: Record, M: Record>(shards: &Shards) -> Result<(), ShardError> {
    shards.create_table::<I>(PARTITION_KEY).await?;
    shards.create_table::<M>(PARTITION_KEY).await
}

pub(super) async fn declare_sessions(shards: Shards) -> Result<(), ShardError> {
    shards.create_table::<Session>(PARTITION_KEY).await
}

/// Every record of all tables.
pub(super) async fn read_all(shards: Shards, has_sessions: bool) -> Result<Vec<(Place, Stamp)>, ShardError> {
    let mut found = Vec::new();
    for Item { owner, number, stamp } in read::<Item>(&shards).await? {
        found.push((Place { table: Table::Item, owner, number }, stamp));
    }
    for Mark { owner, number } in read::<Mark>(&shards).await? {
        found.push((Place { table: Table::Mark, owner, number }, number));
    }
    if has_sessions {
        for Session { owner, number, stamp, .. } in read::<Session>(&shards).await? {
            found.push((Place { table: Table::Session, owner, number }, stamp));
        }
    }
    Ok(found)
}

async fn read<R: Record>(shards: &Shards) -> Result<Vec<R>, ShardError> {
    Ok(shards.table::<R>().await?.linearizable().query().records().await?)
}

pub(super) fn table_name(table: Table) -> &'static str {
    match table {
        Table::Item => Item::TABLE,
        Table::Mark => Mark::TABLE,
        Table::Session => Session::TABLE,
    }
}

/// The name of a table in a shard.
pub(super) fn part_name(table: Table) -> TableName {
    format!("{}.part", table_name(table)).parse().expect("it is a name")
}

pub(super) fn slot_of_owner(owner: u64) -> u16 {
    slot_of(&owner.to_be_bytes())
}
