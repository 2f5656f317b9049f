//! A rolling restart at default settings, while a client writes through each node.

use std::collections::VecDeque;
use std::time::Duration;

use tabularaft_processes::{await_one_cluster, create_table, start_cluster};

use super::writer::{Writer, longest_gap};

/// What the clients saw.
#[derive(Debug)]
pub struct Report {
    /// How many writes were acknowledged.
    pub writes: usize,
    /// The longest time in which no write was acknowledged.
    pub longest_gap: Duration,
    /// The longest time that one client waited.
    pub slowest_write: Duration,
}

/// Restarts each node once. Checks that no write fails or is lost, and that the nodes keep their ids.
pub fn run(count: usize) -> Report {
    let mut nodes = start_cluster(count, "");
    let mut expected = await_one_cluster(&nodes).members;
    create_table(nodes.first().expect("there is a node"));
    let mut writers: VecDeque<Writer> = nodes.iter().map(Writer::start).collect();
    let mut writes = Vec::new();
    for node in &mut nodes {
        Writer::await_progress(&writers);
        node.done("node drain");
        node.done("node await-safe-to-stop --timeout 60");
        // A drained node still serves, so its client leaves only now.
        writes.extend(writers.pop_front().expect("each node has a writer").stop());
        node.stop();
        Writer::await_progress(&writers);
        node.start();
        node.await_line("ready name=");
        writers.push_back(Writer::start(node));
    }
    Writer::await_progress(&writers);
    writes.extend(writers.into_iter().flat_map(Writer::stop));

    expected.iter_mut().for_each(|member| member.incarnation += 1);
    assert_eq!(await_one_cluster(&nodes).members, expected);
    for node in &nodes {
        let records = node.done("dump item --read linearizable").lines().count();
        assert_eq!(records, writes.len(), "the records on {}", node.name);
    }
    Report {
        writes: writes.len(),
        longest_gap: longest_gap(&writes),
        slowest_write: writes.iter().map(|write| write.end - write.start).max().unwrap_or_default(),
    }
}
