//! The methods of a node that change the members of its cluster.

use tabularaft_engine::error::{JoinError, MembershipError};
use tabularaft_engine::rpc::member_outcome::{Joined, RemoveOptions, Removed};
use tabularaft_schema::NodeName;

use crate::membership::changes::{self, LocalData};
use crate::node::call_span::yield_if_retryable;
use crate::node::example::example;
use crate::node::handle::Node;
use crate::node::reason::Reason;

/// # Joining and leaving
impl Node {
    /// Joins the cluster of `peer`: `host:port`, or `name@host:port` if the node there must have that name. Refused
    /// when this node holds records outside `owned` tables; see [`Node::join_with`].
    ///
    #[doc = example!(
        r#"let second = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0").start().await?;"#
        "second.join(&node.listen_address().to_string()).await?;"
        "assert_eq!(second.members().len(), 2);"
        "# second.shutdown().await;"
    )]
    ///
    /// # Errors
    ///
    /// See [`JoinError`]: either nothing was touched, or the former data was restored.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future while the peer is being asked changes nothing. From the prepare hooks on, the join
    /// completes in the background: the node becomes a member, or runs with its former data. [`Node::lifecycle`]
    /// reports which. Until then other changes of membership are refused with [`JoinError::Busy`].
    pub async fn join(&self, peer: &str) -> Result<Joined, JoinError> {
        self.join_with(peer, LocalData::Refuse).await
    }

    /// As [`Node::join`], with a choice of what happens to local records.
    ///
    /// # Errors
    ///
    /// As [`Node::join`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::join`].
    pub async fn join_with(&self, peer: &str, local_data: LocalData) -> Result<Joined, JoinError> {
        yield_if_retryable(async {
            let _suspended = self.inner.membership.formation.suspend().await;
            changes::join(&self.inner, peer, local_data, Reason::Join).await
        })
        .await
    }

    /// Leaves the cluster: its data stays there, and this node serves alone and empty.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`]. After [`MembershipError::NotDone`] the outcome is unknown: the cluster may still remove
    /// this node. Another call completes the leave in both cases.
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background, as [`Node::join`].
    pub async fn leave(&self) -> Result<(), MembershipError> {
        yield_if_retryable(changes::leave(&self.inner)).await
    }

    /// Removes another node from the cluster. Its id is never used again. The removal is refused if the node
    /// runs, or if the remaining reachable voters are not a majority, unless the options allow it.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// The removal may or may not happen after the future was dropped; the same call may be made again.
    pub async fn remove(&self, name: &NodeName, options: RemoveOptions) -> Result<Removed, MembershipError> {
        changes::remove_member(&self.inner, name, options).await
    }

    /// Lets a member be a voter from now on. It becomes one when its log is up to date, the number of voters
    /// stays odd and there are at most `voters_max`. A diskless member is never the second voter beside one with a disk.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn promote(&self, name: &NodeName) -> Result<(), MembershipError> {
        changes::let_vote(&self.inner, name, true).await
    }

    /// Makes a voter a learner until it is promoted again. An eligible learner replaces it.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn demote(&self, name: &NodeName) -> Result<(), MembershipError> {
        changes::let_vote(&self.inner, name, false).await
    }
}
