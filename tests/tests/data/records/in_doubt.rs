//! Changes of a struct whose right value is in doubt are refused, and the others give the right one.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::json;
use tabularaft::schema::register_migration;
use tabularaft::{FieldShape, Node, Record};
use uuid::Uuid;

use crate::records::support::{Admin, node, record, says, shapes, warnings};

async fn refused<R: Record>(node: &Node, parts: &[&str]) {
    says(node.create_table::<R>().await.unwrap_err(), parts);
}

#[tokio::test]
async fn migrations_run_in_order_across_the_versions_that_have_none() {
    macro_rules! prices {
        ($($name:ident $version:tt),+) => {$(record!($name(table = "price", version = $version) { #[key] id: u8, amount: u64 });)+};
    }
    prices!(V1 1, V2 2, V3 3, V4 4, V5 5, V6 6, V7 7);
    impl From<V2> for V3 {
        fn from(old: V2) -> Self {
            Self { id: old.id, amount: old.amount * 100 }
        }
    }
    impl From<V4> for V6 {
        fn from(old: V4) -> Self {
            Self { id: old.id, amount: old.amount + 1 }
        }
    }
    register_migration!(V2 => V3);
    register_migration!(V4 => V6);
    let node = node().await;
    node.create_table::<V5>().await.unwrap();
    says(node.transform::<V7>().await.unwrap_err(), &["from record version 5 to 6"]);

    let node = self::node().await;
    node.create_table::<V1>().await.unwrap();
    node.table().unwrap().insert(&V1 { id: 1, amount: 12 }).await.unwrap();
    refused::<V7>(&node, &["`Node::transform`"]).await;
    node.transform::<V7>().await.unwrap();
    assert_eq!(node.table::<V7>().unwrap().get(1).unwrap().unwrap().amount, 1_201);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_constant_default_is_stored_and_never_that_of_a_key() {
    fn seconds() -> Option<u64> {
        Some(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs())
    }
    fn five() -> u8 {
        5
    }
    record!(First(table = "user") { #[key] #[serde(default)] id: u8 });
    record!(Random(table = "user", version = 2) { #[key] id: u8, #[serde(default = "Uuid::new_v4")] token: Uuid });
    record!(Stamped(table = "user", version = 2) { #[key] id: u8, #[serde(default = "seconds")] at: Option<u64> });
    record!(Zero(table = "user", version = 2) { #[key] id: u8, #[serde(default)] quota: u8 });
    record!(Five(table = "user", version = 3) { #[key] id: u8, #[serde(default = "five")] quota: u8 });
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<First>().await.unwrap();
    says(admin.refused(&["put", "user", "{}"]), &["`id` is missing"]);
    refused::<Random>(&node, &["`token`", "differs between calls"]).await;
    refused::<Stamped>(&node, &["`at`", "differs between calls"]).await;
    says(node.transform::<Random>().await.unwrap_err(), &["differs between calls"]);

    admin.line(r#"put user {"id":1}"#);
    node.create_table::<Zero>().await.unwrap();
    node.create_table::<Five>().await.unwrap();
    admin.line(r#"put user {"id":2}"#);
    assert_eq!(
        admin.records(&["scan", "user"]),
        [json!({"id": 1, "quota": 0}), json!({"id": 2, "quota": 5})]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_means_one_field_to_all_programs_that_can_run() {
    record!(First(table = "user") { #[key] id: u8, name: u8, fax: u8 });
    record!(Second(table = "user", version = 2) { #[key] id: u8, #[serde(alias = "name")] login: u8, tags: Vec<u16> });
    record!(Reused(table = "user", version = 3) { #[key] id: u8, login: u8, name: Option<u8> });
    record!(Back(table = "user", version = 3) { #[key] id: u8, name: Option<u8> });
    record!(Faxed(table = "user", version = 3) { #[key] id: u8, login: u8, fax: Option<u8> });
    record!(Again(table = "user", version = 4) { #[key] id: u8, name: Option<u8>, #[serde(alias = "login")] nick: u8 });
    let node = node().await;
    node.create_table::<First>().await.unwrap();
    node.create_table::<Second>().await.unwrap();
    for either in [r#"{"id":1,"name":2,"fax":3}"#, r#"{"id":1,"login":2,"tags":[]}"#] {
        Admin::of(&node).done(&["put", "user", either]);
    }
    refused::<Reused>(&node, &["`login` as `name`", "contract"]).await;
    refused::<Back>(&node, &["former name of `login`", "alias"]).await;
    refused::<Faxed>(&node, &["`fax` was removed", "contract"]).await;
    node.contract::<Second>().await.unwrap();
    node.create_table::<Reused>().await.unwrap();
    refused::<Again>(&node, &["before `login` is renamed"]).await;
    assert_eq!(node.table().unwrap().get(1).unwrap(), Some(Reused { id: 1, login: 2, name: None }));
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_json_is_removed_only_with_a_default_and_is_read_before_a_contraction() {
    record!(First(table = "file") { #[key] id: u8, #[record(serde)] path: PathBuf, any: serde_json::Value });
    record!(Pathless(table = "file", version = 2) { #[key] id: u8, any: serde_json::Value });
    record!(Other(table = "file", version = 2) { #[key] id: u8, #[record(serde)] path: Option<f64> });
    let leader = tabularaft_processes::NodeProcess::launch("n0@localhost", &[]);
    let node = crate::records::support::builder().join(&leader.address).start().await.unwrap();
    node.create_table::<First>().await.unwrap();
    node.table().unwrap().insert(&First { id: 7, path: "a".into(), any: json!(1) }).await.unwrap();
    refused::<Pathless>(&node, &["`path`", "#[serde(default)]"]).await;
    node.create_table::<Other>().await.unwrap();
    let without_the_type = Admin(leader.address.clone());
    says(node.contract::<Other>().await.unwrap_err(), &["key 7", "path"]);
    says(without_the_type.refused(&["table", "contract", "file", "--yes"]), &["key 7", "path"]);
    let others = node.table::<Other>().unwrap();
    says(others.insert(&Other { id: 7, path: Some(f64::INFINITY) }).await.unwrap_err(), &["path", "finite"]);
    others.insert(&Other { id: 7, path: None }).await.unwrap();
    without_the_type.line("table contract file --yes");
}

#[test]
fn a_serialize_by_hand_beside_a_derived_shape_stores_the_right_value_or_none() {
    macro_rules! by_hand {
        ($name:ident as $as:ty: $write:expr, $read:expr) => {
            impl serde::Serialize for $name {
                fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    <$as>::serialize(&$write(*self), to)
                }
            }
            impl<'de> serde::Deserialize<'de> for $name {
                fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    <$as>::deserialize(from).map($read)
                }
            }
        };
    }
    #[derive(FieldShape, Clone, Copy, Debug, PartialEq)]
    enum State {
        Open = 0,
        Paid = 2,
        Cancelled = 1,
    }
    #[derive(FieldShape, Clone, Copy, Debug, PartialEq)]
    struct Id(u64);
    by_hand!(State as u8: |state| state as u8, |at| [State::Open, State::Cancelled, State::Paid][at as usize]);
    by_hand!(Id as String: |id: Id| id.0.to_string(), |text| Id(text.parse().unwrap()));
    record!(Invoice(table = "invoice") { #[key] id: u64, state: State, payer: Option<Id> });
    let open = Invoice { id: 1, state: State::Open, payer: None };
    assert_eq!(open.encode().unwrap(), [1, 0, 0]);
    says(Invoice { state: State::Paid, ..open }.encode().unwrap_err(), &["`state`", "#[record(serde)]"]);
    says(Invoice { payer: Some(Id(1)), ..open }.encode().unwrap_err(), &["`payer`", "#[record(serde)]"]);
}

#[tokio::test]
async fn a_variant_that_is_read_as_the_other_one_is_found_as_that_and_written_back_as_itself() {
    shapes! {
        enum OldKind { Post, #[serde(other)] Unknown }
        enum Kind { Post, Poll, #[serde(other)] Unknown }
    }
    record!(Old(table = "event") { #[key] id: u8, #[index] kind: OldKind });
    record!(New(table = "event", version = 2) { #[key] id: u8, #[index] kind: Kind });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    node.create_table::<New>().await.unwrap();
    let poll = New { id: 1, kind: Kind::Poll };
    node.table().unwrap().insert(&poll).await.unwrap();
    let olds = node.table::<Old>().unwrap();
    let read = olds.by(Old::indexes().kind).first_of(OldKind::Unknown).unwrap().unwrap();
    assert_eq!(olds.query().filter(Old::fields().kind.eq(OldKind::Unknown)).count().unwrap(), 1);
    olds.insert(&read).await.unwrap();
    assert_eq!(node.table().unwrap().get(1).unwrap(), Some(poll));
}

#[tokio::test]
async fn duplicates_in_a_new_unique_index_refuse_the_migration() {
    record!(Old(table = "mailbox") { #[key] id: u8, mail: String });
    record!(New(table = "mailbox", version = 2) { #[key] id: u8, #[index(unique)] mail: String });
    impl From<Old> for New {
        fn from(old: Old) -> Self {
            Self { id: old.id, mail: old.mail.to_lowercase() }
        }
    }
    register_migration!(Old => New);
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    let old = node.table::<Old>().unwrap();
    old.insert(&Old { id: 1, mail: "Ann".into() }).await.unwrap();
    old.insert(&Old { id: 2, mail: "ann".into() }).await.unwrap();
    says(node.transform::<New>().await.unwrap_err(), &["unique"]);
    assert_eq!(old.get(1).unwrap().unwrap().mail, "Ann");
    old.delete(2).await.unwrap();
    node.transform::<New>().await.unwrap();
}

#[tokio::test]
async fn outside_of_its_list_an_item_neither_inherits_nor_silently_loses_a_field() {
    shapes! {
        struct Plain { name: u8 }
        struct Ranked { #[key] name: u8, #[serde(default)] admin: bool }
    }
    record!(Old(table = "room") { #[key] id: u8, host: Option<Plain>, floors: BTreeMap<u8, Vec<Plain>> });
    record!(New(table = "room", version = 2) { #[key] id: u8, host: Option<Ranked>, floors: BTreeMap<u8, Vec<Ranked>> });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    node.create_table::<New>().await.unwrap();
    let new = node.table::<New>().unwrap();
    let ranked = |name| Ranked { name, admin: name < 3 };
    new.insert(&New { id: 1, host: Some(ranked(1)), floors: [(0, vec![ranked(2), ranked(3)])].into() })
        .await
        .unwrap();
    let write = async |host, floors: [&[u8]; 2]| {
        let floors = (0..).zip(floors.map(|names| names.iter().map(|&name| Plain { name }).collect()));
        node.table()
            .unwrap()
            .insert(&Old { id: 1, host: Some(Plain { name: host }), floors: floors.collect() })
            .await
    };
    says(write(1, [&[3], &[2]]).await.unwrap_err(), &["floors", "moves to another place"]);
    says(write(3, [&[1, 2], &[]]).await.unwrap_err(), &["host", "moves to another place"]);
    write(4, [&[2], &[3]]).await.unwrap();
    let floors = [(0, vec![ranked(2)]), (1, vec![ranked(3)])].into();
    assert_eq!(new.get(1).unwrap(), Some(New { id: 1, host: Some(ranked(4)), floors }));
}

#[tokio::test(flavor = "multi_thread")]
async fn going_back_names_what_it_changes_and_ends_no_record_that_had_no_end() {
    shapes! {
        enum Few { A, #[serde(other)] Unknown }
        enum More { A, B, #[serde(other)] Unknown }
    }
    record!(Old(table = "pass", ttl = "1h") { #[key] id: u8, #[index] kind: Few, uses: u8, #[expires] ends: SystemTime });
    record!(New(table = "pass", version = 2) { #[key] id: u8, #[index] kind: More, uses: u16 });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    node.create_table::<New>().await.unwrap();
    node.table().unwrap().insert(&New { id: 1, kind: More::A, uses: 1 }).await.unwrap();
    node.table().unwrap().insert(&New { id: 2, kind: More::B, uses: 200 }).await.unwrap();

    node.create_table::<Old>().await.unwrap();
    let old = node.table::<Old>().unwrap();
    assert!(old.get(1).unwrap().unwrap().ends > SystemTime::now());
    assert_eq!(old.by(Old::indexes().kind).get(Few::Unknown).unwrap()[0].id, 2);
    says(warnings(&node, "pass").await, &["declares ttl 1h", "by the field ends", "--to-version 1"]);
    says(
        Admin::of(&node).line("table contract pass --to-version 1 --dry-run"),
        &["kind.B (which becomes Unknown)"],
    );
}
