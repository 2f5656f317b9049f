//! Answers the calls of other brokers.

use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::LogIndex;
use tabularaft::services::{CallContext, Service};

use crate::broker::{Broker, SESSION_WRITES_MAX};
use crate::clients::jobs::{Loan, LoanId};
use crate::clients::registry;
use crate::mqtt::reason::Reason;
use crate::publish::dispatch;
use crate::routing::service::{Delivered, Parcel, Peer, Shipment};
use crate::store::tables::Channel;

/// Take-overs that wait for their connections must not keep messages waiting.
const CALLS_MAX: usize = 16 * SESSION_WRITES_MAX;

/// The last shipment from one broker.
#[derive(Default)]
struct Answered {
    link: u64,
    number: u64,
    answer: Delivered,
    ended_loans: Arc<Mutex<Vec<LoanId>>>,
}

pub(super) fn build(broker: &Arc<Broker>) -> Service {
    let [delivering, forwarding, awaiting, following, evicting] = [broker; 5].map(Arc::clone);
    let [shipments, batches] = [(); 2].map(|()| Mutex::new(HashMap::new()));
    Service::builder()
        .on(Peer::DELIVER, move |shipment, context| {
            ready(Ok(deliver(&delivering, shipments.lock().entry(context.caller).or_default(), shipment)))
        })
        .on(Peer::FORWARD, move |batch, context| {
            ready(Ok(
                deliver(&forwarding, batches.lock().entry(context.caller).or_default(), batch.into()).taken
            ))
        })
        .on(Peer::AWAIT_INDEX, move |index, context| await_index(Arc::clone(&awaiting), index, context))
        .on(Peer::AWAIT_BROADCASTS, move |numbers, _| await_broadcasts(Arc::clone(&following), numbers))
        .on(Peer::EVICT, move |channel, _| evict(Arc::clone(&evicting), channel))
        .concurrency(CALLS_MAX)
        .build()
}

fn deliver(broker: &Broker, last: &mut Answered, Shipment { link, number, parcels }: Shipment) -> Delivered {
    if link != last.link || number > last.number {
        let ended = if link == last.link { Arc::clone(&last.ended_loans) } else { Arc::default() };
        let take = |(position, parcel): (usize, Parcel)| {
            let loan = parcel.is_lent().then(|| Loan { id: (number, position), ended: Arc::clone(&ended) });
            dispatch(broker, parcel, loan)
        };
        let taken = parcels.into_iter().enumerate().map(take).collect();
        let answer = Delivered { taken, ended_loans: std::mem::take(&mut *ended.lock()) };
        *last = Answered { link, number, answer, ended_loans: ended };
    }
    last.answer.clone()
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
