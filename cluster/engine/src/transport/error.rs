//! Errors of connections, and whether a request may have reached the peer.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tabularaft_schema::NodeName;
use thiserror::Error;

use super::Refusal;
use super::handshake::refusal::CallRefusal;
use crate::base::text::duration_text;

/// Why a listener could not start.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum TransportError {
    /// Outside of loopback a secret is required.
    #[error(
        "refusing to listen on {listen} without a cluster secret: anyone who reaches it could read and write all tables; \
         give the node a secret, or listen on a loopback address"
    )]
    SecretRequired {
        /// The address that was to be listened on.
        listen: SocketAddr,
    },
    /// Another program, or another node, listens there.
    #[error("the address {listen} is in use by another program; stop it or listen on another port")]
    AddressInUse {
        /// The address that was to be listened on.
        listen: String,
    },
    /// The address cannot be listened on for another reason.
    #[error("cannot listen on {listen}: {error}")]
    Bind {
        /// The address that was to be listened on.
        listen: String,
        /// What the operating system says.
        error: io::Error,
    },
}

/// Why no connection to a peer was established.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The address has no meaning to the resolver.
    #[error("cannot resolve the address {addr}: {error}")]
    Resolve {
        /// The address that was dialed.
        addr: String,
        /// What the resolver says.
        error: Arc<io::Error>,
    },
    /// Outside of loopback a secret is required.
    #[error(
        "refusing to connect to {addr} without a cluster secret; outside of loopback both sides need one"
    )]
    SecretRequired {
        /// The address that was dialed.
        addr: String,
    },
    /// No process listens there, or the network has no route to it.
    #[error("cannot reach {addr}: {error}")]
    Unreachable {
        /// The address that was dialed.
        addr: String,
        /// What the operating system says.
        error: Arc<io::Error>,
    },
    /// The other side did not answer in time.
    #[error("{addr} did not answer within {} ({stage})", duration_text(*.after))]
    TimedOut {
        /// The address that was dialed.
        addr: String,
        /// What was waited for.
        stage: &'static str,
        /// How long.
        after: Duration,
    },
    /// Something else than a Tabularaft node listens there.
    #[error("{addr} does not speak the Tabularaft protocol")]
    NotOurProtocol {
        /// The address that was dialed.
        addr: String,
    },
    /// The node there refuses the connection.
    #[error("{addr} refuses the connection: {refusal}")]
    Refused {
        /// The address that was dialed.
        addr: String,
        /// Why.
        refusal: Refusal,
    },
    /// The connection broke during the handshake.
    #[error("{addr} broke the connection off during the handshake: {why}")]
    Broken {
        /// The address that was dialed.
        addr: String,
        /// How.
        why: Closed,
    },
    /// The last attempts failed, and it is too early for the next one.
    #[error(
        "{addr} is not dialed again for another {}, because the last attempt failed: {last}",
        duration_text(*.retry_in)
    )]
    BackingOff {
        /// The address in question.
        addr: String,
        /// When the next attempt may be made.
        retry_in: Duration,
        /// What the last attempt ended with.
        last: Box<ConnectError>,
    },
    /// This node cancelled the attempt, because it drops the address or closes its connections.
    #[error("the attempt to connect to {addr} was cancelled by this node")]
    Cancelled {
        /// The address in question.
        addr: String,
    },
    /// A node of another name answers at the member's address.
    #[error("another node than {wanted} runs at {addr}")]
    OtherNode {
        /// The address that was dialed.
        addr: String,
        /// The member that was expected there.
        wanted: NodeName,
    },
}

impl ConnectError {
    /// The refusal of the peer, if that is what happened (now, or at the last attempt before a back-off).
    #[must_use]
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Refused { refusal, .. } => Some(refusal),
            Self::BackingOff { last, .. } => last.refusal(),
            _ => None,
        }
    }

    /// A constant name for the kind of failure.
    pub(crate) fn cause(&self) -> &'static str {
        match self {
            Self::Resolve { .. } => "resolve",
            Self::SecretRequired { .. } => "secret required",
            Self::Unreachable { .. } => "unreachable",
            Self::TimedOut { .. } => "timed out",
            Self::NotOurProtocol { .. } => "not our protocol",
            Self::Refused { refusal, .. } => refusal.kind(),
            Self::Broken { .. } => "broken",
            Self::BackingOff { last, .. } => last.cause(),
            Self::Cancelled { .. } => "cancelled",
            Self::OtherNode { .. } => "other node",
        }
    }

    /// Whether a node of another name has the member's address.
    #[doc(hidden)]
    pub fn is_other_node(&self) -> bool {
        match self {
            Self::BackingOff { last, .. } => last.is_other_node(),
            other => matches!(other, Self::OtherNode { .. }),
        }
    }

    /// Whether the machine answers but no process listens at the address: what that process had in memory is lost.
    #[doc(hidden)]
    pub fn says_process_is_gone(&self) -> bool {
        match self {
            Self::Unreachable { error, .. } => error.kind() == io::ErrorKind::ConnectionRefused,
            Self::BackingOff { last, .. } => last.says_process_is_gone(),
            _ => false,
        }
    }

    /// Whether trying again later may help without anyone changing the configuration.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Refused { refusal, .. } => {
                matches!(refusal, Refusal::Busy { .. } | Refusal::NotReady { .. })
            }
            Self::BackingOff { last, .. } => last.is_retryable(),
            Self::Unreachable { .. }
            | Self::TimedOut { .. }
            | Self::Broken { .. }
            | Self::Resolve { .. }
            | Self::Cancelled { .. } => true,
            Self::SecretRequired { .. } | Self::NotOurProtocol { .. } | Self::OtherNode { .. } => false,
        }
    }
}

/// Why an accepted socket did not become a connection, as seen by the listener.
#[derive(Clone, Debug, Error)]
pub enum HandshakeError {
    /// The dialer was refused, and the reason was sent to it.
    #[error("refused: {0}")]
    Refused(Refusal),
    /// The dialer did not finish in time.
    #[error("the handshake was not finished within {}", duration_text(*.after))]
    TimedOut {
        /// The timeout of the handshake, or of one of its steps.
        after: Duration,
    },
    /// Other dialers needed its slot before it had proven the secret.
    #[error(
        "the peer had not authenticated yet when newer connections needed its handshake slot; there are \
         {slots} slots"
    )]
    Displaced {
        /// `max_handshakes` of this side.
        slots: usize,
    },
    /// The connection broke first.
    #[error("the connection broke: {0}")]
    Broken(Closed),
}

/// How a connection ended.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum Closed {
    /// This side closed it.
    #[error("closed by this side")]
    Here,
    /// The peer said good-bye and closed it.
    #[error("closed by the peer")]
    ByPeer,
    /// The peer's socket was closed without a good-bye: its process is most likely dead.
    #[error("the peer's socket closed without a good-bye")]
    Vanished,
    /// The peer's socket was closed in the middle of a frame.
    #[error("the peer's socket closed in the middle of a frame ({have} bytes had arrived)")]
    MidFrame {
        /// How many bytes of the unfinished frame had arrived.
        have: usize,
    },
    /// The operating system reports an error on the socket.
    #[error("socket error: {0}")]
    Socket(Arc<io::Error>),
    /// The peer started a frame and then sent nothing more.
    #[error("the peer started a frame and then sent nothing for {} ({have} bytes had arrived)", duration_text(*.after))]
    Stalled {
        /// The stall timeout.
        after: Duration,
        /// How many bytes of the unfinished frame had arrived.
        have: usize,
    },
    /// The peer announced a frame that is larger than this side accepts.
    #[error("the peer announced a frame of {bytes} bytes, the limit is {limit} bytes")]
    FrameTooLarge {
        /// The announced size of the payload.
        bytes: u64,
        /// The largest payload of a frame.
        limit: u64,
    },
    /// The peer sent more parts of one message than this side accepts.
    #[error("the peer sent a message of more than {limit} bytes")]
    MessageTooLarge {
        /// `message_bytes_max` of this side.
        limit: u64,
    },
    /// Bytes were changed on the way, or do not follow the protocol.
    #[error("bytes from the peer are damaged: {what}")]
    Damaged {
        /// What is wrong with them.
        what: &'static str,
    },
}

/// Why a call has no reply.
#[derive(Clone, Debug, Error)]
pub enum RequestError {
    /// The request certainly did not reach the peer.
    #[error("the request was not sent to {peer}: {why}")]
    NotSent {
        /// The address of the peer.
        peer: String,
        /// Why it was not sent.
        why: NotSentWhy,
    },
    /// The connection ended after the request was handed to the socket: it may have been carried out.
    #[error("the connection to {peer} ended before the reply ({why}); the request may have been carried out")]
    Disconnected {
        /// The address of the peer.
        peer: String,
        /// How the connection ended.
        why: Closed,
    },
    /// The reply did not come in time: the request may have been, or may still be, carried out.
    #[error("no reply from {peer} within {}; the request may have been carried out", duration_text(*.after))]
    TimedOut {
        /// The address of the peer.
        peer: String,
        /// How long was waited.
        after: Duration,
    },
    /// The request is larger than a message may be, and was not sent.
    #[error(
        "a request of {bytes} bytes exceeds the message size limit ({limit} bytes); ask for less at a time"
    )]
    TooLarge {
        /// The size of the payload.
        bytes: usize,
        /// `message_bytes_max` of this side.
        limit: usize,
    },
    /// The peer answered, but not with the service's reply.
    #[error("{peer} received the request, but {refusal}")]
    Refused {
        /// The address of the peer.
        peer: String,
        /// What it answered.
        refusal: CallRefusal,
    },
}

impl RequestError {
    /// Whether the request or its reply is larger than a message may be: asking again brings the same.
    pub(crate) fn is_too_large(&self) -> bool {
        matches!(
            self,
            Self::TooLarge { .. } | Self::Refused { refusal: CallRefusal::ReplyTooLarge { .. }, .. }
        )
    }

    /// Whether the peer may have seen the request. `false` is a promise: it has not, and will not.
    pub fn may_have_arrived(&self) -> bool {
        !matches!(self, Self::NotSent { .. } | Self::TooLarge { .. })
    }
}

/// Why a request was not even sent.
#[derive(Clone, Debug, Error)]
pub enum NotSentWhy {
    /// The connection had ended already.
    #[error("the connection has ended ({0})")]
    Closed(Closed),
    /// The deadline passed while the request waited for room in the queue.
    #[error("no room in the queue within {}", duration_text(*.after))]
    Deadline {
        /// How long was waited.
        after: Duration,
    },
}

impl From<io::Error> for Closed {
    fn from(error: io::Error) -> Self {
        Self::Socket(Arc::new(error))
    }
}
