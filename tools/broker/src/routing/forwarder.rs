//! Sends messages to other brokers: in order, in batches, and each once.
//!
//! A publisher waits for the other broker's answer, which is the backpressure. Nobody waits for a broker that is
//! unreachable. Its messages are kept, up to a limit, until it answers again or its incarnation has ended.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tabularaft::calls::Target;
use tabularaft::services::{Availability, Provider};
use tabularaft::{CallError, Incarnation, Node, NodeName};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;

use super::backlog::{Backlog, Remains};
use super::service::{Delivered, Parcel, Peer, SERVICE, Shipment};
use crate::clients::jobs::{Job, Orphans};
use crate::metrics::Counters;
use crate::mqtt::reason::Reason;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How often an idle link asks which of its jobs are done.
pub(crate) const LOAN_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether the message was taken. An error: that is not known.
pub(crate) type Receipt = oneshot::Receiver<bool>;

pub(crate) struct Forwarder {
    node: Node,
    counters: Arc<Counters>,
    orphans: Arc<Orphans>,
    links: Mutex<HashMap<NodeName, RunningLink>>,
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

    /// What `may_wait` is kept for a broker that is unreachable, unless it is a job: another member takes that.
    pub(crate) fn send(&self, to: &NodeName, parcel: Parcel, may_wait: bool) -> Receipt {
        let ((answer, receipt), is_job) = (oneshot::channel(), parcel.share.is_some());
        match self.link(to) {
            Some(link) => {
                if link.backlog.lock().push(parcel, answer, may_wait && !is_job) {
                    link.filled.notify_one();
                    return receipt;
                }
            }
            None => drop(answer.send(false)),
        }
        self.counters.messages_dropped.add(Reason::NodeUnreachable, usize::from(!is_job));
        receipt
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
        let proxy = Peer(self.node.proxy(Target::at(to.as_str(), SERVICE)).fail_fast());
        links.insert(to.clone(), (Arc::clone(&link), tokio::spawn(Arc::clone(&link).run(proxy))));
        Some(link)
    }
}

impl Link {
    async fn run(self: Arc<Self>, peer: Peer) {
        let (link, mut number, mut is_current) = (rand::random(), 0, true);
        loop {
            self.until_call_is_due().await;
            let shipment = Shipment { link, number, parcels: self.backlog.lock().begin_call(Instant::now()) };
            let answer = if is_current {
                peer.deliver(&shipment).await
            } else {
                let taken = peer.forward(&(&shipment).into()).await;
                taken.map(|taken| Delivered { taken, ended_loans: Vec::new() })
            };
            match answer {
                Ok(answer) => {
                    self.counters.forward_calls.add(usize::from(!shipment.parcels.is_empty()));
                    self.counters.messages_forwarded.add(shipment.parcels.len());
                    self.pass_on(self.backlog.lock().call_answered(number, answer, is_current));
                    number += 1;
                }
                Err(CallError::NoSuchMethod(_)) if is_current => is_current = false,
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
