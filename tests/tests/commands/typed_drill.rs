//! The runbook's cases "Undo a bad migration" and "Everything is lost",
//! for a typed program with a migration, a unique index and a sequence.
//!
//! The program is `tests/src/bin/trial/billing.rs`. The number of an invoice is its id, and so is its amount in euros.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tabularaft::remote::Client;
use tabularaft::{Record, Rejection, WriteError};
use tabularaft_processes::{NodeProcess, OwnedChild, S3Server, await_one_cluster, binary, poll};

const LOCATION: &str = "s3://backups/billing";
const SKIPPED_IDS: u64 = 100_000;
/// Several batches of a restore and of a migration.
const BACKED_UP_MIN: u64 = 1_500;

/// As version 2 of the program declares it.
#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "invoice", kind = "ordered-set", copy = "disc", version = 2)]
struct Invoice {
    #[key]
    id: u64,
    #[index(unique)]
    number: u64,
    amount: u64,
}

impl Invoice {
    fn in_cents(id: u64) -> Self {
        Self { id, number: id, amount: id * 100 }
    }
}

/// What the programs have printed so far, in ascending order.
#[derive(Debug, Default, PartialEq)]
struct Observed {
    first_counts: Vec<u64>,
    ids: Vec<u64>,
    versions: Vec<u64>,
}

impl Observed {
    fn by(nodes: &[NodeProcess]) -> Self {
        let printed: Vec<String> = nodes.iter().map(|node| node.process().stdout()).collect();
        Self {
            first_counts: Self::numbers_after("saw ", &printed),
            ids: Self::numbers_after("took ", &printed),
            versions: Self::numbers_after("wrote ", &printed),
        }
    }

    fn numbers_after(word: &str, printed: &[String]) -> Vec<u64> {
        let lines = printed.iter().flat_map(|text| text.split_inclusive('\n'));
        let numbers = lines.filter_map(|line| line.strip_suffix('\n')?.strip_prefix(word));
        let mut numbers: Vec<u64> = numbers.map(|number| number.parse().unwrap()).collect();
        numbers.sort_unstable();
        numbers
    }
}

/// Three stopped processes of the program. Each has the schedule with the guard, and would form a cluster of three.
fn programs(server: &S3Server, record_version: u32) -> Vec<NodeProcess> {
    let mut nodes = server.nodes(3);
    deploy(&mut nodes, LOCATION, record_version);
    nodes
}

/// From their next start on, the processes are this build of the program.
fn deploy(nodes: &mut [NodeProcess], location: &str, record_version: u32) {
    let seeds: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
    for node in nodes {
        node.program = binary::program("trial");
        node.flags = vec![
            format!("--seeds={}", seeds.join(",")),
            format!("--backup-to={location}"),
            format!("--record-version={record_version}"),
        ];
    }
}

/// Runs version 1 until it has written beyond a backup, and ends it with all its disks.
fn run_and_lose_everything(server: &S3Server) -> Observed {
    let mut nodes = programs(server, 1);
    nodes.iter_mut().for_each(NodeProcess::start);
    await_one_cluster(&nodes);
    nodes[0].await_json(&format!("backup-info {LOCATION}"), |info: &Value| {
        info["records"].as_u64() > Some(BACKED_UP_MIN)
    });

    // The output of a process ends with it, and a paused process prints no more.
    nodes.iter().for_each(|node| node.process().pause());
    let observed = Observed::by(&nodes);
    nodes.iter_mut().for_each(NodeProcess::lose_disk);
    observed
}

fn invoices(node: &NodeProcess) -> Vec<Invoice> {
    let lines = node.done("scan invoice --read linearizable");
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The ids of the invoices in the backup, from a scratch node that has no migration.
fn backed_up_ids(server: &S3Server) -> BTreeSet<u64> {
    let mut scratch = server.nodes(1).remove(0);
    scratch.restart(&[]);
    scratch.done(&format!("restore {LOCATION} --skip-ids 0"));

    let in_euros = invoices(&scratch);
    assert!(in_euros.len() as u64 >= BACKED_UP_MIN);
    assert!(in_euros.iter().all(|invoice| invoice.amount == invoice.id));
    in_euros.iter().map(|invoice| invoice.id).collect()
}

#[track_caller]
fn assert_nobody_is_served(nodes: &[NodeProcess]) {
    for node in nodes {
        node.refused("scan invoice");
        node.refused(&["put", "invoice", r#"{"id":1,"number":1,"amount":7}"#]);
        assert!(!node.process().stdout().contains("ready name="), "{} is ready", node.name);
    }
    assert_eq!(Observed::by(nodes), Observed::default());
}

/// The founder hangs in the migration, so it has loaded the backup and cannot end the restore.
fn restart_founder_in_its_restore(nodes: &mut [NodeProcess], form: &str) {
    let mut command = OwnedChild::spawn(&mut nodes[0].command(form)).unwrap();
    nodes[0].await_line("the migration hangs");
    assert_nobody_is_served(nodes);

    // The command waits for its node, and learns from the next process that the restore is gone.
    nodes[0].kill();
    nodes[0].flags.retain(|flag| !flag.starts_with("--hang-after"));
    nodes[0].start();
    assert!(!command.await_exit().success());
}

/// Each node has each invoice of the backup, and no invoice of any origin is in euros or was converted twice.
fn assert_migrated_once(nodes: &[NodeProcess], backed_up: &BTreeSet<u64>) {
    for node in nodes {
        let found = invoices(node);
        for invoice in &found {
            assert_eq!(*invoice, Invoice::in_cents(invoice.id), "at {}", node.name);
        }

        let restored: BTreeSet<u64> =
            found.iter().map(|invoice| invoice.id).filter(|id| *id <= SKIPPED_IDS).collect();
        assert_eq!(restored, *backed_up, "at {}", node.name);
    }
}

#[tokio::main(flavor = "current_thread")]
async fn assert_index_and_versions_guard(node: &NodeProcess, id: u64, lost: &Observed) {
    let client = Client::connect([&node.address], None).await.unwrap();
    let table = client.table::<Invoice>().await.unwrap();

    let duplicate = table.insert(&Invoice { number: id, ..Invoice::in_cents(SKIPPED_IDS) }).await;
    assert!(
        matches!(duplicate, Err(WriteError::Rejected(Rejection::UniqueViolation { .. }))),
        "{duplicate:?}"
    );

    let restored = table.get_versioned(id).await.unwrap().unwrap().version;
    let last_lost = *lost.versions.last().unwrap();
    assert!(restored > last_lost, "the restored version {restored} is not above {last_lost}");

    let stale = table.compare_and_swap(last_lost, &Invoice::in_cents(id)).await;
    assert!(matches!(stale, Err(WriteError::Rejected(Rejection::VersionDiffers { .. }))), "{stale:?}");
    table.compare_and_swap(restored, &Invoice::in_cents(id)).await.unwrap();
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_typed_program_that_loses_all_disks_is_founded_from_s3_although_its_founder_is_killed_once() {
    let Some(server) = S3Server::start() else { return };
    let lost = run_and_lose_everything(&server);
    let form = format!("cluster form --from {LOCATION} --skip-ids {SKIPPED_IDS}");

    let mut nodes = programs(&server, 2);
    nodes[0].flags.push(format!("--hang-after={}", BACKED_UP_MIN / 2));
    nodes.iter_mut().for_each(NodeProcess::start);
    nodes[0].await_text("cluster status", "has backups");
    for peer in &nodes[1..] {
        peer.until_done("cluster status");
    }
    restart_founder_in_its_restore(&mut nodes, &form);

    nodes[0].await_text("cluster status", "has not ended");
    let backed_up = backed_up_ids(&server);
    assert_nobody_is_served(&nodes);

    nodes[0].done(&form);
    await_one_cluster(&nodes);
    for node in nodes.chunks(1) {
        poll("each program has read and written", || match Observed::by(node) {
            Observed { first_counts, versions, .. } if !first_counts.is_empty() && !versions.is_empty() => {
                Ok(())
            }
            _ => Err(node[0].process().stderr()),
        });
    }

    let new = Observed::by(&nodes);
    assert!(new.first_counts[0] >= backed_up.len() as u64, "a program has seen only {:?}", new.first_counts);
    assert!(new.ids[0] > backed_up.last().unwrap() + SKIPPED_IDS, "the id {} is in the gap", new.ids[0]);
    assert!(new.ids[0] > *lost.ids.last().unwrap(), "the id {} has come again", new.ids[0]);
    assert!(new.ids.is_sorted_by(|first, second| first < second), "the new cluster has repeated an id");
    assert!(new.versions[0] > *lost.versions.last().unwrap(), "the versions have gone back");
    assert_migrated_once(&nodes, &backed_up);
    assert_index_and_versions_guard(&nodes[2], *backed_up.first().unwrap(), &lost);
}

#[test]
fn a_bad_migration_is_undone_by_the_runbook_while_a_member_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let location = folder.path().to_str().unwrap();
    let mut nodes: Vec<NodeProcess> = (1..=3).map(NodeProcess::new).collect();
    let plain_node = nodes[0].program.clone();
    deploy(&mut nodes, location, 1);
    nodes.iter_mut().for_each(NodeProcess::start);
    await_one_cluster(&nodes);
    nodes[0].await_line("wrote ");
    let backed_up = invoices(&nodes[0]);
    nodes[0].done("backup before.backup");

    nodes.iter_mut().for_each(NodeProcess::kill);
    deploy(&mut nodes, location, 2);
    for node in &mut nodes {
        node.flags.push("--migrates-wrongly".to_owned());
        node.start();
    }
    nodes.iter().for_each(|node| node.await_line("wrote "));
    assert_eq!(invoices(&nodes[2])[0].amount, 0);
    let restore = "restore before.backup --table invoice --replace";
    assert!(nodes[0].done(&format!("{restore} --dry-run --json")).contains("store-admin node run"));
    // The migration is in the third member's checkpoint, which its next start reads before it catches up.
    nodes[2].until_done("node compact");

    nodes.iter_mut().for_each(NodeProcess::kill);
    for node in &mut nodes[..2] {
        node.program.clone_from(&plain_node);
        node.flags.clear();
        node.start();
    }
    nodes[0].await_line("ready name=");
    nodes[0].done(restore);

    deploy(&mut nodes, location, 1);
    for at in [2, 1, 0] {
        if at < 2 {
            nodes[at].stop();
        }
        nodes[at].start();
        nodes[at].await_line("wrote ");
    }
    for node in &nodes {
        let found = invoices(node);
        assert!(backed_up.iter().all(|invoice| found.contains(invoice)), "at {}", node.name);
        assert!(found.iter().all(|invoice| invoice.amount == invoice.id), "at {}", node.name);
    }
}
