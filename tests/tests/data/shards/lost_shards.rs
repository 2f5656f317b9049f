//! Shards that are restored, recovered or given up.

use std::collections::BTreeSet;
use std::time::Duration;

use tabularaft::BackupReader;
use tabularaft_tests::{PATIENCE, retry};

use super::fleet::{
    Catalog, Holding, ITEMS, Item, Line, Move, back_up, change, check_rounds, clusters, create, fill,
    holding, ids_in, items, move_slots, open, options, reconcile, recover, restart, restored, seeds,
    start_mover,
};
use crate::remote::errors::says;

const SHORT: Duration = Duration::from_millis(500);

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_shard_gives_up_the_slots_that_have_moved_and_exports_their_records() {
    let dir = tempfile::tempdir().unwrap();
    let [home, mut a, b] = clusters().await;
    let shards = create(&home, &[("a", &a)]).await;
    shards.add("b", seeds(&b)).await.unwrap();
    let backup = back_up(&a, dir.path(), "a").await;
    shards.create_table::<Line>(&["order"]).await.unwrap();
    start_mover(&home);
    move_slots(&shards, 512..1_024, "b").await;
    fill(&shards, 2).await;

    let again = restored(&backup).await;
    says(shards.set_seeds("a", seeds(&again)).await, "still answers");
    a.kill(0).await;
    shards.set_seeds("a", seeds(&again)).await.unwrap();
    let items = items(&open(&home).await).await;
    let moved = ids_in(&items, 512..1_024);
    assert_eq!(items.get(moved[0]).await.unwrap().unwrap().round, 2);
    says(shards.rebalance().await, "shards reconcile");

    let report = reconcile(&shards, &options(dir.path(), &[])).await;
    assert_eq!((report.unreconciled.len(), report.withheld.len(), report.unheld.len()), (0, 0, 0));
    let mut export = BackupReader::open(report.exports.keys().next().unwrap()).unwrap();
    assert_eq!(export.verify().unwrap().records, moved.len() as u64);
    check_rounds(&shards, |slot| Some(if slot < 512 { 1 } else { 2 })).await;
    assert_eq!(shards.table::<Line>().await.unwrap().count().await, Ok(0), "it is newer than the backup");

    move_slots(&shards, 0..1_024, "a").await;
    check_rounds(&shards, |slot| Some(if slot < 512 { 1 } else { 2 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_two_shards_lost_the_restored_one_serves_only_the_slots_that_it_had_in_the_end() {
    let dir = tempfile::tempdir().unwrap();
    let [home, mut a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    let of_a = back_up(&a, dir.path(), "a").await;
    start_mover(&home);
    move_slots(&shards, 0..100, "b").await;
    fill(&shards, 2).await;
    let of_b = back_up(&b, dir.path(), "b").await;
    a.kill(0).await;
    b.kill(0).await;

    let a = restored(&of_a).await;
    let report = reconcile(&shards, &options(dir.path(), &[("a", &a)])).await;
    assert_eq!((report.withheld.len(), report.unheld.len(), report.exports.len()), (0, 0, 1));
    let items = items(&open(&home).await).await;
    assert_eq!(items.get(ids_in(&items, 100..512)[0]).await.unwrap().unwrap().round, 1);
    items.with_timeout(SHORT).get(ids_in(&items, 0..100)[0]).await.unwrap_err();

    let b = restored(&of_b).await;
    let report = reconcile(&shards, &options(dir.path(), &[("b", &b)])).await;
    assert_eq!((report.unreconciled.len(), report.exports.len()), (0, 0));
    check_rounds(&shards, |slot| Some(if (100..512).contains(&slot) { 1 } else { 2 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_shard_serves_no_client_until_it_is_reconciled() {
    let dir = tempfile::tempdir().unwrap();
    let [home, a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    let running = items(&shards).await;
    let item = Item { id: ids_in(&running, 512..1_024)[0], round: 9 };
    running.get(item.id).await.unwrap();
    recover(&mut b).await;

    for _ in 0..3 {
        running.with_timeout(SHORT).insert(&item).await.unwrap_err();
    }
    says(items(&open(&home).await).await.get(item.id).await, "shards reconcile");
    assert!(reconcile(&shards, &options(dir.path(), &[])).await.unreconciled.is_empty());
    check_rounds(&shards, |_| Some(1)).await;
    running.insert(&item).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_is_lost_after_the_seal_is_given_up_and_the_source_serves_again() {
    let dir = tempfile::tempdir().unwrap();
    let [home, a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a)]).await;
    shards.add("b", seeds(&b)).await.unwrap();
    let attempt = Move { from: "a".into(), to: "b".into(), slots: (0..512).collect() };
    change(&home, |catalog: &mut Catalog| {
        catalog.epoch += 1;
        catalog.attempt = Some(attempt.clone());
        catalog.moves = vec![attempt.clone()];
    })
    .await;
    change(&a, |holding: &mut Holding| holding.sealed = attempt.slots.clone()).await;

    let mut give_up = options(dir.path(), &[]);
    give_up.give_up.insert("b".into());
    says(shards.reconcile(&give_up).await, "still answers");
    b.kill(0).await;
    assert_eq!(reconcile(&shards, &options(dir.path(), &[])).await.withheld, attempt.slots);
    let report = reconcile(&shards, &give_up).await;
    assert_eq!((report.unreconciled.len(), report.unheld.len(), report.exports.len()), (0, 0, 0));
    assert!(report.notes.iter().any(|note| note.contains("serves 512 slots (0-511) again")), "{report:?}");
    check_rounds(&shards, |_| Some(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_was_given_up_serves_nothing_when_it_returns_and_is_adopted_with_the_unassigned_slots() {
    let dir = tempfile::tempdir().unwrap();
    let [home, a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    let idle = items(&open(&home).await).await;
    assert_eq!(idle.count().await, Ok(ITEMS));
    b.stop(0).await;

    let mut give_up = options(dir.path(), &[]);
    give_up.give_up.insert("b".into());
    assert_eq!(reconcile(&shards, &give_up).await.unheld, Vec::from_iter(512..1_024));
    let assigned = ids_in(&idle, 512..768);
    says(items(&shards).await.get(assigned[0]).await, "shards assign");
    says(shards.move_slots(&[512], "a").await, "no shard holds slot 512");
    says(shards.assign(&[1_024], "a").await, "no slot 1024");
    shards.assign(&Vec::from_iter(512..768), "a").await.unwrap();
    assert_eq!(shards.unheld_slots().await.unwrap(), Vec::from_iter(768..1_024));

    restart(&mut b).await;
    start_mover(&home);
    retry("the home seals the shard", PATIENCE, || async {
        if holding(&b).await.sealed.len() == 512 { Ok(()) } else { Err("it serves") }
    })
    .await;
    idle.bulk_insert(assigned.iter().map(|id| Item { id: *id, round: 2 })).await.unwrap();

    let adopt = || shards.add_or_adopt("b", seeds(&b), Some(dir.path().to_owned()));
    let report = retry("the shard is adopted", PATIENCE, adopt).await.unwrap();
    assert_eq!(Vec::from_iter(report.exports.into_values()), [assigned.len() as u64]);
    check_rounds(&shards, |slot| Some(if (512..768).contains(&slot) { 2 } else { 1 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_seeds_follow_the_voters_and_a_machine_of_another_cluster_is_not_asked() {
    let [home, a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    for name in ["second@localhost", "third@localhost"] {
        let at = b.add(name);
        b.start_joining(at, 0).await.unwrap();
    }
    start_mover(&home);
    let has_seeds = async |wanted: Vec<String>| {
        let mut seeds = shards.status().await.map_err(|error| error.to_string())?.shards.remove(1).seeds;
        seeds.sort();
        if seeds == wanted { Ok(()) } else { Err(format!("{seeds:?}")) }
    };
    let sorted =
        |nodes: &[usize]| Vec::from_iter(BTreeSet::from_iter(nodes.iter().map(|at| b[*at].address())));
    retry("all voters are seeds", PATIENCE, || has_seeds(sorted(&[0, 1, 2]))).await;

    b[0].run(|node| async move { node.leave().await }).await.unwrap();
    let admin =
        retry("the shard answers", PATIENCE, || async { open(&home).await.admin_of("b").await }).await;
    assert_ne!(admin.address(), b[0].address());
    retry("the former voter is no seed", PATIENCE, || has_seeds(sorted(&[1, 2]))).await;
    check_rounds(&open(&home).await, |_| Some(1)).await;
}
