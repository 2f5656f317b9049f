//! A caller gives a write up, and then makes a call that may write. The write must not take effect after that call.

mod calls;
mod methods;

use std::collections::BTreeSet;
use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::internal::simulation::{self, Mutation, NodeFault};
use tabularaft::remote::Client;
use tabularaft::{Error, Node, Record};
use tabularaft_shards::Shards;

use self::calls::{Call, Login, login};
use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use crate::sim::network::Host;
use crate::sim::world::World;

const LEADER: Host = 0;
/// Its node stays alone, and only lends the simulated network to the clients.
pub(super) const OUTSIDE: Host = 3;

/// Three voters, and a machine for clients.
pub(super) fn with_machine_for_clients(mut world: World) -> World {
    world.start(OUTSIDE, None);
    assert!(world.wait(10_000, |world| node(world, OUTSIDE).is_some()));
    assert!(node(&world, LEADER).unwrap().is_leader());
    world
}

/// A client that has greeted all voters.
pub(super) fn new_client(world: &mut World) -> Client {
    let seeds: Vec<String> = world.machines()[..OUTSIDE].iter().map(|it| it.address.to_string()).collect();
    in_time(world, OUTSIDE, |node| async move {
        let client = node.client().beside(&seeds, None).unwrap();
        tabularaft::internal::raw::linearize(&client).await.unwrap();
        client
    })
}

fn formed(bug: Option<Mutation>) -> World {
    let mut world = with_machine_for_clients(form_of(0, 3, 4));
    in_time(&mut world, LEADER, |node| async move { node.create_table::<Login>().await }).unwrap();
    simulation::mutate(bug);
    world
}

async fn give_up(write: impl Future) {
    assert!(
        tokio::time::timeout(Duration::from_millis(50), write).await.is_err(),
        "the write was not held up"
    );
}

/// The calls of a member that end while the leader still holds the write that was given up.
fn unsettled_at_member<H: Send + 'static>(
    world: &mut World,
    calls: Vec<Call<H>>,
    handle: fn(Node) -> H,
) -> Vec<&'static str> {
    let leader = node(world, LEADER).unwrap().standing().unwrap().node;
    let mut unsettled = Vec::new();
    for (name, call) in calls {
        simulation::inject(NodeFault::Starved, leader);
        in_time(world, 1, |node| async move { give_up(node.table().unwrap().insert(&login(1))).await });

        let called = world.machine(1).spawn(move |node| call(handle(node))).unwrap();
        unsettled.extend(world.wait(200, |_| called.is_finished()).then_some(name));
        simulation::clear(NodeFault::Starved);
        assert!(world.wait(5_000, |_| called.is_finished()), "{name} has no end");
    }
    unsettled
}

fn all_unsettled_at_member(bug: Option<Mutation>) -> Vec<&'static str> {
    let mut world = formed(bug);
    let mut unsettled = unsettled_at_member(&mut world, calls::of_table(), |node| node.table().unwrap());
    unsettled.extend(unsettled_at_member(&mut world, calls::of_node(), |node| node));
    unsettled.extend(unsettled_at_member(&mut world, calls::of_client(), |node| node.client()));
    unsettled
}

#[test]
fn each_call_of_a_member_waits_for_the_write_that_was_given_up() {
    assert_eq!(all_unsettled_at_member(None), [""; 0]);
    assert!(all_unsettled_at_member(Some(Mutation::UnsettledAtMembers)).contains(&"Query::delete"));
}

/// Inserts a record. Another write, which changes nothing, keeps the connection open once the client has left the node.
macro_rules! held_insertion {
    ($table:ident) => {
        async move {
            let patient = $table.with_timeout(Duration::from_secs(60));
            tokio::spawn(async move { patient.insert_existing(&login(2)).await });
            $table.insert(&login(1)).await
        }
    };
}

/// Whether an insertion, which the link to the leader holds up, takes effect after the call.
fn outlives<H: Send + 'static>(
    world: &mut World,
    insertion: impl Future + Send + 'static,
    (name, call): Call<H>,
    handle: H,
) -> bool {
    world.network.wires().block(OUTSIDE, LEADER);
    in_time(world, OUTSIDE, |_| give_up(insertion));
    let outcome = in_time(world, OUTSIDE, move |_| call(handle));
    assert!(!outcome.as_ref().is_err_and(Error::is_retryable), "{name}: {outcome:?}");

    let last_version = |world: &World| node(world, LEADER).unwrap().store_view().unwrap().last_version();
    let before = last_version(world);
    world.network.wires().heal();
    world.wait(200, |world| last_version(world) > before)
}

fn unsettled_at_client(world: &mut World) -> Vec<&'static str> {
    let open = |world: &mut World| {
        let client = new_client(world);
        let opening = client.clone();
        let table = in_time(world, OUTSIDE, |_| async move {
            // All clients of this machine are one caller, so this write settles those of the earlier clients.
            let table = opening.table::<Login>().await.unwrap();
            table.delete(1).await.unwrap();
            table
        });
        let writer = table.clone();
        (client, table, held_insertion!(writer))
    };

    let mut unsettled = Vec::new();
    for call in calls::of_remote_table() {
        let (_, table, insertion) = open(world);
        unsettled.extend(outlives(world, insertion, call, table).then_some(call.0));
    }
    for call in calls::of_client() {
        let (client, _, insertion) = open(world);
        unsettled.extend(outlives(world, insertion, call, client).then_some(call.0));
    }
    unsettled
}

#[test]
fn after_each_call_of_a_client_the_write_that_was_given_up_is_refused() {
    assert_eq!(unsettled_at_client(&mut formed(None)), [""; 0]);
    assert!(
        unsettled_at_client(&mut formed(Some(Mutation::UnsettledAtClients))).contains(&"RemoteTable::take")
    );
}

#[test]
fn after_each_call_of_a_sharded_table_the_write_that_was_given_up_is_refused() {
    let mut world = with_machine_for_clients(form_of(0, 3, 4));
    let seeds: Vec<String> = world.machines()[..OUTSIDE].iter().map(|it| it.address.to_string()).collect();
    let home = new_client(&mut world);
    in_time(&mut world, OUTSIDE, |_| async move {
        Shards::create(&home, [("only", seeds)]).await.unwrap().create_table::<Login>(&["id"]).await.unwrap();
    });

    for call in calls::of_sharded_table() {
        let home = new_client(&mut world);
        let table = in_time(&mut world, OUTSIDE, |_| async move {
            let table = Shards::open(&home).await.unwrap().table::<Login>().await.unwrap();
            table.delete(1).await.unwrap();
            table
        });

        let writer = table.clone();
        assert!(!outlives(&mut world, held_insertion!(writer), call, table), "{}", call.0);
    }
}

#[derive(Record, serde::Serialize, serde::Deserialize)]
#[record(table = "draft", copy = "ram", local_content)]
struct Draft {
    #[key]
    id: u64,
}

#[test]
fn local_content_needs_no_quorum_after_a_write_was_given_up() {
    let mut world = formed(None);
    in_time(&mut world, 1, |node| async move { node.create_table::<Draft>().await }).unwrap();
    world.partition(&[1]);

    in_time(&mut world, 1, |node| async move {
        give_up(node.table().unwrap().insert(&login(1))).await;
        node.table().unwrap().insert(&Draft { id: 1 }).await.unwrap();

        let remote = node.remote_table().await.unwrap();
        remote.insert(&Draft { id: 2 }).await.unwrap();
        remote.insert_many([Draft { id: 3 }]).await.unwrap();
    });
}

#[test]
fn settling_needs_no_log_entry() {
    let mut world = formed(None);
    let client = new_client(&mut world);
    let table = in_time(&mut world, OUTSIDE, |_| async move { client.table::<Login>().await.unwrap() });
    world.wait(2_000, |_| false);
    let before = node(&world, LEADER).unwrap().applied();

    let writer = table.clone();
    let take = calls::of_remote_table().into_iter().find(|(name, _)| *name == "RemoteTable::take").unwrap();
    assert!(!outlives(&mut world, held_insertion!(writer), take, table));
    assert_eq!(node(&world, LEADER).unwrap().applied(), before);
}

/// The calls that return a retryable error at their first poll.
fn spinning<H: Clone>(calls: Vec<Call<H>>, handle: &H) -> Vec<&'static str> {
    let spins = |(_, call): &Call<H>| matches!(call(handle.clone()).now_or_never(), Some(Err(error)) if error.is_retryable());
    calls.into_iter().filter(spins).map(|(name, _)| name).collect()
}

#[test]
fn each_call_of_a_stopped_node_yields_before_its_error() {
    let spinning = in_time(&mut formed(None), 1, |node| async move {
        let (table, remote) = (node.table().unwrap(), node.remote_table().await.unwrap());
        node.shutdown().await;
        assert!(table.insert(&login(1)).await.unwrap_err().is_retryable());

        [
            spinning(calls::of_table(), &table),
            spinning(calls::of_node(), &node),
            spinning(calls::that_change_no_table(), &node),
            spinning(calls::of_remote_table(), &remote),
            spinning(calls::of_client(), &node.client()),
        ]
    });
    assert_eq!(spinning.concat(), [""; 0]);
}

/// Limit: a client's changes of tables are not covered (errors.md, "The order of a caller's writes").
const EXEMPT: [&str; 4] =
    ["Client::create_table", "Client::create_table_named", "Client::contract", "Node::shutdown"];

#[test]
fn each_method_that_may_write_is_tried() {
    fn names<H>(calls: Vec<Call<H>>) -> Vec<&'static str> {
        calls.into_iter().map(|(name, _)| name).collect()
    }
    let tried = [
        names(calls::of_table()),
        names(calls::of_node()),
        names(calls::of_remote_table()),
        names(calls::of_client()),
        names(calls::of_sharded_table()),
        EXEMPT.to_vec(),
    ];
    let tried: BTreeSet<String> = tried.concat().into_iter().map(str::to_owned).collect();
    let found = methods::that_may_write();

    assert_eq!(Vec::from_iter(found.difference(&tried)), [""; 0], "add these methods to `calls.rs`");
    assert_eq!(
        Vec::from_iter(tried.difference(&found)),
        ["ShardedTable::linearizable"],
        "the search misses methods"
    );
}
