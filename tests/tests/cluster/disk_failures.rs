//! Disks that are full or fail while the cluster is in use.

use std::process::Command;
use std::time::Duration;

use tabularaft::{Node, Tx, WriteError};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::tables::{DiscWord, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, skipped_without, wait_for_blocking};
use tokio::time::{Instant, sleep};

use crate::small_disk::SmallDisk;

fn word(key: &str, word: &str) -> DiscWord {
    DiscWord { key: key.to_owned(), word: word.to_owned() }
}

/// Polls an async condition until it holds.
async fn until(reason: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_so().await {
        assert!(Instant::now() < deadline, "waited in vain: {reason}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// Writes through a node until that succeeds, as after an election.
async fn write(cluster: &TestCluster, at: usize, key: &str) {
    let table = cluster[at].node().table::<DiscWord>().unwrap();
    let record = word(key, "written");
    until(&format!("{key} is written through node {at}"), async || table.insert(&record).await.is_ok()).await;
}

/// Why a node says that it is not ready; empty if it is.
async fn why_not_ready(cluster: &TestCluster, at: usize) -> String {
    let ready = cluster[at].node().wait_for_tables(&[], Duration::from_millis(1)).await;
    ready.map_or_else(|not_ready| not_ready.why, |()| String::new())
}

/// Waits until all three nodes vote: with two voters, the cluster tolerates no failure.
async fn until_all_vote(cluster: &TestCluster) {
    cluster.wait_ready().await;
    let vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    until("all nodes vote", async || vote()).await;
}

async fn until_it_says(cluster: &TestCluster, at: usize, part: &str) {
    let reason = format!("node {at} says {part:?}");
    until(&reason, async || why_not_ready(cluster, at).await.contains(part)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_is_full_says_so_makes_room_for_another_and_comes_back_by_itself() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let others = [(leader + 1) % 3, (leader + 2) % 3];
    write(&cluster, leader, "before").await;
    let id = cluster[leader].node().incarnation().unwrap().node;

    cluster[leader].disk().set_full(true);
    // The followers are a majority, and may both sync this entry before the leader's disk has refused it.
    let first = cluster[leader].node().table::<DiscWord>().unwrap().insert(&word("first", "maybe")).await;
    until_it_says(&cluster, leader, "no space left").await;
    let refused = cluster[leader].node().table::<DiscWord>().unwrap().insert(&word("refused", "never")).await;
    assert!(matches!(refused, Err(WriteError::Store(_))), "{refused:?}");
    let put = |tx: &Tx| tx.table::<DiscWord>()?.insert(&word("refused", "never"));
    let transacted = cluster[leader].node().transaction(put).await.unwrap_err().to_string();
    assert!(transacted.contains("no space left"), "{transacted}");
    let no_wait = cluster[leader].node().table::<DiscWord>().unwrap().no_wait();
    no_wait.insert(&word("refused", "never")).unwrap();
    let flushed = no_wait.flush().await.unwrap_err().to_string();
    assert!(flushed.contains("no space left"), "{flushed}");
    let read = cluster[leader].node().table::<DiscWord>().unwrap().get("before").unwrap();
    assert!(read.is_some(), "local reads continue");

    cluster.wait_leader_among(&others).await;
    write(&cluster, others[0], "meanwhile").await;
    let kept = cluster[others[0]].node().table::<DiscWord>().unwrap().get("first").unwrap();
    assert!(first.is_err() || kept.is_some(), "an acknowledged write is lost");

    cluster[leader].disk().set_full(false);
    write(&cluster, leader, "after").await;
    cluster.wait_ready().await;
    cluster.wait_equal_copies().await;
    assert_eq!(
        cluster[leader].node().incarnation().unwrap().node,
        id,
        "it has forgotten nothing, and is the same"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_sync_failed_comes_back_as_one_that_may_have_forgotten() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    // The second node to fail runs as on a system that cannot drop the page cache.
    cluster[(leader + 1) % 3].disk().keep_cache();
    for at in [leader, (leader + 1) % 3] {
        let id = cluster[at].node().incarnation().unwrap().node;
        write(&cluster, at, &format!("before {at}")).await;
        cluster[at].disk().fail_next_sync();
        let other = (at + 2) % 3;
        write(&cluster, other, &format!("meanwhile {at}")).await;
        let node = cluster[at].node();
        until("it has another id", async || {
            node.incarnation().is_some_and(|incarnation| incarnation.node != id)
        })
        .await;
        write(&cluster, at, &format!("after {at}")).await;
        until_all_vote(&cluster).await;
    }
    cluster.wait_equal_copies().await;
    let table = cluster[leader].node().table::<DiscWord>().unwrap();
    for at in [leader, (leader + 1) % 3] {
        for when in ["before", "meanwhile", "after"] {
            assert!(
                table.get(format!("{when} {at}").as_str()).unwrap().is_some(),
                "{when} {at} was acknowledged"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ram_tables_keep_their_records_when_the_disks_of_all_nodes_are_full_at_once_or_fail() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    cluster.create::<RamWord>().await;
    let words = cluster[0].node().table::<RamWord>().unwrap();
    for number in 0..30 {
        words.insert(&RamWord::new(number, "acknowledged")).await.unwrap();
    }
    for is_full in [true, false] {
        let before: Vec<_> = cluster.handles().iter().map(Node::incarnation).collect();
        for at in 0..3 {
            match is_full {
                true => cluster[at].disk().set_full(true),
                false => cluster[at].disk().fail_next_sync(),
            }
        }
        let refused = cluster[0].node().table::<DiscWord>().unwrap().with_timeout(Duration::from_secs(1));
        drop(refused.insert(&word("refused", "perhaps")).await);
        if is_full {
            for at in 0..3 {
                until_it_says(&cluster, at, "no space left").await;
            }
            (0..3).for_each(|at| cluster[at].disk().set_full(false));
        }
        until("every node has opened its data again", async || {
            let now = cluster.handles().into_iter().map(|node| node.incarnation());
            now.zip(&before).all(|(now, before)| now.is_some() && now != *before)
        })
        .await;
        write(&cluster, 1, &format!("after {is_full}")).await;
        cluster.wait_ready().await;
        assert_eq!(cluster.wait_equal_copies().await.records("ram_word"), 30, "no process has ended");
    }
}

/// Rejoining under a new id retires the data, and each step of that may fail.
#[tokio::test(flavor = "multi_thread")]
async fn a_returning_node_whose_disk_fails_once_more_runs_again_without_a_restart_of_its_process() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    for sync in [2, 5, 8] {
        let at = (cluster.wait_leader().await + 1) % 3;
        let id = cluster[at].node().incarnation().unwrap().node;
        cluster[at].disk().fail_next_sync();
        write(&cluster, (at + 1) % 3, &format!("before {sync}")).await;
        until("the first sync has failed", async || !why_not_ready(&cluster, at).await.is_empty()).await;
        cluster[at].disk().fail_sync_number(sync);
        let node = cluster[at].node();
        until("it has another id", async || {
            node.incarnation().is_some_and(|incarnation| incarnation.node != id)
        })
        .await;
        cluster[at].disk().fail_sync_number(0);
        write(&cluster, at, &format!("after {sync}")).await;
        until_all_vote(&cluster).await;
    }
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_whose_sync_failed_continues_with_what_is_on_its_disk() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    write(&cluster, 0, "before").await;
    cluster[0].disk().fail_next_sync();
    let lost = cluster[0].node().table::<DiscWord>().unwrap().insert(&word("in flight", "perhaps")).await;
    assert!(lost.is_err(), "{lost:?}");
    write(&cluster, 0, "after").await;
    let table = cluster[0].node().table::<DiscWord>().unwrap();
    assert!(table.get("before").unwrap().is_some());
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_process_on_a_disk_that_is_really_full_says_so_and_comes_back_when_there_is_space() {
    let Some(disc) = SmallDisk::mount(200) else {
        return skipped_without("right to mount a file system (root has it)");
    };
    let mut node = NodeProcess::new(1);
    node.data_dir = disc.path().join("data");
    node.config = "checkpoint_bytes = 1048576".to_owned();
    node.restart(&[]);
    let fields = ["--field", "id:u64", "--field", "text:string", "--key", "id"];
    node.done(&[&["table", "create", "note", "--kind", "set", "--copy", "disc"], &fields[..]].concat());
    node.done(&["put", "note", r#"{"id":1,"text":"before"}"#]);

    let ballast = disc.path().join("ballast");
    let text = "x".repeat(100_000);
    let mut written = Vec::new();
    for id in 2..200 {
        // A node that has noticed the full volume refuses the next write, so one large record is written before.
        if id == 3 {
            let full = Command::new("dd")
                .args(["if=/dev/zero", "bs=1M"])
                .arg(format!("of={}", ballast.display()))
                .output();
            assert!(full.is_ok());
        }
        let output =
            node.admin(&["--timeout", "5", "put", "note", &format!(r#"{{"id":{id},"text":"{text}"}}"#)]);
        if !output.status.success() {
            break;
        }
        written.push(id);
    }
    let says =
        |part: &str| String::from_utf8_lossy(&node.admin(&["cluster", "status"]).stdout).contains(part);
    wait_for_blocking("the node says that there is no space", PATIENCE, || says("no space"));
    assert!(!written.is_empty() && written.len() < 190, "the disk was full at some time: {}", written.len());

    std::fs::remove_file(&ballast).unwrap();
    let put = ["--timeout", "5", "put", "note", r#"{"id":1000,"text":"after"}"#];
    wait_for_blocking("writes continue", PATIENCE, || node.admin(&put).status.success());
    for id in written.iter().chain(&[1]) {
        assert!(
            node.admin(&["get", "note", &id.to_string()]).status.success(),
            "record {id} was acknowledged"
        );
    }
}
