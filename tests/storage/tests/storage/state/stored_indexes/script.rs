//! A log that takes a table's indexes through all their states, and the records that each entry leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, IndexDef, Record, SchemaChange, TableDef, TableId, TableOption};
use tabularaft_store::os::files::FileSystem;
use tabularaft_store::{
    Effect, IndexBounds, IndexView, MemberChange, Store, StoreError, StoreOptions, TableView, View,
    feature_level,
};

use crate::state::harness::{Log, options, table_name, wait_until};
use crate::whole_node::damages::Numbers;

pub(super) const TABLE: TableId = TableId(1);
const NAME: &str = "badge";
/// Enough for a branch page in each index, and for several runs of a sort.
const IDS: u64 = 400;
const VALUES: u64 = 50;
/// The slices of builds and sweeps follow this size.
const CHECKPOINT_BYTES: usize = 64 * 1024;

#[derive(Record, Serialize, Deserialize, Debug, Clone)]
#[record(table = "badge", kind = "ordered-set", copy = "disc-only", crate = "tabularaft_schema")]
struct Badge {
    #[key]
    id: u64,
    #[index]
    team: u64,
    #[index(each, name = "rooms")]
    rooms: Vec<u64>,
}

type Badges = BTreeMap<u64, Badge>;
/// The encoded value and the storage key.
type Entry = (Vec<u8>, Vec<u8>);

pub(super) struct Script {
    pub(super) log: Log,
    /// The records after each entry of the log.
    states: Vec<Badges>,
    /// After this many entries the store writes a checkpoint, ends its builds, and is checked.
    pauses: BTreeSet<usize>,
    badges: Badges,
    numbers: Numbers,
}

/// A store without a cache, so that each read reaches the disk.
pub(super) fn open(dir: &Path, files: Arc<dyn FileSystem>) -> Result<Arc<Store>, StoreError> {
    let options = options().with_dir(dir);
    Store::open(StoreOptions { files, cache_bytes: 0, checkpoint_bytes: CHECKPOINT_BYTES, ..options })
}

impl Script {
    /// A cluster of this level, with an empty table that has both indexes.
    pub(super) fn at_level(level: u8) -> Self {
        let mut script = Self {
            log: Log::new(),
            states: Vec::new(),
            pauses: BTreeSet::new(),
            badges: Badges::new(),
            numbers: Numbers(1),
        };
        script.append(vec![Effect::Member(MemberChange::RaiseLevel { level, understood_by: Vec::new() })]);
        script.change(TableDef::clone(&Badge::table_def()).into());
        script
    }

    /// A table whose stored indexes have seen puts and deletions. The fixture is written from this log.
    pub(super) fn filled() -> Self {
        let mut script = Self::at_level(feature_level::STORED_INDEXES);
        script.switch(true);
        script.churn(2 * IDS);
        script.pause();
        script.churn(IDS / 4);
        script.pause();
        script
    }

    /// Records are written while each build runs.
    pub(super) fn eventful() -> Self {
        let mut script = Self::filled();
        let events: [fn(&mut Self); 7] = [
            |script| script.drop_and_add("rooms"),
            |script| script.switch(false),
            |script| script.switch(true),
            |script| script.set_mode(CopyMode::Disc),
            |script| script.set_mode(CopyMode::DiscOnly),
            Self::clear,
            |script| script.drop_and_add("team"),
        ];
        for event in events {
            event(&mut script);
            for _ in 0..3 {
                script.churn(IDS / 10);
            }
            script.pause();
        }
        script
    }

    pub(super) fn switch(&mut self, is_on: bool) {
        self.change(SchemaChange::SetOption {
            table: table_name(NAME),
            option: TableOption::StoredIndexes(is_on),
        });
    }

    /// One entry of puts and deletions.
    pub(super) fn churn(&mut self, changes: u64) {
        let effects = (0..changes).map(|_| self.random_change()).collect();
        self.append(effects);
    }

    pub(super) fn pause(&mut self) {
        self.pauses.insert(self.states.len());
    }

    pub(super) fn entries(&self) -> usize {
        self.states.len()
    }

    fn drop_and_add(&mut self, name: &str) {
        let index: IndexDef = Badge::table_def().index(name).unwrap().clone();
        self.change(SchemaChange::DropIndex { table: table_name(NAME), index: name.to_owned() });
        self.churn(IDS / 10);
        self.change(SchemaChange::AddIndex { table: table_name(NAME), index });
    }

    fn set_mode(&mut self, mode: CopyMode) {
        self.change(SchemaChange::SetDefaultCopy { table: table_name(NAME), mode });
    }

    fn clear(&mut self) {
        self.badges.clear();
        let effect = self.log.clear_effect(TABLE);
        self.append(vec![effect]);
    }

    fn random_change(&mut self) -> Effect {
        let id = self.numbers.below(IDS);
        let key = id.to_be_bytes().to_vec().into();
        let Effect::Delete { version, .. } = self.log.delete_effect(TABLE, "") else { unreachable!() };
        if self.numbers.below(5) == 0 {
            self.badges.remove(&id);
            return Effect::Delete { table: TABLE, key, version };
        }

        let rooms = (0..self.numbers.below(4)).map(|_| self.numbers.below(VALUES)).collect();
        let badge = Badge { id, team: self.numbers.below(VALUES), rooms };
        let value = badge.encode().unwrap().into();
        self.badges.insert(id, badge);
        Effect::Put { table: TABLE, key, value, version, owner: None }
    }

    fn change(&mut self, change: SchemaChange) {
        self.append(vec![Effect::Schema(change)]);
    }

    fn append(&mut self, effects: Vec<Effect>) {
        self.log.append(effects);
        self.states.push(self.badges.clone());
    }

    /// Applies the entries that the store lacks. Panics at a wrong answer.
    pub(super) fn play(&self, store: &Store) -> Result<(), StoreError> {
        self.play_up_to(store, self.entries())
    }

    pub(super) fn play_up_to(&self, store: &Store, end: usize) -> Result<(), StoreError> {
        let next = store.view().applied().map_or(0, |applied| applied.index as usize + 1);
        for number in next..end {
            let (position, payload) = &self.log.entries[number];
            let mut writer = store.writer();
            writer.apply(*position, payload)?;
            writer.publish();
            drop(writer);

            if self.pauses.contains(&(number + 1)) {
                // First with the changes in memory, and with builds under way.
                self.check(store)?;
                settle(store)?;
                self.check(store)?;
            }
        }
        Ok(())
    }

    /// Compares each readable index with the model. Panics at a wrong answer.
    pub(super) fn check(&self, store: &Store) -> Result<(), StoreError> {
        self.check_view(&store.view())
    }

    pub(super) fn check_view(&self, view: &View) -> Result<(), StoreError> {
        let Some(table) = view.table(TABLE).filter(|table| table.is_ready()) else { return Ok(()) };
        let badges = &self.states[view.applied_index().0 as usize];
        assert_eq!(table.len(), badges.len() as u64);

        for index in table.indexes().iter().filter(|index| index.is_ready()) {
            check_index(index, &expected_entries(badges, &index.def().name))?;
        }
        Ok(())
    }
}

/// Returns when the checkpoint has all records, and each index is where the table's option and mode want it.
pub(super) fn settle(store: &Store) -> Result<(), StoreError> {
    store.checkpoint_now(true)?;
    wait_until("the builds have ended", || {
        store.poisoned().is_some() || store.view().table(TABLE).is_none_or(|table| is_settled(table))
    });
    store.checkpoint_now(true)
}

pub(super) fn is_settled(table: &TableView) -> bool {
    let stores = table.layout().stores_indexes() && table.mode() == CopyMode::DiscOnly;
    let is_in_place = |index: &IndexView| {
        index.is_ready() && index.rebuild_progress().is_none() && index.is_stored() == stores
    };
    table.is_ready() && table.indexes().iter().all(is_in_place)
}

fn expected_entries(badges: &Badges, index: &str) -> Vec<Entry> {
    let mut entries = BTreeSet::new();
    for badge in badges.values() {
        let values = if index == "team" { &[badge.team] } else { badge.rooms.as_slice() };
        entries.extend(values.iter().map(|value| (*value, badge.id)));
    }
    entries.into_iter().map(|(value, id)| (value.to_be_bytes().to_vec(), id.to_be_bytes().to_vec())).collect()
}

fn check_index(index: &IndexView, expected: &[Entry]) -> Result<(), StoreError> {
    let name = &index.def().name;
    assert_eq!(index.len(), expected.len(), "the length of {name}");
    assert!(read(index, &IndexBounds::ALL, false)? == expected, "a scan of {name} is wrong");

    let middle = (VALUES / 2).to_be_bytes();
    let lower_half = read(index, &IndexBounds::values(Bound::Unbounded, Bound::Excluded(&middle)), true)?;
    let below = expected.iter().rev().filter(|(value, _)| value.as_slice() < middle.as_slice());
    assert!(lower_half.iter().eq(below), "a reverse scan of {name} is wrong");

    // No record has the last value.
    for value in [0, VALUES / 2, VALUES - 1, VALUES].map(u64::to_be_bytes) {
        let found = read(index, &IndexBounds::value(&value), false)?;
        assert!(
            found.iter().eq(expected.iter().filter(|entry| entry.0 == value)),
            "a lookup in {name} is wrong"
        );
    }
    Ok(())
}

fn read(index: &IndexView, bounds: &IndexBounds, reverse: bool) -> Result<Vec<Entry>, StoreError> {
    let entries = index.try_entries(bounds, reverse);
    entries.map(|entry| entry.map(|entry| (entry.value().to_vec(), entry.storage_key().to_vec()))).collect()
}
