//! The faults that the status, the metrics and `verify` show.

use tabularaft::Node;
use tabularaft::admin::monitoring::MetricValue;
use tabularaft::schema::TableOption;
use tabularaft_shards::{Shards, run_mover};
use tabularaft_tests::{PATIENCE, retry, wait_for};

use super::fleet::{Catalog, Holding, Line, back_up, change, clusters, create, open, restored, start_mover};
use super::{Room, start};

const HEALTHY: &str = "shards_watched=1 shard_unreachable{a}=0 shard_unreachable{b}=0";

/// The metrics of the shards. Those that are zero are left out, unless they show that a check has been made.
fn gauges(home: &Node) -> String {
    let mut shown = Vec::new();
    for family in home.metrics().families().into_iter().filter(|family| family.name.starts_with("shard")) {
        for series in family.series {
            let MetricValue::Gauge(value) = series.value else { panic!("{series:?}") };
            let labels: String = series.labels.iter().map(|(_, shard)| format!("{{{shard}}}")).collect();
            if value > 0.0 || ["shards_watched", "shard_unreachable"].contains(&family.name) {
                shown.push(format!("{}{labels}={value}", family.name));
            }
        }
    }
    shown.join(" ")
}

async fn await_gauges(home: &Node, expected: &str) {
    wait_for(expected, PATIENCE, || match gauges(home) {
        shown if shown == expected => Ok(()),
        shown => Err(shown),
    })
    .await;
}

/// Waits until the status has one fault for each of these texts, in that order.
async fn await_faults(shards: &Shards, expected: &[&str]) {
    retry("the status shows the faults", PATIENCE, || async {
        let faults = shards.status().await.map_err(|error| error.to_string())?.faults;
        let are_shown = faults.iter().zip(expected).all(|(fault, text)| fault.contains(text));
        if are_shown && faults.len() == expected.len() { Ok(()) } else { Err(format!("{faults:?}")) }
    })
    .await;
}

async fn change_holding(shard: &Node, change: impl FnMut(&mut Holding)) {
    shard.client().table::<Holding>().await.unwrap().modify(0, change).await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_unheld_and_doubled_slots_and_a_dead_shard_are_shown_until_the_watcher_ends() {
    let ([home, a, b], shards) = start().await;
    assert_eq!(gauges(&home), "shards_watched=0");
    assert_eq!(gauges(&a), "", "a shard is no home");
    let mover = tokio::spawn(run_mover(home.clone()));
    await_gauges(&home, HEALTHY).await;
    await_faults(&shards, &[]).await;

    change_holding(&a, |holding| {
        holding.sealed = vec![1];
        holding.epochs[10..12].fill(0);
    })
    .await;
    change_holding(&b, |holding| holding.epochs[20..23].fill(1)).await;
    let faults = [
        "1 slots (1) are sealed in shard a",
        "by no shard (10-11)",
        "by a and b (20-22)",
        "b lacks table shard_room",
        "b lacks table shard_seat",
    ];
    await_faults(&shards, &faults).await;
    let slots = "shard_sealed_slots{a}=1 shards_unheld_slots=2 shards_doubled_slots=3";
    await_gauges(&home, &format!("{HEALTHY} {slots}")).await;
    let verdict = shards.verify().await.unwrap().join("\n");
    assert!(faults[1..].iter().all(|fault| verdict.contains(fault)), "{verdict}");

    // The slots of a silent shard are not without a holder.
    change_holding(&b, |holding| holding.epochs.fill(0)).await;
    a.shutdown().await;
    await_gauges(&home, "shards_watched=1 shard_unreachable{a}=1 shard_unreachable{b}=0").await;

    mover.abort();
    mover.await.unwrap_err();
    assert_eq!(gauges(&home), "shards_watched=0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_is_stuck_without_a_mover_and_while_it_fails() {
    let ([home, a, _b], shards) = start().await;
    shards.table::<Room>().await.unwrap().insert(&Room { id: 1, swaps: 0 }).await.unwrap();
    shards.rebalance().await.unwrap();
    await_faults(&shards, &["from a to b is stuck: no mover runs"]).await;

    let part = "shard_room.part".parse().unwrap();
    a.set_table_option(&part, TableOption::ReadOnly(true)).await.unwrap();
    tokio::spawn(run_mover(home.clone()));
    await_faults(&shards, &["read-only"]).await;
    await_gauges(&home, &format!("{HEALTHY} shards_move_stuck=1")).await;

    a.set_table_option(&part, TableOption::ReadOnly(false)).await.unwrap();
    shards.moved().await.unwrap();
    await_faults(&shards, &[]).await;
    await_gauges(&home, HEALTHY).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_with_slots_that_lacks_a_table_is_a_fault() {
    let ([_home, a, _b], shards) = start().await;
    let part = "shard_room.part".parse().unwrap();
    a.drop_table(&part).await.unwrap();
    await_faults(&shards, &["shard a lacks table shard_room"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_home_does_not_look_healthy() {
    let dir = tempfile::tempdir().unwrap();
    let [home, a] = clusters().await;
    create(&home, &[("a", &a)]).await;
    let copy = restored(&back_up(&home, dir.path(), "home").await).await;
    start_mover(&copy);

    await_gauges(copy[0].node(), "shards_watched=1 shards_unreconciled=1").await;
    await_faults(&open(&copy).await, &["shards reconcile"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_finds_the_records_of_a_table_that_the_home_has_forgotten() {
    let [home, a] = clusters().await;
    let shards = create(&home, &[("a", &a)]).await;
    shards.create_table::<Line>(&["order"]).await.unwrap();
    change(&home, |catalog: &mut Catalog| catalog.tables.clear()).await;

    let faults = shards.verify().await.unwrap();
    assert!(
        matches!(&faults[..], [fault] if fault.contains("200 records of table item, which")),
        "{faults:?}"
    );
}
