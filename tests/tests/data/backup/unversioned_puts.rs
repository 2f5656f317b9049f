//! `AdminClient::put_many` takes no sequence or slot back, and separates no tables of a group.

use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::TableRef;

use super::*;
use crate::records::support::{Admin, node, peer_of, record, says};

record!(Counter(table = "tabularaft.sequence", kind = "ordered-set") { #[key] name: String, last: u64 });

async fn merge(node: &Node, table: &str, records: &[impl Record]) -> Result<(), AdminError> {
    let client = AdminClient::connect(&Admin::of(node).0, None, PATIENCE).await?;
    let table = TableRef { name: name(table), id: client.table(&name(table)).await?.id };
    let records = records.iter().map(|record| record.encode().unwrap().into()).collect();
    client.put_many(&table, records).await.map(drop)
}

async fn next_id(node: &Node, sequence: &str) -> u64 {
    node.sequence(sequence).await.unwrap().next().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_only_raises_the_counters() {
    let node = node().await;
    node.sequence("order").await.unwrap().reserve(10).await.unwrap();

    // The cluster has passed the first counter, and is behind the second one.
    let saved = [("order", 3), ("invoice", 70)].map(|(name, last)| Counter { name: name.to_owned(), last });
    merge(&node, Counter::TABLE, &saved).await.unwrap();
    assert_eq!(next_id(&node, "order").await, 11);
    assert_eq!(next_id(&node, "invoice").await, 71);

    Admin::of(&node).line(r#"put tabularaft.sequence {"name":"order","last":4}"#);
    assert_eq!(next_id(&node, "order").await, 5, "an operator still sets any value");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_the_nodes_own_group_is_never_merged() {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    let tables = [DiscWord::TABLE, RamWord::TABLE].map(name);
    let program = peer_of(&node).await;
    program.restore_only_together(&tables);

    let words = [DiscWord::new("a", "b")];
    merge(&node, DiscWord::TABLE, &words).await.unwrap();
    node.restore_only_together(&tables);
    says(merge(&node, DiscWord::TABLE, &words).await.unwrap_err(), &["a merge into", "only together"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_table_is_never_merged() {
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create shards.holding --kind set --copy disc --field slot:u64 --key slot");
    admin.line(r#"put shards.holding {"slot":1}"#);

    let refused = merge(&node, "shards.holding", &[DiscWord::new("a", "b")]).await.unwrap_err();
    says(refused, &["who owns each slot", "put_records"]);
}
