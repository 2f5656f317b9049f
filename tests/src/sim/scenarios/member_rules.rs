//! The callers of the rules about members gather the right facts.

use std::sync::{Arc, OnceLock};

use tabularaft::{CopyMode, JoinError, LocalData, Node};

use super::basics::{fast, form_of};
use super::dropped_calls::{in_time, node};
use super::last_copies::{cluster, copy, details_of, is_ready, name, records, stop, table, write};
use crate::sim::world::World;
use crate::tables::DiscWord;

#[test]
fn a_record_that_a_prepare_hook_saves_refuses_the_join() {
    let mut world = form_of(1, 1, 2);
    let slot: Arc<OnceLock<Node>> = Arc::default();
    let of_hook = Arc::downgrade(&slot);
    world.machine(1).start(u64::MAX, |builder| {
        builder.prepare("flush", move |_| {
            let words = of_hook.upgrade().and_then(|slot| slot.get()?.table::<DiscWord>().ok());
            Box::pin(async move {
                let Some(words) = words else { return Ok(()) };
                words
                    .insert(&DiscWord::new("late", "word"))
                    .await
                    .map(drop)
                    .map_err(|error| error.to_string())
            })
        })
    });
    assert!(world.wait(5_000, |world| is_ready(world, 1)));

    let peer = world.machines()[0].address.to_string();
    let joined = in_time(&mut world, 1, |node| async move {
        node.create_table::<DiscWord>().await.unwrap();
        slot.get_or_init(|| node).join(&peer).await
    });
    assert!(matches!(joined, Err(JoinError::WouldDiscardData { .. })), "{joined:?}");
    assert!(world.wait(5_000, |world| records(world, 1) == Some(1)));
}

#[test]
fn discarded_files_go_when_the_volume_is_short_of_room() {
    let mut world = form_of(1, 1, 2);
    world.start(1, None);
    assert!(world.wait(5_000, |world| is_ready(world, 1)));
    in_time(&mut world, 1, |node| async move { node.create_table::<DiscWord>().await }).unwrap();
    write(&mut world, 1, "own");
    let peer = world.machines()[0].address.to_string();
    in_time(&mut world, 1, |node| async move { node.join_with(&peer, LocalData::Discard).await }).unwrap();

    for (free_bytes, folders) in [(1 << 30, 1), (30 << 20, 0)] {
        world.machine(1).disk.leave_free(Some(free_bytes));
        world.wait(3_000, |_| false);
        assert_eq!(in_time(&mut world, 0, details_of).node(&name(1)).unwrap().discarded.len(), folders);
    }
}

#[test]
fn a_start_joins_although_its_peer_has_no_leader_for_a_moment() {
    let mut world = form_of(1, 2, 3);
    stop(&mut world, 0);
    world.wait(5_000, |_| false);

    world.start(2, Some(1));
    world.wait(500, |_| false);
    world.start(0, None);
    assert!(world.wait(20_000, |world| is_ready(world, 2)), "{:?}", world.machines()[2].start_error());
}

fn votes(world: &World, id: u64) -> bool {
    node(world, 0).unwrap().voters().contains(&id)
}

#[test]
fn a_voter_loses_its_vote_to_a_spare_if_its_disk_hangs_and_not_if_its_disk_is_slow() {
    let mut config = fast();
    config.membership.replace_voter_after_ms = 3_000;
    let mut world = cluster(4, config);

    world.machine(2).disk_period_ms = 4_000;
    write(&mut world, 0, "slow");
    assert!(!world.wait(15_000, |world| votes(world, 4)));

    world.machine(2).disk_period_ms = 1_000_000;
    write(&mut world, 0, "hung");
    assert!(world.wait(30_000, |world| votes(world, 4) && !votes(world, 3)));
}

#[test]
fn a_move_does_not_overwrite_the_only_copy_on_a_disk() {
    let mut world = cluster(4, fast());
    for host in 1..4 {
        copy(&mut world, host, CopyMode::Ram);
    }

    let [onto_disk, onto_ram] = [0, 1].map(|to| {
        in_time(&mut world, 0, move |node| async move { node.move_copy(&table(), &name(3), &name(to)).await })
    });
    assert!(onto_disk.unwrap_err().to_string().contains("--to n1@localhost --copy ram"));
    onto_ram.unwrap();
}

#[test]
fn the_status_of_a_follower_says_that_writes_are_refused() {
    let mut world = cluster(3, fast());
    for host in 0..3 {
        world.machine(host).disk.leave_free(Some(10 << 20));
    }
    in_time(&mut world, 0, |node| async move { node.transfer_leader(Some(&name(1))).await }).unwrap();
    world.wait(3_000, |_| false);

    let warnings = in_time(&mut world, 2, details_of).coded_warnings;
    assert!(warnings.iter().any(|warning| warning.code == "writes-refused"), "{warnings:?}");
}
