//! A change loses only what a running program declares, or what the operator has seen.

use tabularaft::admin::AdminClient;
use tabularaft::internal::wire::TableChange;
use tabularaft::schema::TableOption;
use tabularaft::{CopyMode, Node, Rejection, TableError, WriteError};

use crate::records::support::{Admin, def_of, node, peer_of, record, says, warnings};

record!(First(table = "order") { #[key] id: u8, fax: Option<u8> });
record!(Mistaken(table = "order", version = 2, copy = "ram", ttl = "1s", records_max = 1, read_only) { #[key] id: u8 });
record!(Corrected(table = "order", version = 2) { #[key] id: u8 });

fn has_first_settings(node: &Node) -> bool {
    let def = def_of(node, "order");
    def.copy == CopyMode::Disc && def.options == Default::default()
}

fn is_expanded(node: &Node) -> bool {
    def_of(node, "order").shape.field("fax").is_some()
}

async fn deploy_and_correct(node: &Node) {
    node.create_table::<First>().await.unwrap();
    node.create_table::<Mistaken>().await.unwrap();
    node.create_table::<Corrected>().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_kind_of_contraction_applies_a_withdrawn_setting() {
    for way in ["contract", "command"] {
        let node = node().await;
        deploy_and_correct(&node).await;
        let plan = Admin::of(&node).line("table contract order --dry-run");
        assert_eq!(plan, "Contracting order to record version 2 drops the field fax.\n");
        match way {
            "contract" => node.contract::<Corrected>().await.unwrap(),

            _ => drop(Admin::of(&node).line("table contract order --yes")),
        }
        assert!(has_first_settings(&node) && !is_expanded(&node), "{way}");
        assert_eq!(warnings(&node, "order").await, "", "{way}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_running_builds_of_a_version_the_one_that_loses_more_does_not_contract() {
    let node = node().await;
    let peer = peer_of(&node).await;
    node.create_table::<First>().await.unwrap();
    node.create_table::<Mistaken>().await.unwrap();
    peer.create_table::<Corrected>().await.unwrap();
    says(node.contract::<Mistaken>().await.unwrap_err(), &["n2@localhost runs another build"]);
    Admin::of(&node).line("table contract order --yes");
    assert!(has_first_settings(&node) && !is_expanded(&node));
}

#[tokio::test(flavor = "multi_thread")]
async fn going_back_keeps_a_longer_time_to_live() {
    record!(Short(table = "visit", ttl = "1h") { #[key] id: u8 });
    record!(Long(table = "visit", version = 2, ttl = "2h") { #[key] id: u8, note: Option<u8> });
    let go_back = ["table", "contract", "visit", "--to-version", "1", "--yes"];
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<Short>().await.unwrap();
    admin.line("table set visit --ttl 2h");
    node.create_table::<Long>().await.unwrap();
    node.create_table::<Short>().await.unwrap();
    admin.done(&go_back);
    assert_eq!(def_of(&node, "visit").options.ttl_ms, Some(7_200_000));
    says(warnings(&node, "visit").await, &["`store-admin table set visit --ttl 1h`"]);

    admin.line("table set visit --ttl 1h");
    admin.done(&go_back);
    assert_eq!(warnings(&node, "visit").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn going_back_tightens_no_limit() {
    record!(Small(table = "seat", records_max = 5) { #[key] id: u8 });
    record!(Large(table = "seat", version = 2, records_max = 9) { #[key] id: u8, note: Option<u8> });
    let node = node().await;
    node.create_table::<Small>().await.unwrap();
    node.create_table::<Large>().await.unwrap();
    node.create_table::<Small>().await.unwrap();
    let plan = Admin::of(&node).line("table contract seat --to-version 1 --dry-run");
    assert!(!plan.contains("sets records-max to 5"), "{plan}");

    Admin::of(&node).line("table contract seat --to-version 1 --yes");
    assert_eq!(def_of(&node, "seat").options.records_max, Some(9));
}

#[tokio::test(flavor = "multi_thread")]
async fn options_that_calls_set_change_together_and_for_any_number_of_callers() {
    let node = node().await;
    let client = AdminClient::connect(&Admin::of(&node).0, None, tabularaft_tests::PATIENCE).await.unwrap();
    let name = "order".parse().unwrap();
    let missing = node.set_table_option(&name, TableOption::ReadOnly(true)).await.unwrap_err();
    assert!(matches!(missing, TableError::Write(WriteError::Rejected(Rejection::Schema(_)))), "{missing:?}");

    node.create_table::<First>().await.unwrap();
    let options = vec![TableOption::TtlMs(Some(1_000)), TableOption::RecordsMax(Some(0))];
    says(client.set_table_options(&name, options).await.unwrap_err(), &["is 0"]);
    assert!(has_first_settings(&node));

    let calls = (1..=12).map(|most| node.set_table_option(&name, TableOption::RecordsMax(Some(most))));
    let indexes = futures::future::try_join_all(calls).await.unwrap();
    let last = indexes.into_iter().zip(1..).max().map(|(_, most)| most);
    assert_eq!(def_of(&node, "order").options.records_max, last);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transformation_leaves_a_table_expanded_while_a_member_runs_the_former_program() {
    let node = node().await;
    let peer = peer_of(&node).await;
    node.create_table::<First>().await.unwrap();
    let old = node.table::<First>().unwrap();
    old.insert(&First { id: 1, fax: Some(2) }).await.unwrap();
    peer.create_table::<Corrected>().await.unwrap();
    peer.transform::<Corrected>().await.unwrap();
    old.linearize().await.unwrap();
    // As the former program does when it restarts.
    node.transform::<First>().await.unwrap();
    assert_eq!(old.get(1).unwrap(), Some(First { id: 1, fax: Some(2) }));
    let all_warnings = async || peer.status().await.unwrap().warnings.join("\n");
    says(all_warnings().await, &["left the table expanded", "table contract order"]);

    drop(old);
    node.create_table::<Corrected>().await.unwrap();
    node.contract::<Corrected>().await.unwrap();
    assert!(!is_expanded(&node));
    peer.table::<Corrected>().unwrap().linearize().await.unwrap();
    assert!(!all_warnings().await.contains("expanded"));
}

#[tokio::test(flavor = "multi_thread")]
async fn dry_runs_print_the_losses_and_change_nothing() {
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<First>().await.unwrap();
    node.table().unwrap().insert(&First { id: 1, fax: None }).await.unwrap();
    let before = def_of(&node, "order");
    says(
        admin.line("table set order --ttl 5m --copy ram --records-max 9 --dry-run"),
        &[
            "sets copy to ram, sets ttl to 5m, sets records-max to 9.",
            "restart of all nodes",
            "deleted at once",
        ],
    );
    assert_eq!(
        admin.line("table transform order --drop fax --dry-run"),
        "Transforming order to record version 2 drops the field fax, breaks the program of n1@localhost.\n"
    );
    says(admin.refused(&["table", "transform", "order", "--add", "size:u64", "--dry-run"]), &["migration"]);
    says(admin.refused(&["table", "set", "order", "--read-only", "on", "--records-max", "0"]), &["is 0"]);
    assert_eq!(def_of(&node, "order"), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_refused_if_it_has_come_to_lose_more_than_its_check_has_said() {
    let node = node().await;
    let client = AdminClient::connect(&Admin::of(&node).0, None, tabularaft_tests::PATIENCE).await.unwrap();
    let name = "order".parse().unwrap();
    node.create_table::<First>().await.unwrap();
    node.set_table_option(&name, TableOption::TtlMs(Some(60_000))).await.unwrap();
    let change = TableChange::Set { options: vec![TableOption::TtlMs(Some(120_000))], copy: None };
    let harmless = client.losses_of(&name, &change).await.unwrap();

    node.set_table_option(&name, TableOption::TtlMs(None)).await.unwrap();
    let refused = client.make_change(&name, change, &harmless, |_| {}).await.unwrap_err();
    says(refused, &["now also sets ttl to 2m", "nothing was changed"]);
    assert!(has_first_settings(&node));
}
