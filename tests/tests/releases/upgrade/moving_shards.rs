//! The shards of a release are all killed and upgraded while their slots move, and their backup still refills a lost shard.

use std::collections::BTreeMap;

use rustix::process::Signal;
use serde_json::Value;
use tabularaft_processes::{NodeProcess, OwnedChild, poll};

use super::mixed::{released, start_as, todays};

/// So many that a move takes several batches.
const RECORDS: u64 = 6_000;
/// The next mover waits for the lease of a killed mover.
const SHORT_LEASE: &str = "election_ms = 1000\nlock_lease_ms = 4000\n";

fn start_released(number: usize) -> NodeProcess {
    let mut node = NodeProcess::of_program(number, &released());
    node.start_with(&[], SHORT_LEASE);
    node.await_line("ready name=");
    node
}

/// Gives every record this value.
fn write_all(home: &NodeProcess, value: u64) {
    let lines: String = (0..RECORDS).map(|id| format!("{{\"id\":{id},\"value\":{value}}}\n")).collect();
    std::fs::write(home.dir().join("items"), lines).unwrap();
    home.until_done("load item items");
}

fn values(node: &NodeProcess, table: &str) -> BTreeMap<u64, u64> {
    let dump = node.done(&format!("dump {table} --read linearizable"));
    let records = dump.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    records.map(|record| (record["id"].as_u64().unwrap(), record["value"].as_u64().unwrap())).collect()
}

fn is_importing(shard: &NodeProcess) -> bool {
    shard.done("get shards.holding 0").contains(r#""is_importing":true"#)
}

/// Pauses the home, and with it the mover, while one shard imports slots from the other.
fn pause_during_a_move(home: &NodeProcess, shards: [&NodeProcess; 2]) {
    let mut targets = [("a", shards[0]), ("b", shards[1])].into_iter().cycle();
    poll("a move is interrupted", || {
        let (name, target) = targets.next().unwrap();
        // The command only waits for the mover, so the move continues without the command.
        let mut waiting =
            OwnedChild::spawn(&mut home.command(&format!("shards move 0-767 --to {name}"))).unwrap();
        while !is_importing(target) && waiting.exit_status().is_none() {}

        home.process().pause();
        if is_importing(target) {
            return Ok(());
        }
        home.process().signal(Signal::CONT);
        home.done("shards wait");
        Err("the move has ended before the pause".to_owned())
    });
}

fn assert_moved_whole(home: &NodeProcess, value: u64) {
    home.until_done("shards wait --timeout 60");
    assert!(values(home, "item") == (0..RECORDS).map(|id| (id, value)).collect(), "the records differ");
    home.done("shards verify");
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn shards_are_upgraded_during_a_move_and_the_backup_of_the_release_refills_a_lost_shard() {
    let [mut home, mut a, mut b] = [1, 2, 3].map(start_released);
    home.done("table create model --kind set --copy disc --field id:u64 --field value:u64 --key id");
    home.done(&format!("shards create a={} b={}", a.address, b.address));
    home.done("shards create-table item --like model --partition-key id");
    write_all(&home, 1);
    home.done("shards backup monday");

    write_all(&home, 2);

    // Today's mover ends the release's move.
    pause_during_a_move(&home, [&a, &b]);
    for node in [&mut home, &mut a, &mut b] {
        node.kill();
    }
    for node in [&mut a, &mut b, &mut home] {
        start_as(node, &todays());
        node.await_line("ready name=");
    }
    assert_moved_whole(&home, 2);
    write_all(&home, 3);
    home.until_done("shards rebalance");
    assert_moved_whole(&home, 3);

    let lost = values(&b, "item.part");
    b.kill();
    home.done("shards remove b --force --yes --timeout 3");
    home.done("shards refill monday --to a");
    let expected = (0..RECORDS).map(|id| (id, if lost.contains_key(&id) { 1 } else { 3 }));
    assert!(!lost.is_empty() && values(&home, "item") == expected.collect(), "the refill has other records");
    home.done("shards verify");
}
