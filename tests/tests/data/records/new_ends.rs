//! A field with `#[expires]` that a deployment adds or removes deletes no record by surprise.

use std::time::{Duration, SystemTime};

use tabularaft::Node;

use crate::records::support::{Admin, def_of, node, record, says, warnings};

fn long_ago() -> SystemTime {
    SystemTime::UNIX_EPOCH
}

record!(Endless(table = "ticket") { #[key] id: u8 });
record!(Optional(table = "ticket", version = 2) { #[key] id: u8, #[expires] ends: Option<SystemTime> });
record!(Defaulted(table = "ticket", version = 2) { #[key] id: u8, #[expires] #[serde(default = "long_ago")] ends: SystemTime });

/// The leader deletes only what it finds in this index.
fn expires(node: &Node) -> bool {
    def_of(node, "ticket").index("tabularaft_expires").is_some()
}

async fn with_an_endless_ticket(node: Node) -> Node {
    node.create_table::<Endless>().await.unwrap();
    node.table().unwrap().insert(&Endless { id: 1 }).await.unwrap();
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn a_default_in_the_past_holds_the_rule_back_until_no_record_has_it() {
    for is_expanded_first in [true, false] {
        let node = with_an_endless_ticket(node().await).await;
        if is_expanded_first {
            node.create_table::<Defaulted>().await.unwrap();
        }
        node.transform::<Defaulted>().await.unwrap();
        says(node.contract::<Defaulted>().await.unwrap_err(), &["1 of them", "default", "in the past"]);
        says(warnings(&node, "ticket").await, &["expire by the field ends", "table contract ticket"]);
        assert!(!expires(&node));

        let ends = SystemTime::now() + Duration::from_secs(3_600);
        node.table().unwrap().insert_existing(&Defaulted { id: 1, ends }).await.unwrap();
        node.contract::<Defaulted>().await.unwrap();
        assert!(expires(&node));
    }
}

#[tokio::test]
async fn a_transformation_starts_the_rule_at_once_if_no_record_has_the_default() {
    let node = node().await;
    node.create_table::<Endless>().await.unwrap();
    node.transform::<Defaulted>().await.unwrap();
    assert!(expires(&node));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_warns_while_a_running_program_lacks_the_rule() {
    let node = with_an_endless_ticket(node().await).await;
    node.create_table::<Optional>().await.unwrap();
    assert!(expires(&node));
    assert_eq!(warnings(&node, "ticket").await, "");

    node.create_table::<Endless>().await.unwrap();
    says(warnings(&node, "ticket").await, &["records expire by that field", "ticket --to-version 1"]);
    Admin::of(&node).line("table contract ticket --to-version 1 --yes");
    assert!(!expires(&node));
    assert_eq!(warnings(&node, "ticket").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_only_opens_the_table_is_warned_too() {
    let node = node().await;
    node.client().create_table::<Endless>().await.unwrap();
    node.client().create_table::<Optional>().await.unwrap();
    assert_eq!(warnings(&node, "ticket").await, "");
    let _old = node.table::<Endless>().unwrap();
    says(warnings(&node, "ticket").await, &["records expire by that field"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn going_back_revives_no_removed_rule_and_a_second_contraction_does() {
    record!(Unmarked(table = "ticket", version = 3) { #[key] id: u8, ends: Option<SystemTime> });
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<Optional>().await.unwrap();
    node.create_table::<Unmarked>().await.unwrap();
    node.create_table::<Optional>().await.unwrap();
    admin.line("table contract ticket --to-version 2 --yes");
    assert!(!expires(&node));

    says(warnings(&node, "ticket").await, &["expire by the field ends", "table contract ticket"]);
    says(admin.line("table contract ticket --dry-run"), &["deletes each record at the time in ends"]);
    admin.line("table contract ticket --yes");
    assert!(expires(&node));
}
