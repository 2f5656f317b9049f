//! Shards on clusters of one node with a disk, which tests lose, restore and recover.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::backup::{BackupOptions, RestoreOptions};
use tabularaft::recover::Survivor;
use tabularaft::remote::Client;
use tabularaft::{FieldShape, Record};
use tabularaft_shards::{ReconcileOptions, ReconcileReport, ShardedTable, Shards, run_mover};
use tabularaft_tests::{PATIENCE, TestCluster, retry};

/// How long a lost cluster is waited for.
const TIME_LIMIT: Duration = Duration::from_secs(4);
pub(super) const ITEMS: u64 = 200;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "item", copy = "disc")]
pub(super) struct Item {
    #[key]
    pub(super) id: u64,
    pub(super) round: u64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "line", kind = "ordered-set", copy = "disc")]
pub(super) struct Line {
    #[key]
    pub(super) order: u64,
    #[key]
    pub(super) number: u64,
}

/// As the shards declare it.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.holding", copy = "disc")]
pub(super) struct Holding {
    #[key]
    key: u8,
    home: String,
    name: String,
    pub(super) epochs: Vec<u64>,
    pub(super) sealed: Vec<u16>,
    pub(super) is_importing: bool,
    pub(super) decided: u64,
}

/// As the home declares it.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.catalog", copy = "disc", version = 2)]
pub(super) struct Catalog {
    #[key]
    key: u8,
    id: String,
    is_complete: bool,
    shards: BTreeMap<String, Listed>,
    pub(super) tables: BTreeMap<String, u32>,
    dropped: BTreeMap<String, u32>,
    pub(super) epoch: u64,
    pub(super) attempt: Option<Move>,
    pub(super) moves: Vec<Move>,
    home: Option<Listed>,
    unreconciled: Vec<String>,
    retired: Vec<Retired>,
    may_hold: Option<PossibleSlots>,
    #[serde(default)]
    may_lack_shards: bool,
}

/// As release 0.1.2 has stored it.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shards.catalog", copy = "disc")]
pub(super) struct OldCatalog {
    #[key]
    key: u8,
    id: String,
    is_complete: bool,
    shards: BTreeMap<String, Listed>,
    tables: BTreeMap<String, u32>,
    dropped: BTreeMap<String, u32>,
    epoch: u64,
    attempt: Option<Move>,
    moves: Vec<Move>,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
struct Retired {
    name: String,
    listed: Listed,
    epoch: u64,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
struct PossibleSlots {
    epoch: u64,
    slots: BTreeMap<String, Vec<u16>>,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
struct Listed {
    cluster: String,
    seeds: Vec<String>,
    is_draining: bool,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(super) struct Move {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) slots: Vec<u16>,
}

pub(super) async fn clusters<const N: usize>() -> [TestCluster; N] {
    let started = futures::future::join_all((0..N).map(|_| TestCluster::start(1))).await;
    started.try_into().ok().unwrap()
}

pub(super) fn seeds(cluster: &TestCluster) -> Vec<String> {
    vec![cluster[0].address()]
}

pub(super) async fn client(cluster: &TestCluster) -> Client {
    Client::connect(seeds(cluster), None).await.unwrap().with_timeout(TIME_LIMIT)
}

pub(super) async fn open(home: &TestCluster) -> Shards {
    Shards::open(&client(home).await).await.unwrap()
}

/// The shards with the table `item`, whose records are of round 1. No mover runs.
pub(super) async fn create(home: &TestCluster, shards: &[(&str, &TestCluster)]) -> Shards {
    let listed = shards.iter().map(|(name, cluster)| (*name, seeds(cluster)));
    let patient = Shards::create(&client(home).await.with_timeout(PATIENCE), listed).await.unwrap();
    patient.create_table::<Item>(&["id"]).await.unwrap();
    fill(&patient, 1).await;
    open(home).await
}

pub(super) fn start_mover(home: &TestCluster) {
    drop(home[0].begin(run_mover));
}

pub(super) async fn move_slots(shards: &Shards, slots: impl IntoIterator<Item = u16>, to: &str) {
    let slots = Vec::from_iter(slots);
    retry("the move is planned", PATIENCE, || shards.move_slots(&slots, to)).await;
    shards.moved().await.unwrap();
}

pub(super) async fn items(shards: &Shards) -> ShardedTable<Item> {
    shards.table::<Item>().await.unwrap().linearizable()
}

pub(super) async fn fill(shards: &Shards, round: u64) {
    let items = items(shards).await.with_timeout(PATIENCE);
    items.bulk_insert((0..ITEMS).map(|id| Item { id, round })).await.unwrap();
}

/// The ids whose slots are among these.
pub(super) fn ids_in(items: &ShardedTable<Item>, slots: std::ops::Range<u16>) -> Vec<u64> {
    let ids: Vec<_> = (0..ITEMS).filter(|id| slots.contains(&items.partition_of(*id).slot())).collect();
    assert!(!ids.is_empty());
    ids
}

/// Each record is of the round that `expected` gives for its slot, or is absent; and the shards have no fault.
pub(super) async fn check_rounds(shards: &Shards, expected: impl Fn(u16) -> Option<u64>) {
    let items = items(shards).await.with_timeout(PATIENCE);
    let item = |id: u64| Some(Item { id, round: expected(items.partition_of(id).slot())? });
    assert_eq!(items.query().records().await.unwrap(), Vec::from_iter((0..ITEMS).filter_map(item)));
    assert_eq!(shards.verify().await.unwrap(), [""; 0]);
}

pub(super) async fn holding(shard: &TestCluster) -> Holding {
    client(shard).await.table::<Holding>().await.unwrap().get(0).await.unwrap().unwrap()
}

/// Changes the one record of a table, as a mover of release 0.1.2 does.
pub(super) async fn change<R: Record<Key = u8>>(cluster: &TestCluster, change: impl FnMut(&mut R)) {
    client(cluster).await.table::<R>().await.unwrap().modify(0, change).await.unwrap().unwrap();
}

pub(super) async fn back_up(cluster: &TestCluster, folder: &Path, name: &str) -> PathBuf {
    let file = folder.join(name);
    cluster[0].node().backup(&file, &BackupOptions::default()).await.unwrap();
    file
}

pub(super) async fn restored(file: &Path) -> TestCluster {
    let cluster = TestCluster::start(1).await;
    cluster[0].node().restore(file, &RestoreOptions::default()).await.unwrap();
    cluster
}

pub(super) async fn recover(cluster: &mut TestCluster) {
    cluster.stop(0).await;
    let survivor = Survivor::open(cluster[0].node_dir().dir().unwrap()).unwrap();
    let plan = survivor.plan(std::slice::from_ref(cluster[0].name())).unwrap();
    survivor.recover(&plan).unwrap();
    restart(cluster).await;
}

pub(super) async fn restart(cluster: &mut TestCluster) {
    cluster.restart(0).await;
    cluster.wait_ready().await;
}

pub(super) fn options(export_folder: &Path, named: &[(&str, &TestCluster)]) -> ReconcileOptions {
    let mut options = ReconcileOptions::default();
    options.export_folder = Some(export_folder.to_owned());
    options.seeds = named.iter().map(|(name, cluster)| ((*name).to_owned(), seeds(cluster))).collect();
    options
}

pub(super) async fn reconcile(shards: &Shards, options: &ReconcileOptions) -> ReconcileReport {
    shards.reconcile(options).await.unwrap()
}
