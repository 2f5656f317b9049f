//! This broker's registration in the log. It names the brokers for which this broker keeps messages.
//!
//! A backlog is only in memory. If its broker ends, the registration is the only sign that messages are lost:
//!
//! ```text
//! unsafe: b1 keeps a message for b2 -> PUBACK -> b1 dies -> the subscriber at b2 never learns of its gap
//! safe:   b1 keeps a message for b2 -> b1's registration names b2 -> PUBACK -> b1 dies
//!         -> b2 sees the end of a registration that names b2, and disconnects its subscribers
//! ```

use std::time::Duration;

use tabularaft::services::{Metadata, Offer, Service};
use tabularaft::{Incarnation, Node};
use tokio::sync::Mutex;

use super::forwarder::Forwarder;

/// Persistent: the key of the metadata. The value has `NODE.START` for each incarnation, with spaces between them.
const KEEPS_MESSAGES_FOR: &str = "keeps_messages_for";
/// Persistent: stands for more incarnations than the metadata has room for.
const ALL_BROKERS: &str = "*";
const NAMED_MAX: usize = 64;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Empty until the broker has registered.
#[derive(Default)]
pub(crate) struct BrokerRegistration(Mutex<Option<Registered>>);

struct Registered {
    offer: Offer,
    service: Service,
    /// The value in the log; `None` if the outcome of a write is unknown.
    announced: Option<String>,
}

impl BrokerRegistration {
    pub(crate) async fn register(&self, node: &Node, offer: Offer, service: Service) {
        register(node, &offer, &service).await;
        *self.0.lock().await = Some(Registered { offer, service, announced: Some(String::new()) });
    }

    /// The service refers to its broker, so a broker is freed only after this call.
    #[cfg(feature = "test-hooks")]
    pub(crate) fn forget(&self) {
        if let Ok(mut registered) = self.0.try_lock() {
            *registered = None;
        }
    }

    /// Returns when the log names the brokers for which messages are kept now, and no others. Cancel-safe.
    pub(crate) async fn announce_backlogs(&self, node: &Node, forwarder: &Forwarder) {
        // The backlogs are read under the lock, so an older list never replaces a newer list.
        let Some(Registered { offer, service, announced }) = &mut *self.0.lock().await else { return };
        loop {
            let wanted = list(&forwarder.keeps_messages_for());
            if announced.as_ref() == Some(&wanted) {
                return;
            }

            *announced = None;
            let offer = match wanted.as_str() {
                "" => offer.clone(),
                wanted => offer.clone().with(KEEPS_MESSAGES_FOR, wanted),
            };
            if let Ok(registration) = node.serve(offer, service.clone()).await {
                registration.keep();
                *announced = Some(wanted);
                return;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// The node keeps the name registered from then on, also in another cluster.
pub(crate) async fn register(node: &Node, offer: &Offer, service: &Service) {
    loop {
        match node.serve(offer.clone(), service.clone()).await {
            Ok(registration) => return registration.keep(),
            Err(error) => tracing::warn!(%error, "the listeners wait for the broker's registration"),
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

pub(crate) fn keeps_messages_for(sender: &Metadata, receiver: Incarnation) -> bool {
    let Some(named) = sender.get(KEEPS_MESSAGES_FOR) else { return false };
    named == ALL_BROKERS || named.split(' ').any(|word| word == name(&receiver))
}

fn list(receivers: &[Incarnation]) -> String {
    if receivers.len() > NAMED_MAX {
        return ALL_BROKERS.to_owned();
    }
    receivers.iter().map(name).collect::<Vec<_>>().join(" ")
}

fn name(Incarnation { node, start }: &Incarnation) -> String {
    format!("{node}.{start}")
}
