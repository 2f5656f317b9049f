//! Answers the calls of other brokers.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::services::{CallContext, Service};
use tabularaft::{LogIndex, NodeName};
use tokio::time::Instant;

use crate::broker::{Broker, SESSION_WRITES_MAX};
use crate::clients::jobs::{Loan, LoanId};
use crate::clients::registry;
use crate::mqtt::reason::Reason;
use crate::publish::dispatch_or_hold;
use crate::routing::service::{Delivered, Peer, SERVICE, Shipment};
use crate::store::tables::Channel;

/// Take-overs that wait for their connections must not keep messages waiting.
const CALLS_MAX: usize = 16 * SESSION_WRITES_MAX;
/// A broker whose registration was purged may still repeat its last shipment.
const FORMER_BROKERS_KEPT_FOR: Duration = Duration::from_secs(3_600);

/// Takes each shipment of the other brokers once.
struct ShipmentReceiver {
    broker: Arc<Broker>,
    links: Mutex<HashMap<Option<NodeName>, IncomingLink>>,
}

/// What has come from one broker.
#[derive(Default)]
struct IncomingLink {
    link: u64,
    /// The number of the last shipment, which has got `answer`.
    number: Option<u64>,
    answer: Delivered,
    gaps: u64,
    called_at: Option<Instant>,
    ended_loans: Arc<Mutex<Vec<LoanId>>>,
}

pub(super) fn build(broker: &Arc<Broker>) -> Service {
    let receiver = ShipmentReceiver { broker: Arc::clone(broker), links: Mutex::default() };
    let [awaiting, following, sending, evicting] = [broker; 4].map(Arc::clone);
    Service::builder()
        .on(Peer::DELIVER, move |shipment, context| receiver.answer(shipment, context))
        .on(Peer::AWAIT_INDEX, move |index, context| await_index(Arc::clone(&awaiting), index, context))
        .on(Peer::AWAIT_BROADCASTS, move |numbers, _| await_broadcasts(Arc::clone(&following), numbers))
        .on(Peer::AWAIT_BACKLOG, move |receiver, _| await_backlog(Arc::clone(&sending), receiver))
        .on(Peer::EVICT, move |channel, _| evict(Arc::clone(&evicting), channel))
        .concurrency(CALLS_MAX)
        .build()
}

impl ShipmentReceiver {
    fn answer(
        &self,
        shipment: Shipment,
        context: CallContext,
    ) -> impl Future<Output = Result<Delivered, String>> + use<> {
        let broker = Arc::clone(&self.broker);
        let mut links = self.links.lock();
        if !links.contains_key(&context.caller)
            && let Ok(brokers) = broker.node.providers(SERVICE)
        {
            links.retain(|name, link| {
                link.is_recent() || brokers.iter().any(|peer| Some(&peer.node) == name.as_ref())
            });
        }

        let link = links.entry(context.caller.clone()).or_default();
        let before = (link.link, link.number);
        let answer = link.receive(&broker, shipment);
        // A repeated shipment shows that the answers are lost, so its sender does not get on.
        if let Some(sender) = context.caller.filter(|_| (link.link, link.number) != before) {
            broker.incoming_links.note_messages_from(&sender);
        }

        async move {
            broker.inbox.until_room().await;
            Ok(answer)
        }
    }
}

impl IncomingLink {
    fn is_recent(&self) -> bool {
        self.called_at.is_some_and(|at| at.elapsed() < FORMER_BROKERS_KEPT_FOR)
    }

    fn receive(&mut self, broker: &Broker, shipment: Shipment) -> Delivered {
        let Shipment { link, number, parcels, is_late, gaps } = shipment;
        if link != self.link {
            *self = Self { link, ..Self::default() };
        }

        self.called_at = Some(Instant::now());
        // A repeated shipment may tell of a new gap. No subscriber gets a message from behind the gap first.
        if gaps > self.gaps {
            self.gaps = gaps;
            broker.report_gap("another broker's backlog for this broker has overflowed");
        }
        if Some(number) <= self.number {
            return self.answer.clone();
        }

        broker.hold_messages_after_stall();
        if is_late {
            broker.inbox.hold();
        }

        let mut taken = Vec::with_capacity(parcels.len());
        for (position, parcel) in parcels.into_iter().enumerate() {
            let loan = parcel
                .is_lent()
                .then(|| Loan { id: (number, position), ended: Arc::clone(&self.ended_loans) });
            taken.push(dispatch_or_hold(broker, parcel, loan));
        }

        self.number = Some(number);
        self.answer = Delivered { taken, ended_loans: std::mem::take(&mut *self.ended_loans.lock()) };
        self.answer.clone()
    }
}

async fn await_backlog(broker: Arc<Broker>, receiver: NodeName) -> Result<(), String> {
    broker.forwarder.until_delivered(&receiver).await;
    Ok(())
}

async fn await_broadcasts(broker: Arc<Broker>, numbers: Vec<u64>) -> Result<LogIndex, String> {
    broker.broadcasts.until_ended(&numbers).await;
    Ok(broker.node.applied())
}

async fn await_index(broker: Arc<Broker>, index: LogIndex, context: CallContext) -> Result<(), String> {
    broker.node.wait_applied(index, context.remaining()).await.map_err(|error| error.to_string())?;
    // The caller may have restarted. Messages for its new routes must not go to the link of its last incarnation.
    broker.forwarder.refresh();
    Ok(())
}

async fn evict(broker: Arc<Broker>, channel: Channel) -> Result<bool, String> {
    let holder = broker.clients.get(&channel.client).filter(|client| client.connection == channel.connection);
    registry::close(holder.as_slice(), Reason::TakenOver).await;
    Ok(holder.is_some())
}
