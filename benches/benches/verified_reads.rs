//! Measures what the verification of pages costs a lookup in a disc-only table, and prints one `name value unit` line
//! per figure.
//!
//! `cargo bench -p tabularaft-benches --bench verified_reads -- [records]`
//!
//! Two stores hold the same records, with keys of 16 bytes and values of 100, and have the default cache. One store
//! verifies the pages that it reads, and the other trusts them. They take turns at the same random lookups. By default
//! the table is about eight times as large as the cache, so most lookups read a page. Times are processor times.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tabularaft::schema::{FieldType, TableId};
use tabularaft::{CopyMode, TableDef};
use tabularaft_store::{Batch, Effect, Position, Store, StoreOptions, TRUSTS_PAGES};

const TABLE: TableId = TableId(1);
const ENTRY_RECORDS: u64 = 50_000;
const LOOKUPS: u32 = 50_000;
const ROUNDS: u64 = 21;

fn main() {
    let records = std::env::args().skip(1).find_map(|arg| arg.parse().ok()).unwrap_or(2_000_000);
    let dir = tempfile::tempdir().expect("there is a temporary folder");
    let verifying = filled(&dir.path().join("verifying"), records);
    TRUSTS_PAGES.set(true);
    let trusting = filled(&dir.path().join("trusting"), records);

    let mut verified = Vec::new();
    let mut unverified = Vec::new();
    for round in 0..ROUNDS {
        verified.push(look_up(&verifying, records, round));
        unverified.push(look_up(&trusting, records, round));
    }

    let ratios =
        verified.iter().zip(&unverified).map(|(verified, unverified)| verified / unverified).collect();
    println!("lookup_unverified {:.0} ns", median(unverified));
    println!("lookup_verified {:.0} ns", median(verified));
    println!("verified_to_unverified {:.3} ratio", median(ratios));
}

/// A store that has just been opened on a checkpoint with the records.
fn filled(dir: &Path, records: u64) -> Arc<Store> {
    let store = open(dir);
    let def = TableDef::builder("t").expect("a name").copy(CopyMode::DiscOnly);
    let def = def.field("key", FieldType::String).field("value", FieldType::Bytes).key("key");
    write(&store, vec![Effect::Schema(def.build().expect("a definition").into())]);

    for first in (0..records).step_by(ENTRY_RECORDS as usize) {
        write(&store, (first..records.min(first + ENTRY_RECORDS)).map(put).collect());
    }
    store.close().expect("it closes");
    open(dir)
}

fn open(dir: &Path) -> Arc<Store> {
    let node = "bench@here".parse().expect("a name");
    Store::open(StoreOptions { history_bytes: 0, ..StoreOptions::new(node).with_dir(dir) }).expect("it opens")
}

fn write(store: &Store, effects: Vec<Effect>) {
    let payload = Batch { term: 1, decided: Vec::new(), effects, based_on: None }.encode(false);
    let mut writer = store.writer();
    let next = writer.applied().map_or(0, |applied| applied.index + 1);
    writer.apply(Position::new(1, next), &payload).expect("it applies");
    writer.publish();
    drop(writer);
    store.checkpoint_now(true).expect("the checkpoint is written");
}

fn put(number: u64) -> Effect {
    Effect::Put {
        table: TABLE,
        key: key(number).into(),
        value: vec![7; 100].into(),
        version: number + 1,
        owner: None,
    }
}

fn key(number: u64) -> Vec<u8> {
    format!("key-{number:012}").into_bytes()
}

/// Nanoseconds of processor time per lookup.
fn look_up(store: &Store, records: u64, round: u64) -> f64 {
    let mut random = 0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(round + 1);
    let mut keys = Vec::new();
    for _ in 0..LOOKUPS {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        keys.push(key((random >> 33) % records));
    }
    let view = store.view();
    let table = view.table(TABLE).expect("the store holds the table");

    let began = processor_time();
    for key in &keys {
        assert!(table.get(key).expect("the page is intact").is_some());
    }
    (processor_time() - began).as_nanos() as f64 / f64::from(LOOKUPS)
}

fn processor_time() -> Duration {
    let now = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}

fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures.get(figures.len() / 2).copied().unwrap_or_default()
}
