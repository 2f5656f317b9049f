//! A log line for what a client was refused. Clients cause these, so their number and their length have limits.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use crate::mqtt::reason::Reason;

const PERIOD: Duration = Duration::from_secs(60);
/// In a period, for each incident and reason. Each is about another client.
const LINES_MAX: usize = 20;
const TEXT_CHARS_MAX: usize = 128;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Incident {
    ConnectRefused,
    Disconnected,
    SubscribeRefused,
    PublishRefused,
    NotDelivered,
}

/// Whom it concerns, as far as that is known. A topic is the key of a record, so only a trace shows it.
#[derive(Default)]
pub(crate) struct Party<'a> {
    pub(crate) client: Option<&'a str>,
    pub(crate) user: Option<&'a str>,
    pub(crate) address: Option<SocketAddr>,

    /// The client whose message was not delivered.
    pub(crate) publisher: Option<&'a str>,
    pub(crate) publisher_address: Option<SocketAddr>,
}

#[derive(Default)]
pub(crate) struct Incidents(Mutex<HashMap<(Incident, u8), Period>>);

#[derive(Default)]
struct Period {
    began: Option<Instant>,
    /// Hashes of client ids, or of IP addresses.
    logged: Vec<u64>,
    /// Since the last line.
    left_out: u64,
}

impl Incidents {
    pub(crate) fn log(&self, incident: Incident, reason: Reason, party: &Party<'_>) {
        let subject = match (party.client, party.address) {
            (Some(client), _) => xxh3_64(client.as_bytes()),
            (None, address) => address.map_or(0, |address| xxh3_64(address.ip().to_string().as_bytes())),
        };
        let admitted =
            self.0.lock().entry((incident, reason as u8)).or_default().admit(subject, Instant::now());
        let Some(left_out) = admitted else { return };
        let message = match incident {
            Incident::ConnectRefused => "a connection is refused",
            Incident::Disconnected => "a client is disconnected",
            Incident::SubscribeRefused => "a subscription is refused",
            Incident::PublishRefused => "a message is refused",
            Incident::NotDelivered => "a message for a client is dropped",
        };
        tracing::warn!(
            client = party.client.map(shortened),
            user = party.user.map(shortened),
            address = party.address.map(tracing::field::display),

            publisher = party.publisher.map(shortened),
            publisher_address = party.publisher_address.map(tracing::field::display),
            reason = %reason.name(),
            why = reason.text(),
            left_out = (left_out > 0).then_some(left_out),
            "{message}"
        );
    }
}

impl Period {
    /// `None` if there is to be no line. Otherwise how many were left out before it.
    fn admit(&mut self, subject: u64, now: Instant) -> Option<u64> {
        if self.began.is_none_or(|began| now - began >= PERIOD) {
            self.began = Some(now);
            self.logged.clear();
        }
        if self.logged.len() >= LINES_MAX || self.logged.contains(&subject) {
            self.left_out += 1;
            return None;
        }
        self.logged.push(subject);
        Some(std::mem::take(&mut self.left_out))
    }
}

fn shortened(text: &str) -> &str {
    text.char_indices().nth(TEXT_CHARS_MAX).map_or(text, |(end, _)| text.split_at(end).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_has_one_line_in_a_period_and_the_next_line_counts_the_rest() {
        let (mut period, now) = (Period::default(), Instant::now());
        assert_eq!([1, 1, 1, 2].map(|client| period.admit(client, now)), [Some(0), None, None, Some(2)]);
        assert_eq!((3..=100).filter_map(|client| period.admit(client, now)).count(), LINES_MAX - 2);
        assert_eq!(period.admit(1, now + PERIOD), Some(100 - LINES_MAX as u64));
    }
}
