use std::process::{Command, Output};

use serde_json::Value;
use tabularaft::{Node, NodeBuilder};
use tabularaft_tests::binary;

/// Declares a record with the usual derives.
macro_rules! record {
    ($name:ident($($option:tt)*) $($rest:tt)*) => {
        #[derive(tabularaft::Record, serde::Serialize, serde::Deserialize, Debug, Clone, PartialEq)]
        #[record($($option)*)]
        struct $name $($rest)*
    };
}

/// Declares field types with the usual derives.
macro_rules! shapes {
    ($($item:item)*) => {$(
        #[derive(tabularaft::FieldShape, serde::Serialize, serde::Deserialize, Debug, Clone, PartialEq)]
        $item
    )*};
}

pub(crate) use {record, shapes};

pub(crate) fn builder() -> NodeBuilder {
    Node::builder("n1@localhost").diskless().listen("127.0.0.1:0")
}

pub(crate) async fn node() -> Node {
    builder().start().await.unwrap()
}

/// A second member, whose program may have other record types.
pub(crate) async fn peer_of(node: &Node) -> Node {
    let builder = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0");
    builder.join(node.listen_address().to_string()).start().await.unwrap()
}

/// `store-admin` for one node. It blocks, so the node needs the threads of a multi-threaded runtime.
pub(crate) struct Admin(pub(crate) String);

impl Admin {
    pub(crate) fn of(node: &Node) -> Self {
        Self(node.listen_address().to_string())
    }

    pub(crate) fn run(&self, args: &[&str]) -> Output {
        Command::new(binary::store_admin()).args(["--node", &self.0]).args(args).output().unwrap()
    }

    pub(crate) fn done(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// For arguments without blanks.
    pub(crate) fn line(&self, line: &str) -> String {
        self.done(&line.split(' ').collect::<Vec<_>>())
    }

    pub(crate) fn records(&self, args: &[&str]) -> Vec<Value> {
        self.done(args).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    pub(crate) fn refused(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(!output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }
}

#[track_caller]
pub(crate) fn says(error: impl ToString, parts: &[&str]) {
    let text = error.to_string();
    assert!(parts.iter().all(|part| text.contains(part)), "{text:?} lacks one of {parts:?}");
}

/// The warnings of the status about a table.
pub(crate) async fn warnings(node: &Node, table: &str) -> String {
    let mut all = node.status().await.unwrap().warnings;
    all.retain(|warning| warning.contains("declares") && warning.starts_with(&format!("table {table}")));
    all.join("\n")
}

pub(crate) fn def_of(node: &Node, table: &str) -> std::sync::Arc<tabularaft::TableDef> {
    node.store_view().unwrap().schema().table(table).unwrap().def.clone()
}
