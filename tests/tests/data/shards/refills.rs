//! The slots of a lost shard are filled from a backup of all shards.

use serde::{Deserialize, Serialize};
use tabularaft::{NodeConfig, Record};
use tabularaft_shards::{RefillOptions, ShardsBackup};
use tabularaft_tests::releases::{archives, unpacked};
use tabularaft_tests::{PATIENCE, retry};
use tokio::sync::Notify;

use super::backups::{Item, Site, items, start_node};
use super::seeds;
use crate::remote::errors::says;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "saved_item", copy = "disc", version = 2)]
struct NotedItem {
    #[key]
    id: u64,
    note: Option<String>,
    price: u64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "saved_tag", kind = "bag", copy = "ram")]
struct Tag {
    #[key]
    id: u64,
    tag: u64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "saved_draft", copy = "ram")]
struct Draft {
    #[key]
    id: u64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "saved_late", copy = "ram")]
struct Late {
    #[key]
    id: u64,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refill_fills_exactly_the_lost_slots_after_moves_and_changes_of_tables() {
    let site = Site::filled().await;
    let shards = &site.shards;
    shards.create_table::<Tag>(&["id"]).await.unwrap();
    shards.create_table::<Draft>(&["id"]).await.unwrap();
    let tags = shards.table::<Tag>().await.unwrap().linearizable();
    tags.bulk_insert((0..600).map(|tag| Tag { id: tag % 200, tag })).await.unwrap();
    let backup = site.back_up("monday").await;

    site.move_slots(0..200, "b").await;
    site.move_slots(800..1_024, "a").await;
    site.write(items(2)).await;
    shards.create_table::<NotedItem>(&["id"]).await.unwrap();
    shards.create_table::<Late>(&["id"]).await.unwrap();
    shards.drop_table("saved_draft").await.unwrap();
    site.b.shutdown().await;
    site.give_up(&["b"]).await;
    let lost = Vec::from_iter((0..200).chain(512..800));
    says(shards.restore_from(&backup, true, |_| ()).await, "shards refill");

    let report = shards.refill(&backup, &RefillOptions::new("a"), |_| ()).await.unwrap();
    assert_eq!((&report.slots, report.tables), (&lost, 2));
    assert!(report.warnings[0].contains("saved_late") && report.warnings[1].contains("saved_draft"));
    let table = shards.table::<Item>().await.unwrap();
    let price_of = |id| if lost.contains(&table.partition_of(id).slot()) { 1 } else { 2 };
    assert_eq!(site.items().await, Vec::from_iter((0..200).map(|id| Item { id, price: price_of(id) })));
    assert_eq!(tags.count().await, Ok(600));
    assert_eq!(shards.verify().await.unwrap(), Vec::<String>::new());

    // Repeating a refill that has ended overwrites nothing.
    site.write(items(3)).await;
    assert_eq!(shards.refill(&backup, &RefillOptions::new("a"), |_| ()).await.unwrap().records, 0);
    assert_eq!(site.items().await, items(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_refill_serves_nothing_and_leaves_nothing_for_the_next_refill() {
    let site = Site::filled().await;
    let shards = &site.shards;
    let full = site.back_up("monday").await;
    let table = shards.table::<Item>().await.unwrap();
    table.clear().await.unwrap();
    let few = items(2)[..20].to_vec();
    site.write(few.clone()).await;
    let newer = site.back_up("tuesday").await;
    let c = start_node(NodeConfig::default()).await;
    shards.add("c", seeds(&c)).await.unwrap();

    // No surviving shard has the table.
    site.a.shutdown().await;
    let mut options = RefillOptions::new("c");
    retry("a silent shard is refused", PATIENCE, || async {
        let refilled = async { site.impatient().await?.refill(&full, &options, |_| ()).await };
        let said = refilled.await.unwrap_err().to_string();
        if said.contains("shards remove a --force") { Ok(()) } else { Err(said) }
    })
    .await;
    site.b.shutdown().await;
    site.give_up(&["a", "b"]).await;

    let has_written = Notify::new();
    tokio::select! {
        biased;
        () = has_written.notified() => {}
        ended = shards.refill(&full, &options, |_| has_written.notify_one()) => panic!("{ended:?}"),
    }
    assert_eq!(shards.unheld_slots().await.unwrap().len(), 1_024);

    options.slots = Some(Vec::from_iter(0..100));
    assert_eq!(shards.refill(&newer, &options, |_| ()).await.unwrap().slots.len(), 100);
    options.slots = None;
    assert_eq!(shards.refill(&newer, &options, |_| ()).await.unwrap().slots.len(), 924);
    assert_eq!(site.items().await, few);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contracted_table_is_refilled_only_on_request() {
    let site = Site::filled().await;
    let shards = &site.shards;
    let mut backup = site.back_up("monday").await;
    shards.create_table::<NotedItem>(&["id"]).await.unwrap();
    shards.contract::<NotedItem>().await.unwrap();
    site.b.shutdown().await;
    site.give_up(&["b"]).await;

    let mut options = RefillOptions::new("a");
    says(shards.refill(&backup, &options, |_| ()).await, "--convert");
    backup.leave_out("saved_item");
    says(shards.refill(&backup, &options, |_| ()).await, "shards assign");

    options.converts = true;
    let backup = ShardsBackup::in_folder(&site.dir.path().join("monday")).await.unwrap();
    shards.refill(&backup, &options, |_| ()).await.unwrap();
    let noted = shards.table::<NotedItem>().await.unwrap().linearizable().query().records().await.unwrap();
    assert_eq!(noted, Vec::from_iter((0..200).map(|id| NotedItem { id, note: None, price: 1 })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_format_1_serves_for_a_refill() {
    let (_, archive) = archives("stored").into_iter().find(|(release, _)| release == "8185483").unwrap();
    let stored = unpacked(&archive);
    let backup = ShardsBackup::in_folder(&stored.path().join("shards.backup")).await.unwrap();
    let site = Site::empty().await;
    let restored = site.shards.restore_from(&backup, false, |_| ()).await.unwrap();
    site.b.shutdown().await;
    site.give_up(&["b"]).await;

    let refilled = site.shards.refill(&backup, &RefillOptions::new("a"), |_| ()).await.unwrap();
    assert!((1..restored.records).contains(&refilled.records), "{refilled:?}");
    let again = site.shards.backup(&site.dir.path().join("again"), |_, _| ()).await.unwrap();
    assert_eq!(again.records, restored.records);
}
