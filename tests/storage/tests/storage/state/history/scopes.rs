//! The history of one table reaches back to the last change of that table that was dropped.

use tabularaft_schema::SchemaChange;
use tabularaft_store::HistoryScope;

use super::*;

fn short_history() -> Arc<Store> {
    Store::open(StoreOptions { history_bytes: 20_000, ..options() }).unwrap()
}

fn overflow(store: &Store, log: &mut Log, table: TableId) {
    for round in 0..100 {
        log.put(table, &format!("k{round}"), &"x".repeat(500));
    }
    log.feed(store);
}

#[test]
fn changes_of_other_tables_neither_touch_a_table_nor_shorten_its_history() {
    let store = short_history();
    let mut log = Log::new();
    let idle = log.create("idle", TableKind::Set, CopyMode::Ram);
    let busy = log.create("busy", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    let began = after(&store.view());
    let mut touched = Vec::new();
    store.history().take_touched(&mut touched);

    overflow(&store, &mut log, busy);
    log.put(busy, "larger than the history", &"x".repeat(30_000));
    log.feed(&store);
    store.history().take_touched(&mut touched);
    assert_eq!(touched, [HistoryScope::Table(busy)]);
    assert!(store.history().read(began, Some(busy), 9).is_err());
    assert_eq!(store.history().read_scope(began, HistoryScope::Members, 9).unwrap().upto, at(log.last()));

    let before_change = at(log.last());
    log.put(idle, "k", "v");
    let changed = log.last();
    log.put(busy, "k", "v");
    log.feed(&store);
    assert_eq!(store.history().unchanged_until(began, HistoryScope::Table(idle)), before_change);
    let page = store.history().read(began, Some(idle), 9).unwrap();
    assert_eq!((indexes(&page.entries), page.upto), (vec![changed.0], at(log.last())));

    overflow(&store, &mut log, busy);
    assert_eq!(
        store.history().read(began, Some(idle), 9).unwrap_err(),
        HistoryError::Compacted { oldest: changed }
    );
    assert_eq!(store.history().unchanged_until(began, HistoryScope::Table(idle)), None);
    assert!(store.history().read(at(changed), Some(idle), 9).is_ok());
}

#[test]
fn a_name_that_has_changed_hands_is_remembered_after_its_entry_was_dropped() {
    let store = short_history();
    let mut log = Log::new();
    let busy = log.create("busy", TableKind::Set, CopyMode::Ram);
    log.create("item", TableKind::Set, CopyMode::Ram);
    let position = Position::new(TERM, log.last().0);
    log.schema(SchemaChange::DropTable(table_name("item")));
    overflow(&store, &mut log, busy);

    let successor = log.create("item", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    assert!(store.history().may_name_other_table(&store.view(), position, successor, &table_name("item")));
}

#[test]
fn a_change_that_an_entry_larger_than_the_history_leaves_out_is_a_gap() {
    let store = short_history();
    let mut log = Log::new();
    let idle = log.create("idle", TableKind::Set, CopyMode::Ram);
    let busy = log.create("busy", TableKind::Set, CopyMode::Ram);
    let began = at(log.last());

    let tables = std::iter::repeat_n(busy, 1_000).chain([idle]);
    let effects = tables.map(|table| log.put_effect(table, "k", "v")).collect();
    log.append(effects);
    log.feed(&store);
    assert_eq!(
        store.history().read(began, Some(idle), 9).unwrap_err(),
        HistoryError::Compacted { oldest: log.last() }
    );
}
