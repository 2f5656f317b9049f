//! Reads, writes and moves of sharded tables, and what is refused.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::schema::TableOption;
use tabularaft_shards::{Event, Shards, Version, run_mover};
use tabularaft_tests::tables::RamWord;

use super::{Room, Seat, seeds, start};
use crate::remote::errors::says;
use crate::transactions::taken_keys::refusal;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shard_seat", copy = "ram", version = 2, index(name = "guest", unique, fields(room, guest)))]
struct NotedSeat {
    #[key]
    room: u64,
    #[key]
    number: u64,
    note: Option<String>,
    guest: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "shard_presence", copy = "ram", owned)]
struct Presence {
    #[key]
    id: u64,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_keeps_unknown_fields_and_unique_values_that_are_swapped_between_its_pages() {
    let (nodes, shards) = start().await;
    let seats = shards.table::<Seat>().await.unwrap();
    let rooms = shards.table::<Room>().await.unwrap();
    shards.create_table::<NotedSeat>(&["room"]).await.unwrap();
    let noted = shards.table::<NotedSeat>().await.unwrap();
    let loader = noted.clone();
    let all =
        (0..4_500).map(|number| NotedSeat { room: 1, number, note: Some("kept".into()), guest: number });
    tokio::spawn(async move { loader.insert_many(all).await }).await.unwrap().unwrap();
    tokio::spawn(run_mover(nodes[0].clone()));
    shards.drain("a").await.unwrap();
    let mut swaps = 0;
    while !shards.status().await.unwrap().moves.is_empty() {
        let room = rooms.partition_of(1);
        let swapped = rooms.transaction(&room, async |tx| {
            let seats = tx.open(&seats).await?;
            for seat in seats.get_many([(1, 0), (1, 4_499)]).await?.into_iter().flatten() {
                seats.insert(&Seat { number: 4_499 - seat.number, ..seat }).await?;
            }
            tx.open(&rooms)
                .await?
                .update(1, Room::fields().swaps.plus(1), Some(&Room { id: 1, swaps: 0 }))
                .await
        });
        swapped.await.unwrap();
        swaps += 1;
    }
    assert_eq!(shards.epoch().await.unwrap(), 2, "one attempt");
    assert_eq!(rooms.get(1).await.unwrap().unwrap().swaps, swaps);
    assert_eq!(
        seats.by(Seat::indexes().guest).first_of((1, 0)).await.unwrap().unwrap().number,
        swaps % 2 * 4_499
    );
    assert_eq!(noted.query().filter(NotedSeat::fields().note.eq("kept")).count().await, Ok(4_500));
    assert_eq!(shards.verify().await.unwrap(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_and_subscriptions_notice_their_own_moves_and_a_dead_shard_fails_only_its_keys() {
    let (nodes, shards) = start().await;
    tokio::spawn(run_mover(nodes[0].clone()));
    let seats = shards.table::<Seat>().await.unwrap();
    let [moved, kept] = [1, 2].map(|room| Seat { room, number: 0, guest: 0 });
    let [first, second] = [1, 2].map(|room| seats.partition((room,)).unwrap());
    let versions =
        [seats.compare_and_swap(Version::ABSENT, &moved).await.unwrap(), seats.insert(&kept).await.unwrap()];
    let (_, mut of_moved) = seats.subscribe(&first).await.unwrap();
    let (_, mut of_kept) = seats.subscribe(&second).await.unwrap();
    shards.move_slots(&[first.slot()], "b").await.unwrap();
    shards.moved().await.unwrap();

    seats.compare_and_swap(versions[0], &moved).await.unwrap_err();
    assert!(seats.get_versioned((1, 0)).await.unwrap().unwrap().1 > versions[0]);
    seats.compare_and_swap(versions[1], &kept).await.unwrap();
    assert_eq!(of_moved.next().await, Ok(Some(Event::Restarted(vec![moved.clone()]))));
    assert!(matches!(of_kept.next().await, Ok(Some(Event::Changed(_)))));
    assert_eq!(seats.query().reverse().records().await, Ok(vec![kept.clone(), moved.clone()]));
    assert_eq!(
        seats.get_many([(1, 0), (3, 0), (2, 0)]).await,
        Ok(vec![Some(moved), None, Some(kept.clone())])
    );

    for dead in [0, 2] {
        nodes[dead].shutdown().await;
    }
    seats.insert(&kept).await.unwrap();
    assert_eq!(seats.under((2,)).count().await, Ok(1));
    let impatient = seats.with_timeout(Duration::from_millis(200));
    assert!(impatient.get((1, 0)).await.unwrap_err().is_retryable());
    impatient.query().records().await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_shards_cannot_do_is_refused_with_its_reason() {
    let (nodes, shards) = start().await;
    says(shards.create_table::<Seat>(&["number"]).await, "first fields");
    says(shards.create_table::<Seat>(&["room", "number"]).await, "unique index guest");
    says(shards.create_table::<Presence>(&["id"]).await, "owned");
    says(shards.table::<RamWord>().await, "no sharded table");
    says(shards.add("c", seeds(&nodes[1])).await, "is the shard a");
    says(Shards::create(&nodes[2].client(), [("a", seeds(&nodes[1]))]).await, "of the home cluster");
    says(Shards::open(&nodes[1].client()).await, "this cluster is shard a");
    says(shards.remove("a").await, "holds 1024 slots");
    says(shards.set_seeds("a", seeds(&nodes[2])).await, "not the shard");

    shards.create_table::<RamWord>(&["key"]).await.unwrap();
    let words = shards.table::<RamWord>().await.unwrap();
    let rooms = shards.table::<Room>().await.unwrap();
    let first = rooms.partition_of(1);
    rooms.insert(&Room { id: 2, swaps: 0 }).await.unwrap();
    says(
        rooms.transaction(&first, async |tx| tx.open(&rooms).await?.delete(2).await).await,
        "one partition key",
    );
    says(
        rooms.transaction(&first, async |tx| Ok(tx.open(&rooms).await?.get(2).await?)).await,
        "one partition key",
    );
    says(rooms.transaction(&first, async |tx| tx.open(&words).await).await, "another partition key");
    assert_eq!(
        rooms.transaction(&first, async |tx| Ok(tx.open(&rooms).await?.count().await?)).await.unwrap(),
        0
    );
    rooms.clear().await.unwrap();
    assert_eq!(rooms.count().await, Ok(0));

    shards.move_slots(&[7], "b").await.unwrap();
    says(shards.move_slots(&[7], "b").await, "being moved from a to b");
    says(shards.remove("b").await, "being moved");
    shards.cancel().await.unwrap();
    shards.remove("b").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_change_on_every_shard_and_shards_that_differ_are_reported() {
    let (nodes, shards) = start().await;
    tokio::spawn(run_mover(nodes[0].clone()));
    let seats = shards.table::<Seat>().await.unwrap();
    seats.insert_many((0..20).map(|room| Seat { room, number: 0, guest: 0 })).await.unwrap();
    shards.rebalance().await.unwrap();
    shards.moved().await.unwrap();
    let ends = [seats.first().await, seats.prev((7, 0)).await, seats.next((7, 0)).await, seats.last().await];
    assert_eq!(ends.map(|seat| seat.unwrap().unwrap().room), [0, 6, 8, 19]);
    shards.create_table::<NotedSeat>(&["room"]).await.unwrap();
    shards.contract::<NotedSeat>().await.unwrap();
    says(shards.create_table::<Seat>(&["room"]).await, "newer program");

    let part = "shard_room.part".parse().unwrap();
    nodes[2].set_table_option(&part, TableOption::TtlMs(Some(1_000))).await.unwrap();
    assert!(shards.verify().await.unwrap()[0].contains("times to live"));
    says(shards.drain("a").await, "times to live");
    nodes[1].set_table_option(&part, TableOption::ReadOnly(true)).await.unwrap();
    says(shards.drain("a").await, "read-only");
    nodes[1].set_table_option(&part, TableOption::ReadOnly(false)).await.unwrap();
    shards.drop_table("shard_room").await.unwrap();
    shards.drain("a").await.unwrap();
    shards.moved().await.unwrap();
    assert_eq!(shards.table::<NotedSeat>().await.unwrap().count().await, Ok(20));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_taken_key_fails_a_sharded_transaction_only_with_insert_or_fail() {
    let (_nodes, shards) = start().await;
    let seats = shards.table::<Seat>().await.unwrap();
    let room = seats.partition((1,)).unwrap();
    let [seated, rival, neighbour] =
        [(0, 7), (0, 8), (1, 9)].map(|(number, guest)| Seat { room: 1, number, guest });
    seats.insert(&seated).await.unwrap();

    let failed = seats.transaction(&room, async |tx| {
        let seats = tx.open(&seats).await?;
        seats.insert_or_fail(&neighbour).await?;
        seats.insert_or_fail(&rival).await
    });
    assert_eq!(refusal(failed.await), seats.insert_new(&rival).await.unwrap_err());
    assert_eq!(seats.count().await, Ok(1));

    let inserted = seats.transaction(&room, async |tx| {
        let seats = tx.open(&seats).await?;
        Ok([seats.insert_if_absent(&rival).await?, seats.insert_if_absent(&neighbour).await?])
    });
    assert_eq!(inserted.await.unwrap(), [false, true]);
    assert_eq!(seats.query().records().await, Ok(vec![seated, neighbour]));
}
