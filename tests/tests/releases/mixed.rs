//! Clusters whose nodes run the release or today's tree.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tabularaft_processes::{NodeProcess, await_one_cluster, leader_of, on_loopback, poll, static_seeds};
use tabularaft_tests::binary;
use tabularaft_tests::releases::program;

pub(crate) fn released() -> PathBuf {
    program("RELEASE_STORE_ADMIN")
}

pub(crate) fn todays() -> PathBuf {
    binary::store_admin()
}

/// The version of the release, which runs on this node.
pub(crate) fn version_of(node: &NodeProcess) -> String {
    node.json::<Value>("cluster status")["version"].as_str().unwrap().to_owned()
}

/// Three nodes of this program, which have formed a cluster. Each is operated by the same program.
pub(crate) fn cluster_of(program: &Path, config: &str) -> Vec<NodeProcess> {
    let mut nodes = on_loopback(3);
    let seeds = static_seeds(&nodes);
    for node in &mut nodes {
        (node.program, node.operator) = (program.to_owned(), program.to_owned());
        node.start_with(&[&seeds, "--form=first-seed"], config);
    }
    await_one_cluster(&nodes);
    nodes
}

/// Starts a stopped node with this program. The other version's `store-admin` operates it.
pub(crate) fn start_as(node: &mut NodeProcess, program: &Path) {
    node.program = program.to_owned();
    node.operator = if program == released() { todays() } else { released() };
    node.start();
    node.await_line("ready name=");
}

pub(crate) fn make_leader(nodes: &[NodeProcess], at: usize) {
    poll("the node leads", || {
        let output = nodes[at].admin(&format!("cluster transfer-leader {}", nodes[at].name));
        (output.status.success() && leader_of(nodes).name == nodes[at].name)
            .then_some(())
            .ok_or(format!("{output:?}"))
    });
}
