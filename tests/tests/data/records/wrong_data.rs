//! No write commits that cannot be read back, and no read decodes bytes as another shape.

use serde::{Deserialize, Serialize};
use tabularaft::schema::FieldType;
use tabularaft::{FieldShape, Record, TxError};

use crate::records::support::{Admin, node, record, says};

record!(Meter(table = "meter", copy = "ram") { #[key] id: u64, count: u32, port: u16, ids: Vec<u64> });

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_a_field_is_by_value_and_within_its_range_also_in_a_table_without_a_layout() {
    for is_declared in [true, false] {
        let node = node().await;
        match is_declared {
            true => node.create_table::<Meter>().await.unwrap(),
            false => assert!(node.create(Meter::table_def()).await.unwrap()),
        }
        let (meters, meter) =
            (node.table::<Meter>().unwrap(), Meter { id: 1, count: u32::MAX - 1, port: 0, ids: vec![] });
        meters.insert(&meter).await.unwrap();
        meters.append(1, "ids", &21_i32, None).await.unwrap();
        says(meters.append(1, "ids", &-1, None).await.unwrap_err(), &["ids"]);
        says(meters.append(1, "ids", &"21", None).await.unwrap_err(), &["ids"]);
        meters.update(1, Meter::fields().count.plus(1), None).await.unwrap();
        says(meters.add(1, "count", 1, None).await.unwrap_err(), &["count"]);
        says(meters.max(1, "port", 70_000, None).await.unwrap_err(), &["port"]);
        let in_transaction = node.transaction(|tx| tx.open(&meters)?.add(1, "count", 1, None));
        says(in_transaction.await.unwrap_err(), &["count"]);
        assert_eq!(meters.get(1).unwrap(), Some(Meter { count: u32::MAX, ids: vec![21], ..meter }));
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_a_layout_gets_its_ranges_from_its_program_and_an_error_names_table_key_and_field() {
    record!(Meter(table = "meter") { #[key] id: u64, count: u32, port: u16, ids: Vec<u64> });
    let mut cluster = tabularaft_tests::TestCluster::start(1).await;
    cluster[0].node().create(Meter::table_def()).await.unwrap();
    let put = |id: u64| format!(r#"{{"id":{id},"count":0,"port":70000,"ids":[]}}"#);
    Admin(cluster[0].address()).done(&["put", "meter", &put(77)]);
    says(cluster[0].node().table::<Meter>().unwrap().get(77).unwrap_err(), &["meter", "77", "port"]);

    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.create::<Meter>().await;
    let admin = Admin(cluster[0].address());
    says(admin.line("table info meter"), &["u16"]);
    says(admin.refused(&["put", "meter", &put(78)]), &["port", "65535"]);

    // The record that is out of range does not stop an expansion, and can be repaired.
    record!(Grown(table = "meter", version = 2) { #[key] id: u64, note: Option<u8>, port: u16 });
    cluster.create::<Grown>().await;
    let (node, repaired) = (cluster[0].node(), Grown { id: 77, note: None, port: 7 });
    tokio::time::timeout(tabularaft_tests::PATIENCE, node.transformed(&"meter".parse().unwrap()))
        .await
        .unwrap()
        .unwrap();
    says(node.table::<Grown>().unwrap().get(77).unwrap_err(), &["77", "port"]);
    node.table().unwrap().insert(&repaired).await.unwrap();
}

#[tokio::test]
async fn a_transformation_keeps_a_renamed_field_and_an_old_subscription_reads_no_other_field() {
    record!(Old(table = "user", copy = "ram") { #[key] id: u64, nick: Option<String>, mail: Option<String> });
    record!(New(table = "user", copy = "ram", version = 2) {
        #[key] id: u64, phone: Option<String>, nick: Option<String>, #[serde(alias = "mail")] email: Option<String>
    });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    let old = node.table::<Old>().unwrap();
    old.insert(&Old { id: 1, nick: Some("ann".into()), mail: Some("a@x".into()) }).await.unwrap();
    let (_, mut feed) = old.subscribe().unwrap();
    node.transform::<New>().await.unwrap();

    let new = node.table::<New>().unwrap();
    assert_eq!(
        new.get(1).unwrap(),
        Some(New { id: 1, phone: None, nick: Some("ann".into()), email: Some("a@x".into()) })
    );
    new.insert(&New { id: 2, phone: Some("555".into()), nick: None, email: None }).await.unwrap();
    loop {
        match feed.next().await {
            Ok(change) => assert_eq!(change.unwrap().new, None),
            Err(error) => break says(error, &["user"]),
        }
    }
}

#[tokio::test]
async fn the_bounds_of_a_scan_intersect_and_a_prefix_is_text() {
    record!(Line(table = "line", kind = "ordered-set", copy = "ram") { #[key] room: String, #[key] at: u64, #[index] size: u64 });
    let node = node().await;
    node.create_table::<Line>().await.unwrap();
    let lines = node.table::<Line>().unwrap();
    let all = ["[a", "hall", "kitchen", "kitchen-private"]
        .into_iter()
        .flat_map(|room| (0..3).map(move |at| Line { room: room.into(), at, size: at }));
    lines.insert_many(all).await.unwrap();
    let counts = node.transaction(|tx| {
        let lines = tx.open(&lines)?;
        Ok::<_, TxError>([
            lines.scan().leading("kitchen"..="kitchen").range(("hall", 1)..("kitchen", 2)).count()?,
            lines.scan().under(("kitchen",)).count()?,
            lines.scan().prefix("kitchen").count()?,
            lines.scan().prefix("[a").count()?,
            lines.by(Line::indexes().size).range(1..).range(..2_u64).count()?,
            lines.by(Line::indexes().size).value(0).value(1_u64).count()?,
        ])
    });
    assert_eq!(counts.await.unwrap(), [2, 3, 6, 3, 4, 0]);
    assert_eq!(lines.prefix(r#"["kitchen"]"#).unwrap().count(), 3);
}

#[tokio::test]
async fn an_implementation_by_hand_that_disagrees_with_serde_is_refused_at_the_write() {
    #[derive(Serialize, Deserialize, Debug, Clone, PartialEq)]
    struct Id(u64);
    impl FieldShape for Id {
        fn field_type() -> FieldType {
            FieldType::String
        }
    }
    record!(Thing(table = "thing", copy = "ram") { #[key] key: u64, id: Id });
    let node = node().await;
    node.create_table::<Thing>().await.unwrap();
    let things = node.table::<Thing>().unwrap();
    let thing = Thing { key: 1, id: Id(7) };
    says(things.insert(&thing).await.unwrap_err(), &["id"]);
    says(node.transaction(|tx| tx.open(&things)?.insert(&thing)).await.unwrap_err(), &["id"]);
    assert_eq!(things.count().unwrap(), 0);
}
