//! How a link finds its nodes, and what it learns about them from its requests.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tabularaft_engine::base::host::Host;
use tabularaft_engine::base::runtime::{self, Boxed};

use super::carrier::{Carrier, Tunnel};
use super::failure::Failure;
use super::message::{Ask, Reply};
use super::server;
use super::watcher::Watcher;
use crate::node::shared::NodeShared;

/// How often a member's waiting poll checks what the failure detector says of its voter.
const DETECTOR_LOOK: Duration = Duration::from_secs(1);

pub(super) enum Route {
    /// The node itself, and for reads also the voters that its failure detector reaches.
    Member(Arc<NodeShared>),
    /// The seeds and voters that answer the watcher, at their own ports.
    Watched(Box<Watcher>),
    /// Whichever node the URL leads to.
    Url {
        url: Arc<str>,
        tunnel: Box<dyn Tunnel>,
        /// Rises after the tunnel has taken a new token.
        token_changes: AtomicU64,
        /// Keeps the runtime of the idle connections.
        _host: Host,
    },
}

impl Route {
    pub(super) fn token_changes(&self) -> u64 {
        if let Self::Url { token_changes, .. } = self { token_changes.load(Ordering::SeqCst) } else { 0 }
    }

    /// The best node that has not been tried.
    pub(super) fn next_node(&self, ask: &Ask, tried: &[Arc<str>]) -> Option<Arc<str>> {
        let reads = matches!(ask, Ask::Read(_) | Ask::Watch { .. });
        if let Self::Watched(watcher) = self {
            watcher.keep_running();
            // The usual write needs no list of all nodes.
            if !reads
                && tried.is_empty()
                && let Some(leader) = watcher.health().fit_leader()
            {
                return Some(leader);
            }
        }
        self.addresses(reads).into_iter().find(|address| !tried.contains(address))
    }

    /// The nodes to try, the best first. A member writes only through its own proposer.
    fn addresses(&self, reads: bool) -> Vec<Arc<str>> {
        match self {
            Self::Member(node) if reads => {
                let mut voters = other_voters(node);
                let home = node.remote.home.lock().clone();
                let place = voters.iter().position(|voter| Some(voter) == home.as_ref());
                let first = place.or_else(|| (runtime::random_u64() as usize).checked_rem(voters.len()));
                voters.rotate_left(first.unwrap_or(0));
                voters
            }
            Self::Member(_) => Vec::new(),
            Self::Watched(watcher) => watcher.health().answering(reads),
            Self::Url { url, .. } => vec![Arc::clone(url)],
        }
    }

    /// A poll is rightly unanswered for long, so it relies on others to notice a hung node.
    pub(super) async fn until_silent(&self, address: &Arc<str>) {
        match self {
            Self::Member(node) => {
                runtime::sleep(DETECTOR_LOOK).await;
                while other_voters(node).contains(address) {
                    runtime::sleep(DETECTOR_LOOK).await;
                }
            }
            Self::Watched(watcher) => watcher.until_silent(address).await,
            Self::Url { .. } => pending().await,
        }
    }

    /// Waits until a write that was sent to this node in this term had better end as unknown.
    pub(super) async fn until_outrun(&self, address: &str, term: u64) {
        match self {
            Self::Watched(watcher) => watcher.until_outrun(address, term).await,
            Self::Member(_) | Self::Url { .. } => pending().await,
        }
    }

    /// Waits until a long request that can be repeated had better go to another node.
    pub(super) fn until_left<'a>(&'a self, address: &'a Arc<str>, term: u64) -> Boxed<'a, Option<()>> {
        runtime::boxed(runtime::unless(self.until_silent(address), self.until_outrun(address, term)))
    }

    /// Whether a read had better be repeated at another node, because this node does not follow the log.
    pub(super) fn has_better_node(&self, address: &str) -> bool {
        matches!(self, Self::Watched(watcher) if watcher.health().has_fitter_node(address))
    }

    /// Lets the end of an attempt steer the next ones.
    pub(super) fn note_end(&self, address: &Arc<str>, sent_at: Instant, end: Result<&Reply, &Failure>) {
        let has_served_well =
            end.is_ok_and(|reply| reply.is_fit && !reply.outcome.as_ref().is_err_and(Failure::is_of_node));
        // A request that is too large, for example, says nothing about the node.
        let is_callers_fault = end.is_err_and(|it| !it.is_of_node() && !matches!(it, Failure::Unknown(_)));
        match self {
            Self::Member(node) if has_served_well => *node.remote.home.lock() = Some(Arc::clone(address)),
            Self::Member(node) if !is_callers_fault => {
                drop(node.remote.home.lock().take_if(|home| home == address))
            }
            Self::Watched(watcher) if !is_callers_fault => watcher.note_end(address, sent_at, end),
            Self::Url { tunnel, .. } if !has_served_well => tunnel.disconnect(),
            _ => {}
        }
    }

    pub(super) fn carrier(&self) -> Carrier<'_> {
        match self {
            Self::Member(node) => Carrier::Member(node),
            Self::Watched(watcher) => watcher.carrier(),
            Self::Url { tunnel, .. } => Carrier::Tunnel(&**tunnel),
        }
    }
}

fn other_voters(node: &NodeShared) -> Vec<Arc<str>> {
    let Some(replica) = node.replica() else { return Vec::new() };
    let others = server::voters(node, &replica).into_iter().filter(|address| *address != replica.advertise);
    others.map(Arc::from).collect()
}
