//! A shard that is restored from a backup with outdated tables or slots.

use tabularaft::schema::TableOption;
use tabularaft_shards::Shards;

use super::fleet::{
    Item, Line, back_up, check_rounds, client, clusters, create, fill, move_slots, open, options, reconcile,
    restored, seeds, start_mover,
};
use crate::remote::errors::says;

async fn listed_tables(shards: &Shards) -> Vec<String> {
    shards.status().await.unwrap().tables.into_keys().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tables_of_an_original_beat_those_of_a_restored_shard_also_in_a_repetition() {
    let dir = tempfile::tempdir().unwrap();
    let [mut lost, a, mut b, home] = clusters().await;
    let shards = create(&lost, &[("a", &a), ("b", &b)]).await;
    shards.create_table::<Line>(&["order"]).await.unwrap();
    shards.drop_table("item").await.unwrap();
    let backup = back_up(&b, dir.path(), "b").await;
    shards.create_table::<Item>(&["id"]).await.unwrap();
    fill(&shards, 2).await;
    shards.drop_table("line").await.unwrap();
    lost.kill(0).await;
    b.kill(0).await;

    let b = restored(&backup).await;
    let named = options(dir.path(), &[("a", &a), ("b", &b)]);
    for _ in 0..2 {
        Shards::rebuild(&client(&home).await, &named).await.unwrap();
        assert_eq!(listed_tables(&open(&home).await).await, ["item"]);
    }
    check_rounds(&open(&home).await, |slot| (slot < 512).then_some(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_table_is_listed_again_only_when_its_partition_key_is_stated() {
    let dir = tempfile::tempdir().unwrap();
    let [home, mut a] = clusters().await;
    let shards = create(&home, &[("a", &a)]).await;
    let backup = back_up(&a, dir.path(), "a").await;
    shards.drop_table("item").await.unwrap();
    a.kill(0).await;

    let a = restored(&backup).await;
    let mut named = options(dir.path(), &[("a", &a)]);
    for advice in ["table drop item.part", "--partition-key item="] {
        let notes = reconcile(&shards, &named).await.notes;
        assert!(matches!(&notes[..], [note] if note.contains(advice)), "{notes:?}");
        assert_eq!(listed_tables(&shards).await, [""; 0]);
    }

    named.partition_keys.insert("item".into(), vec!["id".into()]);
    reconcile(&shards, &named).await;
    check_rounds(&shards, |_| Some(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slots_that_went_to_a_lost_shard_are_not_served_from_an_old_backup_even_of_a_read_only_table() {
    let dir = tempfile::tempdir().unwrap();
    let [home, mut a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a)]).await;
    shards.add("b", seeds(&b)).await.unwrap();
    let backup = back_up(&a, dir.path(), "a").await;
    start_mover(&home);
    move_slots(&shards, 0..100, "b").await;
    a.kill(0).await;
    b.kill(0).await;

    let a = restored(&backup).await;
    let part = "item.part".parse().unwrap();
    let mut named = options(dir.path(), &[("a", &a)]);
    named.give_up.insert("b".into());
    a[0].node().set_table_option(&part, TableOption::ReadOnly(true)).await.unwrap();
    says(shards.reconcile(&named).await, "--read-only off` at that shard");

    a[0].node().set_table_option(&part, TableOption::ReadOnly(false)).await.unwrap();
    let report = reconcile(&shards, &named).await;
    assert_eq!((report.unheld, report.exports.len()), (Vec::from_iter(0..100), 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_is_reconciled_alone_gets_a_newer_table_once_the_other_shard_is_back() {
    let dir = tempfile::tempdir().unwrap();
    let [home, mut a, mut b] = clusters().await;
    let shards = create(&home, &[("a", &a), ("b", &b)]).await;
    let without_table = back_up(&a, dir.path(), "a").await;
    shards.create_table::<Line>(&["order"]).await.unwrap();
    let with_table = back_up(&b, dir.path(), "b").await;
    a.kill(0).await;
    b.kill(0).await;

    let a = restored(&without_table).await;
    assert_eq!(reconcile(&shards, &options(dir.path(), &[("a", &a)])).await.unreconciled, ["a"]);

    let b = restored(&with_table).await;
    reconcile(&shards, &options(dir.path(), &[("b", &b)])).await;
    assert_eq!(shards.verify().await.unwrap(), [""; 0]);
}
