//! A disc-only table with stored indexes, whose option, indexes and copy modes change while its records are written.
//! `index_oracle.rs` checks the entries.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tabularaft::admin::protocol::ReadMode;
use tabularaft::internal::wire::{AdminRequest as Ask, CopyOrder};
use tabularaft::schema::TableOption;
use tabularaft::{CopyMode, OnExisting, Record, RestoreOptions, TableName};

use super::deployments;
use super::records::{Attempt, FAMILIES, table_name};
use super::requests::{Arguments, set_option};
use super::session::Session;
use crate::sim::random::Random;

pub(super) const TABLE: &str = "disc_badge";
const IDS: u64 = 300;
const IDS_PER_WRITE: u64 = 30;
/// Teams, rooms, and the codes for which single writes compete.
const VALUES: u64 = 12;
/// Each record has a code of its own from here on, unless a single write has given it another.
const OWN_CODES: u64 = 1_000;
/// What `verify` says of an index that is wrong.
const DIFFERS: &str = "differs from the table's records";

#[derive(Record, Serialize, Deserialize, Debug, PartialEq, Eq)]
#[record(table = "disc_badge", kind = "ordered-set", copy = "disc-only", stored_indexes)]
pub(super) struct Badge {
    #[key]
    id: u64,
    #[index(unique)]
    code: u64,
    #[index]
    team: u64,
    #[index(each, name = "rooms")]
    rooms: Vec<u64>,
    /// Fills the log, so that checkpoints follow.
    note: String,
}

impl Badge {
    fn random(id: u64, random: &mut Random) -> Self {
        let rooms = (0..random.below(4)).map(|_| random.below(VALUES)).collect();
        Self { id, code: OWN_CODES + id, team: random.below(VALUES), rooms, note: "n".repeat(60) }
    }

    /// The values by which the index of this name must find the record.
    pub(super) fn values(&self, index: &str) -> Vec<u64> {
        match index {
            "code" => vec![self.code],
            "team" => vec![self.team],
            _ => self.rooms.clone(),
        }
    }
}

/// Creates the table and fills it, so that the first faults find its indexes on disk.
pub(in crate::sim) async fn prepare_badges(session: Session, mut random: Random) -> Attempt {
    session.node.create_table::<Badge>().await?;
    let all: Vec<_> = (0..IDS).map(|id| Badge::random(id, &mut random)).collect();
    session.node.table::<Badge>()?.insert_many(all).await?;
    Ok(())
}

pub(super) async fn act(session: Session, mut any: Arguments) -> Attempt {
    session.require_cluster()?;
    let table: TableName = TABLE.parse()?;
    match any.random.below(100) {
        0..12 => switch(&session, table, &mut any).await,
        12..28 => alter(&session, table, &mut any).await,
        28..30 => restore(&session, table).await,
        30..33 => verify(&session).await,
        33..45 => look_up(&session, any.random.below(VALUES)),
        _ => write(&session, &mut any.random).await,
    }
}

async fn write(session: &Session, random: &mut Random) -> Attempt {
    let badges = session.node.table::<Badge>()?;
    let id = random.below(IDS);
    match random.below(4) {
        0 => _ = badges.delete(id).await?,
        1 => {
            // Most of these codes are taken, some only in the checkpoint.
            let code = if random.once_in(4) { OWN_CODES + random.below(IDS) } else { random.below(VALUES) };
            badges.insert(&Badge { code, ..Badge::random(id, random) }).await?;
        }
        _ => {
            let many: Vec<_> = (id..id + IDS_PER_WRITE).map(|id| Badge::random(id % IDS, random)).collect();
            badges.insert_many(many).await?;
        }
    }
    Ok(())
}

/// Also for the tables that the other requests transform, rename and let expire.
async fn switch(session: &Session, own: TableName, any: &mut Arguments) -> Attempt {
    let of_family = table_name(any.one_of(&FAMILIES), any.random.below(2));
    let table = any.one_of(&[own, of_family, deployments::TABLE.parse()?]);
    let option = TableOption::StoredIndexes(!any.random.once_in(3));
    session.send(&set_option(table, option)).await?;
    session.count("stored indexes switched", 1);
    Ok(())
}

async fn alter(session: &Session, table: TableName, any: &mut Arguments) -> Attempt {
    let index = any.one_of(&Badge::table_def().indexes);
    let mode = any.one_of(&[CopyMode::DiscOnly, CopyMode::DiscOnly, CopyMode::Disc]);
    let request = match any.random.below(10) {
        0 => Ask::TableClear { table },
        1 => Ask::TableCopyMode { table, mode },
        2 | 3 => {
            Ask::MakeCopy(CopyOrder::Copy { table, to: any.one_of(&any.names.clone()), from: None, mode })
        }
        4 | 5 => {
            session.send(&Ask::IndexDrop { table: table.clone(), index: index.name.clone() }).await?;
            Ask::IndexAdd { table, index }
        }
        _ => Ask::IndexAdd { table, index },
    };
    session.send(&request).await?;
    Ok(())
}

async fn restore(session: &Session, table: TableName) -> Attempt {
    session.save(vec![table], ReadMode::Local).await?;
    let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    session.client().restore(&session.file, &options, |_| {}).await?;
    Ok(())
}

/// The oracle finds each wrong index, so a difference that only `verify` reports is a false alarm.
async fn verify(session: &Session) -> Attempt {
    if let Err(error) = session.send(&Ask::Verify { content: false }).await
        && error.to_string().contains(DIFFERS)
    {
        session.violate(&error.to_string());
    }
    Ok(())
}

/// Compares what a program reads through each index with a scan of the same view.
fn look_up(session: &Session, value: u64) -> Attempt {
    let view = session.node.view()?;
    let badges = view.table::<Badge>()?;
    let all = badges.all()?;
    for index in ["code", "team", "rooms"] {
        let Ok(found) = badges.index(index).value(value).records() else { continue };
        let expected = all.iter().filter(|badge| badge.values(index).contains(&value));
        if !found.iter().eq(expected) {
            let ids: BTreeSet<u64> = found.iter().map(|badge| badge.id).collect();
            session
                .violate(&format!("the index {index} of {TABLE} finds {ids:?} for {value}, unlike a scan"));
        }
        session.count("checked: lookup through an index", 1);
    }
    Ok(())
}
