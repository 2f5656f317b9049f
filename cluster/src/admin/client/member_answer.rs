//! Asks a member of a stopped node's cluster for its status, and tells an answer from silence.

use std::time::Duration;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::transport::{
    ConnectError, Connection, Refusal, Secret, SharedSecret, TransportConfig,
};

use super::link::hello;
use crate::admin::{AdminClient, ClusterStatus};
use crate::membership::recover::FormerMember;

/// What is at the address of a [`FormerMember`].
#[doc(hidden)]
#[derive(Debug)]
#[non_exhaustive]
pub enum MemberAnswer {
    /// The status of a node of the same cluster.
    Status(Box<ClusterStatus>),
    /// A node runs there, but has another secret than the caller, or only one of the two has a secret.
    OtherSecret,
    /// A node runs there, and refuses the connection for this other reason.
    Refusal(String),
    /// No process, another program, or a node of another cluster.
    Silence(String),
}

impl FormerMember {
    pub fn ask<'a>(&'a self, secret: Option<&'a Secret>, timeout: Duration) -> Boxed<'a, MemberAnswer> {
        runtime::boxed(async move {
            let answer = runtime::within(timeout, self.answer(secret, timeout)).await;
            answer.unwrap_or_else(|| {
                MemberAnswer::Silence(format!("no answer within {}", duration_text(timeout)))
            })
        })
    }

    async fn answer(&self, secret: Option<&Secret>, timeout: Duration) -> MemberAnswer {
        let shaken = match self.shake_hands(secret.cloned()).await {
            // Outside of loopback nothing is dialed without a secret. Any secret shows whether a node runs there.
            Err(ConnectError::SecretRequired { .. }) => self.shake_hands(Secret::generate().ok()).await,
            shaken => shaken,
        };
        if let Err(error) = shaken {
            return MemberAnswer::of_failed_handshake(&error);
        }

        let status =
            async { AdminClient::connect(&self.address, secret.cloned(), timeout).await?.status().await };
        match status.await {
            Ok(status) if Some(status.position.cluster_id()) == self.cluster_id => {
                MemberAnswer::Status(Box::new(status))
            }
            Ok(status) => {
                MemberAnswer::Silence(format!("the node there, {}, is not in this cluster", status.node))
            }
            Err(error) => MemberAnswer::Silence(error.to_string()),
        }
    }

    async fn shake_hands(&self, secret: Option<Secret>) -> Result<(), ConnectError> {
        let config = TransportConfig { secret: SharedSecret::new(secret), ..TransportConfig::default() };
        Connection::open(&self.address, hello(config.feature_level), &config).await.map(drop)
    }
}

impl MemberAnswer {
    fn of_failed_handshake(error: &ConnectError) -> Self {
        match error.refusal() {
            Some(Refusal::WrongSecret | Refusal::SecretRequired | Refusal::NoSecretHere) => Self::OtherSecret,
            // A node that is starting is no part of a majority yet.
            None | Some(Refusal::NotReady { .. }) => Self::Silence(error.to_string()),
            Some(refusal) => Self::Refusal(refusal.to_string()),
        }
    }
}
