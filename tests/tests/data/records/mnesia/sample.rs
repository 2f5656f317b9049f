//! A database of a real Mnesia arrives whole, and the structs that the export prints read it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft_processes::has_program;
use tempfile::TempDir;

use crate::records::mnesia::script::{escript, escript_command, outcome_of};
use crate::records::support::{Admin, def_of, node, says};

const ACCOUNTS: i64 = 2_000;
/// The sample has a ram table, the city `"Łódź"`, and the points 1 and 0.1.
const CHOICES: &str = "--has-ram-tables --as-text account.city --type score.points=f64";

#[derive(Record, Serialize, Deserialize)]
#[record(table = "cache", kind = "set", copy = "ram")]
struct Cache {
    #[key]
    key: String,
    value: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "account", kind = "set", copy = "disc")]
struct Account {
    #[key]
    id: i64,
    name: String,
    city: String,
    #[index]
    r#type: String,
    home: Option<(i64, Option<String>)>,
    avatar: Vec<u8>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "score", kind = "ordered-set", copy = "disc")]
struct Score {
    #[key]
    place_1: String,
    #[key]
    place_2: i64,
    points: f64,
    tags: Vec<i64>,
    limits: std::collections::BTreeMap<String, i128>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "route", kind = "bag", copy = "disc-only")]
#[record(index(name = "target", fields(target_1, target_2)))]
struct Route {
    #[key]
    topic: String,
    target_1: String,
    target_2: bool,
    owner: Vec<u8>,
}

fn database(accounts: i64) -> Option<TempDir> {
    let dir = has_program("escript").then(|| tempfile::tempdir().unwrap())?;
    escript(dir.path(), "sample-database", &accounts.to_string()).unwrap();
    Some(dir)
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).ok())).collect()
}

async fn assert_arrives_whole(accounts: i64) {
    let Some(dir) = database(accounts) else { return };
    let source_files = files(&dir.path().join("db"));

    for source in ["db", "busy.bup"] {
        let words = format!("{source} {source}.dump {CHOICES} --as-bytes route.owner");
        let [structs, _] = escript(dir.path(), "mnesia-export", &words).unwrap();
        assert_eq!(
            structs.trim().split("\n\n").filter(|text| include_str!("sample.rs").contains(text)).count(),
            4,
            "{structs}"
        );

        let node = node().await;
        Admin::of(&node).line(&format!("load --all {}/{source}.dump", dir.path().display()));
        for declared in [Cache::table_def(), Account::table_def(), Score::table_def(), Route::table_def()] {
            assert_eq!(*def_of(&node, declared.name.as_str()), declared);
        }

        node.create_table::<Account>().await.unwrap();
        let table = node.table::<Account>().unwrap();
        assert_eq!(table.count().unwrap(), accounts.unsigned_abs());
        for id in 1..=accounts {
            let found = table.get(id).unwrap().unwrap();
            let wanted = match id % 2 {
                0 => ("Zoë \"\\\n", "Łódź", "admin", Some((id, None)), vec![255, 0]),
                _ => ("", "", "guest", None, b"a".to_vec()),
            };
            assert_eq!((&*found.name, &*found.city, &*found.r#type, found.home, found.avatar), wanted);
        }

        let scores = node.table::<Score>().unwrap().prefix("eu").unwrap().map(Result::unwrap);
        assert_eq!(
            Vec::from_iter(scores.map(|it| (
                it.place_2,
                it.points,
                it.tags,
                it.limits.get("daily").copied()
            ))),
            [(-1, 1.0, vec![65, 66], None), (2, 0.1, vec![1], Some(1 << 100))]
        );
        let routes = node.table::<Route>().unwrap().prefix("a/#").unwrap().map(Result::unwrap);
        assert_eq!(routes.filter(|route| route.target_2 && route.owner[0] == 131).count(), 4);
    }
    assert!(files(&dir.path().join("db")) == source_files, "the source has changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_and_a_backup_taken_during_writes_arrive_whole() {
    // With few writes, Mnesia's log still has the creation of the tables.
    assert_arrives_whole(2).await;
    assert_arrives_whole(ACCOUNTS).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_million_records_of_mnesia_arrive_whole() {
    assert_arrives_whole(1_000_000).await;
}

#[test]
fn the_settings_of_the_node_in_the_environment_do_not_change_the_source() {
    let Some(dir) = database(2) else { return };
    let dir = dir.path();
    fs::write(dir.join("sys.config"), r#"[{mnesia, [{dir, "db"}, {schema_location, ram}]}]."#).unwrap();
    let source_files = files(&dir.join("db"));

    for (variable, flags) in [("ERL_FLAGS", "-mnesia dir db"), ("ERL_AFLAGS", "-config sys")] {
        let words = format!("db {variable}.dump {CHOICES} --as-bytes route.owner");
        let outcome = outcome_of(escript_command(dir, "mnesia-export", &words).env(variable, flags));

        assert!(files(&dir.join("db")) == source_files, "{flags} has changed the source");
        let [_, said] = outcome.unwrap();
        says(said, &["wrote 8 records"]);
    }
}

#[test]
fn what_cannot_arrive_whole_is_refused_and_leaves_no_file() {
    let Some(dir) = database(ACCOUNTS) else { return };
    let dir = dir.path();
    let backup = fs::read(dir.join("busy.bup")).unwrap();
    fs::write(dir.join("cut.bup"), &backup[..backup.len() - 3]).unwrap();
    fs::remove_file(dir.join("db/score.DCD")).unwrap();
    let routes = fs::read(dir.join("db/route.DAT")).unwrap();
    fs::write(dir.join("db/route.DAT"), &routes[..routes.len() - 100]).unwrap();
    let files_before = files(dir);

    for (words, cause) in [
        ("busy.bup out --type route.owner=string", "with the key \"a/#\""),
        ("busy.bup out --skip-field route.onwer", "names no field"),
        ("busy.bup cut.bup", "is not overwritten"),
        ("cut.bup out", "cut short"),
        ("db out", "lacks the records of table score"),
        ("db out --table route", "route.DAT is damaged"),
        ("db/account.DCD out", "no Mnesia backup"),
    ] {
        says(escript(dir, "mnesia-export", words).unwrap_err(), &[cause]);
    }
    assert!(files(dir) == files_before);

    let [_, said] =
        escript(dir, "mnesia-export", "busy.bup out --table route --skip-field route.owner").unwrap();
    says(
        said,
        &[
            "2 records of bags differ only in a skipped field",
            "topic has lists of ASCII that are taken for text",
            "wrote 2 records",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_export_of_0_1_5_still_loads_and_todays_export_can_write_the_same_lines() {
    let Some(dir) = database(2) else { return };
    let released = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/mnesia-export-0.1.5/sample.dump");

    escript(dir.path(), "mnesia-export", &format!("busy.bup out {CHOICES} --skip-field route.owner"))
        .unwrap();
    let [before, now] = [Path::new(released), &dir.path().join("out")].map(|path| {
        let text = fs::read_to_string(path).unwrap();
        // The first line has the time, and Mnesia chooses the order of the tables.
        text.lines().skip(1).map(str::to_owned).collect::<BTreeSet<_>>()
    });
    assert_eq!(now, before);

    let node = node().await;
    Admin::of(&node).done(&["load", "--all", released]);
    assert_eq!(node.table::<Account>().unwrap().get(2).unwrap().unwrap().city, "Łódź");
}
