//! The runbook's case "A shard and the home are lost", with the commands as the runbook prints them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::Value;
use tabularaft_processes::NodeProcess;

const RUNBOOK: &str = include_str!("../../../docs/guide/shard-failures.md");
const HEADING: &str = "## A shard and the home are lost\n";
const BACKED_UP: u64 = 300;
const WRITTEN: u64 = 400;

/// The balance of each account.
type Accounts = BTreeMap<u64, u64>;

fn dump(node: &NodeProcess, table: &str) -> Accounts {
    let account = |line: &str| {
        let record: Value = line.parse().unwrap();
        (record["id"].as_u64().unwrap(), record["balance"].as_u64().unwrap())
    };
    node.done(&format!("dump {table}")).lines().map(account).collect()
}

fn line(id: u64, balance: u64) -> String {
    format!(r#"{{"id":{id},"balance":{balance}}}"#)
}

fn load(home: &NodeProcess, accounts: &Accounts) {
    let lines: String = accounts.iter().map(|(id, balance)| line(*id, *balance) + "\n").collect();
    std::fs::write(home.dir().join("accounts"), lines).unwrap();
    home.done("load account accounts");
}

/// Ends the schedule afterwards, so that the newest backup is older than all that follows.
fn take_scheduled_backup(home: &mut NodeProcess, location: &str) {
    let is_whole = |backup: &Value| backup["records"] == BACKED_UP && backup["verified"] == true;
    home.await_json(&format!("backup-list {location} --shards"), |all: &Vec<Value>| all.iter().any(is_whole));
    home.stop();
    home.restart(&[]);
    home.until_done("shards status --require-ready");
}

/// Adds the acknowledged writes to `accounts`.
fn rebalance_under_writes(home: &NodeProcess, accounts: &mut Accounts) {
    let has_ended = AtomicBool::new(false);
    let rebalanced = std::thread::scope(|scope| {
        scope.spawn(|| {
            for balance in (2..).take_while(|_| !has_ended.load(Ordering::Relaxed)) {
                let id = balance * 7 % WRITTEN;
                home.until_done(&format!("put account {}", line(id, balance)));
                accounts.insert(id, balance);
            }
        });
        let rebalanced = home.admin("shards rebalance");
        has_ended.store(true, Ordering::Relaxed);
        rebalanced
    });
    assert!(rebalanced.status.success(), "{rebalanced:?}");
}

/// The first block of the runbook's section, without `store-admin` and the comments.
fn printed_commands() -> impl Iterator<Item = &'static str> {
    let (_, section) = RUNBOOK.split_once(HEADING).unwrap();
    let block = section.split("```").nth(1).unwrap();
    let commands = block.lines().filter_map(|line| line.strip_prefix("store-admin "));
    commands.map(|command| command.split('#').next().unwrap().trim_end())
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn after_the_loss_of_a_shard_and_the_home_only_the_lost_slots_go_back_to_the_backup() {
    let backups = tempfile::tempdir().unwrap();
    let location = backups.path().to_str().unwrap();
    let mut home = NodeProcess::launch("n@localhost", &["--backup-to", location, "--backup-every", "1s"]);
    let [a, b, mut c, d, new_home] = [(); 5].map(|()| NodeProcess::launch("n@localhost", &[]));
    home.done("table create model --kind set --copy disc --field id:u64 --field balance:u64 --key id");
    home.done(&format!("shards create a={} b={}", a.address, b.address));
    home.done("shards create-table account --like model --partition-key id");
    let backed_up: Accounts = (0..BACKED_UP).map(|id| (id, 0)).collect();
    load(&home, &backed_up);
    take_scheduled_backup(&mut home, location);

    // Shard c is not in the backup, and gets slots of both other shards.
    let mut acknowledged = backed_up.clone();
    home.done(&format!("shards add c={}", c.address));
    rebalance_under_writes(&home, &mut acknowledged);
    let later: Accounts = (0..WRITTEN).step_by(2).map(|id| (id, 1)).collect();
    load(&home, &later);
    acknowledged.extend(later);
    let in_lost_slots = dump(&c, "account.part");
    for id in in_lost_slots.keys().copied().take(2).chain(100..104) {
        home.done(&format!("delete account {id}"));
        acknowledged.remove(&id);
    }
    assert_eq!(dump(&home, "account"), acknowledged);

    c.lose_disk();
    assert!(home.refused("shards status --require-ready").contains("shard c is unreachable"));
    home.lose_disk();
    for command in printed_commands() {
        let command = command.replace("10.0.1.1:7100", &a.address).replace("10.0.4.1:7100", &d.address);
        let command = command.replace("/mnt/backups/shop", location);
        // These two wait for the lost clusters, three times in all.
        let asks_lost = command.starts_with("shards rebuild") || command.starts_with("shards remove");
        new_home.done(&if asks_lost { command + " --timeout 5" } else { command });
    }

    let mut expected = acknowledged.clone();
    expected.retain(|id, _| !in_lost_slots.contains_key(id));
    let refilled: Accounts = backed_up.into_iter().filter(|(id, _)| in_lost_slots.contains_key(id)).collect();
    expected.extend(&refilled);
    assert_ne!(expected, acknowledged, "shard c has taken writes since the backup");
    assert_eq!(dump(&d, "account.part"), refilled);
    assert_eq!(dump(&new_home, "account"), expected);
}
