//! Answers the calls of other brokers.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::LogIndex;
use tabularaft::services::{CallContext, Service};

use crate::broker::{Broker, SESSION_WRITES_MAX};
use crate::clients::registry;
use crate::mqtt::reason::Reason;
use crate::publish::dispatch;
use crate::routing::service::{Batch, Peer};
use crate::store::tables::Channel;

/// Take-overs that wait for their connections must not keep messages waiting.
const CALLS_MAX: usize = 16 * SESSION_WRITES_MAX;

/// The last batch from one broker.
#[derive(Default)]
struct Answered {
    link: u64,
    number: u64,
    taken: Vec<bool>,
}

pub(super) fn build(broker: &Arc<Broker>) -> Service {
    let [forwarding, awaiting, evicting] = [broker; 3].map(Arc::clone);
    let answered = Mutex::new(HashMap::new());
    Service::builder()
        .on(Peer::FORWARD, move |batch, context| {
            std::future::ready(Ok(forward(
                &forwarding,
                answered.lock().entry(context.caller).or_default(),
                batch,
            )))
        })
        .on(Peer::AWAIT_INDEX, move |index, context| await_index(Arc::clone(&awaiting), index, context))
        .on(Peer::EVICT, move |channel, _| evict(Arc::clone(&evicting), channel))
        .concurrency(CALLS_MAX)
        .build()
}

fn forward(broker: &Broker, last: &mut Answered, Batch { link, number, envelopes }: Batch) -> Vec<bool> {
    if link != last.link || number > last.number {
        let taken =
            envelopes.into_iter().map(|envelope| dispatch(broker, &envelope.message, envelope.to)).collect();
        *last = Answered { link, number, taken };
    }
    last.taken.clone()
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
