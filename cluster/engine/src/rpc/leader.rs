//! Calls to the current leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::base::runtime::{self, Boxed};
use crate::error::{MembershipError, WITHOUT_QUORUM};
use crate::raft::Leadership;
use crate::rpc::client::Peers;
use crate::rpc::error::PeerError;
use crate::rpc::message::{Answer, Call};

/// The pause between two attempts to find a leader.
const PAUSE: Duration = Duration::from_millis(100);

/// A client for the leader, as far as this node knows it.
#[derive(Clone)]
pub struct LeaderClient {
    pub peers: Arc<Peers>,
    pub(crate) leadership: watch::Receiver<Leadership>,
}

/// Why a call to the leader did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum LeaderError {
    /// The members reject this node, because it was removed.
    #[error("this node was removed meanwhile")]
    Removed,
    /// A leader rejected the request: it did not happen.
    #[error("{0}")]
    Refused(String),
    /// A leader has proposed the change, and does not know whether it will be committed.
    #[error("{0}")]
    Unknown(String),
    /// No leader has confirmed the request; it may have happened nevertheless.
    #[error("no leader completed the request within {} s; last error: {last}", .timeout.as_secs())]
    NoAnswer { timeout: Duration, last: String },
}

impl LeaderError {
    /// The message, with what to do if the quorum is lost.
    pub fn with_way_out(&self) -> String {
        match self {
            Self::NoAnswer { .. } => format!("{self}; {WITHOUT_QUORUM}"),
            other => other.to_string(),
        }
    }
}

#[doc(hidden)]
impl From<LeaderError> for MembershipError {
    fn from(error: LeaderError) -> Self {
        match error {
            LeaderError::Refused(why) => Self::Refused(why),
            LeaderError::Removed => Self::NotDone(error.to_string()),
            other => Self::NotDone(format!("its outcome is unknown: {}", other.with_way_out())),
        }
    }
}

impl LeaderClient {
    /// For a node that is not a member, and therefore does not learn of a leader by itself.
    pub fn of_joiner(peers: Peers) -> Self {
        Self { peers: Arc::new(peers), leadership: watch::channel(Leadership::UNKNOWN).1 }
    }

    /// Asks the current leader once; `here` answers if that is this node. `None`: there is no leader, or no answer
    /// while it leads.
    pub(crate) async fn ask(&self, call: &Call, here: impl Future<Output = Answer>) -> Option<Answer> {
        let leadership = self.leadership.borrow().clone();
        let answer = async {
            match &leadership {
                Leadership::Leading { .. } => Some(here.await),
                Leadership::Following { leader: Some((_, address)), .. } => {
                    self.peers.call(address, call).await.ok()
                }
                Leadership::Following { leader: None, .. } => None,
            }
        };
        while_unchanged(&self.leadership, &leadership, answer).await?
    }

    /// Asks until a leader has answered, and follows changes of leadership: also from a leader that dies or hangs
    /// to the next one. While this node knows no leader, it asks `members`.
    pub fn call<'a>(
        &'a self,
        call: &'a Call,
        members: &'a [String],
        timeout: Duration,
    ) -> Boxed<'a, Result<Answer, LeaderError>> {
        runtime::boxed(async move {
            let deadline = runtime::after(timeout);
            let mut next = None;
            // The address that was last asked in vain. A node that the cluster has removed does not learn of a new
            // leader, but a member knows it.
            let mut in_vain: Option<String> = None;
            let mut members = members.iter().cycle();
            let mut last = "no leader is known".to_owned();
            while runtime::now() < deadline {
                let known = || self.address().filter(|known| in_vain.as_ref() != Some(known));
                let address = next.take().or_else(known).or_else(|| members.next().cloned());
                in_vain = None;
                if let Some(address) = address {
                    let Some(answer) = self.call_at(&address, call, deadline).await else { continue };
                    match answer {
                        Ok(Answer::NotLeader { leader: Some((_, leader)) }) => {
                            last = format!("{address} is no longer the leader");
                            next = Some(leader);
                        }
                        Ok(Answer::NotLeader { leader: None }) => {
                            last = format!("{address} knows no leader");
                            in_vain = Some(address);
                        }
                        Ok(Answer::Failed(why) | Answer::NotUnderstood(why)) => {
                            return Err(LeaderError::Refused(why));
                        }
                        Ok(Answer::Unknown(why)) => return Err(LeaderError::Unknown(why)),
                        Ok(answer) => return Ok(answer),
                        Err(error) if error.removed_at().is_some() => return Err(LeaderError::Removed),
                        Err(error) => {
                            last = match error {
                                PeerError::TimedOut(_) => format!("{address} has not answered"),
                                other => format!("{address}: {other}"),
                            };
                            in_vain = Some(address);
                        }
                    }
                }
                runtime::sleep(PAUSE).await;
            }
            Err(LeaderError::NoAnswer { timeout, last })
        })
    }

    /// `None`: a node other than the one at this address has become the leader meanwhile.
    async fn call_at(
        &self,
        address: &str,
        call: &Call,
        deadline: Instant,
    ) -> Option<Result<Answer, PeerError>> {
        let (began, mut leadership) = (self.address(), self.leadership.clone());
        let is_replaced = |now: &Leadership| {
            let leader = self.address_in(now);
            leader != began && leader.is_some_and(|leader| leader != address)
        };
        tokio::select! {
            // A dropped call may still be executed, like one whose answer is lost.
            biased;
            answer = self.peers.call_until(address.into(), call, deadline) => Some(answer),
            Ok(_) = leadership.wait_for(is_replaced) => None,
        }
    }

    /// The leader's address, as far as this node knows it.
    fn address(&self) -> Option<String> {
        self.address_in(&self.leadership.borrow())
    }

    fn address_in(&self, leadership: &Leadership) -> Option<String> {
        match leadership {
            Leadership::Leading { .. } => Some(self.peers.own_address().to_owned()),
            Leadership::Following { leader, .. } => leader.as_ref().map(|(_, address)| address.clone()),
        }
    }
}

/// Waits for a leader's answer as long as the leadership is still `then`: a leader that hangs or is cut off may
/// never answer.
pub(crate) async fn while_unchanged<T>(
    leadership: &watch::Receiver<Leadership>,
    then: &Leadership,
    answer: impl Future<Output = T>,
) -> Option<T> {
    let mut leadership = leadership.clone();
    tokio::select! {
        biased;
        answer = answer => Some(answer),
        _ = leadership.wait_for(|now| now != then) => None,
    }
}
