//! The setting that the short examples of the documentation share.

/// An example that starts with a `node`, and a table `users` that holds `User { id: 1, name: "ann", visits: 0 }`.
macro_rules! example {
    ($($line:literal)+) => {
        concat!(
            "```\n",
            "# tokio::runtime::Runtime::new().unwrap().block_on(async {\n",
            "# use tabularaft::{Node, Record};\n",
            "# #[derive(Record, serde::Serialize, serde::Deserialize, Debug, PartialEq)]\n",
            "# #[record(table = \"user\", kind = \"ordered-set\", copy = \"ram\")]\n",
            "# struct User { #[key] id: u64, name: String, visits: u32 }\n",
            "# let node = Node::builder(\"n1@localhost\").diskless().listen(\"127.0.0.1:0\").start().await?;\n",
            "# node.create_table::<User>().await?;\n",
            "# let users = node.table::<User>()?;\n",
            "# users.insert(&User { id: 1, name: \"ann\".into(), visits: 0 }).await?;\n",
            $($line, "\n",)+
            "# node.shutdown().await; Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();\n",
            "```",
        )
    };
}

pub(crate) use example;
