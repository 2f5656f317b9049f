//! The engine and `cluster/src` consist of layers, and a layer imports only from those before it. A method that is added to a
//! type of a lower layer would hide an import, so `NodeShared` has its methods in its own layer.

use super::Finding;
use super::imports::imports;
use super::tree::Tree;

const ROOT: &str = "cluster/src/";
const ENGINE_ROOT: &str = "cluster/engine/src/";
const LAYERS: [&str; 10] = [
    "base",
    "transport",
    "engine",
    "node",
    "data",
    "membership",
    "coordination",
    "admin",
    "remote",
    "server",
];

/// This file imports the state that `NodeShared` holds for each higher layer.
const HOLDER: &str = "cluster/src/node/shared.rs";
const STATES: [&str; 5] = [
    "data/ddl/record_types.rs",
    "membership/state.rs",
    "coordination/state.rs",
    "admin/state.rs",
    "remote/state.rs",
];

/// A type, and the only layer that may add methods to it.
const SHARED_TYPES: [(&str, &str); 1] = [("NodeShared", "node")];

/// The folder of `cluster/src` in which a file is. In the engine, all that is above `transport` is one layer.
fn layer(path: &str) -> Option<&str> {
    if let Some(inside) = path.strip_prefix(ENGINE_ROOT) {
        let lower = inside.split('/').next().filter(|folder| matches!(*folder, "base" | "transport"));
        return lower.or(Some("engine"));
    }
    Some(path.strip_prefix(ROOT)?.split_once('/')?.0)
}

/// The files directly in `cluster/src` are above all layers.
fn height(path: &str) -> usize {
    LAYERS.iter().position(|known| Some(*known) == layer(path)).unwrap_or(LAYERS.len())
}

fn is_exception(from: &str, to: &str) -> bool {
    let is_state = to.strip_prefix(ROOT).is_some_and(|state| STATES.contains(&state));
    from == HOLDER && is_state
}

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (from, sources) in imports(tree).into_iter().filter(|(from, _)| layer(from).is_some()) {
        if height(from) == LAYERS.len() {
            findings.push(Finding::new(
                from,
                None,
                format!("its folder is none of the layers {}", LAYERS.join(", ")),
            ));
        }
        for to in sources.into_iter().filter(|to| height(to) > height(from) && !is_exception(from, to)) {
            findings.push(Finding::new(
                from,
                None,
                format!("imports from {to}, which is in a higher layer: move what it needs down"),
            ));
        }
    }
    for (name, own) in SHARED_TYPES {
        for file in tree.rust().filter(|file| layer(&file.path).is_some_and(|layer| layer != own)) {
            let blocks = file.numbered().filter(|(_, line)| line.trim() == format!("impl {name} {{"));
            findings.extend(blocks.map(|(number, _)| {
                Finding::new(
                    &file.path,
                    number,
                    format!("methods of {name} belong in {own}/: write a function"),
                )
            }));
        }
    }
    findings
}

/// Each layer with the layers of its crate from which it imports, and then the exception.
pub(super) fn overview(tree: &Tree) -> String {
    let imports = imports(tree);
    let edges = || imports.iter().flat_map(|(from, sources)| sources.iter().map(move |to| (*from, *to)));
    let mut text = String::new();
    for own in LAYERS {
        let is_used = |other: &&str| {
            *other != own
                && edges().any(|(from, to)| {
                    (layer(from), layer(to)) == (Some(own), Some(*other)) && !is_exception(from, to)
                })
        };
        text += &format!(
            "layer {own} -> {}\n",
            LAYERS.into_iter().filter(is_used).collect::<Vec<_>>().join(", ")
        );
    }
    let states: Vec<&str> = edges().filter(|(from, to)| is_exception(from, to)).map(|(_, to)| to).collect();
    text + &format!("exception: {HOLDER} -> {}\n", states.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_upwards_a_method_in_another_layer_and_a_stray_folder_are_found() {
        let tree = Tree::of(&[
            ("cluster/engine/src/transport/dial.rs", "use crate::replica::Replica;"),
            (
                "cluster/src/node/shared.rs",
                "use crate::admin::state::State;\nuse crate::admin::client::Client;",
            ),
            ("cluster/src/admin/state.rs", "use crate::node::shared::NodeShared;"),
            ("cluster/src/admin/client.rs", "impl NodeShared {\n}"),
            ("cluster/src/misc/thing.rs", ""),
            ("cluster/src/admin/mod.rs", ""),
            ("cluster/engine/src/replica.rs", ""),
            ("cluster/src/node/mod.rs", ""),
        ]);
        let found: Vec<String> = findings(&tree).iter().map(ToString::to_string).collect();
        let expected = [
            "cluster/engine/src/transport/dial.rs: imports from cluster/engine/src/replica.rs",
            "cluster/src/misc/thing.rs: its folder is none of the layers",
            "cluster/src/node/shared.rs: imports from cluster/src/admin/client.rs",
            "cluster/src/admin/client.rs:1: methods of NodeShared belong in node/",
        ];
        assert_eq!(found.len(), expected.len(), "{found:?}");
        assert!(found.iter().zip(expected).all(|(found, expected)| found.starts_with(expected)), "{found:?}");
    }
}
