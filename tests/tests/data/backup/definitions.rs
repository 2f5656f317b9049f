//! The definition that a restored table gets: its expiry rules, its migrations, and the differences that are reported.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tabularaft::CopyMode;
use tabularaft::backup::RestoreOutcome;
use tabularaft::schema::{IndexDef, TableOption, register_migration};

use super::*;
use crate::records::support::{Admin, def_of, node, record, says};

const HOUR_MS: u64 = 3_600_000;

async fn set_ttl(node: &Node, table: &str, ttl_ms: Option<u64>) {
    node.set_table_option(&name(table), TableOption::TtlMs(ttl_ms)).await.unwrap();
}

/// Restores after a dry run, which must report the same.
async fn replace(node: &Node, saved: &Saved) -> RestoreOutcome {
    let mut settings = RestoreSettings::from(replacing());
    settings.dry_run = true;
    let predicted = node.restore_with(&saved.file, &settings).await.unwrap();
    settings.dry_run = false;
    let outcome = node.restore_with(&saved.file, &settings).await.unwrap();
    assert_eq!(predicted.warnings, outcome.warnings);
    outcome
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_ttl_returns_only_with_the_exact_definition() {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    set_ttl(&node, "disc_word", Some(HOUR_MS)).await;
    let saved = Saved::of(&node).await;
    let admin = Admin::of(&node);
    let file = saved.file.display();
    admin.line(&format!("dump --all {file}.ndjson"));
    set_ttl(&node, "disc_word", None).await;

    says(
        replace(&node, &saved).await.warnings.join("\n"),
        &["`store-admin table set disc_word --ttl 1h --yes`"],
    );
    admin.line(&format!("load --all {file}.ndjson --replace"));
    admin.line(&format!("restore {file} --into disc_word=beside"));
    assert_eq!(["disc_word", "beside"].map(|table| def_of(&node, table).options.ttl_ms), [None, None]);

    node.rename_table(&name("disc_word"), &name("renamed")).await.unwrap();
    admin.line(&format!("restore {file}"));
    assert_eq!(def_of(&node, "disc_word").options.ttl_ms, None, "no table tells what became of the ttl");

    let said = admin.line(&format!("restore {file} --replace --exact-definition --json"));
    says(said, &["sets ttl to 1h", "`store-admin table set disc_word --ttl none`"]);
    assert_eq!(def_of(&node, "disc_word").options.ttl_ms, Some(HOUR_MS));

    set_ttl(&node, "disc_word", Some(HOUR_MS / 2)).await;
    says(
        admin.line(&format!("restore {file} --merge --json")),
        &["the table's ttl deletes each record 30m after"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_changed_rules_of_a_dropped_table_are_withheld_with_the_drop_as_the_reason() {
    let node = node().await;
    let admin = Admin::of(&node);
    let create = "--kind set --copy disc --field id:u64 --field ends:timestamp --key id";
    admin.line(&format!("table create ticket {create} --expires ends"));
    admin.line(&format!("table create session {create}"));
    set_ttl(&node, "session", Some(HOUR_MS)).await;
    let saved = Saved::of(&node).await;
    set_ttl(&node, "session", Some(2 * HOUR_MS)).await;
    admin.line("table drop ticket --yes");
    admin.line(&format!("restore {} --table ticket", saved.file.display()));
    assert!(!def_of(&node, "ticket").indexes.is_empty(), "the unchanged rule returns with its index");

    admin.line("table drop ticket --yes");
    admin.line(&format!("table create ticket {create}"));
    admin.line("table drop ticket --yes");
    admin.line("table drop session --yes");

    let warnings = replace(&node, &saved).await.warnings.join("\n");
    let reason = "does not return, because the table was dropped, and the cluster cannot tell";
    says(&warnings, &[&format!("field ends {reason}"), &format!("ttl of 1h {reason}"), "--exact-definition"]);
    assert!(!warnings.contains("has been removed"), "{warnings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ttl_in_force_is_named_and_an_earlier_copy_does_not_bring_it_back() {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    set_ttl(&node, "disc_word", Some(HOUR_MS)).await;
    let saved = Saved::of(&node).await;
    let admin = Admin::of(&node);
    let restore = format!("restore {} --json", saved.file.display());
    for flags in ["--replace --dry-run", "--replace", "--merge"] {
        says(admin.line(&format!("{restore} {flags}")), &["ttl deletes each record 1h after"]);
    }

    for ttl_ms in [Some(2 * HOUR_MS), None] {
        set_ttl(&node, "disc_word", ttl_ms).await;
        says(
            admin.line(&format!("{restore} --into disc_word=beside --replace")),
            &["the backup's ttl of 1h"],
        );
        assert_eq!(def_of(&node, "beside").options.ttl_ms, None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ttl_that_is_removed_during_the_restore_refuses_the_swap() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let node = cluster[0].node();
    set_ttl(node, "disc_word", Some(HOUR_MS)).await;
    let saved = Saved::of(node).await;
    let remove = |progress: &OperationStatus| {
        if progress.phase == "comparing" {
            tokio::task::block_in_place(|| Handle::current().block_on(set_ttl(node, "disc_word", None)));
        }
    };
    let refused = client(&cluster, 0).await.restore(&saved.file, &replacing(), remove).await.unwrap_err();
    says(refused, &["disc_word has changed during the restore"]);
    assert_eq!(def_of(node, "disc_word").options.ttl_ms, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expiring_field_follows_the_running_program() {
    record!(Expiring(table = "ticket") { #[key] id: u8, #[expires] ends: SystemTime });
    record!(Lasting(table = "ticket", version = 2) { #[key] id: u8, ends: SystemTime });
    record!(Again(table = "ticket", version = 3) { #[key] id: u8, #[expires] ends: SystemTime });
    let node = node().await;
    let expires = || {
        let view = node.store_view().unwrap();
        view.table_named(&name("ticket")).unwrap().layout().expires().is_some()
    };
    node.create_table::<Expiring>().await.unwrap();
    let ends = SystemTime::now() + Duration::from_millis(HOUR_MS);
    node.table().unwrap().insert(&Expiring { id: 1, ends }).await.unwrap();
    let with_rule = Saved::of(&node).await;
    let copy = format!("restore {} --into ticket=beside --replace", with_rule.file.display());
    Admin::of(&node).line(&copy);

    node.create_table::<Lasting>().await.unwrap();
    let without_rule = Saved::of(&node).await;
    says(replace(&node, &with_rule).await.warnings.join("\n"), &["field ends has been removed since"]);
    assert!(!expires());
    Admin::of(&node).line(&copy);
    assert_eq!(node.store_view().unwrap().table_named(&name("beside")).unwrap().layout().expires(), None);
    node.drop_table(&name("beside")).await.unwrap();

    node.create_table::<Again>().await.unwrap();
    node.contract::<Again>().await.unwrap();
    replace(&node, &without_rule).await;
    assert!(expires(), "the running program declares the rule");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_indexes_and_copy_modes_are_reported_with_commands_that_undo_them() {
    let node = node().await;
    node.create_table::<RamWord>().await.unwrap();
    let table = name(RamWord::TABLE);
    let saved = Saved::of(&node).await;
    node.add_index(&table, IndexDef::on_field("word").unique()).await.unwrap();
    node.set_table_option(&table, TableOption::RecordsMax(Some(7))).await.unwrap();
    Admin::of(&node).line(&format!("table set {table} --copy disc"));
    let before = def_of(&node, RamWord::TABLE);

    let warnings = replace(&node, &saved).await.warnings;
    assert_eq!((warnings.len(), def_of(&node, RamWord::TABLE).copy), (3, CopyMode::Ram), "{warnings:?}");
    for warning in warnings {
        Admin::of(&node).line(warning.split_once("`store-admin ").unwrap().1.trim_end_matches('`'));
    }
    assert_eq!(def_of(&node, RamWord::TABLE), before);
}

record!(Euros(table = "restored_price") { #[key] id: u64, price: u64 });
record!(Cents(table = "restored_price", version = 2, ttl_ms = 3600000) { #[key] id: u64, #[index(unique)] price: u64 });

impl From<Euros> for Cents {
    fn from(old: Euros) -> Self {
        Self { id: old.id, price: old.price * 100 }
    }
}

register_migration!(Euros => Cents);

async fn backup_of_euros(prices: &[u64]) -> Saved {
    let source = node().await;
    source.create_table::<Euros>().await.unwrap();
    for (id, &price) in (0..).zip(prices) {
        source.table().unwrap().insert(&Euros { id, price }).await.unwrap();
    }
    Saved::of(&source).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_member_that_has_the_program_migrates_and_indexes_the_table_before_the_swap() {
    let saved = backup_of_euros(&[12, 13]).await;
    let plain = node().await;
    let joining = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0");
    let program = joining.join(plain.listen_address().to_string()).start().await.unwrap();
    program.create_table::<Cents>().await.unwrap();
    set_ttl(&program, Cents::TABLE, None).await;

    replace(&plain, &saved).await;
    let view = plain.store_view().unwrap();
    let restored = view.schema().table(Cents::TABLE).unwrap();
    assert_eq!((view.schema().layout(restored).version(), restored.def.indexes.len()), (2, 1));
    assert!(restored.former.is_empty() && restored.building.is_empty(), "{restored:?}");
    assert_eq!(restored.def.options.ttl_ms, None, "the migration does not revive the declared ttl");
    assert_eq!(plain.table().unwrap().get(0).unwrap(), Some(Cents { id: 0, price: 1200 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_the_program_cannot_migrate_replaces_a_table_only_on_request() {
    let saved = backup_of_euros(&[12, 12]).await;
    let node = node().await;
    node.create_table::<Cents>().await.unwrap();
    node.table().unwrap().insert(&Cents { id: 9, price: 5 }).await.unwrap();

    let refused = node.restore(&saved.file, &replacing()).await.unwrap_err();
    says(refused, &["n1@localhost", "1200", "--into", "--exact-definition"]);
    assert!(node.table::<Cents>().unwrap().contains(9).unwrap());
    assert_eq!(node.store_view().unwrap().schema().tables().count(), 1, "nothing is left behind");

    let mut exact = RestoreSettings::from(replacing());
    exact.exact_definition = true;
    let warnings = node.restore_with(&saved.file, &exact).await.unwrap().warnings;
    says(warnings.join("\n"), &["the program of n1@localhost, with record version 2, cannot use"]);
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "member", kind = "ordered-set", copy = "disc")]
struct Member {
    #[key]
    id: u64,
    #[index(unique)]
    mail: String,
    #[index]
    city: String,
}

fn member(id: u64, city: &str) -> Member {
    Member { id, mail: format!("{id}@here"), city: city.to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_and_options_come_back_with_their_table() {
    let source = TestCluster::start(1).await;
    source.create::<Member>().await;
    let node = source[0].node();
    let members = node.table::<Member>().unwrap();
    for id in 0..40 {
        members.insert(&member(id, if id % 4 == 0 { "Bern" } else { "Rome" })).await.unwrap();
    }
    // Options that reject writes must not reject those of the restore.
    for option in [TableOption::RecordsMax(Some(10)), TableOption::ReadOnly(true), TableOption::LoadOrder(3)]
    {
        node.set_table_option(&name("member"), option).await.unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("members.backup");
    let report = node.backup(&file, &all()).await.unwrap();

    let cluster = elsewhere(2).await;
    cluster[1].node().restore(&file, &defaults()).await.unwrap();
    cluster.wait_equal_copies().await;
    for node in cluster.handles() {
        let view = node.store_view().unwrap();
        assert_eq!(contents(&view), contents_of(&report));
        let restored = view.table_named(&name("member")).unwrap().def().clone();
        let original = source[0].node().store_view().unwrap();
        assert_eq!(restored, *original.table_named(&name("member")).unwrap().def());
        let members = node.table::<Member>().unwrap();
        assert_eq!(members.index("city").unwrap().get("Bern").unwrap().len(), 10);
        assert_eq!(members.index("mail").unwrap().get("7@here").unwrap(), [member(7, "Rome")]);
    }
    let node = cluster[0].node();
    let members = node.table::<Member>().unwrap();
    assert!(members.insert(&member(41, "Oslo")).await.is_err(), "it is read-only");
    node.set_table_option(&name("member"), TableOption::ReadOnly(false)).await.unwrap();
    node.set_table_option(&name("member"), TableOption::RecordsMax(None)).await.unwrap();
    let taken = Member { id: 50, ..member(7, "Oslo") };
    assert!(members.insert(&taken).await.is_err(), "the mail address is unique");
    members.insert(&member(50, "Oslo")).await.unwrap();
}
