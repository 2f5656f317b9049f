//! Finds the asynchronous methods of the handles in their source, so that a new method cannot miss its test.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const HANDLES: [&str; 8] =
    ["Node", "Table", "Query", "Client", "RemoteTable", "RemoteReader", "RemoteQuery", "ShardedTable"];
const SOURCES: [&str; 4] = ["src/data", "src/node", "src/remote", "shards/src"];
/// The words with which a method's documentation says that the method only reads.
const READS: [&str; 2] = ["changes nothing", "Safe:"];

/// Each method that may write or is called `linearize`, as `Type::name`.
pub(super) fn that_may_write() -> BTreeSet<String> {
    let mut methods = BTreeSet::new();
    for source in SOURCES {
        collect(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster").join(source), &mut methods);
    }
    methods
}

fn collect(path: &Path, methods: &mut BTreeSet<String>) {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().for_each(|entry| collect(&entry.unwrap().path(), methods));
    }

    // The methods of a hidden block are no public API.
    let source = fs::read_to_string(path).unwrap().replace("#[doc(hidden)]\nimpl", "");
    for block in source.split("\nimpl").skip(1) {
        let (head, items) =
            block.split_once("\n}").map_or(block, |(block, _)| block).split_once('{').unwrap_or_default();
        let mut words = head.split(|letter: char| !letter.is_alphanumeric());
        let Some(handle) = words.find(|word| HANDLES.contains(word)) else { continue };

        let names = items.split("\n    }").filter_map(name_if_it_may_write);
        methods.extend(names.map(|name| format!("{handle}::{name}")));
    }
}

/// `item` is a method with its documentation.
fn name_if_it_may_write(item: &str) -> Option<&str> {
    let (documentation, code) = item.split_once("\n    pub ")?;
    let signature = code.split_once('{')?.0;
    let name = signature.split_once("fn ")?.1.split(['(', '<']).next()?;

    let is_asynchronous = signature.starts_with("async")
        || signature.contains("-> impl Future")
        || signature.contains("-> Box");
    let on_cancellation = documentation.split_once("# Cancel safety").unwrap_or_default().1;
    let only_reads = READS.iter().any(|words| on_cancellation.contains(words)) && name != "linearize";
    (is_asynchronous && !only_reads && !documentation.contains("#[doc(hidden)]")).then_some(name)
}
