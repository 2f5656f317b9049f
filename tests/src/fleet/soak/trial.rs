//! The events of the soak, and when it takes its samples.

use std::io::Read;
use std::process::Stdio;
use std::time::{Duration, Instant};

use tabularaft::membership::Membership;
use tabularaft_processes::{NodeProcess, OwnedChild, await_one_cluster, leader_of, poll, start_cluster};

use super::overwrites::{Overwrites, TABLES};
use super::usage::Peaks;

/// Small, so that a minute has several checkpoints and purges of the log.
const CONFIG: &str = "checkpoint_bytes = 4000000\nlog_keep_bytes = 4000000\n";
const SAMPLES_PER_EVENT: usize = 5;
const SAMPLE_EVERY: Duration = Duration::from_secs(1);

/// Returns the peaks of the first and of the last third. Panics if a write fails or the copies differ at the end.
pub fn run(length: Duration) -> (Peaks, Peaks) {
    let mut nodes = start_cluster(3, CONFIG);
    let overwrites = Overwrites::start(first_of(&nodes));
    let (began, mut events) = (Instant::now(), 0);
    let [_, first, _, last] = [1, 4, 7, 10].map(|tenths| {
        let (mut peaks, keeps_leader) = (Peaks::default(), tenths == 10);
        if keeps_leader {
            make_leader(&nodes, first_of(&nodes));
        }
        while began.elapsed() < length * tenths / 10 {
            disturb(&mut nodes, events, keeps_leader);
            events += 1;
            for _ in 0..SAMPLES_PER_EVENT {
                peaks.sample(&nodes);
                std::thread::sleep(SAMPLE_EVERY);
            }
        }
        peaks
    });
    println!("{} records written during {events} events", overwrites.stop());
    first_of(&nodes).done("verify");
    (first, last)
}

fn first_of(nodes: &[NodeProcess]) -> &NodeProcess {
    nodes.first().expect("there is a node")
}

/// The five kinds of event take turns, and so do the nodes and the tables.
fn disturb(nodes: &mut [NodeProcess], event: usize, keeps_leader: bool) {
    let round = event / 5;
    let node = nodes.get(round % nodes.len()).expect("the index is in range");
    match event % 5 {
        0 => abandon_scans(node),
        1 if keeps_leader => {}
        1 => make_leader(nodes, node),
        2 => abandon_watches(node),
        3 => kill_a_join(node, Duration::from_millis(100 * (round as u64 % 10))),
        _ => {
            let node = nodes.get_mut(1 + round % 2).expect("there are three nodes");
            if round % 4 < 2 {
                node.stop()
            } else {
                node.kill()
            }
            node.start();
            await_one_cluster(nodes);
        }
    }
}

fn make_leader(nodes: &[NodeProcess], node: &NodeProcess) {
    poll("the leadership moves", || {
        let output = node.admin(&format!("cluster transfer-leader {}", node.name));
        (leader_of(nodes).name == node.name).then_some(()).ok_or_else(|| format!("{output:?}"))
    });
}

/// Each scan is killed in its first page, since nobody reads what it prints.
fn abandon_scans(node: &NodeProcess) {
    for (table, _) in TABLES {
        let mut command = node.command(&format!("scan {table}"));
        let mut scan = command.stdout(Stdio::piped()).spawn().expect("the program starts");
        scan.stdout.as_mut().expect("it is piped").read_exact(&mut [0]).expect("the scan begins");
        scan.kill().and_then(|()| scan.wait()).expect("the scan waits for its reader");
    }
}

fn abandon_watches(node: &NodeProcess) {
    for (table, _) in TABLES {
        let watch =
            OwnedChild::spawn(&mut node.command(&format!("watch {table}"))).expect("the program starts");
        poll("the watch prints a change", || {
            watch.output().contains("\"position\"").then_some(()).ok_or_else(|| watch.output())
        });
    }
}

/// A fourth node is killed this long after its admission, and removed.
fn kill_a_join(peer: &NodeProcess, after: Duration) {
    let mut joiner = NodeProcess::new(3);
    joiner.start_with(&[&format!("--join={}", peer.address)], CONFIG);
    peer.await_json("cluster members", |membership: &Membership| membership.members.len() > 3);
    std::thread::sleep(after);
    joiner.kill();
    poll("the killed node is removed", || {
        let output = peer.admin(&format!("cluster remove {}", joiner.name));
        let Membership { members, .. } = peer.json("cluster members");
        (members.len() == 3).then_some(()).ok_or_else(|| format!("{output:?}"))
    });
}
