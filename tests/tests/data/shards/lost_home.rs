//! A home that is restored, recovered or rebuilt.

use tabularaft_shards::Shards;
use tabularaft_tests::{PATIENCE, TestCluster, retry};

use super::fleet::{
    Catalog, Holding, Item, Line, OldCatalog, back_up, change, check_rounds, client, clusters, create, fill,
    holding, items, move_slots, open, options, reconcile, recover, restart, restored, seeds, start_mover,
};
use crate::remote::errors::says;

async fn fill_lines(shards: &Shards) {
    shards.create_table::<Line>(&["order"]).await.unwrap();
    let lines = (0..100).map(|number| Line { order: number / 2, number });
    shards.table::<Line>().await.unwrap().bulk_insert(lines).await.unwrap();
}

async fn count_lines(shards: &Shards) -> u64 {
    shards.table::<Line>().await.unwrap().linearizable().count().await.unwrap()
}

async fn drop_table(cluster: &TestCluster, table: &str) {
    cluster[0].node().drop_table(&table.parse().unwrap()).await.unwrap();
}

/// Leaves what release 0.1.2 would have stored.
async fn downgrade(home: &TestCluster, shards: &[&TestCluster]) {
    let client = client(home).await;
    let catalog = client.table::<Catalog>().await.unwrap().get(0).await.unwrap().unwrap();
    let catalog: OldCatalog = serde_json::from_value(serde_json::to_value(catalog).unwrap()).unwrap();
    drop_table(home, "shards.catalog").await;
    client.create_table::<OldCatalog>().await.unwrap();
    client.table::<OldCatalog>().await.unwrap().insert(&catalog).await.unwrap();
    for shard in shards {
        drop_table(shard, "shards.directory").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_changes_nothing_in_the_live_shards() {
    let dir = tempfile::tempdir().unwrap();
    let [home, a, b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    shards.drain("a").await.unwrap();
    let drill = restored(&back_up(&home, dir.path(), "home").await).await;
    let copy_of_a = restored(&back_up(&a, dir.path(), "a").await).await;
    let copy_of_b = restored(&back_up(&b, dir.path(), "b").await).await;
    shards.cancel().await.unwrap();
    let before = [holding(&a).await, holding(&b).await];

    start_mover(&drill);
    let copies = open(&drill).await;
    says(copies.table::<Item>().await, "shards reconcile");
    says(copies.drop_table("item").await, "shards reconcile");
    says(copies.reconcile(&options(dir.path(), &[])).await, "still runs");
    says(copies.set_seeds("a", seeds(&copy_of_a)).await, "still runs");

    reconcile(&copies, &options(dir.path(), &[("a", &copy_of_a), ("b", &copy_of_b)])).await;
    assert_eq!(copies.status().await.unwrap().moves, []);
    fill(&copies, 2).await;
    move_slots(&copies, 0..10, "b").await;
    check_rounds(&copies, |_| Some(2)).await;

    says(shards.set_seeds("b", seeds(&copy_of_b)).await, "another home");
    assert!([holding(&a).await, holding(&b).await] == before);
    check_rounds(&shards, |_| Some(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_home_relearns_shards_and_tables_and_the_former_home_moves_nothing_any_more() {
    let dir = tempfile::tempdir().unwrap();
    let [mut former, a, b] = clusters().await;
    let shards = create(&former, &[("a", &a)]).await;
    let backup = back_up(&former, dir.path(), "home").await;
    shards.add("b", seeds(&b)).await.unwrap();
    fill_lines(&shards).await;
    start_mover(&former);
    move_slots(&shards, 0..512, "b").await;
    let running = items(&shards).await;
    former.stop(0).await;

    let home = restored(&backup).await;
    let shards = open(&home).await;
    let report = reconcile(&shards, &options(dir.path(), &[])).await;
    assert_eq!((report.unreconciled.len(), report.unheld.len(), report.exports.len()), (0, 0, 0));
    start_mover(&home);
    move_slots(&shards, 0..1_024, "b").await;
    assert_eq!(count_lines(&shards).await, 100);
    check_rounds(&shards, |_| Some(1)).await;
    running.insert(&Item { id: 0, round: 1 }).await.unwrap();

    restart(&mut former).await;
    let superseded = open(&former).await;
    says(superseded.rebalance().await, "another home");
    says(superseded.reconcile(&options(dir.path(), &[])).await, "still runs");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_home_that_is_a_shard_settles_the_move_whose_end_it_has_lost() {
    let dir = tempfile::tempdir().unwrap();
    let [mut home, b] = clusters().await;
    let shards = create(&home, &[("a", &home)]).await;
    shards.add("b", seeds(&b)).await.unwrap();
    let before_move = holding(&home).await;
    start_mover(&home);
    move_slots(&shards, 0..512, "b").await;
    fill(&shards, 2).await;
    // The survivor has neither the seal nor the end of the move.
    change(&home, |holding: &mut Holding| *holding = before_move.clone()).await;
    recover(&mut home).await;

    let shards = open(&home).await;
    says(shards.table::<Item>().await, "shards reconcile");
    assert!(reconcile(&shards, &options(dir.path(), &[])).await.unreconciled.is_empty());
    check_rounds(&shards, |_| Some(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_shard_is_enough_to_rebuild_the_home() {
    let dir = tempfile::tempdir().unwrap();
    let [mut lost, a, b, home] = clusters().await;
    fill_lines(&create(&lost, &[("a", &a), ("b", &b)]).await).await;
    let named = options(dir.path(), &[("b", &b)]);
    says(Shards::rebuild(&client(&home).await, &named).await, "still runs");
    says(Shards::open(&client(&home).await).await, "home of no shards");
    lost.kill(0).await;

    says(Shards::rebuild(&client(&home).await, &options(dir.path(), &[("a", &b)])).await, "is the shard b");
    for _ in 0..2 {
        assert!(Shards::rebuild(&client(&home).await, &named).await.unwrap().unreconciled.is_empty());
    }
    let shards = open(&home).await;
    assert_eq!(count_lines(&shards).await, 100);
    check_rounds(&shards, |_| Some(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_of_the_former_release_tell_their_partition_keys_by_their_records() {
    let dir = tempfile::tempdir().unwrap();
    let [lost, a, b, home] = clusters().await;
    let shards = create(&lost, &[("a", &a), ("b", &b)]).await;
    shards.create_table::<Line>(&["order"]).await.unwrap();
    downgrade(&lost, &[&a, &b]).await;
    let client = client(&home).await;
    let mut named = options(dir.path(), &[("a", &a), ("b", &b)]);
    says(Shards::rebuild(&client, &named).await, "--partition-key line=order");

    fill_lines(&open(&lost).await).await;
    named.partition_keys.insert("line".into(), vec!["order".into(), "number".into()]);
    says(Shards::rebuild(&client, &named).await, "they fit the partition key order");
    named.partition_keys.clear();
    assert!(Shards::rebuild(&client, &named).await.unwrap().exports.is_empty());
    let shards = open(&home).await;
    assert_eq!(Vec::from_iter(shards.status().await.unwrap().tables.into_values()), [1, 1]);
    assert_eq!(count_lines(&shards).await, 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_no_backup_lists_keeps_its_slots_when_it_is_added_last() {
    let dir = tempfile::tempdir().unwrap();
    let [mut lost, b] = clusters().await;
    let shards = create(&lost, &[("a", &lost)]).await;
    let backup = back_up(&lost, dir.path(), "home").await;
    shards.add("b", seeds(&b)).await.unwrap();
    start_mover(&lost);
    move_slots(&shards, 0..512, "b").await;
    fill(&shards, 2).await;
    lost.kill(0).await;

    let home = restored(&backup).await;
    let shards = open(&home).await;
    reconcile(&shards, &options(dir.path(), &[])).await;
    shards.add_or_adopt("b", seeds(&b), Some(dir.path().to_owned())).await.unwrap().unwrap();
    check_rounds(&shards, |slot| Some(if slot < 512 { 2 } else { 1 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_catalog_without_a_home_keeps_serving_and_a_drill_of_its_backup_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let [mut home, mut a] = clusters().await;
    create(&home, &[("a", &a)]).await;
    downgrade(&home, &[&a]).await;
    let backup = back_up(&home, dir.path(), "home").await;
    let drill = restored(&backup).await;
    says(open(&drill).await.table::<Item>().await, "shards reconcile");

    recover(&mut a).await;
    check_rounds(&open(&home).await, |_| Some(1)).await;

    start_mover(&home);
    let directory = "shards.directory".parse().unwrap();
    retry("the home writes the directory", PATIENCE, || async {
        client(&a).await.admin().await.unwrap().table(&directory).await
    })
    .await;
    change(&home, |catalog: &mut Catalog| catalog.epoch += 1).await;
    check_rounds(&open(&home).await, |_| Some(1)).await;
    recover(&mut home).await;
    says(open(&home).await.table::<Item>().await, "shards reconcile");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_from_an_abandoned_history_takes_no_slot_from_a_shard_that_serves_it() {
    let dir = tempfile::tempdir().unwrap();
    let [mut home, b] = clusters().await;
    create(&home, &[("a", &home), ("b", &b)]).await;
    let monday = [back_up(&home, dir.path(), "home").await, back_up(&b, dir.path(), "b").await];
    recover(&mut home).await;
    let shards = open(&home).await;
    reconcile(&shards, &options(dir.path(), &[])).await;
    start_mover(&home);
    move_slots(&shards, 0..256, "b").await;
    let abandoned = restored(&back_up(&b, dir.path(), "tuesday").await).await;

    let home = restored(&monday[0]).await;
    let mut b = restored(&monday[1]).await;
    let shards = open(&home).await;
    reconcile(&shards, &options(dir.path(), &[("b", &b)])).await;
    fill(&shards, 2).await;
    b.kill(0).await;
    reconcile(&shards, &options(dir.path(), &[("b", &abandoned)])).await;
    check_rounds(&shards, |slot| Some(if slot < 512 { 2 } else { 1 })).await;
}

/// The home's backup has missed these takeovers, and the home has already taken over when it hears of them.
async fn a_late_shard_is_reconciled_after(takeovers: usize) {
    let dir = tempfile::tempdir().unwrap();
    let [mut lost, mut b, rebuilt] = clusters().await;
    create(&lost, &[("a", &lost), ("b", &b)]).await;
    let monday = back_up(&lost, dir.path(), "home").await;
    for _ in 0..takeovers {
        recover(&mut lost).await;
        reconcile(&open(&lost).await, &options(dir.path(), &[])).await;
    }
    let shards = open(&lost).await;
    start_mover(&lost);
    move_slots(&shards, 0..256, "b").await;
    fill(&shards, 2).await;
    let b_again = restored(&back_up(&b, dir.path(), "friday").await).await;
    lost.kill(0).await;
    b.kill(0).await;

    let home = restored(&monday).await;
    let shards = open(&home).await;
    assert_eq!(reconcile(&shards, &options(dir.path(), &[])).await.withheld.len(), 512);
    assert!(reconcile(&shards, &options(dir.path(), &[("b", &b_again)])).await.unreconciled.is_empty());
    let round = |slot| Some(if (256..512).contains(&slot) { 1 } else { 2 });
    check_rounds(&shards, round).await;

    // The late shard has the list of this home, so that shard alone leads to all shards.
    drop_table(&home, "shards.catalog").await;
    let report = Shards::rebuild(&client(&rebuilt).await, &options(dir.path(), &[("b", &b_again)])).await;
    assert_eq!(report.unwrap().unreconciled, [""; 0]);
    check_rounds(&open(&rebuilt).await, round).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_home_takes_a_late_shard_that_has_seen_as_many_takeovers() {
    a_late_shard_is_reconciled_after(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_home_takes_a_late_shard_that_has_seen_more_takeovers() {
    a_late_shard_is_reconciled_after(2).await;
}

/// Shard b is silent at the takeover, and shard c is newer than the home's backup. The empty shard d may be lost too.
async fn a_late_shard_tells_of_a_newer_shard(is_d_given_up: bool) {
    let dir = tempfile::tempdir().unwrap();
    let [mut lost, mut b, mut c, mut d] = clusters().await;
    let shards = create(&lost, &[("a", &lost), ("b", &b)]).await;
    if is_d_given_up {
        shards.add("d", seeds(&d)).await.unwrap();
    }
    let monday = back_up(&lost, dir.path(), "home").await;
    shards.add("c", seeds(&c)).await.unwrap();
    start_mover(&lost);
    move_slots(&shards, 0..256, "c").await;
    fill(&shards, 2).await;
    lost.kill(0).await;
    b.stop(0).await;
    c.stop(0).await;
    d.kill(0).await;

    let home = restored(&monday).await;
    let shards = open(&home).await;
    reconcile(&shards, &options(dir.path(), &[])).await;
    if is_d_given_up {
        let mut give_up = options(dir.path(), &[]);
        give_up.give_up.insert("d".into());
        reconcile(&shards, &give_up).await;
    }

    restart(&mut b).await;
    let report = reconcile(&shards, &options(dir.path(), &[("b", &b)])).await;
    assert!(report.silent.contains_key("c") && report.withheld.contains(&0), "{report:?}");

    restart(&mut c).await;
    assert_eq!(reconcile(&shards, &options(dir.path(), &[("c", &c)])).await.unreconciled, [""; 0]);
    check_rounds(&shards, |slot| Some(if (256..512).contains(&slot) { 1 } else { 2 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_shard_tells_a_restored_home_of_a_newer_shard() {
    a_late_shard_tells_of_a_newer_shard(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_shard_tells_of_a_newer_shard_after_another_shard_was_given_up() {
    a_late_shard_tells_of_a_newer_shard(true).await;
}
