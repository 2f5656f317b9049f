//! Records with `#[expires]` beside wrong clocks, renewals and a lost leader.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tabularaft::Record;

use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use super::last_copies::details_of;
use crate::sim::world::World;

const DAY_MS: i64 = 86_400_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "token", copy = "disc-only")]
struct Token {
    #[key]
    id: u64,
    #[expires]
    until: Option<SystemTime>,
}

fn cluster() -> World {
    let mut world = form_of(1, 3, 3);
    in_time(&mut world, 1, |node| async move { node.create_table::<Token>().await }).unwrap();
    world
}

fn put(world: &mut World, id: u64, unix_ms: Option<u64>) {
    let until = unix_ms.map(|ms| UNIX_EPOCH + Duration::from_millis(ms));
    in_time(world, 1, move |node| async move { node.table().unwrap().insert(&Token { id, until }).await })
        .unwrap();
}

fn has(world: &World, id: u64) -> bool {
    node(world, 1).unwrap().table::<Token>().unwrap().contains(id).unwrap()
}

#[track_caller]
fn assert_ends_at(world: &mut World, id: u64, unix_ms: u64) {
    assert!(world.wait(20_000, |world| !has(world, id)));
    assert!((unix_ms..unix_ms + 1_000).contains(&world.unix_ms()), "{} for {unix_ms}", world.unix_ms());
}

#[test]
fn a_record_ends_within_a_second_of_its_time_whichever_clock_is_wrong() {
    for (host, skew_ms) in [(0, DAY_MS), (0, -DAY_MS), (2, DAY_MS), (2, -DAY_MS)] {
        let mut world = cluster();
        world.skews_ms.insert(host, skew_ms);
        let now_ms = world.unix_ms();
        put(&mut world, 1, None);
        put(&mut world, 2, Some(now_ms + 7_000));
        put(&mut world, 3, Some(now_ms + 1_500));
        assert_ends_at(&mut world, 3, now_ms + 1_500);
        assert_ends_at(&mut world, 2, now_ms + 7_000);
        assert!(has(&world, 1));
    }
}

#[test]
fn the_next_leader_deletes_a_record_in_time_beside_a_clock_that_is_ahead() {
    let mut world = cluster();
    world.skews_ms.insert(2, DAY_MS);
    let end_ms = world.unix_ms() + 5_000;
    put(&mut world, 1, Some(end_ms));
    world.machine(0).kill();
    assert_ends_at(&mut world, 1, end_ms);
}

#[test]
fn a_record_that_is_renewed_while_the_leader_deletes_it_stays() {
    let mut world = cluster();
    let ended_ms = world.unix_ms();
    for id in 0..200 {
        put(&mut world, id, Some(ended_ms));
        put(&mut world, id, Some(ended_ms + 600_000));
    }
    put(&mut world, 200, Some(ended_ms));
    assert!(world.wait(1_000, |world| !has(world, 200)));
    assert!((0..200).all(|id| has(&world, id)));
}

#[test]
fn each_node_tells_the_true_time_and_names_the_one_wrong_clock() {
    let mut world = cluster();
    assert_eq!(in_time(&mut world, 0, details_of).coded_warnings, []);

    for (skew_ms, direction) in [(DAY_MS, "ahead of"), (-DAY_MS, "behind")] {
        world.skews_ms.insert(2, skew_ms);
        for host in 0..3 {
            let time = in_time(&mut world, host, |node| async move { node.majority_time().await }).unwrap();
            assert!(
                [time.earliest_unix_ms, time.latest_unix_ms]
                    .iter()
                    .all(|ms| ms.abs_diff(world.unix_ms()) < 100),
                "{time:?}"
            );

            let warnings = in_time(&mut world, host, details_of).coded_warnings;
            let [warning] = warnings.as_slice() else { panic!("{warnings:?}") };
            assert_eq!(warning.code, "clocks-differ");
            assert!(
                warning.text.starts_with("the clock of n3@") && warning.text.contains(direction),
                "{warning:?}"
            );
        }
    }
}
