//! The order in which connections were accepted. Their tasks run in any order, above all after a stall.
//!
//! A sensor may open one connection for each message, and wait for no answer. Its messages keep their order because each
//! CONNECT waits for the earlier connections of its client id.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::stalls::Moment;

/// A CONNECT that was waiting in the kernel is read within this time. A silent socket holds nobody up for longer.
const READ_TIME: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct ArrivalLine(Arc<Mutex<Places>>);

/// Dropping a sender wakes the connections that wait for its place.
#[derive(Default)]
struct Places {
    last_number: u64,
    /// The connections whose CONNECT has not been read, with the time of their accept.
    unnamed: BTreeMap<u64, (Instant, watch::Sender<()>)>,
    named: BTreeMap<(Arc<str>, u64), watch::Sender<()>>,
}

/// A connection's place in the line. Dropping the place lets the later connections pass.
pub(crate) struct ArrivalPlace {
    places: Arc<Mutex<Places>>,
    pub(crate) number: u64,
    /// The connection may have waited in the kernel since then.
    pub(crate) earliest: Moment,
    client: Option<Arc<str>>,
}

impl ArrivalLine {
    pub(crate) fn enter(&self, earliest: Moment) -> ArrivalPlace {
        let mut places = self.0.lock();
        let number = places.last_number + 1;
        places.last_number = number;
        places.unnamed.insert(number, (Instant::now(), watch::Sender::default()));
        ArrivalPlace { places: Arc::clone(&self.0), number, earliest, client: None }
    }
}

impl ArrivalPlace {
    /// Connections without a client id have no order.
    pub(crate) fn name(&mut self, client: &str) {
        self.client = (!client.is_empty()).then(|| client.into());

        let mut places = self.places.lock();
        places.unnamed.remove(&self.number);
        places
            .named
            .extend(self.client.clone().map(|client| ((client, self.number), watch::Sender::default())));
    }

    pub(crate) async fn until_first(&self) {
        // An unnamed connection may turn out to have this client id, so those come first.
        while let Some((until, mut named)) = self.unnamed_predecessor() {
            let _ = tokio::time::timeout_at(until, named.changed()).await;
        }
        while let Some(mut left) = self.named_predecessor() {
            let _ = left.changed().await;
        }
    }

    fn unnamed_predecessor(&self) -> Option<(Instant, watch::Receiver<()>)> {
        self.client.as_ref()?;
        let places = self.places.lock();
        let (_, (accepted_at, sender)) = places.unnamed.range(..self.number).next_back()?;
        (accepted_at.elapsed() < READ_TIME).then(|| (*accepted_at + READ_TIME, sender.subscribe()))
    }

    fn named_predecessor(&self) -> Option<watch::Receiver<()>> {
        let client = self.client.as_ref()?;
        let places = self.places.lock();
        let (_, sender) =
            places.named.range((Arc::clone(client), 0)..(Arc::clone(client), self.number)).next_back()?;
        Some(sender.subscribe())
    }
}

impl Drop for ArrivalPlace {
    fn drop(&mut self) {
        let mut places = self.places.lock();
        places.unnamed.remove(&self.number);
        if let Some(client) = self.client.take() {
            places.named.remove(&(client, self.number));
        }
    }
}
