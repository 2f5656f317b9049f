//! Calls that are dropped half-way, and disks that fail during a membership change: afterwards the node runs, with
//! the change either completed or undone.

use futures::FutureExt as _;
use tabularaft::{JoinError, LocalData, Node, RemoveOptions};

use super::basics::form_of;
use crate::sim::network::Host;
use crate::sim::polled::polled;
use crate::sim::world::World;
use crate::tables::{DiscWord, RamWord};

/// The machine whose calls are dropped.
const OTHER: Host = 3;
const FORCED: RemoveOptions = RemoveOptions { live: true, force: true };
/// The most polls that a call may need.
const POLLS_MAX: u64 = 400;

/// A cluster of `nodes` nodes with two tables; if machine 3 is none of them, it runs alone.
fn formed(seed: u64, nodes: usize) -> World {
    let mut world = form_of(seed, nodes, 4);
    in_time(&mut world, 0, |node| async move {
        node.create_table::<DiscWord>().await.map_err(|error| error.to_string())?;
        node.create_table::<RamWord>().await.map_err(|error| error.to_string())
    })
    .unwrap();
    if nodes <= OTHER {
        world.start(OTHER, None);
        assert!(world.wait(10_000, |world| node(world, OTHER).is_some()));
    }
    world
}

pub(crate) fn node(world: &World, host: Host) -> Option<&Node> {
    world.machines()[host].node()
}

/// The result of a call, which must end.
pub(super) fn in_time<T: Send + 'static, F>(
    world: &mut World,
    host: Host,
    act: impl FnOnce(Node) -> F + Send + 'static,
) -> T
where
    F: Future<Output = T> + Send + 'static,
{
    let called = world.machine(host).spawn(act).expect("the node runs");
    assert!(world.wait(60_000, |_| called.is_finished()), "a call to machine {host} has no end");
    called.now_or_never().expect("it is finished").expect("it does not panic")
}

/// Whether the node has an engine.
fn runs(world: &World, host: Host) -> bool {
    node(world, host).is_some_and(|node| node.incarnation().is_some())
}

/// Drops the call after one more poll each time, until it ends by itself. Each time `check` must find the node as
/// before or as wanted.
fn drop_at_every_poll<T: Send + 'static, F>(
    nodes: usize,
    host: Host,
    act: impl Fn(Node, String) -> F + Clone + Send + 'static,
    check: impl Fn(&mut World, u64),
) where
    F: Future<Output = T> + Send + 'static,
{
    for polls in 1..POLLS_MAX {
        let mut world = formed(polls, nodes);
        let (act, peer) = (act.clone(), world.machines()[0].address.to_string());
        let ended =
            in_time(
                &mut world,
                host,
                move |node| async move { polled(act(node, peer), polls).await.is_some() },
            );
        check(&mut world, polls);
        if ended {
            assert!(polls > 1, "a call that is never pending cannot be dropped half-way");
            return;
        }
    }
    panic!("it does not end within {POLLS_MAX} polls");
}

/// Waits for the end of a membership change of this node that is in progress.
fn await_membership_change(world: &mut World, context: &str) {
    for _ in 0..600 {
        let busy = in_time(world, OTHER, |node| async move {
            matches!(node.join("127.0.0.1:9").await, Err(JoinError::Busy))
        });
        if !busy {
            assert!(world.wait(20_000, |world| runs(world, OTHER)), "{context}: the node has no engine");
            return;
        }
        world.wait(100, |_| false);
    }
    panic!("{context}: the change does not end");
}

fn members(world: &World, host: Host) -> usize {
    node(world, host).map_or(0, |node| node.members().len())
}

/// Checks that the machine's node accepts a write.
fn writes(world: &mut World, host: Host, context: &str) {
    let written = in_time(world, host, |node| async move {
        node.create_table::<DiscWord>().await.map_err(|error| error.to_string())?;
        let words = node.table::<DiscWord>().map_err(|error| error.to_string())?;
        words.insert(&DiscWord::new("after", "it")).await.map_err(|error| error.to_string())
    });
    assert!(written.is_ok(), "{context}: {written:?}");
}

#[test]
fn a_join_whose_caller_goes_away_is_seen_through_or_has_not_begun() {
    let join = |node: Node, peer: String| async move { node.join_with(&peer, LocalData::Discard).await };
    drop_at_every_poll(3, OTHER, join, |world, polls| {
        let context = format!("dropped after {polls} polls");
        await_membership_change(world, &context);
        let joined = members(world, OTHER);
        assert!(joined == 1 || joined == 4, "{context}: {joined} members");
        writes(world, OTHER, &context);
        writes(world, 0, &context);
        if joined == 1 {
            let peer = world.machines()[1].address.to_string();
            let again =
                in_time(world, OTHER, |node| async move { node.join_with(&peer, LocalData::Discard).await });
            assert!(again.is_ok(), "{context}: {again:?}");
        }
        assert!(world.wait(20_000, |world| members(world, 0) == 4), "{context}");
    });
}

#[test]
fn a_leave_whose_caller_goes_away_is_seen_through_or_has_not_begun() {
    let leave = |node: Node, _| async move { node.leave().await };
    drop_at_every_poll(4, OTHER, leave, |world, polls| {
        let context = format!("dropped after {polls} polls");
        await_membership_change(world, &context);
        assert_eq!(members(world, OTHER), 1, "{context}");
        assert!(world.wait(10_000, |world| members(world, 0) == 3), "{context}");
        writes(world, OTHER, &context);
        writes(world, 0, &context);
    });
}

#[test]
fn a_removal_whose_caller_goes_away_can_be_asked_for_again() {
    let other = "n4@localhost";
    let remove = move |node: Node, _| async move { node.remove(&other.parse().unwrap(), FORCED).await };
    drop_at_every_poll(4, 1, remove, |world, polls| {
        let context = format!("dropped after {polls} polls");
        world.wait(1_000, |_| false);
        if members(world, 1) == 4 {
            let again =
                in_time(
                    world,
                    1,
                    move |node| async move { node.remove(&other.parse().unwrap(), FORCED).await },
                );
            assert!(again.is_ok(), "{context}: {again:?}");
        }
        assert!(world.wait(10_000, |world| members(world, 0) == 3), "{context}");
        writes(world, 0, &context);
        writes(world, 1, &context);
    });
}

#[test]
fn a_shutdown_whose_caller_goes_away_continues() {
    let stop = |node: Node, _| async move { node.shutdown().await };
    drop_at_every_poll(4, OTHER, stop, |world, polls| {
        let is_over = |world: &World| node(world, OTHER).is_some_and(|node| node.incarnation().is_none());
        assert!(world.wait(20_000, is_over), "dropped after {polls} polls");
        world.wait(1_000, |_| false);
        world.machine(OTHER).kill();
        world.start(OTHER, Some(0));
        assert!(world.wait(20_000, |world| node(world, OTHER).is_some()), "dropped after {polls} polls");
        writes(world, OTHER, "after a shutdown");
    });
}

#[test]
fn a_start_whose_caller_goes_away_is_given_up_and_the_next_one_succeeds() {
    for polls in 1..POLLS_MAX {
        let mut world = form_of(polls, 3, 4);
        world.start_and_leave(OTHER, Some(0), polls);
        let is_decided = |world: &World| {
            let machine = &world.machines()[OTHER];
            machine.node().is_some() || machine.start_error().is_some()
        };
        assert!(world.wait(60_000, is_decided), "{polls} polls");
        if node(&world, OTHER).is_some() {
            assert!(polls > 1, "a start that is never pending cannot be dropped half-way");
            return;
        }
        let began_ms = world.now_ms();
        while node(&world, OTHER).is_none() {
            let error = world.machines()[OTHER].start_error().map(str::to_owned);
            assert!(world.now_ms() < began_ms + 60_000, "{polls} polls: {error:?}");
            world.start_again(OTHER, Some(0));
            assert!(world.wait(60_000, is_decided), "{polls} polls");
            // The previous node holds the directory and the port until it has stopped.
            world.wait(100, |_| false);
        }
        writes(&mut world, OTHER, &format!("{polls} polls"));
        assert!(world.wait(10_000, |world| members(world, OTHER) == 4), "{polls} polls");
    }
    panic!("it does not end within {POLLS_MAX} polls");
}

type Call = fn(Node) -> futures::future::BoxFuture<'static, Result<(), String>>;

fn said(error: impl std::fmt::Display) -> String {
    error.to_string()
}

const CALLS: [(&str, Call); 8] = [
    ("insert", |node| {
        async move {
            let words = node.table::<DiscWord>().map_err(said)?;
            words.insert(&DiscWord::new("dropped", "x")).await.map(drop).map_err(said)
        }
        .boxed()
    }),
    ("read", |node| {
        async move { node.table::<DiscWord>().map_err(said)?.linearize().await.map(drop).map_err(said) }
            .boxed()
    }),
    ("transaction", |node| {
        async move {
            let done = node.transaction(|tx| {
                let words = tx.table::<DiscWord>()?;
                let word = words.get("dropped")?;
                words.insert(&word.unwrap_or_else(|| DiscWord::new("dropped", "y")))
            });
            done.await.map(drop).map_err(said)
        }
        .boxed()
    }),
    ("copy_table", |node| {
        async move {
            let (table, to) = ("disc_word".parse().unwrap(), "n3@localhost".parse().unwrap());
            node.copy_table(&table, &to, tabularaft::CopyMode::DiscOnly).await.map_err(said)
        }
        .boxed()
    }),
    ("create and drop", |node| {
        async move {
            node.create_table::<crate::tables::RamCount>().await.map_err(said)?;
            let table = "ram_count".parse().unwrap();
            match node.drop_table(&table).await {
                Err(error) if !error.to_string().contains("ram_count") => Err(said(error)),
                _ => Ok(()),
            }
        }
        .boxed()
    }),
    ("add_index", |node| {
        async move {
            use tabularaft::schema::{IndexDef, IndexOn};
            let table = "disc_word".parse().unwrap();
            let by_word = IndexDef::new("by_word", IndexOn::Field("word".into()));
            match node.add_index(&table, by_word).await {
                Ok(()) => Ok(()),
                Err(error) => {
                    let there =
                        node.wait_for_index(&table, "by_word", std::time::Duration::from_secs(10)).await;
                    there.map_err(|_| said(error))
                }
            }
        }
        .boxed()
    }),
    ("backup", |node| {
        async move {
            let options = tabularaft::BackupOptions::default();
            node.backup_to(Vec::new(), &options).await.map(drop).map_err(said)
        }
        .boxed()
    }),
    ("rename", |node| {
        async move {
            let (from, to) = ("ram_word".parse().unwrap(), "ram_ward".parse().unwrap());
            let _ = node.rename_table(&from, &to).await;
            let _ = node.rename_table(&to, &from).await;
            node.table::<RamWord>().map(drop).map_err(said)
        }
        .boxed()
    }),
];

/// Calls of all kinds are dropped after each of their polls, and then made again.
#[test]
fn a_call_whose_caller_goes_away_can_be_made_again() {
    for (what, call) in CALLS {
        let mut world = formed(7, 4);
        let mut polls = 1;
        loop {
            let context = format!("{what} dropped after {polls} polls");
            let ended = in_time(&mut world, 1, move |node| async move { polled(call(node), polls).await });
            let again = in_time(&mut world, 1, call);
            assert!(again.is_ok(), "{context}: {again:?}");
            writes(&mut world, 1, &context);
            if ended.is_some() {
                break;
            }
            polls += 1;
            assert!(polls < POLLS_MAX, "{context}");
        }
    }
}

/// Each step by which the data is retired fails, once or several times in a row, so that the rollback fails too.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_whose_data_directory_fails_while_it_joins_runs_with_what_it_had_and_joins_later() {
    for times in [1, 3] {
        for after in 0..30 {
            let context = format!("{times} failures after {after} steps");
            let mut world = formed(after, 3);
            writes(&mut world, OTHER, &context);
            world.machine(OTHER).disk.fail_in_data_dir(after, times);
            let peer = world.machines()[0].address.to_string();
            let again = peer.clone();
            let joined =
                in_time(
                    &mut world,
                    OTHER,
                    |node| async move { node.join_with(&peer, LocalData::Discard).await },
                );
            assert!(world.wait(20_000, |world| runs(world, OTHER)), "{context}: {joined:?}");
            if joined.is_err() {
                assert_eq!(members(&world, OTHER), 1, "{context}");
                let kept = in_time(&mut world, OTHER, |node| async move {
                    node.table::<DiscWord>().unwrap().get("after").unwrap().is_some()
                });
                assert!(kept, "{context}: its own data is gone");
            }
            writes(&mut world, OTHER, &context);
            world.machine(OTHER).disk.fail_in_data_dir(0, 0);
            if joined.is_err() {
                let joined = in_time(&mut world, OTHER, |node| async move {
                    node.join_with(&again, LocalData::Discard).await
                });
                assert!(joined.is_ok(), "{context}: {joined:?}");
            }
            assert!(world.wait(20_000, |world| members(world, 0) == 4), "{context}");
        }
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_whose_data_directory_fails_while_it_leaves_leaves_in_the_end() {
    for after in 0..24 {
        let context = format!("failures after {after} steps");
        let mut world = formed(after, 4);
        world.machine(OTHER).disk.fail_in_data_dir(after, 2);
        let left = in_time(&mut world, OTHER, |node| async move { node.leave().await });
        assert!(world.wait(20_000, |world| runs(world, OTHER)), "{context}: {left:?}");
        world.machine(OTHER).disk.fail_in_data_dir(0, 0);
        if left.is_err() {
            let left = in_time(&mut world, OTHER, |node| async move { node.leave().await });
            assert!(left.is_ok(), "{context}: {left:?}");
        }
        assert_eq!(members(&world, OTHER), 1, "{context}");
        writes(&mut world, OTHER, &context);
        assert!(world.wait(10_000, |world| members(world, 0) == 3), "{context}");
    }
}

/// Its machine loses power, so that it has to rejoin under a new id, and cannot retire its data at first.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_whose_data_directory_fails_while_it_rejoins_rejoins_in_the_end() {
    for after in 0..20 {
        let context = format!("failures after {after} steps");
        let mut world = formed(after, 4);
        world.machine(OTHER).lose_power();
        world.machine(OTHER).power_up();
        world.machine(OTHER).disk.fail_in_data_dir(after, 4);
        world.start(OTHER, Some(0));
        let is_back = |world: &World| {
            let standing = node(world, OTHER).and_then(Node::standing);
            standing.is_some_and(|standing| standing.node > 4 && standing.failure.is_none())
        };
        assert!(world.wait(60_000, is_back), "{context}: {:?}", world.machines()[OTHER].start_error());
        world.machine(OTHER).disk.fail_in_data_dir(0, 0);
        writes(&mut world, OTHER, &context);
    }
}
