//! An application message, and the terms on which a subscriber gets it.
//!
//! Persistent: tables hold these types encoded, and brokers send them to each other. A change needs a new record
//! version and a new version of the service. Only the end of a field can grow, since a reader ignores what follows its value.

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::stamp::QueuedStamp;
use super::topic::Filter;
use crate::clock::{ExpiryClock, ExpiryTime};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) topic: String,
    pub(crate) payload: Bytes,
    pub(crate) qos: u8,
    pub(crate) retain: bool,
    /// The properties of MQTT 5 that are passed on unchanged, as on the wire.
    pub(crate) properties: Bytes,
    pub(crate) expires_at_ms: Option<u64>,
    /// The client id of the publisher.
    pub(crate) publisher: Arc<str>,
}

impl Message {
    /// About the memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>()
            + self.topic.len()
            + self.payload.len()
            + self.properties.len()
            + self.publisher.len()
    }

    pub(crate) fn has_expired(&self, clock: &ExpiryClock) -> bool {
        self.expires_at_ms.is_some_and(|at_ms| at_ms < clock.now().earliest_ms)
    }
}

/// What a subscription asks for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Options {
    pub(crate) qos: u8,
    pub(crate) no_local: bool,
    pub(crate) retain_as_published: bool,
    pub(crate) identifier: Option<u32>,
}

impl Options {
    /// `None` if the subscriber does not want its own message.
    pub(crate) fn terms(&self, message: &Message, subscriber: &str) -> Option<Terms> {
        (!self.no_local || *message.publisher != *subscriber).then(|| Terms {
            qos: self.qos.min(message.qos),
            retain: self.retain_as_published && message.retain,
            identifiers: self.identifier.into_iter().collect(),
        })
    }
}

/// The parts of a PUBLISH that depend on the subscriber.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Terms {
    pub(crate) qos: u8,
    pub(crate) retain: bool,
    pub(crate) identifiers: Vec<u32>,
}

/// Leaves one entry for each subscriber: overlapping subscriptions deliver once, with the highest QoS and all
/// identifiers.
pub(crate) fn merge_overlapping<S>(matches: &mut Vec<(S, Terms)>, id: impl Fn(&S) -> u64) {
    matches.sort_by_key(|(subscriber, _)| id(subscriber));
    matches.dedup_by(|(other, more), (subscriber, terms)| {
        let is_same = id(other) == id(subscriber);
        if is_same {
            terms.qos = terms.qos.max(more.qos);
            terms.retain |= more.retain;
            terms.identifiers.append(&mut more.identifiers);
        }
        is_same
    });
}

/// A message for one subscriber.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Delivery {
    pub(crate) message: Arc<Message>,
    pub(crate) terms: Terms,
    /// The shared subscription through which it has come. Such a message is a *job*: another member may take it.
    pub(crate) share: Option<Arc<Filter>>,
}

/// Precedes a [`QueuedStamp`]. A job has its [`Filter`] at that place, and no filter begins with these bytes.
const STAMP_MARK: [u8; 2] = [0, 2];

impl Delivery {
    /// Jobs have no order, and so no stamp.
    pub(crate) fn to_queued_field(&self, stamp: Option<QueuedStamp>) -> Bytes {
        match stamp.filter(|_| self.share.is_none()) {
            Some(stamp) => to_field(&(&self.message, &self.terms, STAMP_MARK, stamp)),
            None => self.to_field(),
        }
    }

    pub(crate) fn from_queued_field(field: &[u8]) -> Option<(Self, Option<QueuedStamp>)> {
        let ((message, terms), rest) = split_field(field)?;
        let stamp = rest.strip_prefix(&STAMP_MARK).and_then(|stamp| postcard::from_bytes(stamp).ok());
        Some((Self { message, terms, share: postcard::from_bytes(rest).ok() }, stamp))
    }

    pub(crate) fn to_field(&self) -> Bytes {
        to_extended_field(&(&self.message, &self.terms), self.share.as_ref())
    }

    pub(crate) fn from_field(field: &[u8]) -> Option<Self> {
        Self::from_queued_field(field).map(|(delivery, _)| delivery)
    }

    pub(crate) fn group(&self) -> Option<&str> {
        self.share.as_ref()?.group.as_deref()
    }

    /// About the bytes of its field.
    pub(crate) fn bytes(&self) -> usize {
        let share =
            self.share.as_ref().map_or(0, |share| share.pattern.len()) + self.group().map_or(0, str::len);
        self.message.bytes() + 4 * self.terms.identifiers.len() + share
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Will {
    pub(crate) message: Message,
    pub(crate) delay_s: u32,
    /// Counts from the moment at which the will is published.
    pub(crate) expiry_s: Option<u32>,
}

impl Will {
    pub(crate) fn into_message(self, now: ExpiryTime) -> Arc<Message> {
        Arc::new(Message {
            expires_at_ms: self.expiry_s.map(|seconds| now.deadline_in(seconds)),
            ..self.message
        })
    }
}

/// A value of this file as a field of a record.
pub(crate) fn to_field(value: &impl Serialize) -> Bytes {
    postcard::to_stdvec(value).expect("these types hold only numbers, text, bytes and lists").into()
}

/// Persistent: the extension follows the value, and a stored field may end without one.
pub(crate) fn to_extended_field(value: &impl Serialize, extension: Option<&impl Serialize>) -> Bytes {
    extension.map_or_else(|| to_field(value), |extension| to_field(&(value, extension)))
}

/// `None` if another program has written the record.
pub(crate) fn from_field<T: DeserializeOwned>(field: &[u8]) -> Option<T> {
    from_extended_field::<T, ()>(field).map(|(value, _)| value)
}

pub(crate) fn from_extended_field<T: DeserializeOwned, E: DeserializeOwned>(
    field: &[u8],
) -> Option<(T, Option<E>)> {
    split_field(field).map(|(value, rest)| (value, postcard::from_bytes(rest).ok()))
}

fn split_field<T: DeserializeOwned>(field: &[u8]) -> Option<(T, &[u8])> {
    postcard::take_from_bytes(field)
        .inspect_err(|error| tracing::warn!(%error, "a stored value is unreadable"))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queued_message_ends_with_its_stamp_which_reads_as_no_subscription() {
        let plain = Delivery::default();
        let stamp = Some(QueuedStamp { cluster: 7, index: 300, has_claim: true, is_estimate: false });
        let field = plain.to_queued_field(stamp);

        assert_eq!(field, [&*plain.to_field(), b"\0\x02\x07\xAC\x02\x01\0"].concat());
        assert_eq!(from_extended_field::<(Message, Terms), Filter>(&field).unwrap().1, None);
        assert_eq!(Delivery::from_queued_field(&field), Some((plain, stamp)));
    }

    #[test]
    fn a_job_is_stored_as_a_plain_delivery_with_its_subscription_at_the_end() {
        let message = Arc::new(Message { topic: "t".into(), qos: 1, ..Message::default() });
        let plain = Delivery { message, ..Delivery::default() };
        let job = Delivery { share: Filter::parse("$share/g/#").map(Arc::new), ..plain.clone() };
        assert_eq!(*plain.to_field(), *b"\x01t\0\x01\0\0\0\0\0\0\0");
        assert_eq!(job.to_field(), [&*plain.to_field(), b"\x01#\x01\x01g"].concat());
        for delivery in [plain, job] {
            assert_eq!(Delivery::from_field(&delivery.to_field()), Some(delivery));
        }
    }
}
