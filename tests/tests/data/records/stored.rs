//! A backup and a dump of format 2 are read by every build. `TABULARAFT_WRITE_FIXTURES=1` writes them again, which is right
//! only before the release of the format.

use std::time::{Duration, SystemTime};

use tabularaft::Record;
use uuid::Uuid;

use crate::records::support::{Admin, node, record, shapes};

shapes! {
    enum Body { Text(String), Image { width: u16 } }
}

record!(Old(table = "post") { #[key] id: Uuid, body: Body, client: u8 });
record!(New(table = "post", version = 2, index(name = "edits", fields(edited, id))) { #[key] id: Uuid, edited: Option<SystemTime>, #[serde(alias = "body")] content: Body });

#[tokio::test(flavor = "multi_thread")]
async fn an_expanded_table_is_restored_for_both_of_its_record_types() {
    let old = Old { id: Uuid::from_u128(1), body: Body::Text("a".into()), client: 7 };
    let new = New {
        id: Uuid::from_u128(2),
        edited: Some(SystemTime::UNIX_EPOCH + Duration::from_secs(1)),
        content: Body::Image { width: 300 },
    };
    let [backup, dump] = ["posts.backup", "posts.ndjson"]
        .map(|file| format!("{}/fixtures/backup-v2/{file}", env!("CARGO_MANIFEST_DIR")));
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() {
        let node = node().await;
        node.create_table::<Old>().await.unwrap();
        node.table().unwrap().insert(&old).await.unwrap();
        node.create_table::<New>().await.unwrap();
        node.table().unwrap().insert(&new).await.unwrap();
        Admin::of(&node).done(&["backup", &backup, "--overwrite"]);
        Admin::of(&node).done(&["dump", "--all", &dump, "--overwrite"]);
    }
    for command in [&["restore", &backup][..], &["load", "--all", &dump]] {
        let node = node().await;
        Admin::of(&node).done(command);
        assert_eq!(node.table::<Old>().unwrap().get(old.id).unwrap().as_ref(), Some(&old));
        let news = node.table::<New>().unwrap();
        node.wait_for_index(news.name(), "edits", tabularaft_tests::PATIENCE).await.unwrap();
        assert_eq!(news.by(New::indexes().edits).first_of((new.edited,)).unwrap().as_ref(), Some(&new));
    }
}
