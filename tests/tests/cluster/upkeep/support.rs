//! What these tests share.

use tabularaft::admin::{AdminClient, ClusterStatus};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::{PATIENCE, TestNode, retry};
use tempfile::TempDir;

/// A node process with an empty table `t` of the fields `k` and `v`, and a folder for its files.
pub(crate) fn node_with_table(types: [&str; 2], more: &str) -> (NodeProcess, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@localhost", &[]);
    let [k, v] = types;
    let create =
        format!("table create t --kind ordered-set --copy disc --field k:{k} --field v:{v} --key k {more}");
    node.done(&create.split_whitespace().collect::<Vec<_>>());
    (node, dir)
}

pub(crate) fn file(dir: &TempDir, name: &str, content: impl AsRef<[u8]>) -> String {
    let path = dir.path().join(name);
    std::fs::write(&path, content).unwrap();
    path.to_str().unwrap().to_owned()
}

pub(crate) async fn admin(node: &TestNode) -> AdminClient {
    AdminClient::connect(&node.address(), None, PATIENCE).await.unwrap()
}

/// Waits for a status of the node of which `holds` is true.
pub(crate) async fn until_status(node: &TestNode, what: &str, holds: impl Fn(&ClusterStatus) -> bool) {
    let client = admin(node).await;
    retry(what, PATIENCE, || async {
        let status = client.status().await.map_err(|error| error.to_string())?;
        if holds(&status) { Ok(()) } else { Err(format!("{status:?}")) }
    })
    .await;
}
