//! A node is ready when its active indexes are built, and nothing else waits for them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::schema::{IndexDef, IndexOn, register_index_function};
use tabularaft::{Node, Record};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually, retry, wait_for_blocking};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "ticket", copy = "disc", index(name = "seat", function = "ticket_seat", unique))]
struct Ticket {
    #[key]
    id: u64,
    gate: u64,
}

/// So many records are indexed in the background.
const TICKETS: u64 = 1_500;

/// One for each test. While it is true, no build of an index over that test's tickets ends.
static CLOSED: [AtomicBool; 4] = [const { AtomicBool::new(false) }; 4];

fn seat(ticket: &Ticket) -> [u64; 1] {
    if ticket.id == 0 && std::thread::current().name() == Some("tabularaft-index") {
        wait_for_blocking("the gate opens", PATIENCE, || {
            !CLOSED[ticket.gate as usize].load(Ordering::Relaxed)
        });
    }
    [ticket.id]
}

register_index_function!("ticket_seat", seat: fn(&Ticket) -> [u64; 1]);

/// A cluster with tickets and with words. The gate is closed.
async fn filled(nodes: usize, gate: usize) -> TestCluster {
    let cluster = TestCluster::start(nodes).await;
    cluster.create::<Ticket>().await;
    cluster.create::<DiscWord>().await;
    let tickets = cluster[0].node().table::<Ticket>().unwrap();
    tickets.insert_many((0..TICKETS).map(|id| Ticket { id, gate: gate as u64 })).await.unwrap();
    cluster.wait_equal_copies().await;
    CLOSED[gate].store(true, Ordering::Relaxed);
    cluster
}

async fn assert_waits_only_for_the_index(node: &Node) {
    node.wait_for_tables(&[DiscWord::TABLE], PATIENCE).await.unwrap();
    assert!(!node.is_ready() && !node.health().is_ready() && node.health().is_live());
    for tables in [&[][..], &[Ticket::TABLE]] {
        let not_ready = node.wait_for_tables(tables, Duration::ZERO).await.unwrap_err();
        assert!(not_ready.why.contains("index seat of table ticket is still being built"), "{not_ready}");
        assert_eq!(not_ready.tables, [Ticket::table_def().name]);
    }
}

async fn assert_ready_with_the_index(node: &Node, gate: usize) {
    CLOSED[gate].store(false, Ordering::Relaxed);
    node.wait_for_tables(&[], PATIENCE).await.unwrap();
    assert_eq!(node.table::<Ticket>().unwrap().index("seat").unwrap().get(7_u64).unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_member_votes_but_is_neither_ready_nor_the_leader_until_its_index_is_built() {
    let mut cluster = filled(3, 0).await;
    cluster.stop(2).await;
    cluster.restart(2).await;
    let (first, building) = (cluster[0].node().clone(), cluster[2].node().clone());
    assert_waits_only_for_the_index(&building).await;

    let status = first.status().await.unwrap();
    assert!(status.nodes[2].note.as_ref().unwrap().contains("the current build is at "), "{status:?}");
    assert_eq!(status.may_fail, Some(0));
    first.await_safe_to_stop(Duration::ZERO).await.unwrap_err();

    // Without the second node every election and every write needs the vote of the third.
    cluster.stop(1).await;
    retry("it is elected", PATIENCE, || first.transfer_leader(Some(building.name()))).await;
    let tickets = first.table::<Ticket>().unwrap();
    retry("it hands back", PATIENCE, || tickets.insert(&Ticket { id: TICKETS, gate: 0 })).await;
    assert!(!building.is_ready());
    assert_ready_with_the_index(&building, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joiner_gets_its_vote_at_once_and_is_ready_when_its_index_is_built() {
    let mut cluster = filled(1, 1).await;
    let joiner = cluster.add("joiner@localhost");
    cluster.start_joining(joiner, 0).await.unwrap();
    let node = cluster[joiner].node();
    eventually("it votes", PATIENCE, || node.voters().len() == 2).await;
    assert_waits_only_for_the_index(node).await;
    assert_ready_with_the_index(node, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_member_can_start_before_its_index_is_built() {
    let mut cluster = filled(1, 2).await;
    cluster.stop(0).await;
    cluster.start_with(0, |builder| builder.wait_for_indexes(false)).await.unwrap();
    assert_waits_only_for_the_index(cluster[0].node()).await;
    assert_ready_with_the_index(cluster[0].node(), 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_is_being_added_leaves_its_node_ready() {
    let cluster = filled(1, 3).await;
    let node = cluster[0].node();
    let tickets = node.table::<Ticket>().unwrap();
    let added =
        node.add_index(tickets.name(), IndexDef::new("again", IndexOn::Function("ticket_seat".into())));
    let checked = async {
        let is_building = || tickets.index("again").is_err_and(|why| why.to_string().contains("being built"));
        eventually("the build has begun", PATIENCE, is_building).await;
        assert!(node.is_ready() && node.health().is_ready());
        CLOSED[3].store(false, Ordering::Relaxed);
    };
    tokio::join!(added, checked).0.unwrap();
}
