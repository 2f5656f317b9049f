//! Why a call to a service has no reply.

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::portable_limit;
use tabularaft_engine::error::fate::{Classified, Fate};

/// Why a call has no reply. `E` is the error type of its method. [`CallError::may_have_run`] says whether it is safe to repeat.
// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum CallError<E = String> {
    /// The handler ran, and returned this error.
    #[error("the service has answered with an error: {0}")]
    Remote(E),
    /// It did not run: until the deadline, this name was neither a member nor in the address book.
    #[error("node {0} is neither a member nor in the address book; check the name, or add it")]
    UnknownNode(String),
    /// It did not run: as `UnknownNode`, for a caller that does not wait.
    #[error(
        "node {0} is neither a member nor in the address book, and this caller is set not to wait for it; \
         add it to the address book"
    )]
    Absent(String),
    /// It did not run: this node is down, unreachable, or marked as down in the address book.
    #[error("node {0} is down or unreachable; see `store-admin cluster status`, or the address book")]
    NodeDown(String),
    /// It did not run, for this reason: there was no connection, or no time left.
    #[error("the call was not sent: {0}")]
    NotSent(String),
    /// It may have run: the connection ended, or the node ended the handler at a drain.
    #[error("the call was sent, and its outcome is unknown: {0}")]
    Unknown(String),
    /// It did not run: nothing serves the name.
    #[error("service {name} {}; `store-admin services list` lists the services", if *.moved { "has moved or restarted since it was resolved" } else { "is not available" })]
    NoSuchService {
        /// The name.
        name: String,
        /// The call was for one registration in one incarnation, which has ended.
        moved: bool,
    },
    /// It did not run: the service has no method of this name.
    #[error("the service has no method {0}; `store-admin services info` lists its methods")]
    NoSuchMethod(String),
    /// It did not run: the service has the method only in other versions.
    #[error(
        "the service supports versions {served:?} of this method, but not version {wanted}; upgrade the \
         caller or the service"
    )]
    WrongVersion {
        /// The caller's version.
        wanted: u32,
        /// The service's.
        served: Vec<u32>,
    },
    /// It did not run: a name is outside its limits, or the request is not of the method's type.
    #[error("the request is invalid: {0}")]
    BadRequest(String),
    /// It ran, and there is no result: the handler panicked, or its reply is not of the method's type.
    #[error("the call ran but returned no result: {0}")]
    Failed(String),
    /// It did not run: the mailbox of this service is full, or the proxy's queue.
    #[error(
        "service {0} is overloaded; reduce the call rate, or raise the service's concurrency or mailbox size"
    )]
    Overloaded(String),
    /// The request was too large, and did not run; or it ran, and the reply was too large.
    #[error("the {} has {bytes} bytes, the limit is {limit}; split it, or raise message_bytes_max of the service", if *.is_reply { "reply" } else { "request" })]
    TooLarge {
        /// The size of its encoding.
        bytes: usize,
        /// The limit in bytes.
        #[serde(with = "portable_limit")]
        limit: usize,
        /// Whether it is the reply.
        is_reply: bool,
    },
    /// It may have run, wholly or in part: it was sent, and no reply came in time.
    #[error(
        "no reply came before the deadline, and the call may have run; raise the timeout if it needs longer"
    )]
    Deadline,
}

impl<E> Classified for CallError<E> {
    fn fate(&self) -> Fate {
        match self {
            _ if self.may_have_run() => Fate::UNKNOWN,
            Self::NotSent { .. }
            | Self::NodeDown { .. }
            | Self::Overloaded(_)
            | Self::NoSuchService { .. } => Fate::later_if(true),
            _ => Fate::REFUSED,
        }
    }
}

impl<E> CallError<E> {
    /// False is a promise: no handler has begun this call, and none will.
    pub fn may_have_run(&self) -> bool {
        matches!(
            self,
            Self::Remote(_)
                | Self::Unknown(_)
                | Self::Failed(_)
                | Self::TooLarge { is_reply: true, .. }
                | Self::Deadline
        )
    }

    /// The same error for another error type; `remote` converts the handler's own.
    pub(crate) fn convert<F>(self, remote: impl FnOnce(E) -> CallError<F>) -> CallError<F> {
        match self {
            Self::Remote(error) => remote(error),
            Self::UnknownNode(node) => CallError::UnknownNode(node),
            Self::Absent(node) => CallError::Absent(node),
            Self::NodeDown(node) => CallError::NodeDown(node),
            Self::NotSent(why) => CallError::NotSent(why),
            Self::Unknown(why) => CallError::Unknown(why),
            Self::NoSuchService { name, moved } => CallError::NoSuchService { name, moved },
            Self::NoSuchMethod(method) => CallError::NoSuchMethod(method),
            Self::WrongVersion { wanted, served } => CallError::WrongVersion { wanted, served },
            Self::BadRequest(why) => CallError::BadRequest(why),
            Self::Failed(why) => CallError::Failed(why),
            Self::Overloaded(name) => CallError::Overloaded(name),
            Self::TooLarge { bytes, limit, is_reply } => CallError::TooLarge { bytes, limit, is_reply },
            Self::Deadline => CallError::Deadline,
        }
    }
}
