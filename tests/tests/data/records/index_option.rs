//! The option `stored_indexes`, as programs and operators set it, see it, and carry it to other clusters.

use std::path::Path;

use tabularaft::admin::AdminClient;
use tabularaft::schema::TableOption;
use tabularaft::{Node, NodeBuilder, Record as _, RestoreOptions};
use tabularaft_tests::{PATIENCE, eventually};

use crate::records::support::{Admin, node, record, says, warnings};

record!(Visit(table = "visit", copy = "disc-only", stored_indexes) { #[key] id: u32, #[index] page: u32 });
record!(PlainVisit(table = "visit", copy = "disc-only") { #[key] id: u32, #[index] page: u32 });

const CREATE: &str =
    "table create visit --kind set --copy disc-only --field id:u64 --field page:u64 --key id --index page";

fn on_disk(name: &str, dir: &Path) -> NodeBuilder {
    Node::builder(name).data_dir(dir.join(name)).listen("127.0.0.1:0")
}

fn has_option(node: &Node, table: &str) -> bool {
    let view = node.store_view().unwrap();
    view.schema().layout(view.schema().table(table).unwrap()).stores_indexes()
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The stderr of a command that succeeds.
fn notes(admin: &Admin, line: &str) -> String {
    let output = admin.run(&words(line));
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

async fn await_place(node: &Node, is_on_disk: bool) {
    let is_there = || {
        let listed = Admin::of(node).line("index list visit");
        listed.contains("ready") && !listed.contains("rebuilt") && listed.contains("on disk") == is_on_disk
    };
    eventually("the index is in its place", PATIENCE, is_there).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_switches_the_option_on_every_member_and_verify_compares_the_indexes() {
    let dir = tempfile::tempdir().unwrap();
    let first = on_disk("n1@localhost", dir.path()).start().await.unwrap();
    let second = on_disk("n2@localhost", dir.path()).join(first.listen_address().to_string());
    let second = second.start().await.unwrap();
    first.create_table::<Visit>().await.unwrap();
    let visits = first.table::<Visit>().unwrap();
    visits.insert(&Visit { id: 1, page: 7 }).await.unwrap();
    let admin = Admin::of(&first);
    await_place(&first, true).await;
    let listed = admin.line("index list visit --json");
    says(listed, &["\"on disk, ", " B\""]);

    let plan = admin.line("table set visit --stored-indexes off --dry-run");
    assert_eq!(plan, "Changing visit sets stored-indexes to off.\n");
    for (word, is_on) in [("off", false), ("on", true)] {
        admin.line(&format!("table set visit --stored-indexes {word}"));
        assert_eq!(admin.line("table info visit").contains("stored indexes"), is_on);
        assert_eq!(warnings(&first, "visit").await, "");
        await_place(&first, is_on).await;
        await_place(&second, is_on).await;
        assert_eq!(visits.by(<Visit as tabularaft::Record>::indexes().page).get(7).unwrap().len(), 1);
        admin.line("verify");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_a_command_has_created_keeps_the_option_through_a_restart_and_its_first_program() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_disk("n1@localhost", dir.path()).start().await.unwrap();
    Admin::of(&node).line(&format!("{CREATE} --stored-indexes"));
    node.shutdown().await;

    let node = on_disk("n1@localhost", dir.path()).start().await.unwrap();
    assert!(has_option(&node, "visit"));
    // Its fields are narrower than those of the command.
    node.create_table::<PlainVisit>().await.unwrap();
    assert!(has_option(&node, "visit"));
    assert_eq!(warnings(&node, "visit").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_say_what_the_option_does_to_the_table() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_disk("n1@localhost", dir.path()).start().await.unwrap();
    let admin = Admin::of(&node);
    let no_effect = ["note: stored_indexes has no effect", "table set visit --copy disc-only"];
    let create = CREATE.replace("disc-only", "disc");
    says(notes(&admin, &format!("{create} --stored-indexes")), &no_effect);
    says(notes(&admin, "table set visit --stored-indexes on"), &no_effect);
    says(admin.line(&create), &["there already", "keeps its option stored_indexes"]);
    says(admin.line(&format!("{create} --stored-indexes")), &["there already with the same definition"]);

    // One copy with a mode of its own is enough.
    admin.line("copy-table visit --to n1@localhost --copy disc-only");
    says(notes(&admin, "table set visit --copy disc --dry-run"), &no_effect);
    for flags in ["off --dry-run", "off"] {
        says(notes(&admin, &format!("table set visit --stored-indexes {flags}")), &["note: ", "need memory"]);
    }
    assert!(!notes(&admin, "table set visit --stored-indexes off").contains("note: "));
    says(notes(&admin, "table set visit --stored-indexes on"), &["in the background", "index list visit"]);
    assert!(!notes(&admin, "table set visit --records-max 9").contains("note: "));
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_dumps_and_definitions_carry_the_option() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("saved").display().to_string();
    for is_declared in [false, true] {
        let source = node().await;
        let admin = Admin::of(&source);
        match is_declared {
            true => source.client().create_table::<Visit>().await.unwrap(),
            false => drop(admin.line(&format!("{CREATE} --stored-indexes"))),
        }
        let file = format!("{file}-{is_declared}");
        admin.line(&format!("backup {file}.backup"));
        admin.line(&format!("dump --all {file}.ndjson"));
        let definition = admin.line("table info visit --definition");
        says(&definition, &["\"stored_indexes\""]);
        std::fs::write(format!("{file}.json"), definition).unwrap();

        let ways = [("restore", "backup"), ("load --all", "ndjson"), ("table create --from-json", "json")];
        for (command, suffix) in ways {
            let target = node().await;
            Admin::of(&target).line(&format!("{command} {file}.{suffix}"));
            assert!(has_option(&target, "visit"), "{command}, {is_declared}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_from_before_the_option_takes_it_away_only_with_the_exact_definition() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("all.backup").display().to_string();
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line(CREATE);
    admin.line(&format!("backup {file}"));
    says(admin.refused(&words(&format!("{CREATE} --stored-indexes"))), &["--stored-indexes on"]);
    admin.line("table set visit --stored-indexes on");

    admin.line(&format!("restore {file} --replace"));
    assert!(has_option(&node, "visit"));
    admin.line(&format!("restore {file} --replace --exact-definition"));
    assert!(!has_option(&node, "visit"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_option_is_refused_for_local_content() {
    record!(Private(table = "private", local_content) { #[key] id: u8 });
    let node = node().await;
    node.create_table::<Private>().await.unwrap();
    let name = "private".parse().unwrap();
    let refusal = node.set_table_option(&name, TableOption::StoredIndexes(true)).await.unwrap_err();
    says(refusal, &["exclude each other"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_builds_stored_indexes_after_the_records_and_before_the_table_has_its_name() {
    record!(Badge(table = "badge", copy = "disc-only", stored_indexes) {
        #[key] id: u32, #[index] team: u32, #[index(unique)] code: u32
    });
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("all.backup");
    let source = node().await;
    source.create_table::<Badge>().await.unwrap();
    let badges = (0..100).map(|id| Badge { id, team: id % 10, code: 1_000 - id });
    source.table::<Badge>().unwrap().insert_many(badges).await.unwrap();
    Admin::of(&source).line(&format!("backup {}", file.display()));

    let target = on_disk("n2@localhost", dir.path()).start().await.unwrap();
    let client = AdminClient::connect(&Admin::of(&target).0, None, PATIENCE).await.unwrap();
    let mut indexes_when_loaded = None;
    let options = RestoreOptions::default();
    let restored = client.restore(&file, &options, |status| {
        if status.phase == "comparing" {
            let view = target.store_view().unwrap();
            indexes_when_loaded =
                view.schema().table("tabularaft_restoring.badge").map(|it| it.def.indexes.len());
        }
    });
    restored.await.unwrap();
    assert_eq!(indexes_when_loaded, Some(0));

    let view = target.store_view().unwrap();
    assert_eq!(view.schema().table("badge").unwrap().def.indexes, Badge::table_def().indexes);
    let badges = target.table::<Badge>().unwrap();
    assert_eq!(badges.index("team").unwrap().get(3_u32).unwrap().len(), 10);
    says(badges.insert(&Badge { id: 100, team: 0, code: 1_000 }).await.unwrap_err().to_string(), &["code"]);
    says(Admin::of(&target).line("index list badge"), &["on disk"]);
}
