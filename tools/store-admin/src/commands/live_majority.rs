//! Keeps `recover --keep` from giving up a majority that works. A member that gives no answer is no obstacle, because a
//! recovery must work when the others are lost.

use std::time::Duration;

use futures::future::join_all;
use tabularaft::Secret;
use tabularaft::admin::{AdminClient, ClusterStatus};
use tabularaft::recover::{Plan, Survivor};
use tokio::runtime::Handle;

use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::session::read_secret;

/// A status waits some seconds for the members that do not answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct MajorityCheck {
    secret: Option<Secret>,
    runtime: Handle,
}

impl MajorityCheck {
    pub(super) fn new(global: &GlobalArgs) -> Self {
        Self { secret: read_secret(global).ok().flatten(), runtime: Handle::current() }
    }

    /// Blocks while it asks the other members.
    pub(super) fn run(&self, survivor: &Survivor, plan: &Plan) -> Outcome {
        let (cluster_id, addresses) = survivor.former_peers();
        let answers =
            self.runtime.block_on(join_all(addresses.iter().map(|address| self.status_at(address))));

        // A follower names its leader for a moment after the leader's stop. `may_fail` needs the answers of a majority.
        let working = answers
            .into_iter()
            .flatten()
            .filter(|it| Some(it.position.cluster_id()) == cluster_id && it.may_fail.is_some());
        let Some(leader) = working.filter_map(|status| status.leader).find(|leader| *leader != plan.with)
        else {
            return Ok(());
        };

        Err(Failure::new(format_args!(
            "{leader} leads a majority of this cluster, so the cluster needs no recovery; start {} as before, \
             or rebuild it with --from-cluster; to give up that majority and its newer writes, add --ignore-live-majority",
            plan.with
        )))
    }

    async fn status_at(&self, address: &str) -> Option<ClusterStatus> {
        let asking = async {
            AdminClient::connect(address, self.secret.clone(), ANSWER_TIMEOUT).await?.status().await
        };
        tokio::time::timeout(ANSWER_TIMEOUT, asking).await.ok()?.ok()
    }
}
