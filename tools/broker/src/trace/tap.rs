//! The packets of one connection as lines of a trace. Each field is named here, and the password is not among them.

use std::net::SocketAddr;
use std::sync::Arc;

use super::tracer::{Event, Tracer};
use crate::mqtt::message::Message;
use crate::mqtt::packet::{Ack, Connect, Incoming, Outgoing};
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::SHARE;
use crate::runtime;

const PAYLOAD_BYTES_SHOWN: usize = 64;
const LINE_CHARS_MAX: usize = 1_024;

/// The default records nothing: a connection has no client id before its CONNECT.
#[derive(Clone, Default)]
pub(crate) struct Tap<'a>(Option<(&'a Tracer, Arc<str>)>);

impl<'a> Tap<'a> {
    pub(crate) fn new(tracer: &'a Tracer, client: Arc<str>) -> Self {
        Self(Some((tracer, client)))
    }

    pub(crate) fn connected(&self, connect: &Connect, address: SocketAddr) {
        self.record("in", Vec::new, || {
            let Connect { clean_start, keep_alive_s, session_expiry_s, user, will, .. } = connect;
            let user = user.as_ref().map(|user| format!(" user={user:?}")).unwrap_or_default();
            let will =
                will.as_ref().map(|will| format!(" will={:?}", will.message.topic)).unwrap_or_default();
            format!(
                "CONNECT from={address} clean_start={clean_start} keep_alive_s={keep_alive_s} \
                 expiry_s={session_expiry_s}{user}{will}"
            )
        });
    }

    pub(crate) fn received(&self, packet: &Incoming) {
        match packet {
            Incoming::Connect(_) => self.record("in", Vec::new, || "CONNECT".into()),
            // It is recorded when its alias has been resolved.
            Incoming::Publish { message, .. } if message.topic.is_empty() => {}
            Incoming::Publish { id, message, .. } => self.published(*id, message),
            Incoming::Ack { kind, id, is_failure } => {
                self.record("in", Vec::new, || ack(*kind, *id) + if *is_failure { " failed" } else { "" });
            }
            Incoming::Subscribe { id, requests } => self.record(
                "in",
                || requests.iter().map(|request| pattern(&request.filter)).collect(),
                || {
                    let filters =
                        requests.iter().map(|one| format!("{:?} qos={}", one.filter, one.options.qos));
                    format!("SUBSCRIBE id={id} {}", filters.collect::<Vec<_>>().join(" "))
                },
            ),
            Incoming::Unsubscribe { id, filters } => self.record(
                "in",
                || filters.iter().map(|filter| pattern(filter)).collect(),
                || format!("UNSUBSCRIBE id={id} {filters:?}"),
            ),
            Incoming::Ping => self.record("in", Vec::new, || "PINGREQ".into()),
            Incoming::Disconnect { .. } => self.record("in", Vec::new, || "DISCONNECT".into()),
        }
    }

    pub(crate) fn published(&self, id: u16, message: &Message) {
        self.record("in", || vec![&message.topic], || publish(id, message.qos, message.retain, message));
    }

    pub(crate) fn sent(&self, packet: &Outgoing<'_>) {
        let topics = || match packet {
            Outgoing::Publish { delivery, .. } => vec![delivery.message.topic.as_str()],
            _ => Vec::new(),
        };
        self.record("out", topics, || match *packet {
            Outgoing::Accept(ref accept) => format!("CONNACK session_present={}", accept.session_present),
            Outgoing::Refuse { reason, .. } => format!("CONNACK {}", reason.name()),
            Outgoing::Publish { id, dup, delivery } => {
                publish(id, delivery.terms.qos, delivery.terms.retain, &delivery.message)
                    + if dup { " dup" } else { "" }
            }
            Outgoing::Ack { kind, id, code: 0 } => ack(kind, id),
            Outgoing::Ack { kind, id, code } => format!("{} code={code:02X}", ack(kind, id)),
            Outgoing::SubAck { id, codes } => format!("SUBACK id={id} codes={codes:02X?}"),
            Outgoing::UnsubAck { id, codes } => format!("UNSUBACK id={id} codes={codes:02X?}"),
            Outgoing::Pong => "PINGRESP".into(),
            Outgoing::Disconnect { reason, .. } => format!("DISCONNECT {}", reason.name()),
        });
    }

    pub(crate) fn ended(&self, reason: Reason) {
        self.record("end", Vec::new, || reason.text().into());
    }

    fn record<'t>(
        &self,
        direction: &str,
        topics: impl FnOnce() -> Vec<&'t str>,
        packet: impl Fn() -> String,
    ) {
        if let Some((tracer, client)) = self.0.as_ref().filter(|(tracer, _)| tracer.is_on()) {
            tracer.record(client, &topics(), || Event {
                at_ms: runtime::own_unix_ms(),
                client: client.to_string(),
                direction: direction.into(),
                packet: packet().chars().take(LINE_CHARS_MAX).collect(),
            });
        }
    }
}

fn pattern(filter: &str) -> &str {
    filter.strip_prefix(SHARE).and_then(|rest| rest.split_once('/')).map_or(filter, |(_, pattern)| pattern)
}

fn ack(kind: Ack, id: u16) -> String {
    format!("{} id={id}", format!("{kind:?}").to_uppercase())
}

fn publish(id: u16, qos: u8, retain: bool, Message { topic, payload, .. }: &Message) -> String {
    let start = payload.get(..PAYLOAD_BYTES_SHOWN).unwrap_or(payload).escape_ascii();
    format!("PUBLISH id={id} {topic:?} qos={qos} retain={retain} bytes={} \"{start}\"", payload.len())
}
