//! Which node leads, as far as this node knows.

use std::sync::Arc;

use openraft::errors::Fatal;
use tokio::sync::watch;

use super::role_watch::{RoleWatch, Stopped};
use super::types::{Metrics, TypeConfig};
use crate::base::{logging, runtime, simulation};
use crate::rpc::client::Peers;

/// Which node currently decides writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Leadership {
    /// This node, in this term, and it has applied its own first entry: it knows everything decided before.
    Leading { term: u64 },
    /// Another node (its id and address), or no known leader; the term is that of the leader, or 0.
    Following { leader: Option<(u64, String)>, term: u64 },
}

impl Leadership {
    /// No leader is known.
    pub(crate) const UNKNOWN: Self = Leadership::Following { leader: None, term: 0 };

    pub fn is_leading(&self) -> bool {
        matches!(self, Leadership::Leading { .. })
    }

    /// The other node that leads.
    pub fn leader(&self) -> Option<(u64, String)> {
        match self {
            Leadership::Leading { .. } => None,
            Leadership::Following { leader, .. } => leader.clone(),
        }
    }

    fn of(metrics: &Metrics, peers: &Peers) -> Self {
        let own_entry_applied =
            metrics.last_applied.is_some_and(|id| id.leader_id.term == metrics.current_term);
        if metrics.state.is_leader() && own_entry_applied {
            return Leadership::Leading { term: metrics.current_term };
        }
        let leader = metrics.current_leader.filter(|leader| *leader != metrics.id).map(|leader| {
            let node = metrics.membership_config.membership().get_node(&leader);
            let address = peers.address_of(leader).or_else(|| node.map(|peer| peer.address.clone()));
            (leader, address.unwrap_or_default())
        });
        let term = if leader.is_some() { metrics.current_term } else { 0 };
        Leadership::Following { leader, term }
    }
}

/// Delay after a change of addresses or of the log, so that many changes are handled together.
const PAUSE_MS: u64 = 100;

/// Turns openraft's metrics into changes of leadership, until openraft stops. `applied` signals applied entries,
/// which may contain the leader's address.
pub(super) async fn watch(
    raft: openraft::Raft<TypeConfig, super::state_machine::StateMachine>,
    peers: Arc<Peers>,
    leadership: watch::Sender<Leadership>,
    mut applied: watch::Receiver<u64>,
) {
    use openraft::async_runtime::watch::WatchReceiver;
    let mut metrics = raft.metrics();
    let mut role = RoleWatch::new(&raft);
    let mut learned = peers.learned();
    loop {
        applied.borrow_and_update();
        learned.borrow_and_update();
        let (now, is_stable) = {
            let metrics = metrics.borrow_and_update();
            let now = Leadership::of(&metrics, &peers);
            let is_shown = role.look(|role| metrics.vote == role.vote && metrics.state == role.state);
            let is_ready = matches!(now, Leadership::Leading { .. }) || !metrics.state.is_leader();
            (now, is_shown && is_ready)
        };
        let has_address = matches!(now, Leadership::Following { leader: Some(_), .. });
        leadership.send_if_modified(|last| {
            let changed = *last != now;
            if changed {
                logging::info!(leadership = ?now, "leadership changed");
                if matches!(now, Leadership::Leading { .. }) {
                    simulation::mark!("election");
                }
                *last = now;
            }
            changed
        });
        // `metrics` changes several times per log entry and wakes its waiters each time, so a stable state waits
        // for `role`.
        let changed = match is_stable {
            false => metrics.changed().await.map_err(|_| Stopped),
            true if has_address => {
                let address_changed = async {
                    tokio::select! {
                        biased;
                        _ = learned.changed() => {}
                        _ = applied.changed() => {}
                    }
                    runtime::sleep(runtime::ms(PAUSE_MS)).await;
                };
                tokio::select! {
                    // All of it is cancel-safe: a change that was not looked at yet is found again.
                    biased;
                    changed = role.changed() => changed,
                    () = address_changed => Ok(()),
                }
            }
            true => role.changed().await,
        };
        if changed.is_err() {
            leadership.send_replace(Leadership::UNKNOWN);
            // openraft owns the task of its core, so this task reports the panic in its place. An orderly end is in the metrics.
            let failure = metrics.borrow_watched().running_state.clone().err();
            let has_vanished = failure.is_none();
            if let Some(error) = failure.filter(|failure| *failure != Fatal::Stopped) {
                logging::error!(%error, "raft has failed");
            }
            if has_vanished && matches!(raft.is_initialized().await, Err(Fatal::Panicked)) {
                panic!("the task of Raft has panicked");
            }
            return;
        }
    }
}
