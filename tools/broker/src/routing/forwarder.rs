//! Sends messages to other brokers: in order, in batches, and each once.
//!
//! A publisher waits for the other broker's answer, which is the backpressure. Nobody waits for a broker that is
//! unreachable. Its messages are kept, up to a limit, until it answers again or its incarnation has ended.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tabularaft::calls::Target;
use tabularaft::services::{Availability, Provider};
use tabularaft::{Incarnation, Node, NodeName};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;

use super::service::{Batch, Envelope, Peer, Recipients, SERVICE};
use crate::chunks::chunk_length;
use crate::metrics::Counters;
use crate::mqtt::reason::Reason;

/// What is kept for a broker that does not answer.
const BACKLOG_BYTES_MAX: usize = 64 << 20;
/// A broker that others reach counts as unreachable when it has not answered for so long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Whether the message was taken. An error: that is not known.
pub(crate) type Receipt = oneshot::Receiver<bool>;

pub(crate) struct Forwarder {
    node: Node,
    counters: Arc<Counters>,
    links: Mutex<HashMap<NodeName, RunningLink>>,
}

/// A link, and the task that sends its batches.
type RunningLink = (Arc<Link>, JoinHandle<()>);

struct Link {
    to: Incarnation,
    backlog: Mutex<Backlog>,
    filled: Notify,
}

#[derive(Default)]
struct Backlog {
    /// It begins with the batch in flight.
    envelopes: VecDeque<(Envelope, Option<oneshot::Sender<bool>>)>,
    bytes: usize,
    sent_at: Option<Instant>,
    is_unreachable: bool,
}

impl Forwarder {
    pub(crate) fn new(node: Node, counters: Arc<Counters>) -> Self {
        Self { node, counters, links: Mutex::default() }
    }

    pub(crate) fn send(&self, to: &NodeName, envelope: Envelope) -> Receipt {
        let (answer, receipt) = oneshot::channel();
        // Another member of the shared subscription takes such a message.
        let has_alternative = matches!(envelope.to, Recipients::Member(_));
        if let Some(link) = self.link(to) {
            let mut backlog = link.backlog.lock();
            if !backlog.is_unreachable
                || (!has_alternative && envelope.message.qos > 0 && backlog.bytes < BACKLOG_BYTES_MAX)
            {
                let answer = (!backlog.is_unreachable).then_some(answer);
                backlog.bytes += envelope.bytes();
                backlog.envelopes.push_back((envelope, answer));
                drop(backlog);
                link.filled.notify_one();
                return receipt;
            }
        }
        self.counters.messages_dropped.add(Reason::NodeUnreachable, usize::from(!has_alternative));
        let _ = answer.send(false);
        receipt
    }

    pub(crate) fn reaches(&self, node: &NodeName) -> bool {
        node == self.node.name() || self.link(node).is_some_and(|link| !link.backlog.lock().is_unreachable)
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
            let is_unreachable = state > Availability::Draining
                || backlog.sent_at.is_some_and(|at| at.elapsed() > ANSWER_TIMEOUT);
            if !std::mem::replace(&mut backlog.is_unreachable, is_unreachable) && is_unreachable {
                backlog.envelopes.iter_mut().for_each(|(_, answer)| *answer = None);
            }
            if state == Availability::Down {
                self.counters.messages_dropped.add(Reason::NodeUnreachable, backlog.envelopes.len());
                task.abort();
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
        let backlog = Mutex::new(Backlog {
            is_unreachable: peer.state == Availability::Unreachable,
            ..Backlog::default()
        });
        let link = Arc::new(Link { to: peer.incarnation, backlog, filled: Notify::new() });
        let proxy = Peer(self.node.proxy(Target::at(to.as_str(), SERVICE)));
        links.insert(
            to.clone(),
            (Arc::clone(&link), tokio::spawn(Arc::clone(&link).run(proxy, Arc::clone(&self.counters)))),
        );
        Some(link)
    }
}

impl Link {
    async fn run(self: Arc<Self>, peer: Peer, counters: Arc<Counters>) {
        let link = rand::random();
        for number in 0.. {
            let batch = Batch { link, number, envelopes: self.next_batch().await };
            let taken = loop {
                match peer.forward(&batch).await {
                    Ok(taken) => break taken,
                    Err(error) => tracing::debug!(%error, "messages are forwarded again"),
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            };
            counters.forward_calls.add(1);
            counters.messages_forwarded.add(batch.envelopes.len());
            let mut backlog = self.backlog.lock();
            backlog.sent_at = None;
            backlog.bytes -= batch.envelopes.iter().map(Envelope::bytes).sum::<usize>();
            for ((_, answer), is_taken) in backlog.envelopes.drain(..batch.envelopes.len()).zip(taken) {
                let _ = answer.map(|answer| answer.send(is_taken));
            }
        }
    }

    async fn next_batch(&self) -> Vec<Envelope> {
        while self.backlog.lock().envelopes.is_empty() {
            self.filled.notified().await;
        }
        let mut backlog = self.backlog.lock();
        backlog.sent_at = Some(Instant::now());
        let envelopes = backlog.envelopes.iter().map(|(envelope, _)| envelope);
        let length = chunk_length(envelopes.clone().map(Envelope::bytes));
        envelopes.take(length).cloned().collect()
    }
}
