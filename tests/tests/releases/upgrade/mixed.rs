//! Clusters whose nodes run the previous release or today's tree.

use std::path::{Path, PathBuf};

use tabularaft_processes::{NodeProcess, QUICK, await_one_cluster, static_seeds};
use tabularaft_tests::binary;
use tabularaft_tests::releases::program;

pub(crate) fn released() -> PathBuf {
    program("RELEASE_STORE_ADMIN")
}

pub(crate) fn todays() -> PathBuf {
    binary::store_admin()
}

/// Three stopped nodes of this program.
pub(crate) fn nodes_of(program: &Path) -> Vec<NodeProcess> {
    (0..3).map(|number| NodeProcess::of_program(number, program)).collect()
}

/// Starts the nodes with each other as seeds and with the flags that they have, and waits for their cluster.
pub(crate) fn form(nodes: &mut [NodeProcess]) {
    let seeds = static_seeds(nodes);
    for node in nodes.iter_mut() {
        node.flags.extend([seeds.clone(), "--form=first-seed".to_owned()]);
        QUICK.clone_into(&mut node.config);
        node.start();
    }
    await_one_cluster(nodes);
}

/// Three nodes of this program, which have formed a cluster.
pub(crate) fn cluster_of(program: &Path) -> Vec<NodeProcess> {
    let mut nodes = nodes_of(program);
    form(&mut nodes);
    nodes
}

/// Starts a stopped node with this program, which also operates the node. It does not wait.
pub(crate) fn start_as(node: &mut NodeProcess, program: &Path) {
    (node.program, node.operator) = (program.to_owned(), program.to_owned());
    node.start();
}
