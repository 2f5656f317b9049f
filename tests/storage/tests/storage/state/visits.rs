//! Scans that lend their rows, and the key order of a set, against a sorted map.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use redb::{ReadableTable as _, TableDefinition, TableHandle as _};
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{
    ALL_KEYS, KeyBounds, KeyOrder, RowRef, Store, StoreError, StoreOptions, TableRange, TableView,
};

use super::harness::{Log, diskless, on_disk, options, table};
use crate::whole_node::flips::scratch;

const TABLE: TableId = TableId(1);
const KEYS: usize = 240;

/// The value of each key.
type Model = BTreeMap<Vec<u8>, Vec<u8>>;
type Rows = Vec<(Vec<u8>, Vec<u8>)>;
type Visitor<'v> = dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()> + 'v;

#[derive(Debug, Clone)]
enum Event {
    Put {
        from: usize,
        count: usize,
        bytes: usize,
    },
    Delete {
        from: usize,
        count: usize,
    },
    Clear,
    SetMode(CopyMode),
    /// Begins a checkpoint that cannot end, so that an overlay stays frozen.
    Freeze,
    Checkpoint,
    Keep {
        leases: bool,
    },
}

/// Bounds by the numbers of their keys, and a limit.
type Probe = (Bound<usize>, Bound<usize>, usize);

fn any_event() -> impl Strategy<Value = Event> {
    let run = || (0..KEYS, prop_oneof![1..4_usize, 20..90_usize]);
    // The large values make several pages of a set, and several slices of a lease.
    let bytes = prop_oneof![0..20_usize, Just(900), Just(5_000)];
    prop_oneof![
        8 => (run(), bytes).prop_map(|((from, count), bytes)| Event::Put { from, count, bytes }),
        12 => run().prop_map(|(from, count)| Event::Delete { from, count }),
        1 => Just(Event::Clear),
        1 => Just(Event::SetMode(CopyMode::Disc)),
        2 => Just(Event::SetMode(CopyMode::DiscOnly)),
        3 => Just(Event::Freeze),
        2 => Just(Event::Checkpoint),
        10 => any::<bool>().prop_map(|leases| Event::Keep { leases }),
    ]
}

fn any_probe() -> impl Strategy<Value = Probe> {
    let bound = || {
        prop_oneof![
            Just(Bound::Unbounded),
            (0..KEYS).prop_map(Bound::Included),
            (0..KEYS).prop_map(Bound::Excluded)
        ]
    };
    (bound(), bound(), prop_oneof![1..40_usize, Just(usize::MAX)])
}

/// Many keys have the same eight bytes after those that all share.
fn key(number: usize) -> String {
    format!("k{}-same-part-{number:03}", number / 100)
}

/// Adds a change of records to the log and to the model.
fn write(log: &mut Log, model: &mut Model, event: &Event) {
    let mut effects = Vec::new();
    match *event {
        Event::Put { from, count, bytes } => {
            let value = format!("{}{}", log.entries.len(), "v".repeat(bytes));
            for key in (from..from + count).map(key) {
                effects.push(log.put_effect(TABLE, &key, &value));
                model.insert(key.into(), value.clone().into());
            }
        }
        Event::Delete { from, count } => {
            for key in (from..from + count).map(key) {
                effects.push(log.delete_effect(TABLE, &key));
                model.remove(key.as_bytes());
            }
        }
        Event::Clear => {
            effects.push(log.clear_effect(TABLE));
            model.clear();
        }
        _ => return,
    }
    log.append(effects);
}

fn filled(kind: TableKind, mode: CopyMode) -> (Log, Model) {
    let (mut log, mut model) = (Log::new(), Model::new());
    log.create("t", kind, mode);
    write(&mut log, &mut model, &Event::Put { from: 0, count: KEYS, bytes: 900 });
    (log, model)
}

fn visited(limit: usize, scan: impl FnOnce(&mut Visitor<'_>) -> Result<(), StoreError>) -> Rows {
    let mut rows = Rows::new();
    let scanned = scan(&mut |key, row| {
        rows.push((key.to_vec(), row.value().to_vec()));
        if rows.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.unwrap();
    rows
}

fn iterated(records: TableRange<'_>) -> Rows {
    records.map(Result::unwrap).map(|record| (record.key().to_vec(), record.value().to_vec())).collect()
}

fn expected(model: &Model, bounds: KeyBounds<'_>, reverse: bool, limit: usize) -> Rows {
    let mut rows: Rows = model.clone().into_iter().collect();
    rows.retain(|(key, _)| RangeBounds::<[u8]>::contains(&bounds, key.as_slice()));
    if reverse {
        rows.reverse();
    }
    rows.truncate(limit);
    rows
}

/// Reads the view in every way. `orders` may be of any view.
fn check(view: &TableView, model: &Model, (low, high, limit): Probe, orders: &[KeyOrder]) {
    let (low, high) = (low.map(key), high.map(key));
    let bounds = (low.as_ref().map(String::as_bytes), high.as_ref().map(String::as_bytes));

    let own_order = view.key_order();
    assert_eq!(own_order.is_none(), view.is_ordered());
    for reverse in [true, false] {
        let wanted = expected(model, bounds, reverse, limit);
        assert!(iterated(view.in_key_order(bounds, reverse, (limit < KEYS).then_some(limit))) == wanted);
        for order in own_order.iter().chain(orders) {
            assert!(visited(limit, |each| view.visit_in_order(order, bounds, reverse, each)) == wanted);
        }
    }

    let mut all = visited(usize::MAX, |each| view.visit_rows(ALL_KEYS, each));
    let some = visited(limit, |each| view.visit_rows(bounds, each));
    assert!(some == iterated(view.range(bounds, false, Some(limit))));
    let after = all.get(limit).map(|(key, _)| key.as_slice());
    let rest = visited(usize::MAX, |each| view.visit_rows_after(after, each));
    assert!(rest == all[after.map_or(0, |_| limit + 1)..] && rest == iterated(view.rows_after(after)));

    if !view.is_ordered() {
        all.sort();
    }
    assert!(all == expected(model, ALL_KEYS, false, usize::MAX));
}

fn play(kind: TableKind, events: Vec<(Event, Probe)>) {
    let (dir, disk) = (scratch(), FaultyDisk::new());
    let files = Arc::new(disk.clone());
    let store = Store::open(StoreOptions { files, ..options().with_dir(dir.path()) }).unwrap();
    let (mut log, mut model) = filled(kind, CopyMode::DiscOnly);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    let mut held = None;
    let mut kept = Vec::new();
    for (event, probe) in events {
        match event {
            Event::SetMode(mode) if held.is_none() && table(&store, TABLE).mode() != mode => {
                log.set_copy("t", mode);
            }
            Event::Freeze if held.is_none() => {
                write(&mut log, &mut model, &Event::Delete { from: KEYS, count: 1 });
                log.feed(&store);
                held = Some(disk.hold_syncs());
                store.checkpoint_now(false).unwrap();
                disk.wait_for_held_sync();
            }
            Event::Checkpoint => {
                held = None;
                store.checkpoint_now(true).unwrap();
            }
            Event::Keep { leases } => {
                let view = if leases { store.lease() } else { store.view() };
                kept.push((Arc::clone(view.table(TABLE).unwrap()), model.clone(), probe));
            }
            _ => write(&mut log, &mut model, &event),
        }
        log.feed(&store);
        check(&table(&store, TABLE), &model, probe, &[]);
    }

    // A lease begins read transactions, which wait while the file grows.
    drop(held);
    for (view, model, probe) in kept.iter().rev() {
        check(view, model, *probe, &[]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn views_and_leases_keep_their_rows_while_newer_scans_note_gaps(
        kind in prop_oneof![Just(TableKind::Set), Just(TableKind::OrderedSet)],
        events in prop::collection::vec((any_event(), any_probe()), 30),
    ) {
        play(kind, events);
    }

    #[test]
    fn a_set_is_read_in_key_order_with_its_own_order_or_with_that_of_another_view(
        events in prop::collection::vec((any_event(), any_probe()), 10),
    ) {
        let store = diskless();
        let (mut log, mut model) = filled(TableKind::Set, CopyMode::Ram);
        let (mut kept, mut orders) = (Vec::new(), Vec::new());
        for (event, probe) in events {
            write(&mut log, &mut model, &event);
            log.feed(&store);
            orders.push(table(&store, TABLE).key_order().unwrap());
            kept.push((table(&store, TABLE), model.clone(), probe));
        }

        for (view, model, probe) in &kept {
            check(view, model, *probe, &orders);
        }
    }
}

#[test]
fn a_key_order_can_be_shared_between_threads_and_a_range_can_be_sent() {
    fn is_shared<T: Send + Sync + 'static>() {}
    fn is_sent<T: Send>() {}
    is_shared::<KeyOrder>();
    is_sent::<TableRange<'_>>();
}

/// Changes a row through the database, so that only the row's own checksum tells.
fn change_row(file: &Path, key: &[u8]) {
    let database = redb::Database::open(file).unwrap();
    let transaction = database.begin_write().unwrap();
    let names = transaction.list_tables().unwrap().map(|tree| tree.name().to_owned());

    for name in names.filter(|name| name != "meta").collect::<Vec<_>>() {
        let mut tree = transaction.open_table(TableDefinition::<&[u8], &[u8]>::new(&name)).unwrap();
        let Some(row) = tree.get(key).unwrap().map(|row| [row.value(), b"!"].concat()) else { continue };
        tree.insert(key, row.as_slice()).unwrap();
    }
    transaction.commit().unwrap();
}

#[test]
fn a_visit_ends_at_a_row_whose_checksum_does_not_match() {
    let dir = scratch();
    let store = on_disk(dir.path());
    filled(TableKind::OrderedSet, CopyMode::DiscOnly).0.feed(&store);
    store.close().unwrap();
    drop(store);
    change_row(&dir.path().join("tables.redb"), key(50).as_bytes());

    let store = on_disk(dir.path());
    for view in [store.view(), store.lease()] {
        let mut rows = 0;
        let visited = view.table(TABLE).unwrap().visit_rows(ALL_KEYS, &mut |_, _| {
            rows += 1;
            ControlFlow::Continue(())
        });
        assert!(matches!(visited, Err(StoreError::Damaged { .. })) && rows == 50, "{visited:?}, {rows} rows");
    }
}

#[test]
fn a_visitor_may_use_the_store_and_its_panic_is_no_damage() {
    let dir = scratch();
    let store = on_disk(dir.path());
    let (mut log, mut model) = filled(TableKind::OrderedSet, CopyMode::DiscOnly);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    write(&mut log, &mut model, &Event::Delete { from: 0, count: 100 });
    log.feed(&store);

    for view in [store.view(), store.lease()] {
        let view = view.table(TABLE).unwrap();
        let mut panics = |_: &[u8], _: RowRef<'_>| {
            assert_eq!(view.rows().count(), model.len());
            log.put(TABLE, "later", "value");
            log.feed(&store);
            store.checkpoint_now(true).unwrap();
            std::panic::resume_unwind(Box::new("of the application"))
        };
        let panic = catch_unwind(AssertUnwindSafe(|| view.visit_rows(ALL_KEYS, &mut panics))).unwrap_err();

        assert_eq!(panic.downcast_ref(), Some(&"of the application"));
        check(view, &model, (Bound::Unbounded, Bound::Unbounded, usize::MAX), &[]);
    }
    store.close().unwrap();
}
