//! What these tests share.

use tabularaft_tests::process::NodeProcess;
use tempfile::TempDir;

/// A node process with an empty table `t` of the fields `k` and `v`, and a folder for its files.
pub(crate) fn node_with_table(types: [&str; 2], more: &str) -> (NodeProcess, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::start("n1@localhost", &dir.path().join("data"), "127.0.0.1:0", &[]);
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
