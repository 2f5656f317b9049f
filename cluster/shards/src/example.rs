//! The setting that the short examples of the documentation share.

/// An example that starts with the table `lines` from the documentation of `ShardedTable`. Customer 7 has 2 pieces of
/// item 1, and customer 8 has 5 pieces of that item.
macro_rules! example {
    ($($line:literal)+) => {
        concat!(
            "```\n",
            "# use tabularaft::{Node, Record};\n",
            "# #[derive(Record, serde::Serialize, serde::Deserialize, Debug, PartialEq)]\n",
            "# #[record(table = \"cart\", kind = \"ordered-set\", copy = \"ram\")]\n",
            "# struct CartLine { #[key] customer: u64, #[key] item: u64, amount: u32 }\n",
            "# #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {\n",
            "# let node = Node::builder(\"a@localhost\").diskless().listen(\"127.0.0.1:0\").start().await?;\n",
            "# let seeds = vec![node.listen_address().to_string()];\n",
            "# let shards = tabularaft_shards::Shards::create(&node.client(), [(\"a\", seeds)]).await?;\n",
            "# shards.create_table::<CartLine>(&[\"customer\"]).await?;\n",
            "# let lines = shards.table::<CartLine>().await?;\n",
            "# lines.insert(&CartLine { customer: 7, item: 1, amount: 2 }).await?;\n",
            "# lines.insert(&CartLine { customer: 8, item: 1, amount: 5 }).await?;\n",
            $($line, "\n",)+
            "# node.shutdown().await; Ok(()) }\n",
            "```",
        )
    };
}

pub(crate) use example;
