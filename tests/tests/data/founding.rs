//! Clusters that continue a lost cluster: formed from a backup, or recovered from a survivor.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::discovery::Form;
use tabularaft::recover::Survivor;
use tabularaft::schema::TableOption;
use tabularaft::{
    BackupOptions, BackupSchedule, FoundingOptions, Node, NodeBuilder, NodeConfig, Record, RestoreOptions,
    RestoreSettings,
};
use tabularaft_tests::{PATIENCE, eventually};

use crate::records::support::{def_of, says};

const ORDERS: u64 = 3_000;

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "founded_order", copy = "disc")]
struct Order {
    #[key]
    id: u64,
    #[index(unique)]
    number: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "founded_route", copy = "ram")]
struct Route {
    #[key]
    id: u64,
}

fn builder(name: &str, dir: Option<&Path>) -> NodeBuilder {
    let builder = Node::builder(name).listen("127.0.0.1:0");
    match dir {
        Some(dir) => builder.data_dir(dir.join(name)),
        None => builder.diskless(),
    }
}

async fn filled(builder: NodeBuilder) -> Node {
    let node = builder.start().await.unwrap();
    node.create_table::<Order>().await.unwrap();
    node.create_table::<Route>().await.unwrap();
    node.table().unwrap().insert(&Route { id: 1 }).await.unwrap();

    let orders = node.table::<Order>().unwrap();
    let ids = node.sequence("order").await.unwrap().reserve(ORDERS as u32).await.unwrap();
    let all: Vec<Order> = ids.map(|id| Order { id, number: id }).collect();
    for some in all.chunks(100) {
        futures::future::try_join_all(some.iter().map(|order| orders.insert(order))).await.unwrap();
    }
    node
}

/// The backup of a cluster that is lost, and a version that this cluster handed out after the backup.
async fn lost_cluster(dir: &Path) -> (FoundingOptions, u64) {
    let file = dir.join("last.backup");
    let node = filled(builder("lost@localhost", None)).await;
    node.backup(&file, &BackupOptions::default()).await.unwrap();

    let orders = node.table::<Order>().unwrap();
    orders.insert(&Order { id: 1, number: 0 }).await.unwrap();
    let version = orders.get_versioned(1).unwrap().unwrap().version;
    node.shutdown().await;
    (founding_from(&file), version)
}

fn founding_from(location: &Path) -> FoundingOptions {
    let mut options = FoundingOptions::new(location.to_string_lossy());
    options.skip_ids = 0;
    options
}

/// The backup that is under way may lack records, so this waits for the backup after that.
async fn until_backed_up(node: &Node) {
    let mut seen = std::collections::BTreeSet::from([node.metrics().last_backup_unix_ms]);
    eventually("two more backups are verified", PATIENCE, || {
        seen.insert(node.metrics().last_backup_unix_ms);
        seen.len() > 2
    })
    .await;
}

fn each_second(folder: &Path) -> BackupSchedule {
    let mut schedule = BackupSchedule::new(folder.to_string_lossy());
    schedule.every = Duration::from_secs(1);
    schedule
}

/// Stops a node whose data is in `dir`, and starts it as the survivor of its cluster.
async fn recovered(node: Node, dir: &Path) -> Node {
    let name = node.name().clone();
    node.shutdown().await;
    let survivor = Survivor::open(&dir.join(name.to_string())).unwrap().skip_ids(0);
    let plan = survivor.plan(std::slice::from_ref(&name)).unwrap();
    survivor.recover(&plan).unwrap();

    let node = builder(name.as_ref(), Some(dir)).start().await.unwrap();
    node.wait_for_tables(&[], PATIENCE).await.unwrap();
    node
}

async fn why_not_ready(node: &Node) -> String {
    node.wait_for_tables(&[], Duration::ZERO).await.unwrap_err().why
}

/// As a program that does not wait for readiness: it takes an id as soon as it can.
async fn first_id(node: Node) -> u64 {
    loop {
        if let Ok(sequence) = node.sequence("order").await
            && let Ok(id) = sequence.next().await
        {
            return id;
        }
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_caller_sees_a_founder_before_its_restore_has_ended() {
    let dir = tempfile::tempdir().unwrap();
    let (mut options, lost_version) = lost_cluster(dir.path()).await;
    options.skip_ids = 500;

    for data_dir in [Some(dir.path()), None] {
        let founder = builder("n1@localhost", data_dir).form(Form::Never).start().await.unwrap();
        let eager = tokio::spawn(first_id(founder.clone()));
        founder.form_cluster_from(options.clone()).await.unwrap();
        assert!(eager.await.unwrap() > ORDERS + 500);

        let orders = founder.table::<Order>().unwrap();
        assert!(orders.get_versioned(1).unwrap().unwrap().version > lost_version);
        orders.insert(&Order { id: 9_999, number: 7 }).await.unwrap_err();

        let peer = builder("n2@localhost", None).join(founder.listen_address().to_string());
        let peer = peer.start().await.unwrap();
        assert_eq!(peer.table::<Order>().unwrap().count().unwrap(), ORDERS);
        assert!(peer.table::<Route>().unwrap().contains(1).unwrap());

        let refused = founder.form_cluster_from(options.clone()).await.unwrap_err();
        assert!(refused.to_string().contains("forms no other one"), "{refused}");
        peer.shutdown().await;
        founder.shutdown().await;
    }

    let restarted = builder("n1@localhost", Some(dir.path())).start().await.unwrap();
    restarted.wait_for_tables(&["founded_order"], PATIENCE).await.unwrap();
    assert_eq!(restarted.table::<Order>().unwrap().count().unwrap(), ORDERS);
    assert!(!dir.path().join("n1@localhost/forming").try_exists().unwrap());
    restarted.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_failed_restore_a_node_forms_no_empty_cluster_by_itself() {
    let dir = tempfile::tempdir().unwrap();
    let (options, _) = lost_cluster(dir.path()).await;
    let truncated = dir.path().join("truncated.backup");
    let whole = std::fs::read(&options.location).unwrap();
    std::fs::write(&truncated, &whole[..whole.len() - 1]).unwrap();
    let no_backup = dir.path().join("records.json");
    std::fs::write(&no_backup, r#"{"id":1,"number":1}"#).unwrap();

    let node = builder("n1@localhost", Some(dir.path())).form(Form::Never).start().await.unwrap();
    node.form_cluster_from(founding_from(&no_backup)).await.unwrap_err();
    assert!(!why_not_ready(&node).await.contains("has not ended"), "no restore has begun");
    node.form_cluster_from(founding_from(&truncated)).await.unwrap_err();
    assert!(why_not_ready(&node).await.contains("has not ended"));
    node.shutdown().await;

    let node = builder("n1@localhost", Some(dir.path())).start().await.unwrap();
    assert!(why_not_ready(&node).await.contains("cluster form --from"));
    node.form_cluster_from(options).await.unwrap();
    assert_eq!(node.table::<Order>().unwrap().count().unwrap(), ORDERS);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guard_lets_only_the_first_cluster_of_a_name_form_by_itself() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("backups");
    let mut schedule = each_second(&folder);
    schedule.guard_forming = true;

    let unmounted = builder("n1@localhost", None).backups(schedule.clone()).start().await.unwrap();
    says(why_not_ready(&unmounted).await, &["may have backups", "first deployment", "cluster form"]);
    unmounted.shutdown().await;

    std::fs::create_dir(&folder).unwrap();
    let first = filled(builder("n1@localhost", None).backups(schedule.clone())).await;
    until_backed_up(&first).await;
    first.shutdown().await;

    let second = builder("n1@localhost", Some(dir.path())).backups(schedule.clone()).start().await.unwrap();
    let why = why_not_ready(&second).await;
    assert!(why.contains("has backups of the cluster") && !why.contains("if you are sure"), "{why}");
    second.form_cluster_from(founding_from(&folder)).await.unwrap();
    assert_eq!(second.table::<Order>().unwrap().count().unwrap(), ORDERS);
    second.shutdown().await;

    let empty = builder("n1@localhost", None).backups(schedule).start().await.unwrap();
    empty.form_cluster().await.unwrap();
    empty.wait_for_tables(&[], PATIENCE).await.unwrap();
    empty.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_founder_that_restarts_alone_names_the_restore_that_fills_its_ram_tables() {
    let dir = tempfile::tempdir().unwrap();
    let (options, _) = lost_cluster(dir.path()).await;
    let founder = builder("n1@localhost", Some(dir.path())).form(Form::Never).start().await.unwrap();
    founder.form_cluster_from(options.clone()).await.unwrap();
    founder.shutdown().await;

    let restarted = builder("n1@localhost", Some(dir.path())).start().await.unwrap();
    let refused = restarted.form_cluster_from(options.clone()).await.unwrap_err();
    says(refused, &["empty ram tables", "restore LOCATION --table"]);

    let routes = RestoreOptions { tables: vec!["founded_route".parse().unwrap()], ..Default::default() };
    let mut settings = RestoreSettings::from(routes);
    settings.skip_ids = 0;
    restarted.restore_with(&options.location, &settings).await.unwrap();
    assert!(restarted.table::<Route>().unwrap().contains(1).unwrap());
    restarted.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_founding_from_a_file_rises_above_the_backups_beside_it_and_in_the_scheduled_location() {
    let dir = tempfile::tempdir().unwrap();
    let (options, _) = lost_cluster(dir.path()).await;
    let scheduled = tempfile::tempdir().unwrap();

    // Each founder leaves a backup with its own epoch, which the next founder must find.
    for (epoch, folder) in [(1, dir.path()), (2, scheduled.path()), (3, scheduled.path())] {
        let founder = builder("n1@localhost", None).form(Form::Never);
        let founder = if epoch == 3 { founder.backups(each_second(folder)) } else { founder };
        let founder = founder.start().await.unwrap();
        founder.form_cluster_from(options.clone()).await.unwrap();
        assert_eq!(founder.epoch().unwrap(), epoch);

        founder.backup(folder.join(format!("{epoch}.backup")), &BackupOptions::default()).await.unwrap();
        founder.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_founding_rises_above_the_backups_with_the_founders_own_cluster_name() {
    let dir = tempfile::tempdir().unwrap();
    let (options, _) = lost_cluster(dir.path()).await;
    for epoch in [1, 2] {
        let config = NodeConfig { cluster_name: "renamed".to_owned(), ..NodeConfig::default() };
        let founder = builder("n1@localhost", None).config(config).form(Form::Never);
        let founder = founder.start().await.unwrap();
        founder.form_cluster_from(options.clone()).await.unwrap();
        assert_eq!(founder.epoch().unwrap(), epoch);

        founder.backup(dir.path().join(format!("{epoch}.backup")), &BackupOptions::default()).await.unwrap();
        founder.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_from_before_a_recovery_is_of_the_same_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("before.backup");
    let orders = "founded_order".parse().unwrap();
    let node = filled(builder("n1@localhost", Some(dir.path()))).await;
    node.set_table_option(&orders, TableOption::TtlMs(Some(86_400_000))).await.unwrap();
    node.backup(&file, &BackupOptions::default()).await.unwrap();

    let node = recovered(node, dir.path()).await;
    node.set_table_option(&orders, TableOption::TtlMs(None)).await.unwrap();
    node.drop_table(&orders).await.unwrap();
    let settings = RestoreSettings::from(RestoreOptions { tables: vec![orders], ..Default::default() });
    // Another cluster's backup would need a gap for its sequence.
    node.restore_with(&file, &settings).await.unwrap();
    assert_eq!(def_of(&node, "founded_order").options.ttl_ms, None);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_continue_after_a_recovery_and_warn_of_a_table_that_it_has_emptied() {
    let dir = tempfile::tempdir().unwrap();
    let mut schedule = each_second(&dir.path().join("backups"));
    schedule.keep = 1;
    let node = filled(builder("n1@localhost", Some(dir.path())).backups(schedule.clone())).await;
    until_backed_up(&node).await;

    let node = recovered(node, dir.path()).await;
    node.schedule_backups(schedule).unwrap();
    until_backed_up(&node).await;
    let warnings = node.status().await.unwrap().warnings.join("\n");
    says(warnings, &["table founded_route has become empty"]);
    node.shutdown().await;
}
