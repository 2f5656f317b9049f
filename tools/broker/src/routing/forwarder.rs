//! Sends messages to other brokers: in order, in batches, and each once.
//!
//! A publisher waits for the other broker's answer, which is the backpressure; at QoS 0 only if the link has no room.
//! Nobody waits for a broker that is unreachable. Its messages are kept, up to a limit, until it answers again or its
//! incarnation has ended. If the limit was exceeded, the next call says so, and that broker disconnects its subscribers.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::calls::Target;
use tabularaft::services::{Availability, Provider};
use tabularaft::{Incarnation, Node, NodeName};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::backlog::{Backlog, IfUnreachable, Outcome, Remains};
use super::service::{Parcel, Peer, SERVICE};
use crate::clients::jobs::{Job, Orphans};
use crate::metrics::Counters;
use crate::mqtt::reason::Reason;
use crate::runtime;
use crate::runtime::IteratedMap;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// A repeated call has the same size, so it must have time on a link that has become slow. No publisher waits that long.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const BACKLOG_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How often an idle link asks which of its jobs are done.
pub(crate) const LOAN_POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) type Receipt = oneshot::Receiver<Outcome>;

pub(crate) struct Forwarder {
    node: Node,
    counters: Arc<Counters>,
    orphans: Arc<Orphans>,
    links: Mutex<IteratedMap<NodeName, RunningLink>>,
}

/// A link, and the task that sends its batches.
type RunningLink = (Arc<Link>, JoinHandle<()>);

struct Link {
    to: Incarnation,
    backlog: Mutex<Backlog>,
    filled: Notify,
    counters: Arc<Counters>,
    orphans: Arc<Orphans>,
}

impl Forwarder {
    pub(crate) fn new(node: Node, counters: Arc<Counters>, orphans: Arc<Orphans>) -> Self {
        Self { node, counters, orphans, links: Mutex::default() }
    }

    /// Also returns for how many more bytes the link has room.
    pub(crate) fn send(
        &self,
        to: &NodeName,
        parcel: Parcel,
        if_unreachable: IfUnreachable,
    ) -> (Receipt, usize) {
        let (answer, receipt) = oneshot::channel();
        let mut room_bytes = 0;
        let dropped = match self.link(to) {
            Some(link) => {
                let mut backlog = link.backlog.lock();
                let dropped = backlog.push(parcel, if_unreachable, answer);
                room_bytes = backlog.room_bytes();
                drop(backlog);
                link.filled.notify_one();
                dropped
            }
            // That broker has ended, or will learn that its records were purged.
            None => {
                let _ = answer.send(Outcome::Refused);
                usize::from(parcel.share.is_none())
            }
        };

        if dropped > 0 {
            self.counters.messages_dropped.add(Reason::NodeUnreachable, dropped);
        }
        (receipt, room_bytes)
    }

    pub(crate) fn room_bytes(&self, to: &NodeName) -> usize {
        self.link(to).map_or(0, |link| link.backlog.lock().room_bytes())
    }

    /// The brokers whose subscribers would have an unnoticed gap if this process ended now, in ascending order.
    pub(super) fn keeps_messages_for(&self) -> Vec<Incarnation> {
        let links = self.links.lock();
        let late = links.values().filter(|(link, _)| link.backlog.lock().is_late());
        let mut receivers: Vec<_> = late.map(|(link, _)| link.to).collect();
        receivers.sort_unstable();
        receivers
    }

    /// Waits until a broker has confirmed what was sent to it so far.
    pub(crate) async fn until_delivered(&self, to: &NodeName) {
        let Some(link) = self.link(to) else { return };
        let end = link.backlog.lock().next_number();
        while link.backlog.lock().has_parcel_below(end) {
            tokio::time::sleep(BACKLOG_POLL_INTERVAL).await;
        }
    }

    pub(crate) fn reaches(&self, node: &NodeName) -> bool {
        node == self.node.name() || self.link(node).is_some_and(|link| link.backlog.lock().is_reachable())
    }

    /// Follows the failure detector and the membership.
    pub(crate) fn refresh(&self) {
        let peers = self.node.providers(SERVICE);
        self.links.lock().retain(|_, (link, task)| {
            let state = peers.as_ref().map_or(Availability::Unreachable, |peers| {
                peers
                    .iter()
                    .find(|peer| peer.incarnation == link.to)
                    .map_or(Availability::Down, |peer| peer.state)
            });
            let mut backlog = link.backlog.lock();
            if state == Availability::Down {
                task.abort();
                let Remains { jobs, jobs_lost, messages_lost } = backlog.end();
                self.counters.messages_dropped.add(Reason::NodeUnreachable, messages_lost);
                self.counters.messages_dropped.add(Reason::MemberGone, jobs_lost);
                link.pass_on(jobs);
            } else {
                link.pass_on(backlog.observe(state <= Availability::Draining, Instant::now()));
            }
            state != Availability::Down
        });
    }

    fn link(&self, to: &NodeName) -> Option<Arc<Link>> {
        let mut links = self.links.lock();
        if let Some((link, _)) = links.get(to) {
            return Some(Arc::clone(link));
        }
        let runs = |peer: &Provider| peer.node == *to && peer.state != Availability::Down;
        let peer = self.node.providers(SERVICE).ok()?.into_iter().find(runs)?;
        let link = Arc::new(Link {
            to: peer.incarnation,
            backlog: Mutex::default(),
            filled: Notify::new(),
            counters: Arc::clone(&self.counters),
            orphans: Arc::clone(&self.orphans),
        });
        link.backlog.lock().observe(peer.state != Availability::Unreachable, Instant::now());
        // A call that fails at once says whether it was sent.
        let proxy = Peer(self.node.proxy(Target::at(to.as_str(), SERVICE)).fail_fast().timeout(CALL_TIMEOUT));
        links.insert(to.clone(), (Arc::clone(&link), tokio::spawn(Arc::clone(&link).run(proxy))));
        Some(link)
    }
}

impl Link {
    async fn run(self: Arc<Self>, peer: Peer) {
        let link = runtime::random();
        let mut number = 0;
        loop {
            self.until_call_is_due().await;
            let began = Instant::now();
            let sent = self.backlog.lock().begin_call(link, number, began);
            match peer.deliver(&sent).await {
                Ok(answer) => {
                    let bytes = sent.parcels.iter().map(Parcel::bytes).sum();
                    self.backlog.lock().call_size.note(bytes, began.elapsed());
                    self.counters.forward_calls.add(usize::from(!sent.parcels.is_empty()));
                    self.counters.messages_forwarded.add(sent.parcels.len());
                    self.pass_on(self.backlog.lock().call_answered(&sent, answer));
                    number += 1;
                }
                Err(error) => {
                    tracing::debug!(%error, "messages are forwarded again");
                    self.backlog.lock().call_failed(error.may_have_run());
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    async fn until_call_is_due(&self) {
        while !self.backlog.lock().needs_call() {
            if !self.backlog.lock().has_lent() {
                self.filled.notified().await;
            } else if tokio::time::timeout(LOAN_POLL_INTERVAL, self.filled.notified()).await.is_err() {
                return;
            }
        }
    }

    fn pass_on(&self, jobs: Vec<Job>) {
        self.counters.messages_dropped.add(Reason::NoMember, self.orphans.add(jobs));
    }
}
