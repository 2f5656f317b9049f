//! The packets of both protocol versions in one form.

use super::message::{Delivery, Message, Options, Will};
use crate::mqtt::reason::Reason;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    V3,
    V5,
}

/// A packet from a client.
#[derive(Debug)]
pub(crate) enum Incoming {
    Connect(Box<Connect>),
    /// The id is 0 at QoS 0. With an alias the topic may be empty.
    Publish {
        id: u16,
        alias: Option<u16>,
        message: Message,
    },
    Ack {
        kind: Ack,
        id: u16,
        is_failure: bool,
    },
    Subscribe {
        id: u16,
        requests: Vec<SubscribeRequest>,
    },
    Unsubscribe {
        id: u16,
        filters: Vec<String>,
    },
    Ping,
    Disconnect {
        with_will: bool,
        session_expiry_s: Option<u32>,
    },
}

/// A packet for a client.
#[derive(Debug)]
pub(crate) enum Outgoing<'a> {
    Accept(Accept<'a>),
    Refuse { reason: Reason, server_reference: Option<&'a str> },
    Publish { id: u16, dup: bool, delivery: &'a Delivery },
    Ack { kind: Ack, id: u16, code: u8 },
    SubAck { id: u16, codes: &'a [u8] },
    UnsubAck { id: u16, codes: &'a [u8] },
    Pong,
    Disconnect { reason: Reason, server_reference: Option<&'a str> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ack {
    Puback,
    Pubrec,
    Pubrel,
    Pubcomp,
}

/// The reason code of a PUBREL or PUBCOMP for an unknown packet id.
pub(crate) const ID_NOT_FOUND: u8 = 0x92;

/// The session expiry interval that means "never".
pub(crate) const NEVER: u32 = u32::MAX;

#[derive(Debug, Default)]
pub(crate) struct Connect {
    pub(crate) client: String,
    pub(crate) clean_start: bool,
    /// A bridge of MQTT 3.1.1 does not want its own messages, and wants the retain flag as it was published.
    pub(crate) is_bridge: bool,
    pub(crate) keep_alive_s: u16,
    pub(crate) session_expiry_s: u32,
    pub(crate) user: Option<String>,
    pub(crate) password: Password,
    pub(crate) will: Option<Will>,
    pub(crate) receive_maximum: Option<u16>,
    pub(crate) packet_bytes_max: Option<u32>,
    pub(crate) topic_aliases_max: u16,
}

/// It is never printed.
#[derive(Clone, Default)]
pub(crate) struct Password(pub(crate) Vec<u8>);

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

/// The CONNACK of an accepted connection.
#[derive(Debug, Default)]
pub(crate) struct Accept<'a> {
    pub(crate) session_present: bool,
    pub(crate) assigned_client: Option<&'a str>,
    /// Set if the broker has lowered what the client asked for.
    pub(crate) keep_alive_s: Option<u16>,
    /// Likewise.
    pub(crate) session_expiry_s: Option<u32>,
    pub(crate) receive_maximum: u16,
    pub(crate) packet_bytes_max: u32,
    pub(crate) topic_aliases_max: u16,
    /// Sent as the user property `epoch`.
    pub(crate) epoch: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct SubscribeRequest {
    pub(crate) filter: String,
    pub(crate) options: Options,
    pub(crate) send_retained: SendRetained,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SendRetained {
    Always,
    IfNew,
    Never,
}
