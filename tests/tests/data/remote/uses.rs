//! Remote tables beside failures, other record versions and restores.

use futures::future::join_all;
use tabularaft::remote::Client;
use tabularaft::{BackupOptions, ChangeKind, OnExisting, ReadError, Record as _, RestoreOptions, WriteError};
use tabularaft_tests::tables::{DiscWord, RamEvent, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use super::records::{NamedPlayer, Player, builder, served};

#[tokio::test(flavor = "multi_thread")]
async fn a_client_outlives_its_seed_and_each_node_reads_its_writes_and_misses_no_change() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let client = Client::connect([cluster[0].address()], None).await.unwrap().with_timeout(PATIENCE);
    let words = client.table::<DiscWord>().await.unwrap();
    let mut changes = words.changes().await.unwrap();
    for at in 0..3 {
        cluster.kill(at).await;
        for number in 0..10 {
            let word = DiscWord::new(format!("{at}-{number}"), number);
            while let Err(WriteError::Unknown { .. }) = words.insert_new(&word).await {}
            assert_eq!(words.get(&word.key).await.unwrap().as_ref(), Some(&word));
            assert_eq!(changes.next().await.unwrap().unwrap().new, Some(word));
        }
        cluster.restart(at).await;
        cluster[at].node().wait_for_tables(&[], PATIENCE).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_transactions_keep_a_limit_that_each_reads_through_an_index() {
    let (_node, client) = served().await;
    let client = client.with_timeout(PATIENCE);
    let players = client.table::<Player>().await.unwrap();
    let enter = async |id| {
        let entered = client.transaction(async |tx| {
            let players = tx.open(&players)?;
            Ok(players.by(Player::indexes().team).value(1).count().await? < 5
                && players.insert_if_absent(&Player { id, team: 1, score: 0 }).await?)
        });
        u64::from(entered.await.unwrap())
    };
    assert_eq!(join_all((0..16).map(enter)).await.iter().sum::<u64>(), 5);
    assert_eq!(players.count().await, Ok(5));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handle_keeps_unknown_fields_and_follows_a_restore() {
    let (node, client) = served().await;
    let players = client.table::<Player>().await.unwrap();
    let unused = client.table::<Player>().await.unwrap();
    let mut changes = players.changes().await.unwrap();
    node.create_table::<NamedPlayer>().await.unwrap();
    let named = node.table::<NamedPlayer>().unwrap();
    let ann = |score| NamedPlayer { id: 1, name: Some("ann".into()), team: 0, score };
    named.insert(&ann(0)).await.unwrap();
    players.insert(&Player { id: 1, team: 0, score: 1 }).await.unwrap();
    client
        .transaction(async |tx| tx.open(&unused)?.insert(&Player { id: 1, team: 0, score: 2 }).await)
        .await
        .unwrap();
    assert_eq!(named.get(1), Ok(Some(ann(2))));

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    node.backup(&file, &BackupOptions::default()).await.unwrap();
    players.clear().await.unwrap();
    node.restore(&file, &RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() })
        .await
        .unwrap();
    players.modify(1, |player| player.score += 1).await.unwrap();
    assert_eq!(named.get(1), Ok(Some(ann(3))));
    while changes.next().await.unwrap().unwrap().kind != ChangeKind::Dropped {}
    assert_eq!(changes.next().await, Ok(None));
    assert_eq!(changes.resync().await.unwrap().len(), 1);

    client.contract::<NamedPlayer>().await.unwrap();
    assert!(matches!(client.table::<Player>().await, Err(ReadError::Definition { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_holds_only_its_tables_and_reads_a_bag_elsewhere() {
    let (node, _) = served().await;
    let learner = builder("n2")
        .hold_only([RamWord::table_def().name])
        .join(node.listen_address().to_string())
        .start()
        .await
        .unwrap();
    assert!(learner.table::<Player>().unwrap().count().unwrap_err().to_string().contains("remote_table"));
    learner.create_table::<RamWord>().await.unwrap();
    learner.create_table::<RamEvent>().await.unwrap();
    eventually("it gives the later table up", PATIENCE, || {
        matches!(learner.table::<RamEvent>().unwrap().count(), Err(ReadError::NoCopy(_)))
    })
    .await;
    assert_eq!(learner.table::<RamWord>().unwrap().count(), Ok(0));
    let events = learner.remote_table::<RamEvent>().await.unwrap();
    events
        .insert_many(
            [("a", 1), ("a", 2), ("ab", 3)]
                .map(|(writer, number)| RamEvent { writer: writer.into(), number }),
        )
        .await
        .unwrap();
    assert_eq!(events.get_all("a").await.unwrap().len(), 2);
    assert_eq!(events.get("ab").await.unwrap().unwrap().number, 3);

    let waited = learner.wait_for_tables(&["ram_event"], std::time::Duration::ZERO).await.unwrap_err();
    assert!(waited.to_string().contains("no copy of table ram_event"), "{waited}");
    let dir = tempfile::tempdir().unwrap();
    let refused = learner.backup(&dir.path().join("backup"), &BackupOptions::default()).await.unwrap_err();
    assert!(refused.to_string().contains("no copy of table r"), "{refused}");
}
