//! The commands for tables, on a cluster that has system tables.

use tabularaft::Record;
use tabularaft_tests::tables::RamWord;
use tabularaft_tests::{PATIENCE, TestCluster};

use crate::service_commands::operator::Operator;

#[tokio::test(flavor = "multi_thread")]
async fn a_system_table_can_be_read_and_watched_but_not_changed() {
    let cluster = TestCluster::start(2).await;
    let (node, operator) = (cluster[0].node(), Operator(cluster[0].node()));
    let before = operator.json("locks list").await;
    let guard = node.lock("billing").acquire(PATIENCE).await.unwrap();
    node.offer("db".into()).await.unwrap().keep();
    cluster.wait_equal_copies().await;
    operator.prints("scan tabularaft_service --prefix d", &[r#""name":"db""#]).await;
    for read in ["scan tabularaft_lock", "get tabularaft_lock billing", "dump tabularaft_lock"] {
        operator.prints(read, &[r#""name":"billing""#]).await;
    }
    assert_eq!(operator.watch("watch tabularaft_lock", &before["position"], 1).await[0]["key"], "billing");
    for change in [
        "put T {}",
        "delete T billing",
        "load T -",
        "table clear T --yes",
        "table drop T --yes",
        "table rename T mine",
        "table set T --read-only off",
        "table set T --copy ram --yes",
        "table transform T --add note:string?",
        "index add T token",
        "copy-table T --to n2@localhost --copy disc-only",
        "move-copy T --from n1@localhost --to n2@localhost",
        "del-copy T --on n2@localhost --yes",
    ] {
        operator.refused(&change.replace('T', "tabularaft_lock"), "can only be read").await;
    }
    assert!(guard.is_held());
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_and_dumps_leave_system_tables_out_and_restores_leave_them_alone() {
    let cluster = TestCluster::start(2).await;
    cluster.create::<RamWord>().await;
    let (node, operator) = (cluster[0].node(), Operator(cluster[0].node()));
    node.table::<RamWord>().unwrap().insert(&RamWord::new("k", "w")).await.unwrap();
    let guard = node.lock("billing").acquire(PATIENCE).await.unwrap();
    node.offer("db".into()).await.unwrap().keep();
    let dir = tempfile::tempdir().unwrap();
    for line in ["backup b", "dump --all d", "restore b --replace", "load --all d --replace"] {
        let output = operator.command(line).current_dir(&dir).output().await.unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
    assert!(!std::fs::read_to_string(dir.path().join("d")).unwrap().contains("tabularaft_"));
    operator.prints(&format!("get {} k", RamWord::TABLE), &[r#""w""#]).await;
    operator.prints("verify --content", &[RamWord::TABLE, "tabularaft_lock", "tabularaft_service"]).await;
    assert!(guard.is_held() && node.resolve("db").unwrap().is_some());
}
