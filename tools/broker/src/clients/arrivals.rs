//! The order in which connections were accepted. Their tasks run in any order, above all after a stall.
//!
//! A sensor may open one connection for each message, and wait for no answer. Its messages keep their order because each
//! such CONNECT waits for the earlier connections of its client id.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::stalls::Moment;

/// A CONNECT that was waiting in the kernel is read within this time. A silent socket holds nobody up for longer.
const READ_TIME: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(crate) struct ArrivalLine(Arc<Mutex<Places>>);

#[derive(Default)]
struct Places {
    last_number: u64,
    /// The connections whose CONNECT has not been read, with the time of their accept.
    unnamed: BTreeMap<u64, Instant>,
    named: BTreeSet<(Arc<str>, u64)>,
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
        places.unnamed.insert(number, Instant::now());
        ArrivalPlace { places: Arc::clone(&self.0), number, earliest, client: None }
    }
}

impl ArrivalPlace {
    /// Connections without a client id have no order.
    pub(crate) fn name(&mut self, client: &str) {
        self.client = (!client.is_empty()).then(|| client.into());

        let mut places = self.places.lock();
        places.unnamed.remove(&self.number);
        places.named.extend(self.client.clone().map(|client| (client, self.number)));
    }

    pub(crate) async fn until_first(&self) {
        while !self.is_first() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn is_first(&self) -> bool {
        let Some(client) = &self.client else { return true };
        let places = self.places.lock();
        let newest_unnamed = places.unnamed.range(..self.number).next_back();
        let mut earlier = places.named.range((Arc::clone(client), 0)..(Arc::clone(client), self.number));
        newest_unnamed.is_none_or(|(_, accepted_at)| accepted_at.elapsed() >= READ_TIME)
            && earlier.next().is_none()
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
