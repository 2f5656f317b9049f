//! Asks a member of a stopped node's cluster for its status, and tells an answer from silence.

use std::time::Duration;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::transport::{
    ConnectError, Connection, PeerIdentity, Refusal, Secret, SharedSecret, TransportConfig,
};

use super::link::hello;
use crate::admin::{AdminClient, ClusterStatus};
use crate::membership::recover::former_member::FormerMember;

/// What is at the address of a [`FormerMember`].
#[derive(Debug)]
#[non_exhaustive]
pub enum MemberAnswer {
    /// The status of a node of the same cluster.
    Status(Box<ClusterStatus>),
    /// A node runs there, but has another secret than the caller.
    OtherSecret,
    /// A node runs there, and refuses the connection or gives no status for this other reason.
    Refusal(String),
    /// No process, another program, a node that is still starting, or a node of another cluster or of no cluster.
    Silence(String),
}

impl FormerMember {
    /// Asks the node at this address whether the member still runs.
    pub fn ask<'a>(&'a self, secret: Option<&'a Secret>, timeout: Duration) -> Boxed<'a, MemberAnswer> {
        runtime::boxed(async move {
            let silence = || format!("no answer within {}", duration_text(timeout));
            let peer = match runtime::within(timeout, self.answering_peer(secret)).await {
                Some(Ok(peer)) => peer,
                Some(Err(error)) => return MemberAnswer::of_failed_handshake(&error),
                None => return MemberAnswer::Silence(silence()),
            };

            // A node that waits to join has no id, and closes its port after each attempt. A member that is still starting
            // gives no id either, and is no part of a majority yet.
            let may_be_member = peer.node_id != 0 && peer.name.as_ref() == Some(&self.name);

            let status = runtime::within(timeout, self.status(secret, timeout)).await;
            match status.unwrap_or_else(|| Err(silence())) {
                Ok(answer) => answer,
                // An overloaded member may be a part of a working majority.
                Err(why) if may_be_member => {
                    MemberAnswer::Refusal(format!("it runs, but gives no status: {why}"))
                }
                Err(why) => MemberAnswer::Silence(why),
            }
        })
    }

    async fn answering_peer(&self, secret: Option<&Secret>) -> Result<PeerIdentity, ConnectError> {
        match self.shake_hands(secret.cloned()).await {
            // Outside of loopback nothing is dialed without a secret. Any secret shows whether a node runs there.
            Err(ConnectError::SecretRequired { .. }) => self.shake_hands(Secret::generate().ok()).await,
            shaken => shaken,
        }
    }

    async fn status(&self, secret: Option<&Secret>, timeout: Duration) -> Result<MemberAnswer, String> {
        let status =
            async { AdminClient::connect(&self.address, secret.cloned(), timeout).await?.status().await };
        let status = status.await.map_err(|error| error.to_string())?;

        Ok(if Some(status.position.cluster_id()) == self.cluster_id {
            MemberAnswer::Status(Box::new(status))
        } else {
            MemberAnswer::Silence(format!("the node there, {}, is not in this cluster", status.node))
        })
    }

    async fn shake_hands(&self, secret: Option<Secret>) -> Result<PeerIdentity, ConnectError> {
        let config = TransportConfig { secret: SharedSecret::new(secret), ..TransportConfig::default() };
        let connection = Connection::open(&self.address, hello(config.feature_level), &config).await?;
        Ok(connection.peer().clone())
    }
}

impl MemberAnswer {
    fn of_failed_handshake(error: &ConnectError) -> Self {
        match error.refusal() {
            Some(
                Refusal::WrongSecret | Refusal::SecretRequired | Refusal::NoSecretHere | Refusal::OtherUser,
            ) => Self::OtherSecret,
            // A node that is starting is no part of a majority yet.
            None | Some(Refusal::NotReady { .. }) => Self::Silence(error.to_string()),
            Some(refusal) => Self::Refusal(refusal.to_string()),
        }
    }
}
