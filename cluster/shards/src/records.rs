//! What the home cluster and the shards store. Each table has one record.
//!
//! Persistent. A record type only gains optional fields. A stored catalog may be of record version 1, which ends with
//! `moves`; [`open_expanded`] adds the later fields, and the home's upkeep fills them in.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft::internal::raw::SLOTS;
use tabularaft::remote::{Client, RemoteTable};
pub(crate) use tabularaft::schema::__private::shard_tables::PART_SUFFIX;
use tabularaft::{FieldShape, ReadError, Record, TableName};

use crate::error::{ShardError, refused};

/// The key of each of these records.
pub(crate) const ONLY: u8 = 0;
/// The ways out for slots without a holder.
pub(crate) const UNHELD_ADVICE: &str = "`store-admin shards refill BACKUP --to NAME` fills such slots from a backup, and \
                                        `store-admin shards assign --to NAME` lets them begin empty";
/// A home that takes the shards over continues at the next multiple of this. So its epochs are above those of the former home,
/// also above those that only a lost shard has seen.
const EPOCHS_PER_HOME: u64 = 1_000_000_000;

/// In the home cluster: the shards, their tables, and the moves to be made.
#[derive(Record, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[record(table = "shards.catalog", copy = "disc", version = 2)]
pub(crate) struct Catalog {
    #[key]
    pub(crate) key: u8,
    /// The id that the home cluster had at the creation. It names this set of shards, whichever cluster is their home.
    pub(crate) id: String,
    /// False until each of the first shards has its slots.
    pub(crate) is_complete: bool,
    pub(crate) shards: BTreeMap<String, Listed>,
    /// How many fields the partition key of each table has.
    pub(crate) tables: BTreeMap<String, u32>,
    /// The same for dropped tables. Their handles would use a new table of that name, with the former partition key.
    pub(crate) dropped: BTreeMap<String, u32>,
    /// The epoch of the newest attempt to move slots, assignment or reconciliation.
    pub(crate) epoch: u64,
    /// That attempt, until both shards know its outcome and have deleted what they do not hold.
    pub(crate) attempt: Option<Move>,
    /// The first one stays here until an attempt succeeds.
    pub(crate) moves: Vec<Move>,
    /// The one cluster that may use this catalog. `None` in a catalog of record version 1, until the upkeep fills it in.
    pub(crate) home: Option<Listed>,
    /// The shards that a reconciliation has not finished with. No slot moves until there is none.
    pub(crate) unreconciled: Vec<String>,
    /// The clusters that were given up or replaced, until the home has reached them and sealed their slots.
    pub(crate) retired: Vec<Retired>,
    pub(crate) may_hold: Option<PossibleSlots>,
    /// The home has taken over without any shard that could list all the others, and no slot has changed hands since. A
    /// shard that it does not know may hold slots in higher epochs, so a reconciliation raises the epoch of no slot.
    #[serde(default)]
    pub(crate) may_lack_shards: bool,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Listed {
    /// The id of its cluster, in hexadecimal.
    pub(crate) cluster: String,
    pub(crate) seeds: Vec<String>,
    pub(crate) is_draining: bool,
}

/// A cluster that was a shard, and may still believe so.
#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Retired {
    pub(crate) name: String,
    pub(crate) listed: Listed,
    /// The epoch that has retired it. A cluster that has decided this epoch is sealed, or is a shard again.
    pub(crate) epoch: u64,
}

/// Which slots a shard can hold at most. It tells which slots are in doubt while that shard does not answer.
#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct PossibleSlots {
    /// The lists count only while the catalog has this epoch. A stored catalog may have moves that the lists have missed.
    epoch: u64,
    /// Sorted. A shard without a list may hold any slot.
    slots: BTreeMap<String, Vec<u16>>,
}

/// In each shard: what a restored or rebuilt home needs of the catalog.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.directory", copy = "disc")]
pub(crate) struct Directory {
    #[key]
    pub(crate) key: u8,
    /// The id of the catalog. A removed shard keeps its copy, and may become a shard of another catalog.
    pub(crate) id: String,
    /// The epoch of the catalog when the other fields last changed.
    pub(crate) epoch: u64,
    pub(crate) home: Listed,
    pub(crate) shards: BTreeMap<String, Listed>,
    pub(crate) tables: BTreeMap<String, u32>,
    pub(crate) dropped: BTreeMap<String, u32>,
    pub(crate) retired: Vec<Retired>,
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
    /// Slots that it holds and does not serve, because they may have gone to another shard: in a move, or since the state
    /// that it was restored to. Sorted.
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

    /// The id of each shard's cluster.
    pub(crate) fn clusters(&self) -> BTreeMap<&str, &str> {
        self.shards.iter().map(|(name, listed)| (name.as_str(), listed.cluster.as_str())).collect()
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

    pub(crate) fn check_reconciled(&self) -> Result<(), ShardError> {
        if self.unreconciled.is_empty() {
            return Ok(());
        }
        refused(format!(
            "the reconciliation of the shards {} has not ended; run `store-admin shards reconcile`, and give up a shard that \
             is lost for good with `shards remove NAME --force`",
            self.unreconciled.join(", ")
        ))
    }

    /// Gives the attempt an epoch above `decided`, the highest that its two shards know.
    pub(crate) fn begin_attempt(&mut self, step: Move, decided: u64) -> Result<(), ShardError> {
        self.check_reconciled()?;
        self.raise_epoch(self.epoch.max(decided) + 1);
        self.allow_slots(&step.to, &step.slots);
        self.attempt = Some(step);
        self.may_lack_shards = false;
        Ok(())
    }

    /// Takes the attempt, of which all slots have moved, or none.
    pub(crate) fn end_attempt(&mut self, has_moved: bool) -> Option<Move> {
        let ended = self.attempt.take()?;
        let without = if has_moved { &ended.from } else { &ended.to };
        self.rule_out_slots(without, &ended.slots);
        Some(ended)
    }

    /// Keeps the lists of possible slots valid.
    pub(crate) fn raise_epoch(&mut self, epoch: u64) {
        let slots = std::mem::take(self.lists_mut());
        self.epoch = epoch;
        self.may_hold = Some(PossibleSlots { epoch, slots });
    }

    /// The slots that the shard can hold at most; `None` if that is not known.
    pub(crate) fn possible_slots(&self, shard: &str) -> Option<&[u16]> {
        let possible = self.may_hold.as_ref().filter(|possible| possible.epoch == self.epoch)?;
        possible.slots.get(shard).map(Vec::as_slice)
    }

    pub(crate) fn can_hold(&self, shard: &str, slot: u16) -> bool {
        self.possible_slots(shard).is_none_or(|slots| slots.binary_search(&slot).is_ok())
    }

    /// The shard holds exactly these slots, and nothing that is under way gives it others.
    pub(crate) fn note_slots(&mut self, shard: &str, slots: impl IntoIterator<Item = u16>) {
        let sorted = BTreeSet::from_iter(slots);
        self.lists_mut().insert(shard.to_owned(), sorted.into_iter().collect());
    }

    /// This must be saved before the shard gets the slots.
    pub(crate) fn allow_slots(&mut self, shard: &str, slots: &[u16]) {
        if let Some(all) = self.possible_slots(shard).map(|before| [before, slots].concat()) {
            self.note_slots(shard, all);
        }
    }

    fn rule_out_slots(&mut self, shard: &str, slots: &[u16]) {
        if let Some(possible) = self.lists_mut().get_mut(shard) {
            possible.retain(|slot| !slots.contains(slot));
        }
    }

    /// Without the lists that are outdated, or are those of removed shards.
    fn lists_mut(&mut self) -> &mut BTreeMap<String, Vec<u16>> {
        let epoch = self.epoch;
        self.may_hold.take_if(|possible| possible.epoch != epoch);
        let possible = self.may_hold.get_or_insert_with(|| PossibleSlots { epoch, slots: BTreeMap::new() });
        possible.slots.retain(|name, _| self.shards.contains_key(name));
        &mut possible.slots
    }

    /// `None` while the catalog names no home.
    pub(crate) fn directory(&self) -> Option<Directory> {
        Some(Directory {
            key: ONLY,
            id: self.id.clone(),
            epoch: self.epoch,
            home: self.home.clone()?,
            shards: self.shards.clone(),
            tables: self.tables.clone(),
            dropped: self.dropped.clone(),
            retired: self.retired.clone(),
        })
    }
}

impl Listed {
    /// No cluster has the id 0, so no client reaches a shard that is listed with it.
    pub(crate) const NO_CLUSTER: u128 = 0;

    pub(crate) fn new(cluster: u128, seeds: Vec<String>) -> Self {
        Self { cluster: format!("{cluster:032x}"), seeds, is_draining: false }
    }

    pub(crate) fn id(&self) -> u128 {
        u128::from_str_radix(&self.cluster, 16).unwrap_or(Self::NO_CLUSTER)
    }

    pub(crate) fn add_seeds(&mut self, seeds: impl IntoIterator<Item = String>) {
        for seed in seeds {
            if !self.seeds.contains(&seed) {
                self.seeds.push(seed);
            }
        }
    }
}

/// How often a home had taken shards over from another home by this epoch.
pub(crate) fn takeovers(epoch: u64) -> u64 {
    epoch / EPOCHS_PER_HOME
}

/// The first epoch of a home that takes the shards over after this epoch.
pub(crate) fn epoch_of_takeover(epoch: u64) -> u64 {
    (takeovers(epoch) + 1).saturating_mul(EPOCHS_PER_HOME)
}

/// Opens a table of the home, and first expands it if it is stored in a former record version.
pub(crate) async fn open_expanded<R: Record>(home: &Client) -> Result<Option<RemoteTable<R>>, ShardError> {
    match home.table().await {
        Err(ReadError::NoSuchTable(_)) => Ok(None),
        Err(ReadError::Definition { .. }) => {
            home.create_table::<R>().await?;
            Ok(Some(home.table().await?))
        }
        table => Ok(Some(table?)),
    }
}

/// The one record of a table that a cluster may lack.
pub(crate) async fn only_record<R: Record<Key = u8>>(client: &Client) -> Result<Option<R>, ReadError> {
    match client.table::<R>().await {
        Err(ReadError::NoSuchTable(_)) => Ok(None),
        table => table?.get(ONLY).await,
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

    pub(crate) fn is_sealed(&self, slot: u16) -> bool {
        self.sealed.binary_search(&slot).is_ok()
    }

    /// Serves no slot any more, and ends the attempts up to this epoch. The slots stay, for a reconciliation to decide.
    pub(crate) fn seal_all(&mut self, epoch: u64) {
        self.sealed = self.held().collect();
        self.is_importing = false;
        self.decided = self.decided.max(epoch);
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A fixture is a record in JSON, a space, and its bytes in hexadecimal.
    fn check_fixture<R: Record + PartialEq + std::fmt::Debug>(name: &str) {
        let path = format!("{}/../../tests/fixtures/shards-tables-v2/{name}.txt", env!("CARGO_MANIFEST_DIR"));
        let fixture = std::fs::read_to_string(path).unwrap();
        let (json, hex) = fixture.trim_end().rsplit_once(' ').unwrap();
        let record: R = serde_json::from_str(json).unwrap();

        let bytes = record.encode().unwrap();
        assert_eq!(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>(), hex);
        assert_eq!(R::decode(&bytes).unwrap(), record);
    }

    #[test]
    fn the_tables_have_the_names_by_which_the_nodes_know_them() {
        let declared = [Catalog::TABLE, Directory::TABLE, Holding::TABLE, Import::TABLE, Report::TABLE];
        assert_eq!(declared, tabularaft::schema::__private::shard_tables::ALL);
    }

    #[test]
    fn the_catalog_and_the_directory_are_stored_as_in_their_fixtures() {
        check_fixture::<Catalog>("catalog");
        check_fixture::<Directory>("directory");
    }
}
