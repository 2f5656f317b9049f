//! A program does not use records that have passed its migration's versions without the migration.
//!
//! A migration is linked into the whole test program, so the types of the table `plain_fee` stand for the builds without it.

use tabularaft::schema::register_migration;
use tabularaft::{Node, TableName};

use crate::records::support::{Admin, node, record, says};

record!(PlainEuros(table = "plain_fee") { #[key] id: u8, price: u64 });
record!(PlainCents(table = "plain_fee", version = 2) { #[key] id: u8, price: u64 });
record!(Euros(table = "fee") { #[key] id: u8, price: u64 });
record!(Cents(table = "fee", version = 2) { #[key] id: u8, price: u64 });
record!(Noted(table = "fee", version = 3) { #[key] id: u8, price: u64, note: Option<u8> });

impl From<Euros> for Cents {
    fn from(old: Euros) -> Self {
        Self { id: old.id, price: old.price * 100 }
    }
}
register_migration!(Euros => Cents);

fn name() -> TableName {
    "fee".parse().unwrap()
}

async fn expand_without_the_migration(node: &Node) {
    node.create_table_named::<PlainEuros>(&name()).await.unwrap();
    node.table_named(&name()).unwrap().insert(&PlainEuros { id: 1, price: 12 }).await.unwrap();
    node.create_table_named::<PlainCents>(&name()).await.unwrap();
}

async fn assert_refused(node: &Node, way_out: &str) {
    let parts = ["migration from record version 1 to 2", way_out];
    says(node.transform::<Cents>().await.unwrap_err(), &parts);
    says(node.transform::<Noted>().await.unwrap_err(), &parts);
    says(node.create_table::<Cents>().await.unwrap_err(), &parts);
    says(node.create_table::<Noted>().await.unwrap_err(), &parts);
    says(node.contract::<Cents>().await.unwrap_err(), &parts);
    says(node.client().create_table::<Cents>().await.unwrap_err(), &parts);
    says(node.table::<Cents>().map(drop).unwrap_err(), &["without that migration"]);
    says(node.remote_table::<Cents>().await.map(drop).unwrap_err(), &["without that migration"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expansion_across_a_migration_refuses_its_program_until_the_table_has_gone_back() {
    let node = node().await;
    expand_without_the_migration(&node).await;
    assert_refused(&node, "--to-version 1").await;

    node.create_table::<Euros>().await.unwrap();
    Admin::of(&node).line("table contract fee --to-version 1 --yes");
    // Each start of a program calls it, also when the table remembers only a later change.
    for _ in 0..2 {
        node.transform::<Cents>().await.unwrap();
    }
    node.create_table::<Noted>().await.unwrap();
    for _ in 0..2 {
        node.transform::<Noted>().await.unwrap();
    }
    assert_eq!(node.table::<Noted>().unwrap().get(1).unwrap().unwrap().price, 1_200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contracted_table_remembers_the_skipped_migration_also_in_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    let source = node().await;
    expand_without_the_migration(&source).await;
    Admin::of(&source).line("table contract fee --yes");
    assert_refused(&source, "to a new version").await;

    Admin::of(&source).done(&["backup", &file]);
    let restored = node().await;
    Admin::of(&restored).done(&["restore", &file]);
    assert_refused(&restored, "to a new version").await;
}
