//! Enums with `#[serde(tag)]` stay JSON, and their changes are checked.

use std::process::Command;

use tabularaft::{Node, Record};

use crate::records::support::{Admin, def_of, node, record, says, shapes};
use crate::records::tagged_samples::{Entry, Event, Foreign, Reply, samples};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/tagged-enums");

#[tokio::test(flavor = "multi_thread")]
async fn stored_json_stays_as_it_is_when_the_table_learns_its_enums_and_through_a_deployment() {
    record!(Next(table = "log", kind = "ordered-set", version = 2) { #[key] id: u64, event: Event, replies: Vec<Reply<Foreign>> });
    let dir = tempfile::tempdir().unwrap();
    let archive = format!("{FIXTURES}/data-0.1.1.tar.gz");
    assert!(
        Command::new("tar")
            .args(["--no-same-owner", "-xzf", &archive])
            .current_dir(&dir)
            .status()
            .unwrap()
            .success()
    );
    let node = Node::builder("n1@localhost")
        .data_dir(dir.path().join("data"))
        .listen("127.0.0.1:0")
        .start()
        .await
        .unwrap();
    let admin = Admin::of(&node);
    let printed = std::fs::read_to_string(format!("{FIXTURES}/scan-0.1.1.ndjson")).unwrap();
    let schema = || node.store_view().unwrap().schema().clone();
    let is_same = async || {
        let entries = node.table::<Entry>().unwrap();
        assert_eq!(admin.line("scan log"), printed);
        for (sample, line) in samples().iter().zip(printed.lines()) {
            admin.done(&["put", "log", line]);
            entries.replace(sample, sample).await.unwrap();
            assert_eq!(
                entries.query().filter(Entry::fields().event.eq(&sample.event)).first().unwrap().as_ref(),
                Some(sample)
            );
        }
        assert_eq!(admin.line("scan log"), printed);
    };
    let describes_enums = || schema().layout(schema().table("log").unwrap()).has_details();
    is_same().await;
    assert!(!describes_enums());

    node.create_table::<Entry>().await.unwrap();
    assert!(describes_enums());
    assert_eq!(def_of(&node, "log").shape.version, 1);
    is_same().await;
    node.create_table::<Next>().await.unwrap();
    is_same().await;
    node.contract::<Next>().await.unwrap();
    assert_eq!(admin.line("scan log"), printed);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_or_a_record_that_a_program_could_not_read_is_refused() {
    macro_rules! version {
        ($record:ident $version:tt $body:ident($($serde:tt)*) $variants:tt) => {
            shapes! { #[serde($($serde)*)] enum $body $variants }
            record!($record(table = "post", version = $version) { #[key] id: u8, body: $body });
        };
    }
    version!(First 1 A(tag = "type") { Empty, Image { url: String } });
    version!(Required 2 B(tag = "type") { Empty, Image { url: String, width: u8 } });
    version!(Retyped 2 C(tag = "type") { Empty, Image { url: u8 } });
    version!(Retagged 2 D(tag = "kind") { Empty, Image { url: String } });
    version!(Fewer 2 E(tag = "type") { Empty });
    version!(Grown 2 F(tag = "type") { Empty { why: Option<u8> }, #[serde(alias = "Image")] Photo { tags: Vec<u16> } });
    let node = node().await;
    node.create_table::<First>().await.unwrap();
    says(node.create_table::<Required>().await.unwrap_err(), &["body.Image.width", "migration"]);
    says(node.create_table::<Retyped>().await.unwrap_err(), &["body.Image.url", "migration"]);
    says(node.create_table::<Retagged>().await.unwrap_err(), &["`tag`", "migration"]);
    says(node.create_table::<Fewer>().await.unwrap_err(), &["variant Image", "migration"]);
    let admin = Admin::of(&node);
    for (body, why) in [
        (r#"{"type":"Imgae"}"#, "Empty, Image"),
        (r#"{"type":"Image"}"#, "url` is missing"),
        (r#"{"type":"Image","url":1}"#, "string"),
    ] {
        says(admin.refused(&["put", "post", &format!(r#"{{"id":1,"body":{body}}}"#)]), &[why]);
    }

    node.create_table::<Grown>().await.unwrap();
    admin.line(r#"put post {"id":1,"body":{"type":"Image","url":"a"}}"#);
    let grown = node.table::<Grown>().unwrap();
    assert_eq!(grown.get(1).unwrap().unwrap().body, F::Photo { tags: Vec::new() });
    grown.insert_many([1, 2].map(|id| Grown { id, body: F::Photo { tags: vec![1] } })).await.unwrap();
    for (id, url) in [(1, "a"), (2, "")] {
        assert_eq!(
            node.table::<First>().unwrap().get(id).unwrap().unwrap().body,
            A::Image { url: url.into() }
        );
    }
}
