//! Migrations of sharded tables, and changes of their definitions beside a move.

use serde::{Deserialize, Serialize};
use tabularaft::backup::{BackupOptions, RestoreOptions};
use tabularaft::schema::{IndexDef, IndexOn, TableDef, register_migration};
use tabularaft::{Error, Node, OnExisting, Record, TableName};
use tabularaft_shards::{Shards, run_mover};

use super::start;
use crate::remote::errors::says;

const ROPES: u64 = 40;
/// The migration panics at this length.
const ENDLESS: u32 = u32::MAX;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "shard_rope", copy = "ram")]
struct OldRope {
    #[key]
    id: u64,
    metres: u32,
}

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "shard_rope", copy = "ram", version = 2)]
struct Rope {
    #[key]
    id: u64,
    #[index]
    millimetres: u64,
}

impl From<OldRope> for Rope {
    fn from(old: OldRope) -> Self {
        assert_ne!(old.metres, ENDLESS, "the test wants this migration to fail");
        Self { id: old.id, millimetres: u64::from(old.metres) * 1_000 }
    }
}
register_migration!(OldRope => Rope);

fn part() -> TableName {
    "shard_rope.part".parse().unwrap()
}

/// The home and two shards, each with half of the slots and some ropes of 2 metres.
async fn with_ropes() -> ([Node; 3], Shards) {
    let (nodes, shards) = start().await;
    tokio::spawn(run_mover(nodes[0].clone()));
    shards.create_table::<OldRope>(&["id"]).await.unwrap();
    let ropes = shards.table::<OldRope>().await.unwrap();
    ropes.insert_many((0..ROPES).map(|id| OldRope { id, metres: 2 })).await.unwrap();
    shards.rebalance().await.unwrap();
    shards.moved().await.unwrap();
    (nodes, shards)
}

async fn check_migrated(shards: &Shards) {
    let ropes = shards.table::<Rope>().await.unwrap().linearizable();
    let all: Vec<_> = (0..ROPES).map(|id| Rope { id, millimetres: 2_000 }).collect();
    assert_eq!(ropes.query().records().await, Ok(all));
    assert!(ropes.by(Rope::indexes().millimetres).first_of(2_000).await.unwrap().is_some());
    assert_eq!(shards.verify().await.unwrap(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advised_migration_changes_no_shard_while_a_record_of_the_last_shard_fails() {
    let (nodes, shards) = with_ropes().await;
    says(shards.create_table::<Rope>(&["id"]).await, "`Shards::transform`");

    let ropes = shards.table::<OldRope>().await.unwrap();
    let id = nodes[2].table_named::<OldRope>(&part()).unwrap().first().unwrap().unwrap().id;
    ropes.insert(&OldRope { id, metres: ENDLESS }).await.unwrap();
    let refusal = shards.transform::<Rope>().await.unwrap_err();
    assert!(!refusal.may_have_happened(), "{refusal}");
    assert!(refusal.to_string().contains(&format!("in shard b: the record with key {id}")), "{refusal}");
    assert_eq!(ropes.linearizable().query().records().await.unwrap().len() as u64, ROPES);

    ropes.insert(&OldRope { id, metres: 2 }).await.unwrap();
    let migrator = shards.clone();
    tokio::spawn(async move { migrator.transform::<Rope>().await }).await.unwrap().unwrap();
    check_migrated(&shards).await;

    // A program calls it at each start, also during a move.
    shards.drain("a").await.unwrap();
    shards.transform::<Rope>().await.unwrap();
    shards.moved().await.unwrap();
    check_migrated(&shards).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_migrates_and_restores_its_part_of_a_set_and_the_other_shard_follows() {
    let (nodes, shards) = with_ropes().await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ropes");
    let only_ropes =
        BackupOptions { tables: vec![part(), "shards.holding".parse().unwrap()], ..BackupOptions::default() };
    nodes[1].backup(&file, &only_ropes).await.unwrap();

    nodes[1].transform_named::<Rope>(&part()).await.unwrap();
    assert_eq!(nodes[1].table_named::<Rope>(&part()).unwrap().first().unwrap().unwrap().millimetres, 2_000);
    shards.drain("b").await.unwrap_err();
    shards.transform::<Rope>().await.unwrap();
    check_migrated(&shards).await;

    let replace = RestoreOptions {
        tables: vec![part()],
        on_existing: OnExisting::Replace,
        ..RestoreOptions::default()
    };
    nodes[1].restore(&file, &replace).await.unwrap();
    check_migrated(&shards).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_is_rejected_only_if_it_has_not_run() {
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "shard_rope", copy = "ram", kind = "bag")]
    struct BaggedRope {
        #[key]
        id: u64,
        metres: u32,
    }
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "shard_rope", copy = "ram")]
    struct RopeByLength {
        id: u64,
        #[key]
        metres: u32,
    }

    let node = Node::builder("n@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let [bag, by_length] = ["bag", "by_length"].map(|name| name.parse::<TableName>().unwrap());
    node.create_table_named::<BaggedRope>(&bag).await.unwrap();
    let refusal = Error::from(node.transform_named::<Rope>(&bag).await.unwrap_err());
    assert!(!refusal.may_have_happened() && refusal.to_string().contains("the kind"), "{refusal}");
    node.table_named::<BaggedRope>(&bag).unwrap();
    node.create_table_named::<RopeByLength>(&by_length).await.unwrap();
    assert!(!Error::from(node.transform_named::<Rope>(&by_length).await.unwrap_err()).may_have_happened());
    node.table_named::<RopeByLength>(&by_length).unwrap();

    // This table has no room for the index of the new type, which is added after the migration.
    let index = |number| IndexDef::new(format!("i{number}"), IndexOn::Field("id".to_owned()));
    let indexes = (0..TableDef::INDEXES_MAX).map(index).collect();
    node.create(TableDef { indexes, ..OldRope::table_def() }).await.unwrap();
    let failure = Error::from(node.transform::<Rope>().await.unwrap_err());
    assert!(failure.may_have_happened() && failure.to_string().contains("are migrated"), "{failure}");
    node.table::<Rope>().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_all_parts_notices_a_move_before_it_and_during_it() {
    let (nodes, shards) = start().await;
    let all = shards.all_parts("shard_room").await.unwrap();
    assert_eq!(all.parts.len(), 1, "the shard without slots has no part");
    all.check_idle().await.unwrap();

    shards.move_slots(&[7], "b").await.unwrap();
    says(all.check_idle().await, "being moved");
    says(shards.drop_table("shard_room").await, "being moved");
    all.check_unmoved().await.unwrap();

    tokio::spawn(run_mover(nodes[0].clone()));
    shards.moved().await.unwrap();
    says(all.check_idle().await, "changed meanwhile");
    says(all.check_unmoved().await, "may have missed the change");
    assert_eq!(shards.all_parts("shard_room").await.unwrap().parts.len(), 2);
}
