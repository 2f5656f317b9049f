//! A change of a struct loses no value unasked, and leaves a rollback possible.

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};
use tabularaft_shards::Shards;

use crate::records::support::{Admin, node, says};

macro_rules! version {
    ($name:ident, $version:literal, $kind:literal; $($(#[$attribute:meta])* $field:ident: $of:ty),*) => {
        #[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
        #[record(table = "customer", kind = $kind, copy = "ram", version = $version)]
        struct $name {
            #[key]
            id: u64,
            $($(#[$attribute])* $field: $of),*
        }
    };
}

version!(Phone, 1, "set"; phone: Option<String>);
version!(Renamed, 2, "set"; number: Option<String>);
version!(Exchanged, 2, "set"; age: Option<u8>);
#[derive(Record, Serialize, Deserialize)]
#[record(table = "customer", copy = "ram", version = 2, drops = "phone")]
struct Fax {
    #[key]
    id: u64,
    fax: Option<String>,
}

async fn with_phone() -> Node {
    let node = node().await;
    node.create_table::<Phone>().await.unwrap();
    node.table::<Phone>().unwrap().insert(&Phone { id: 1, phone: Some("555".into()) }).await.unwrap();
    node
}

fn phone_of(node: &Node) -> Option<String> {
    node.table::<Phone>().unwrap().get(1).unwrap().unwrap().phone
}

#[tokio::test]
async fn a_field_that_could_be_renamed_needs_an_alias_or_a_word_that_it_is_dropped() {
    let node = with_phone().await;
    let both_ways = [r#"#[serde(alias = "phone")]"#, r#"#[record(drops = "phone")]"#];
    says(node.create_table::<Renamed>().await.unwrap_err(), &both_ways);
    says(node.transform::<Renamed>().await.unwrap_err(), &both_ways);

    node.create_table::<Fax>().await.unwrap();
    assert_eq!(node.table::<Fax>().unwrap().get(1).unwrap().unwrap().fax, None);
    assert_eq!(phone_of(&node).as_deref(), Some("555"));
}

#[tokio::test]
async fn only_a_contraction_drops_a_field_without_a_migration() {
    let node = with_phone().await;
    for _ in 0..2 {
        node.transform::<Exchanged>().await.unwrap();
        assert_eq!(node.table::<Exchanged>().unwrap().get(1).unwrap(), Some(Exchanged { id: 1, age: None }));
        assert_eq!(phone_of(&node).as_deref(), Some("555"));
    }
    node.contract::<Exchanged>().await.unwrap();
    assert!(node.table::<Phone>().is_err());
}

#[derive(Serialize, Deserialize, tabularaft::FieldShape, Debug, Clone, PartialEq)]
enum Plan {
    Free,
}

#[derive(Serialize, Deserialize, tabularaft::FieldShape, Debug, Clone, PartialEq)]
enum OpenPlan {
    Free,
    #[serde(other)]
    Unknown,
}

#[derive(Serialize, Deserialize, tabularaft::FieldShape, Debug, Clone, PartialEq)]
enum NewPlan {
    Free,
    Unknown,
    Paid,
}

version!(Narrow, 1, "set"; logins: u16, plans: Vec<Plan>, open: OpenPlan, name: String);
version!(Wide, 2, "set"; logins: u32, plans: Vec<NewPlan>, open: NewPlan, #[serde(alias = "name")] nick: Option<String>);
version!(Wider, 3, "set"; logins: u64, plans: Vec<NewPlan>, open: NewPlan, #[serde(alias = "name")] nick: Option<String>);

fn wide(id: u64) -> Wide {
    Wide { id, logins: 65_535, plans: vec![NewPlan::Free], open: NewPlan::Paid, nick: Some("ann".into()) }
}

#[tokio::test]
async fn until_the_contraction_each_new_value_is_one_that_the_old_version_reads() {
    let node = node().await;
    node.create_table::<Narrow>().await.unwrap();
    node.create_table::<Wide>().await.unwrap();
    node.create_table::<Wider>().await.unwrap();
    let customers = node.table::<Wide>().unwrap();
    customers.insert(&wide(1)).await.unwrap();

    let too_wide = [
        ("logins", Wide { logins: 65_536, ..wide(1) }),
        ("plans", Wide { plans: vec![NewPlan::Free, NewPlan::Paid], ..wide(1) }),
        ("name", Wide { nick: None, ..wide(2) }),
    ];
    for (field, record) in &too_wide {
        let parts = [*field, "record version 1", "table contract customer"];
        says(customers.insert(record).await.unwrap_err(), &parts);
        says(node.transaction(|tx| tx.open(&customers)?.insert(record)).await.unwrap_err(), &parts);
    }
    says(customers.update(1, Wide::fields().logins.plus(1), None).await.unwrap_err(), &["contract"]);
    let old = node.table::<Narrow>().unwrap().get(1).unwrap().unwrap();
    assert_eq!((old.logins, old.open), (65_535, OpenPlan::Unknown));

    drop(customers);
    node.contract::<Wider>().await.unwrap();
    node.table::<Wider>().unwrap().update(1, Wider::fields().logins.plus(1), None).await.unwrap();
}

#[derive(Serialize, Deserialize, tabularaft::FieldShape, Debug, Clone, PartialEq)]
#[serde(tag = "type")]
enum Event {
    Login { tries: Vec<u16> },
    Logout,
}

#[derive(Serialize, Deserialize, tabularaft::FieldShape, Debug, Clone, PartialEq)]
#[serde(tag = "type")]
enum NewEvent {
    Login { tries: Vec<u32>, from: Option<String> },
    Logout,
    Ban,
}

#[tokio::test]
async fn the_old_version_also_reads_each_new_value_of_a_tagged_enum() {
    version!(Old, 1, "set"; last: Event);
    version!(Unraised, 1, "set"; last: NewEvent);
    version!(New, 2, "set"; last: NewEvent);
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    says(node.client().create_table::<Unraised>().await.unwrap_err(), &["new variant", "version = 2"]);
    node.create_table::<New>().await.unwrap();

    let login = |most| NewEvent::Login { tries: vec![1, most], from: Some("Bern".into()) };
    for (last, is_readable) in
        [(login(65_535), true), (login(65_536), false), (NewEvent::Logout, true), (NewEvent::Ban, false)]
    {
        let written = node.table::<New>().unwrap().insert(&New { id: 1, last }).await;
        assert_eq!(written.is_ok(), is_readable, "{written:?}");
        node.table::<Old>().unwrap().get(1).unwrap();
    }
}

#[tokio::test]
async fn an_integer_of_another_sign_may_be_a_renamed_field_too() {
    version!(Unsigned, 1, "set"; bal: u64);
    version!(Signed, 2, "set"; #[serde(default)] balance: i64);
    let node = node().await;
    node.create_table::<Unsigned>().await.unwrap();
    says(node.create_table::<Signed>().await.unwrap_err(), &[r#"alias = "bal""#]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sharded_table_loses_no_field_by_a_transformation_either() {
    let node = node().await;
    let shards =
        Shards::create(&node.client(), [("a", vec![node.listen_address().to_string()])]).await.unwrap();
    shards.create_table::<Phone>(&["id"]).await.unwrap();
    let customer = Phone { id: 1, phone: Some("555".into()) };
    shards.table::<Phone>().await.unwrap().insert(&customer).await.unwrap();

    says(shards.transform::<Renamed>().await.unwrap_err(), &[r#"alias = "phone""#]);
    shards.transform::<Exchanged>().await.unwrap();
    assert_eq!(shards.table::<Phone>().await.unwrap().get(1).await.unwrap(), Some(customer));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_value_is_spared_and_so_is_its_record() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    let source = node().await;
    source.create_table::<Wide>().await.unwrap();
    source.table::<Wide>().unwrap().insert(&Wide { logins: 70_000, ..wide(1) }).await.unwrap();
    Admin::of(&source).done(&["backup", &file]);

    let node = node().await;
    node.create_table::<Narrow>().await.unwrap();
    node.create_table::<Wide>().await.unwrap();
    Admin::of(&node).done(&["restore", &file, "--merge"]);
    let changed = node.table::<Wide>().unwrap().modify(1, |customer| customer.plans.clear()).await;
    assert_eq!(changed.unwrap().unwrap().logins, 70_000);
}

version!(Visit, 1, "bag"; page: String, second: u32);
version!(Page, 2, "bag"; #[index] page: String);

#[tokio::test]
async fn a_bag_returns_records_that_have_become_equal_once() {
    let node = node().await;
    node.create_table::<Visit>().await.unwrap();
    let visit =
        |number: u32| Visit { id: u64::from(number % 2), page: format!("p{}", number % 6), second: number };
    node.table::<Visit>().unwrap().insert_many((0..600).map(visit)).await.unwrap();
    node.create_table::<Page>().await.unwrap();
    assert_eq!(node.table::<Visit>().unwrap().count().unwrap(), 600);

    let (pages, remote) = (node.table::<Page>().unwrap(), node.client().table::<Page>().await.unwrap());
    for is_contracted in [false, true] {
        if is_contracted {
            node.contract::<Page>().await.unwrap();
        }
        let (mut paged, mut cursor) = (0, None);
        loop {
            let page = pages.page(cursor.as_ref(), 2).unwrap();
            paged += page.records.len();
            let Some(next) = page.next else { break };
            cursor = Some(next);
        }
        let counts = [
            paged,
            pages.count().unwrap() as usize,
            pages.iter().unwrap().rev().count(),
            pages.get_all(0).unwrap().len() * 2,
            pages.query().records().unwrap().len(),
            pages.by(Page::indexes().page).get("p1").unwrap().len() * 6,
            node.transaction(|tx| Ok(tx.open(&pages)?.all()?.len())).await.unwrap(),
            remote.count().await.unwrap() as usize,
            remote.get_all(1).await.unwrap().len() * 2,
        ];
        assert_eq!(counts, [6; 9], "contracted: {is_contracted}");
    }
}
