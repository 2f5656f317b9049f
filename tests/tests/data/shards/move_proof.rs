//! The source of a move gives nothing up unless the target has the same records.

use std::time::{Duration, SystemTime};

use tabularaft_shards::ShardedTable;

use super::moving::{TwoShards, part, part_name};
use crate::records::support::record;
use crate::remote::errors::says;

record!(Item(table = "item", kind = "ordered-set", copy = "ram") { #[key] id: u64, text: String });

fn item(id: u64, text: &str) -> Item {
    Item { id, text: text.to_owned() }
}

async fn with_items(two: &TwoShards, count: u64, text: &str) -> ShardedTable<Item> {
    two.shards.create_table::<Item>(&["id"]).await.unwrap();
    let items = two.shards.table::<Item>().await.unwrap().linearizable();
    items.bulk_insert((0..count).map(|id| item(id, text))).await.unwrap();
    items
}

#[tokio::test]
async fn a_copy_with_a_missing_a_changed_or_a_surplus_record_gets_no_slot() {
    let two = TwoShards::start().await;
    let items = with_items(&two, 50, "right").await;
    let copy = part::<Item>(&two.b);
    two.ask_for_all_slots("b").await.unwrap();

    for (id, damaged) in [(7, None), (7, Some("wrong")), (50, Some("right"))] {
        let attempt = two.attempt_until(|| copy.count() == Ok(50)).await;
        match damaged {
            Some(text) => drop(copy.insert(&item(id, text)).await.unwrap()),
            None => drop(copy.delete(id).await.unwrap()),
        }
        says(attempt.await, "the copy of table item in shard b differs");
        assert_eq!((two.slots().await, copy.count()), (vec![1_024, 0], Ok(0)));
    }

    two.finish_moves().await;
    assert_eq!(two.slots().await, [0, 1_024]);
    assert_eq!(items.query().records().await, Ok((0..50).map(|id| item(id, "right")).collect()));
}

#[tokio::test]
async fn a_target_whose_part_is_dropped_after_the_proof_gets_no_slot() {
    let two = TwoShards::start().await;
    let items = with_items(&two, 50, "kept").await;
    two.ask_for_all_slots("b").await.unwrap();

    let attempt = two.attempt_until(|| two.has_a_sealed()).await;
    two.b.drop_table(&part_name::<Item>()).await.unwrap();
    attempt.await.unwrap_err();
    assert_eq!((two.slots().await, items.count().await), (vec![1_024, 0], Ok(50)));

    two.finish_moves().await;
    assert_eq!(part::<Item>(&two.b).count(), Ok(50));
}

#[tokio::test]
async fn what_the_target_had_of_the_slots_does_not_come_to_life() {
    let two = TwoShards::start().await;
    let items = with_items(&two, 5, "new").await;
    part::<Item>(&two.b).insert_many((0..2_500).map(|id| item(id, "old"))).await.unwrap();

    two.ask_for_all_slots("b").await.unwrap();
    two.shards.interfere().await.unwrap();
    assert_eq!(two.slots().await, [0, 1_024]);
    assert_eq!(items.query().records().await, Ok((0..5).map(|id| item(id, "new")).collect()));
}

#[tokio::test]
async fn a_bag_whose_key_spans_pages_moves_whole_during_its_rewrite() {
    record!(Tagged(table = "tagged", kind = "bag", copy = "ram") { #[key] tag: u64, item: u64 });
    record!(Ranked(table = "tagged", kind = "bag", copy = "ram", version = 2) { #[key] tag: u64, item: u64, rank: Option<u8> });
    const COUNT: u64 = 7_000;
    let two = TwoShards::start().await;
    two.shards.create_table::<Tagged>(&["tag"]).await.unwrap();
    let tagged = two.shards.table::<Tagged>().await.unwrap();
    tagged.bulk_insert((0..COUNT).map(|item| Tagged { tag: 1, item })).await.unwrap();

    two.shards.create_table::<Ranked>(&["tag"]).await.unwrap();
    two.ask_for_all_slots("b").await.unwrap();
    two.finish_moves().await;

    let moved = part::<Ranked>(&two.b).get_all(1).unwrap();
    let mut moved: Vec<_> = moved.into_iter().map(|it| it.item).collect();
    moved.sort_unstable();
    assert_eq!(moved, Vec::from_iter(0..COUNT));
    assert_eq!(two.shards.verify().await.unwrap(), [""; 0]);
}

#[tokio::test]
async fn a_record_that_expires_at_the_target_first_is_no_difference_and_a_lasting_one_is() {
    record!(Pass(table = "pass", kind = "ordered-set", copy = "ram") { #[key] id: u64, #[expires] ends: Option<SystemTime> });
    let two = TwoShards::start().await;
    two.shards.create_table::<Pass>(&["id"]).await.unwrap();
    let passes = two.shards.table::<Pass>().await.unwrap();
    let copy = part::<Pass>(&two.b);
    let ending_in = |id, seconds| Pass { id, ends: Some(SystemTime::now() + Duration::from_secs(seconds)) };
    passes.insert_many([Pass { id: 0, ends: None }, ending_in(1, 3_600)]).await.unwrap();
    two.ask_for_all_slots("b").await.unwrap();

    for lasting in [0, 1] {
        let attempt = two.attempt_until(|| copy.count() == Ok(2)).await;
        copy.delete(lasting).await.unwrap();
        says(attempt.await, "differs");
    }

    passes.insert(&ending_in(2, 55)).await.unwrap();
    let attempt = two.attempt_until(|| copy.count() == Ok(3)).await;
    copy.delete(2).await.unwrap();
    attempt.await.unwrap();
    assert_eq!(two.slots().await, [0, 1_024]);
}

#[tokio::test]
async fn a_mover_that_dies_in_the_second_step_keeps_the_first() {
    let two = TwoShards::start().await;
    // Enough for two steps.
    let items = with_items(&two, 200, &"x".repeat(180_000)).await;
    let copy = part::<Item>(&two.b);
    two.ask_for_all_slots("b").await.unwrap();

    two.shards.interfere().await.unwrap();
    assert_eq!(two.slots().await, [512, 512]);
    let first_step = copy.count().unwrap();
    drop(two.attempt_until(|| copy.count().unwrap() > first_step).await);

    two.shards.cancel().await.unwrap();
    two.finish_moves().await;
    assert_eq!(copy.count(), Ok(first_step));
    assert_eq!((two.slots().await, items.count().await), (vec![512, 512], Ok(200)));
}
