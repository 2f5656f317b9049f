//! Suggests the option `stored_indexes` for the disc-only copies whose indexes take much memory.

use tabularaft_schema::CopyMode;
use tabularaft_store::{TableView, View};

/// The memory of one table's indexes above which the status suggests the option.
pub(super) const MUCH_BYTES: usize = 256 << 20;

/// One warning for each table. It names neither the node nor the size, so the status shows it once for all members.
pub(super) fn suggestions(view: &View, much_bytes: usize) -> Vec<String> {
    let large = view.tables().filter(|copy| storable_bytes(copy) > much_bytes);
    large
        .map(|copy| {
            format!(
                "table {0} is disc-only, and its indexes take more than {1} MiB of memory; to keep the indexes on disk \
                 at the price of more disk writes, run `store-admin table set {0} --stored-indexes on`",
                copy.def().name,
                much_bytes >> 20
            )
        })
        .collect()
}

/// The memory that the option would free.
fn storable_bytes(copy: &TableView) -> usize {
    if copy.mode() != CopyMode::DiscOnly || copy.layout().stores_indexes() || copy.def().options.local_content
    {
        return 0;
    }
    let over_fields = copy.indexes().iter().filter(|index| index.def().can_be_stored());
    over_fields.map(|index| index.bytes()).sum()
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};
    use tabularaft_schema::{Record, TableOption};

    use super::*;
    use crate::Node;

    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "visit", copy = "disc-only", crate = "tabularaft_schema")]
    struct Visit {
        #[key]
        id: u64,
        #[index]
        page: u64,
    }

    fn suggested(node: &Node, much_bytes: usize) -> String {
        suggestions(&node.inner.replica().unwrap().store.view(), much_bytes).join("\n")
    }

    #[tokio::test]
    async fn the_option_is_suggested_for_large_indexes_until_it_is_set() {
        let dir = tempfile::tempdir().unwrap();
        let builder = Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0");
        let node = builder.start().await.unwrap();
        node.create_table::<Visit>().await.unwrap();
        let visits = node.table::<Visit>().unwrap();
        visits.insert(&Visit { id: 1, page: 2 }).await.unwrap();

        assert_eq!(suggested(&node, MUCH_BYTES), "");
        assert!(suggested(&node, 0).contains("run `store-admin table set visit --stored-indexes on`"));
        node.set_table_option(visits.name(), TableOption::StoredIndexes(true)).await.unwrap();
        assert_eq!(suggested(&node, 0), "");
        node.shutdown().await;
    }
}
