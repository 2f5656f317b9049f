//! Why a client was refused or disconnected, or a message was dropped.

use tabularaft::{ReadError, Rejection, TransactionError, WriteError};

macro_rules! reasons {
    ($($variant:ident $name:literal $code:literal $text:literal,)*) => {
        /// One reason: a label of the counters, a reason code of MQTT 5, and a sentence for the client.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Reason {
            $(#[doc = $text] $variant,)*
        }

        impl Reason {
            pub(crate) const ALL: &[Self] = &[$(Self::$variant),*];

            pub(crate) fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// A packet that does not allow this code gets the nearest one that it allows.
            pub(crate) fn code(self) -> u8 {
                match self { $(Self::$variant => $code,)* }
            }

            pub(crate) fn text(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }
        }
    };
}

reasons! {
    Normal                 "normal"                   0x00 "the client has disconnected",
    ConnectionLost         "connection_lost"          0x80 "the connection has ended without a DISCONNECT",
    Handshake              "handshake"                0x80 "the TLS or WebSocket handshake has failed",
    Certificate            "certificate"              0x87 "the client certificate is missing, expired, not trusted, or not X.509 version 3",
    Timeout                "timeout"                  0x80 "a packet was not complete in time",
    MalformedPacket        "malformed_packet"         0x81 "a packet is malformed",
    ProtocolError          "protocol_error"           0x82 "a packet breaks the protocol",
    Internal               "internal"                 0x83 "the broker has failed; see its log",
    UnsupportedVersion     "unsupported_version"      0x84 "only MQTT 3.1.1 and 5 are supported",
    ClientIdInvalid        "client_id_invalid"        0x85 "the client id is missing or longer than client_id_bytes_max",
    BadCredentials         "bad_credentials"          0x86 "the user name or the password is wrong",
    NotAuthorized          "not_authorized"           0x87 "the client is not authorized",
    Unavailable            "unavailable"              0x88 "this node has no quorum; try another node",
    TableMissing           "table_missing"            0x88 "this node lacks one of the broker's tables; try another node",
    CutOff                 "cut_off"                  0x88 "the messages of another node do not reach this node; try another node",
    Busy                   "busy"                     0x89 "too many connections wait for this client id, or for a password check",
    Banned                 "banned"                   0x8A "the client is banned",
    ShuttingDown           "shutting_down"            0x8B "this node is stopping",
    AuthenticationMethod   "authentication_method"    0x8C "enhanced authentication is not supported",
    KeepAlive              "keep_alive"               0x8D "no packet came within 1.5 times the keep-alive",
    TakenOver              "taken_over"               0x8E "another connection uses this client id",
    FilterInvalid          "filter_invalid"           0x8F "the topic filter is invalid or too long",
    TopicInvalid           "topic_invalid"            0x90 "the topic is invalid or too long",
    ReceiveMaximum         "receive_maximum"          0x93 "more messages of QoS 2 wait for their PUBREL than the receive maximum",
    TopicAliasInvalid      "topic_alias_invalid"      0x94 "the topic alias is out of range",
    PacketTooLarge         "packet_too_large"         0x95 "a packet is larger than the maximum packet size",
    ConnectionLimit        "connection_limit"         0x97 "the listener has connections_max connections",
    SessionLimit           "session_limit"            0x97 "the sessions of the cluster are at sessions_max or sessions_bytes_max",
    SubscriptionLimit      "subscription_limit"       0x97 "the session has subscriptions_max subscriptions",
    QueueFull              "queue_full"               0x97 "the queue of a subscriber is full",
    StoreFull              "store_full"               0x97 "a table has reached its bytes_max",
    SlowConsumer           "slow_consumer"            0x97 "the client does not read its messages",
    Kicked                 "kicked"                   0x98 "an operator has disconnected the client",
    Restored               "restored"                 0x98 "the sessions were restored from a backup; connect again",
    PayloadFormat          "payload_format"           0x99 "the payload is marked as UTF-8, and is not",
    Moved                  "moved"                    0x9D "this node takes no clients; use another node",
    ConnectionRate         "connection_rate"          0x9F "the listener is over its connects_per_second_max",
    Expired                "expired"                  0x80 "the message has expired",
    NodeUnreachable        "node_unreachable"         0x80 "the node of a subscriber is unreachable",
    NoMember               "no_member"                0x80 "no member of a shared subscription took the message",
    MemberGone             "member_gone"              0x80 "a member of a shared subscription has gone with a message of QoS 2",
    MessagesMissed         "messages_missed"          0x80 "messages for this client may be lost; connect and subscribe again",
    Overtaken              "overtaken"                0x80 "a newer message has reached the broker of a subscriber first",
    Abandoned              "abandoned"                0x80 "the client has closed this connection, and may have a later connection",
}

impl Reason {
    /// Whether a client that is disconnected for this reason should connect again, unchanged.
    pub(crate) fn invites_return(self) -> bool {
        match self {
            // The broker cannot serve for now.
            Self::Internal
            | Self::Unavailable
            | Self::TableMissing
            | Self::CutOff
            | Self::ShuttingDown
            | Self::Moved => true,
            Self::Busy | Self::ConnectionLimit | Self::ConnectionRate | Self::SessionLimit => true,
            Self::QueueFull | Self::StoreFull | Self::NodeUnreachable => true,
            // A new connection repairs what has gone wrong.
            Self::Restored | Self::MessagesMissed | Self::Overtaken | Self::ReceiveMaximum => true,
            Self::ConnectionLost | Self::Timeout | Self::KeepAlive | Self::SlowConsumer => true,
            // Somebody has wanted this end.
            Self::Normal | Self::Abandoned | Self::TakenOver | Self::Kicked | Self::Banned => false,
            // The next connection would end in the same way.
            Self::Handshake | Self::Certificate | Self::BadCredentials | Self::NotAuthorized => false,
            Self::UnsupportedVersion | Self::AuthenticationMethod | Self::ClientIdInvalid => false,
            Self::MalformedPacket | Self::ProtocolError | Self::PayloadFormat | Self::PacketTooLarge => false,
            Self::FilterInvalid | Self::TopicInvalid | Self::TopicAliasInvalid | Self::SubscriptionLimit => {
                false
            }
            // These end no connection.
            Self::Expired | Self::NoMember | Self::MemberGone => false,
        }
    }
}

impl From<ReadError> for Reason {
    fn from(error: ReadError) -> Self {
        // The text of an error may quote a key.
        tracing::debug!(is_retryable = error.is_retryable(), "a read has failed");
        match error {
            ReadError::NoSuchTable(_) | ReadError::NoCopy(_) | ReadError::Loading(_) => Self::TableMissing,
            _ => Self::Unavailable,
        }
    }
}

impl From<WriteError> for Reason {
    fn from(error: WriteError) -> Self {
        tracing::debug!(error = error.without_values(), "a write has failed");
        match error {
            WriteError::Rejected(Rejection::TableFull { .. }) => Self::StoreFull,
            _ => Self::Unavailable,
        }
    }
}

impl From<TransactionError> for Reason {
    fn from(error: TransactionError) -> Self {
        match error {
            TransactionError::Write(error) => error.into(),
            // The broker aborts a transaction only when another connection or broker was faster.
            TransactionError::Aborted(_) => Self::TakenOver,
            error => {
                tracing::debug!(is_retryable = error.is_retryable(), "a transaction has failed");
                Self::Unavailable
            }
        }
    }
}
