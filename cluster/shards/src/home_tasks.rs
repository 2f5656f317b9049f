//! What a member of a home cluster runs for the shards.

use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft::{Node, ReadError};

use crate::mover::{MOVER_SINGLETON, work};
use crate::records::Catalog;

/// How often a node looks whether its cluster has become a home.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Lets this member of a home cluster move slots, until it stops. Spawn it on several members: one at a time works, as the singleton
/// `tabularaft-shards`. `store-admin node run` does so. It writes nothing in a cluster that is no home.
///
/// The member also watches the shards, and adds their state to its [metrics](Node::metrics). A member with a
/// [backup schedule](Node::schedule_backups) then also takes the scheduled backups of all shards.
///
/// # Cancel safety
/// If the future is dropped, another mover finishes or undoes the move.
pub async fn run_mover(node: Node) {
    boxed_home_tasks(node).await;
}

/// The box keeps each program that spawns a mover from compiling the mover again; see decision 0030.
fn boxed_home_tasks(node: Node) -> BoxFuture<'static, ()> {
    Box::pin(home_tasks(node))
}

async fn home_tasks(node: Node) {
    crate::backup::offer_to_schedule(&node);

    // All arms only wait.
    tokio::select! {
        biased;
        _ = node.when_stopped() => {}
        () = offer_mover(&node) => {}
        never = crate::monitor::watch(&node) => match never {},
    }
}

async fn offer_mover(node: &Node) {
    let mut singleton = None;
    loop {
        // A catalog of record version 1 has fewer fields, until the mover expands it.
        let is_home = matches!(node.table::<Catalog>(), Ok(_) | Err(ReadError::Definition { .. }));
        if !is_home {
            singleton = None;
        } else if singleton.is_none() {
            singleton = node.singleton(MOVER_SINGLETON, work).ok();
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
