//! Learners with a `hold_only` list.

use serde::{Deserialize, Serialize};
use tabularaft::admin::protocol::ReadMode;
use tabularaft::internal::store::RESTORING_PREFIX;
use tabularaft::internal::wire::{AdminReply, AdminRequest, LayoutRequest};
use tabularaft::table::Layout;
use tabularaft::{
    BackupOptions, CopyMode, Node, NodeBuilder, NodeConfig, OnExisting, Record, RestoreOptions, TableDef,
    TableName,
};
use tabularaft_tests::{PATIENCE, eventually};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", copy = "ram")]
struct Item {
    #[key]
    id: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "note", copy = "ram", local_content)]
struct Note {
    #[key]
    id: u64,
}

fn name(text: &str) -> TableName {
    text.parse().unwrap()
}

fn def(table: &str) -> TableDef {
    TableDef { name: name(table), ..Item::table_def().clone() }
}

fn builder(name: &str) -> NodeBuilder {
    Node::builder(format!("{name}@localhost")).listen("127.0.0.1:0")
}

async fn start_voter() -> Node {
    builder("n1").diskless().start().await.unwrap()
}

fn learner_of(voter: &Node, list: &[&str]) -> NodeBuilder {
    builder("n2").hold_only(list.iter().map(|table| name(table))).join(voter.listen_address().to_string())
}

/// Creates a table with one record.
async fn fill(node: &Node, table: &str) {
    node.create(def(table)).await.unwrap();
    node.table_named::<Item>(&name(table)).unwrap().insert(&Item { id: 1 }).await.unwrap();
}

/// Whether the voter's present schema gives the learner a copy.
fn is_placed(voter: &Node, table: &str) -> bool {
    let view = voter.store_view().unwrap();
    view.schema().table(table).unwrap().mode_on(&"n2@localhost".parse().unwrap()).is_some()
}

async fn await_record(learner: &Node, table: &str) {
    let has_record = || learner.table_named::<Item>(&name(table)).and_then(|items| items.count()) == Ok(1);
    eventually("the learner has the record", PATIENCE, has_record).await;
}

async fn create_hidden(voter: &Node, def: TableDef) -> String {
    let hidden = format!("{RESTORING_PREFIX}{}", def.name);
    let layout = Layout::of_shape(&def.shape).into();
    let def = Box::new(TableDef { name: name(&hidden), ..def });
    voter
        .administer(&AdminRequest::Layouts(LayoutRequest::Create { def, layout, restores: true }))
        .await
        .unwrap();
    hidden
}

#[tokio::test(flavor = "multi_thread")]
async fn the_entry_that_names_a_table_decides_the_learners_copy() {
    let voter = start_voter().await;
    fill(&voter, "before").await;
    let learner = learner_of(&voter, &["item"]).diskless().start().await.unwrap();
    assert!(!is_placed(&voter, "before"));

    voter.create(def("plain")).await.unwrap();
    assert!(!is_placed(&voter, "plain"));
    voter.create_table_named::<Item>(&name("declared")).await.unwrap();
    assert!(!is_placed(&voter, "declared"));
    assert!(is_placed(&voter, &create_hidden(&voter, def("item")).await));
    assert!(!is_placed(&voter, &create_hidden(&voter, def("before")).await));

    voter.rename_table(&name("before"), &name("item")).await.unwrap();
    assert!(is_placed(&voter, "item"));
    await_record(&learner, "item").await;
    voter.rename_table(&name("item"), &name("after")).await.unwrap();
    assert!(!is_placed(&voter, "after"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_joins_beside_local_content_and_follows_renames_and_copy_modes() {
    let voter = start_voter().await;
    voter.create_table::<Note>().await.unwrap();
    fill(&voter, "next").await;
    let learner = learner_of(&voter, &["item"]).diskless().start().await.unwrap();
    learner.table::<Note>().unwrap().insert(&Note { id: 1 }).await.unwrap();
    assert!(!is_placed(&voter, "next"));

    voter.create(def("new")).await.unwrap();
    voter.set_copy_mode(&name("new"), CopyMode::Disc).await.unwrap();
    eventually("the learner has decided", PATIENCE, || !is_placed(&voter, "new")).await;

    voter.rename_table(&name("next"), &name("item")).await.unwrap();
    await_record(&learner, "item").await;
    voter.rename_table(&name("item"), &name("former")).await.unwrap();
    eventually("the learner gives the table up", PATIENCE, || !is_placed(&voter, "former")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_restores_a_table_that_it_does_not_hold() {
    let voter = start_voter().await;
    fill(&voter, "item").await;
    fill(&voter, "big").await;
    let learner = learner_of(&voter, &["item"]).diskless().start().await.unwrap();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    voter.backup(&file, &BackupOptions::default()).await.unwrap();
    let big = || voter.table_named::<Item>(&name("big")).unwrap();
    big().clear().await.unwrap();

    let replace = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    learner.restore(&file, &replace).await.unwrap();

    voter.table::<Item>().unwrap().linearize().await.unwrap();
    assert_eq!(big().count(), Ok(1));
    assert!(!is_placed(&voter, "big"));
    await_record(&learner, "item").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_copy_on_a_disk_survives_a_rename_and_a_restore() {
    let dir = tempfile::tempdir().unwrap();
    let voter = start_voter().await;
    let learner = learner_of(&voter, &["item"]).data_dir(dir.path().join("n2")).start().await.unwrap();
    voter.create(TableDef { copy: CopyMode::Disc, ..def("item") }).await.unwrap();
    voter.table::<Item>().unwrap().insert(&Item { id: 1 }).await.unwrap();
    voter.copy_table(&name("item"), voter.name(), CopyMode::Ram).await.unwrap();

    voter.rename_table(&name("item"), &name("unlisted")).await.unwrap();
    assert!(is_placed(&voter, "unlisted"));

    let file = dir.path().join("backup");
    voter.backup(&file, &BackupOptions::default()).await.unwrap();
    let replace = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    voter.restore(&file, &replace).await.unwrap();
    assert!(is_placed(&voter, "unlisted"));
    await_record(&learner, "unlisted").await;
    learner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_disk_of_a_cluster_keeps_a_disc_table_through_a_rename_and_gets_no_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let voter = start_voter().await;
    let learner = learner_of(&voter, &["item"]).data_dir(dir.path().join("n2")).start().await.unwrap();
    voter.create(TableDef { copy: CopyMode::Disc, ..def("item") }).await.unwrap();

    voter.rename_table(&name("item"), &name("unlisted")).await.unwrap();
    assert!(is_placed(&voter, "unlisted"));

    voter.create(TableDef { copy: CopyMode::Disc, ..def("new") }).await.unwrap();
    assert!(!is_placed(&voter, "new"));
    learner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_applies_another_list_or_none() {
    for has_disk in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let start = async |builder: NodeBuilder| {
            let builder = if has_disk { builder.data_dir(dir.path()) } else { builder.diskless() };
            builder.start().await.unwrap()
        };
        let voter = start_voter().await;
        fill(&voter, "first").await;
        fill(&voter, "second").await;
        start(learner_of(&voter, &["first"])).await.shutdown().await;

        let learner = start(learner_of(&voter, &["second"])).await;
        await_record(&learner, "second").await;
        assert!(!is_placed(&voter, "first"));
        learner.shutdown().await;

        let config = NodeConfig { voter: false, ..NodeConfig::default() };
        let learner = start(builder("n2").config(config).join(voter.listen_address().to_string())).await;
        await_record(&learner, "first").await;
        fill(&voter, "third").await;
        assert!(is_placed(&voter, "third"));
        learner.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_warns_of_a_listed_name_until_a_table_has_it() {
    let voter = start_voter().await;
    fill(&voter, "item").await;
    let learner = learner_of(&voter, &["item", "itme"]).diskless().start().await.unwrap();
    let warnings = async || learner.status().await.unwrap().warnings.join("\n");
    let warned = warnings().await;
    assert!(warned.contains("list of n2@localhost names tables that do not exist: itme;"), "{warned}");

    learner.create(def("itme")).await.unwrap();
    assert!(!warnings().await.contains("hold-only"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_that_lacks_a_table_says_how_to_back_up_its_other_tables() {
    let voter = start_voter().await;
    fill(&voter, "item").await;
    fill(&voter, "unlisted").await;
    let learner = learner_of(&voter, &["item"]).diskless().start().await.unwrap();
    await_record(&learner, "item").await;

    let of_all = AdminRequest::BackupBegin { tables: Vec::new(), read: ReadMode::Local };
    let refusal = learner.administer(&of_all).await.unwrap_err().to_string();
    assert!(refusal.contains("no copy of table unlisted"), "{refusal}");
    assert!(refusal.contains("name each table with `--table`"), "{refusal}");

    let of_listed = AdminRequest::BackupBegin { tables: vec![name("item")], read: ReadMode::Local };
    let reply = learner.administer(&of_listed).await.unwrap();
    assert!(matches!(reply, AdminReply::BackupBegun { records_total: 1, .. }), "{reply:?}");
}
