//! What the releases have stored opens whole, and data of other formats is named as such.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::singletons::{MissedRuns, Schedule};
use tabularaft::{FieldShape, Node, Record};
use tabularaft_processes::{NodeProcess, OwnedChild, poll};
use tabularaft_tests::PATIENCE;
use tabularaft_tests::releases::{archive, archive_to_write, archives, pack, program, unpacked};

use crate::migration::BEFORE_THE_FIRST;
use crate::samples::Samples;

/// The releases with the oldest and the newest format. Each release takes a minute, so the others are a trial.
const OLDEST_AND_NEWEST: [&str; 2] = ["c3f441b", "b22b1ec"];

fn check_backups_and_dumps(samples: &Samples) {
    samples.check_loaded("restore", &samples.path("all.backup"));
    samples.check_loaded("load --all", &samples.path("all.ndjson"));
    if samples.path("scheduled").is_dir() {
        samples.check_scheduled();
    }
}

#[test]
fn data_directories_open_whole() {
    for release in OLDEST_AND_NEWEST {
        let samples = Samples::of(&archive(release, "stored"));
        samples.check_clusters(&samples.path(""));
    }
}

#[test]
fn backups_and_dumps_are_restored_whole() {
    for release in OLDEST_AND_NEWEST {
        check_backups_and_dumps(&Samples::of(&archive(release, "stored")));
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_directories_backups_and_dumps_of_all_other_releases_open_whole() {
    for (release, archive) in archives("stored") {
        if release != BEFORE_THE_FIRST && !OLDEST_AND_NEWEST.contains(&release.as_str()) {
            let samples = Samples::of(&archive);
            samples.check_clusters(&samples.path(""));
            check_backups_and_dumps(&samples);
        }
    }
}

#[test]
fn the_tables_of_level_3_get_stored_indexes_without_a_command_for_the_level() {
    Samples::of(&archive("8185483", "stored")).check_with_stored_indexes();
}

#[derive(FieldShape, Serialize, Deserialize, Debug, PartialEq)]
struct FormerHome {
    city: String,
}

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "person", kind = "ordered-set")]
struct FormerPerson {
    #[key]
    id: u64,
    nick: String,
    likes: u16,
    client: String,
    home: FormerHome,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, PartialEq)]
struct Home {
    city: String,
    zip: Option<u32>,
}

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "person", kind = "ordered-set", version = 2)]
struct Person {
    #[key]
    id: u64,
    #[serde(alias = "nick")]
    name: String,
    likes: u32,
    home: Home,
    #[index]
    team: Option<u64>,
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expanded_table_is_read_by_both_record_versions() {
    let folder = unpacked(&archive("d14ff28", "stored"));
    let builder = Node::builder("n1@localhost").listen("127.0.0.1:0").data_dir(folder.path().join("typed"));
    let node = builder.start().await.unwrap();
    let former = node.table::<FormerPerson>().unwrap();
    let present = node.table::<Person>().unwrap();
    for id in 0..200_u64 {
        let home = FormerHome { city: "Zug".into() };
        let person =
            FormerPerson { id, nick: format!("n{id}"), likes: id as u16, client: "web".into(), home };
        assert_eq!(former.get(id).unwrap(), Some(person));
        let is_rewritten = id.is_multiple_of(2);
        let home = Home { city: "Zug".into(), zip: is_rewritten.then_some(6300) };
        let person = Person {
            id,
            name: format!("n{id}"),
            likes: id as u32,
            home,
            team: is_rewritten.then_some(id % 5),
        };
        assert_eq!(present.get(id).unwrap(), Some(person));
    }
    node.shutdown().await;
}

/// The number in the last line of the application's output that begins with this word.
fn last(output: &str, word: &str) -> Option<u64> {
    output.lines().rev().find_map(|line| line.strip_prefix(word)?.trim().parse().ok())
}

#[tokio::test(flavor = "multi_thread")]
async fn fencing_tokens_keep_rising_and_jobs_continue_after_their_last_run() {
    if let Some(archive) = archive_to_write("application") {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new(program("RELEASE_APPLICATION"));
        let running = OwnedChild::spawn(command.args(["127.0.0.1:0", "data"]).current_dir(&folder)).unwrap();
        poll("the job runs", || last(&running.output(), "run").ok_or_else(String::new));
        fs::write(folder.path().join("output"), running.stop()).unwrap();
        pack(folder.path(), &["data", "output"], &archive);
    }
    for (_, archive) in archives("application") {
        let folder = unpacked(&archive);
        let output = fs::read_to_string(folder.path().join("output")).unwrap();
        let builder = Node::builder("app@fleet").listen("127.0.0.1:0").data_dir(folder.path().join("data"));
        let node = builder.start().await.unwrap();
        let guard = node.lock("billing").acquire(PATIENCE).await.unwrap();
        assert!(guard.token().number() > last(&output, "token").unwrap());

        let (report, mut runs) = tokio::sync::mpsc::channel(1);
        let schedule = Schedule::every(Duration::from_millis(500)).missed(MissedRuns::RunAll);
        let job = node.job("invoices", schedule, move |run| {
            let report = report.clone();
            async move { Ok(report.send(run.due_unix_ms).await?) }
        });
        let first = tokio::time::timeout(PATIENCE, runs.recv()).await.unwrap();
        assert_eq!(first, last(&output, "run").map(|due| due + 500));
        drop((job, runs, guard));
        node.shutdown().await;
    }
}

#[test]
fn data_of_the_build_before_the_first_release_is_named_as_such_and_left_alone() {
    let samples = Samples::of(&archive(BEFORE_THE_FIRST, "stored"));
    let (dir, backup) = (samples.path("one/n1"), samples.path("all.backup"));
    let files = || ["identity", "tables.redb", "log/end"].map(|file| fs::read(dir.join(file)).unwrap());
    let (before, mut node) = (files(), NodeProcess::new(1));
    node.start();
    node.await_line("ready name=");
    for line in [
        format!("node run --name n1@127.0.0.1 --listen 127.0.0.1:0 --data-dir {}", dir.display()),
        format!("recover --keep n1@127.0.0.1 --data-dir {}", dir.display()),
        format!("backup-info {}", backup.display()),
        format!("restore {}", backup.display()),
    ] {
        let why = node.refused(&line);
        assert!(why.contains("before release 0.1.0") && why.contains("`store-admin migrate`"), "{why}");
        assert!(!why.contains("damaged"), "{why}");
    }
    assert!(files() == before);
}
