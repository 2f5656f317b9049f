//! The requests with which the `store-admin` of release 0.1.2 restores take no sequence, slot or expiry rule back, and
//! separate no tables of a group.

use std::time::SystemTime;

use tabularaft::TableDef;
use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::{AdminReply, AdminRequest, LayoutRequest, TableRef, TableSwap};
use tabularaft::schema::{TableKind, TableOption};

use super::*;
use crate::records::support::{Admin, def_of, node, peer_of, record, says};

record!(Counter(table = "tabularaft.sequence", kind = "ordered-set") { #[key] name: String, last: u64 });

fn live(node: &Node, table: &str) -> TableRef {
    TableRef { name: name(table), id: node.store_view().unwrap().schema().table(table).unwrap().id }
}

/// Creates the hidden table for the backup's table of this definition and the live table's layout.
async fn create_hidden(node: &Node, saved: TableDef) -> TableRef {
    let schema = Arc::clone(node.store_view().unwrap().schema());
    let layout = schema.layout(schema.table(saved.name.as_str()).unwrap());
    let hidden = name(&format!("tabularaft_restoring.{}", saved.name));
    let def = Box::new(TableDef { name: hidden.clone(), ..saved });
    let request = AdminRequest::Layouts(LayoutRequest::Create { def, layout, restores: true });
    match node.administer(&request).await.unwrap() {
        AdminReply::TableCreated { id, .. } => TableRef { name: hidden, id },
        other => panic!("{other:?}"),
    }
}

async fn swap(
    node: &Node,
    hidden: TableRef,
    table: &str,
    options: Vec<TableOption>,
) -> Result<(), AdminError> {
    let swap = TableSwap { table: hidden, takes: name(table), replaces: Some(live(node, table).id), options };
    node.administer(&AdminRequest::SwapTables { swaps: vec![swap], empty: Vec::new() }).await.map(drop)
}

/// Writes the counters of a backup: one that the cluster has passed, and one that is ahead of the cluster.
async fn load_counters(node: &Node, table: TableRef) {
    let saved = [("order", 3), ("invoice", 70)].map(|(name, last)| Counter { name: name.to_owned(), last });
    let records = saved.iter().map(|counter| counter.encode().unwrap().into()).collect();
    node.administer(&AdminRequest::PutMany { table, records }).await.unwrap();
}

async fn next_id(node: &Node, sequence: &str) -> u64 {
    node.sequence(sequence).await.unwrap().next().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replace_and_a_merge_only_raise_the_counters() {
    for on_existing in [OnExisting::Replace, OnExisting::Merge] {
        let node = node().await;
        node.sequence("order").await.unwrap().reserve(10).await.unwrap();
        if on_existing == OnExisting::Merge {
            load_counters(&node, live(&node, Counter::TABLE)).await;
        } else {
            let hidden = create_hidden(&node, TableDef::clone(&def_of(&node, Counter::TABLE))).await;
            load_counters(&node, hidden.clone()).await;
            swap(&node, hidden, Counter::TABLE, Vec::new()).await.unwrap();
        }
        assert_eq!(next_id(&node, "order").await, 11, "{on_existing:?}");
        assert_eq!(next_id(&node, "invoice").await, 71, "{on_existing:?}");
        assert_eq!(node.store_view().unwrap().schema().tables().count(), 1, "nothing is left behind");

        Admin::of(&node).line(r#"put tabularaft.sequence {"name":"order","last":4}"#);
        assert_eq!(next_id(&node, "order").await, 5, "an operator still sets any value");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_another_kind_does_not_replace_the_counters() {
    let node = node().await;
    assert_eq!(next_id(&node, "order").await, 1);
    let hidden = create_hidden(&node, TableDef { kind: TableKind::Bag, ..Counter::table_def() }).await;
    says(swap(&node, hidden, Counter::TABLE, Vec::new()).await.unwrap_err(), &["only raises", "--into"]);
    assert_eq!(next_id(&node, "order").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replace_brings_no_ttl_that_is_shorter_than_the_live_one() {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    for (live_ms, wanted_ms) in [(None, None), (Some(9_000), Some(9_000)), (Some(1_000), Some(5_000))] {
        node.set_table_option(&name(DiscWord::TABLE), TableOption::TtlMs(live_ms)).await.unwrap();
        let hidden = create_hidden(&node, DiscWord::table_def()).await;
        swap(&node, hidden, DiscWord::TABLE, vec![TableOption::TtlMs(Some(5_000))]).await.unwrap();
        assert_eq!(def_of(&node, DiscWord::TABLE).options.ttl_ms, wanted_ms);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replace_brings_an_expiring_field_only_while_the_live_table_has_it() {
    record!(Expiring(table = "coupon") { #[key] id: u8, #[expires] ends: SystemTime });
    record!(Lasting(table = "coupon", version = 2) { #[key] id: u8, ends: SystemTime });
    for is_removed in [false, true] {
        let node = node().await;
        // Another member runs the programs and leaves, because they would declare the table anew after the swap.
        let program = peer_of(&node).await;
        program.create_table::<Expiring>().await.unwrap();
        let hidden = create_hidden(&program, TableDef::clone(&def_of(&program, "coupon"))).await;
        if is_removed {
            program.create_table::<Lasting>().await.unwrap();
        }
        program.leave().await.unwrap();

        swap(&node, hidden, "coupon", Vec::new()).await.unwrap();
        let view = node.store_view().unwrap();
        assert_eq!(view.table_named(&name("coupon")).unwrap().layout().expires().is_none(), is_removed);
    }
}

async fn merge(node: &Node, table: &str, record: &impl Record) -> Result<(), AdminError> {
    let records = vec![record.encode().unwrap().into()];
    node.administer(&AdminRequest::PutMany { table: live(node, table), records }).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tables_of_a_group_are_replaced_only_together_and_never_merged() {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    let tables = [DiscWord::TABLE, RamWord::TABLE];
    let program = peer_of(&node).await;
    program.restore_only_together(&tables.map(name));

    let mut swaps = Vec::new();
    for table in tables {
        let hidden = create_hidden(&node, TableDef::clone(&def_of(&node, table))).await;
        says(
            swap(&node, hidden.clone(), table, Vec::new()).await.unwrap_err(),
            &["leaves out", "only together"],
        );
        let replaces = Some(live(&node, table).id);
        swaps.push(TableSwap { table: hidden, takes: name(table), replaces, options: Vec::new() });
    }
    node.administer(&AdminRequest::SwapTables { swaps, empty: Vec::new() }).await.unwrap();

    let word = DiscWord::new("a", "b");
    merge(&node, DiscWord::TABLE, &word).await.unwrap();
    node.restore_only_together(&tables.map(name));
    says(merge(&node, DiscWord::TABLE, &word).await.unwrap_err(), &["a merge into", "only together"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_table_is_replaced_only_while_it_is_not_in_use_and_never_merged() {
    let node = node().await;
    let table = "shards.holding";
    let admin = Admin::of(&node);
    admin.line(&format!("table create {table} --kind set --copy disc --field slot:u64 --key slot"));
    for is_in_use in [false, true] {
        if is_in_use {
            admin.line(r#"put shards.holding {"slot":1}"#);
        }
        let before = live(&node, table).id;
        let hidden = create_hidden(&node, TableDef::clone(&def_of(&node, table))).await;
        swap(&node, hidden, table, Vec::new()).await.unwrap();
        assert_eq!(live(&node, table).id == before, is_in_use);
        assert_eq!(node.store_view().unwrap().schema().tables().count(), 1, "nothing is left behind");
    }
    says(
        merge(&node, table, &DiscWord::new("a", "b")).await.unwrap_err(),
        &["who owns each slot", "--table"],
    );
}
