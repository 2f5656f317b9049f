//! Why a peer gave no answer.

use std::time::Duration;

use tabularaft_store::LogIndex;

use crate::transport::{ConnectError, Refusal, RequestError};

/// Why a peer gave no answer.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Call(#[from] RequestError),
    #[error("the peer's message cannot be read: {0}")]
    Message(String),
    #[error("no answer within {:.1} s", .0.as_secs_f64())]
    TimedOut(Duration),
}

impl PeerError {
    /// The index of this node's removal, if the peer refuses it for that.
    pub fn removed_at(&self) -> Option<LogIndex> {
        let Self::Connect(error) = self else { return None };
        let Refusal::Removed { at, .. } = error.refusal()? else { return None };
        Some(LogIndex(*at))
    }
}
