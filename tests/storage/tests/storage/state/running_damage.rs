//! Damage to a database file while its store runs: no answer is wrong, then or after the next start.
//!
//! `cargo xtask flips --count N` runs more damages than the suite does.

use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::{ALL_KEYS, Batch, Effect, Position, Store, StoreError, StoreOptions};

use super::harness::{Log, TERM, def, on_disk, options, table};
use crate::whole_node::damages::{self, Damage, Numbers};
use crate::whole_node::flips::{copy, scratch};

/// How many damages the suite tries.
const COUNT: u64 = 120;
/// Enough for two levels of branch pages.
const RECORDS: usize = 300;
const KEY_BYTES: usize = 200;
const PAGE_BYTES: usize = 4096;
const BRANCH: u8 = 2;
const TABLE: TableId = TableId(1);

/// A store with one disc-only table and no cache, and what that table must hold.
struct Subject {
    store: Arc<Store>,
    is_local: bool,
    /// The values that each key may have: more than one after a write whose outcome is unknown.
    allowed: BTreeMap<Vec<u8>, Vec<Vec<u8>>>,
}

impl Subject {
    fn create(dir: &Path, is_local: bool) -> Self {
        let mut definition = def("t", TableKind::OrderedSet, CopyMode::DiscOnly);
        definition.options.local_content = is_local;
        let mut log = Log::new();
        log.create_def(definition);
        let store = on_disk(dir);
        log.feed(&store);

        let mut subject = Self { store, is_local, allowed: BTreeMap::new() };
        subject.write(0, 1).unwrap();
        subject.store.close().unwrap();
        subject
    }

    /// Another store, which must hold the same.
    fn open(&self, dir: &Path) -> Result<Self, StoreError> {
        let store = Store::open(StoreOptions { cache_bytes: 0, ..options().with_dir(dir) })?;
        Ok(Self { store, is_local: self.is_local, allowed: self.allowed.clone() })
    }

    /// Overwrites every `step`-th record on disk.
    fn write(&mut self, round: u64, step: usize) -> Result<(), StoreError> {
        let value = format!("value of round {round}").into_bytes();
        let keys: Vec<_> = (0..RECORDS).step_by(step).map(key).collect();
        let written = self.put(&keys, &value, round + 1);
        for key in keys {
            let allowed = self.allowed.entry(key).or_default();
            if written.is_ok() {
                allowed.clear();
            }
            allowed.push(value.clone());
        }
        written
    }

    fn put(&self, keys: &[Vec<u8>], value: &[u8], version: u64) -> Result<(), StoreError> {
        let puts = keys.iter().map(|key| Effect::Put {
            table: TABLE,
            key: key.clone().into(),
            value: value.to_vec().into(),
            version,
            owner: None,
        });
        let effects: Vec<_> = puts.collect();

        let mut writer = self.store.writer();
        if self.is_local {
            writer.apply_local(&effects)?;
        } else {
            let position = Position::new(TERM, writer.applied().unwrap().index + 1);
            writer.apply(
                position,
                &Batch { term: TERM, decided: Vec::new(), effects, based_on: None }.encode(true),
            )?;
        }
        writer.publish();
        drop(writer);
        self.store.checkpoint_now(true)
    }

    /// Reads each record by its key and in a scan. Panics at a wrong answer.
    fn read(&self) -> Result<(), StoreError> {
        let table = table(&self.store, TABLE);
        assert_eq!(table.len(), RECORDS as u64);
        for (key, allowed) in &self.allowed {
            let row = table.get(key)?.expect("a record is hidden");
            assert!(allowed.contains(&row.value().to_vec()), "a record has another value");
        }

        let mut allowed = self.allowed.iter();
        table.visit_rows(ALL_KEYS, &mut |key, row| {
            let (wanted, values) = allowed.next().expect("a visit has a record too many");
            assert!(key == wanted && values.contains(&row.value().to_vec()), "a visit is wrong");
            ControlFlow::Continue(())
        })?;
        assert!(allowed.next().is_none(), "a visit ends early");

        let mut scanned = table.rows();
        for (key, allowed) in &self.allowed {
            let record = scanned.next().expect("a scan ends early")?;
            assert!(record.key() == key && allowed.contains(&record.value().to_vec()), "a scan is wrong");
        }
        assert!(scanned.next().transpose()?.is_none(), "a scan has a record too many");
        Ok(())
    }

    fn file(&self, dir: &Path) -> PathBuf {
        dir.join(if self.is_local { format!("local/{:032x}.redb", 0) } else { "tables.redb".to_owned() })
    }
}

/// Long, with the number at the end, so that the keys in branch pages are long too.
fn key(number: usize) -> Vec<u8> {
    format!("{number:0KEY_BYTES$}").into_bytes()
}

/// Damages a page that holds something. `older` is the file as it was one write ago.
pub(super) fn strike(bytes: &mut Vec<u8>, older: &[u8], number: u64, numbers: &mut Numbers) {
    let wants_branch = number.is_multiple_of(3);
    let pages = (0..bytes.len()).step_by(PAGE_BYTES);
    let pages: Vec<_> =
        pages.filter(|at| bytes[*at] == BRANCH || (bytes[*at] != 0 && !wants_branch)).collect();
    let page = pages[numbers.below(pages.len() as u64) as usize];

    match number % 7 {
        // A write that went to the wrong place.
        0 => {
            let other = pages[numbers.below(pages.len() as u64) as usize];
            bytes.copy_within(other..other + PAGE_BYTES, page);
        }
        // A write that never reached the disk.
        1 => {
            let before = older.get(page..page + PAGE_BYTES).unwrap_or(&[0; PAGE_BYTES]);
            bytes[page..page + PAGE_BYTES].copy_from_slice(before);
        }
        _ => {
            let at = page as u64 + numbers.below(PAGE_BYTES as u64 / 2);
            Damage::number(number, numbers).strike(bytes, at);
        }
    }
}

/// Returns whether the running store has reported the damage.
fn try_damage(template: &Subject, dir: &Path, number: u64, numbers: &mut Numbers) -> bool {
    let mut subject = template.open(dir).unwrap();
    let file = subject.file(dir);
    let older = fs::read(&file).unwrap();
    // Some pages are now known from their parents, and some from their writes.
    subject.write(1, 47).unwrap();

    let mut bytes = fs::read(&file).unwrap();
    strike(&mut bytes, &older, number, numbers);
    fs::write(&file, bytes).unwrap();

    // Either a read meets the damage first, or a write that would copy the page.
    let read_first = if numbers.below(2) == 0 { subject.read() } else { Ok(()) };
    let used = read_first.and(subject.write(2, 31)).and(subject.read());
    let is_reported = used.is_err();
    if let Err(error) = used {
        let message = error.to_string();
        assert!(message.contains("is damaged") && message.contains(file.to_str().unwrap()), "{message}");
        assert!(subject.store.poisoned().is_some(), "the store continues after damage");
    }

    drop(subject.store.close());
    match subject.open(dir) {
        // The start after a report makes the full check, so no damage is left to be found.
        Ok(again) => assert!(again.read().is_ok() || !is_reported, "the next start accepts the damage"),
        Err(error) => assert!(matches!(error, StoreError::Damaged { .. }), "{error}"),
    }
    is_reported
}

#[test]
fn damage_anywhere_in_the_database_of_a_running_store_gives_no_wrong_answer() {
    let (count, mut numbers) = damages::asked(COUNT);
    for is_local in [false, true] {
        let original = scratch();
        let template = Subject::create(original.path(), is_local);
        let dir = scratch();
        let mut reported = 0;
        for number in 0..count / 2 {
            copy(original.path(), dir.path());
            reported += u64::from(try_damage(&template, dir.path(), number, &mut numbers));
        }
        println!("running, local: {is_local}; {} harmless, {reported} reported", count / 2 - reported);
        assert!(reported > 0 && reported < count / 2, "both happen");
    }
}
