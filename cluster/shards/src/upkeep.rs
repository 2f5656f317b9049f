//! What the home does beside the moves: its seeds follow the voters, the shards get the catalog, and a retired cluster that
//! returns is sealed.

use std::future::ready;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use tabularaft::internal::raw;
use tabularaft::remote::Client;
use tokio::time::{sleep, timeout};

use crate::catalog_change::{Edited, Needs};
use crate::error::ShardError;
use crate::home::listing_of;
use crate::records::{Catalog, Listed, Retired};
use crate::routing::Shard;
use crate::shards::Shards;

const ROUND_EVERY: Duration = Duration::from_secs(2);
const SEAL_EVERY: Duration = Duration::from_millis(500);
/// How long a cluster may take to answer. It is asked again in the next round.
const PATIENCE: Duration = Duration::from_secs(3);
const PATIENCE_WITH_SEED: Duration = Duration::from_secs(1);
const SEEDS_MAX: usize = 16;

impl Shards {
    /// Never ends. It may be dropped at any point.
    pub(crate) async fn upkeep<T>(&self) -> T {
        // Two loops, so that a silent shard does not delay the sealing.
        let (never, _) = futures::join!(self.keep_catalog::<T>(), self.keep_sealing::<T>());
        never
    }

    async fn keep_catalog<T>(&self) -> T {
        let mut version_before = None;
        loop {
            if let Ok(catalog) = self.catalog().await {
                // A write would make a command or the mover repeat its checks, so the catalog must have rested.
                let has_rested = version_before.replace(catalog.version) == Some(catalog.version);
                if has_rested {
                    self.refresh(&catalog.record).await;
                }
            }
            sleep(ROUND_EVERY).await;
        }
    }

    async fn refresh(&self, rested: &Catalog) {
        let changed =
            self.change_catalog(Needs::Current, &|catalog| Box::pin(self.refreshed(catalog, rested))).await;
        if changed.is_ok() {
            self.publish().await;
        }
    }

    /// After another change the catalog has to rest again.
    async fn refreshed(&self, mut catalog: Catalog, rested: &Catalog) -> Edited {
        if catalog == *rested {
            self.follow_voters(&mut catalog).await;
            self.note_unknown_slots(&mut catalog).await;
        }
        Ok((catalog, ()))
    }

    /// A catalog without a home gets its home here, and the present ids of the shards that it has followed through recoveries.
    async fn follow_voters(&self, catalog: &mut Catalog) {
        let home = &self.router.home;
        let home_seeds = catalog.home.as_ref().map_or(&[][..], |listed| &listed.seeds);
        let Some(own) = present_listing(home, home_seeds).await else { return };
        // A recovery since the read of the catalog must not pass for a change of the voters.
        if catalog.home.as_ref().is_some_and(|listed| listed.cluster != own.cluster) {
            return;
        }
        catalog.home = Some(own);

        let mut asked = Vec::new();
        for shard in self.router.shards() {
            asked.push(async move {
                timeout(PATIENCE, shard.read()).await.ok()?.ok()?;
                Some((present_listing(&shard.client, &shard.listed.seeds).await?, shard))
            });
        }
        for (present, shard) in join_all(asked).await.into_iter().flatten() {
            if let Some(listed) =
                catalog.shards.get_mut(&shard.name).filter(|it| it.cluster == shard.listed.cluster)
            {
                *listed = Listed { is_draining: listed.is_draining, ..present };
            }
        }
    }

    /// A stored catalog may lack the lists of slots. While the catalog is idle and unchanged, no shard gets a slot.
    async fn note_unknown_slots(&self, catalog: &mut Catalog) {
        let is_idle = catalog.check_idle().is_ok() && catalog.check_reconciled().is_ok();
        if !is_idle || catalog.shards.keys().all(|name| catalog.possible_slots(name).is_some()) {
            return;
        }
        for (name, slots) in self.survey_within(PATIENCE).await.held() {
            if catalog.possible_slots(&name).is_none() {
                catalog.note_slots(&name, slots);
            }
        }
    }

    async fn keep_sealing<T>(&self) -> T {
        loop {
            let catalog = self.router.catalog().await.map(|catalog| catalog.record);
            let Catalog { id, mut retired, .. } = catalog.unwrap_or_default();
            retired.retain(|retired| retired.listed.id() != Listed::NO_CLUSTER);

            let sealings: Vec<_> =
                retired.iter().map(|retired| timeout(PATIENCE, self.seal(&id, retired))).collect();
            join_all(sealings).await;
            sleep(if retired.is_empty() { ROUND_EVERY } else { SEAL_EVERY }).await;
        }
    }

    /// The cluster keeps its records, so `shards add` can adopt it.
    async fn seal(&self, id: &str, retired: &Retired) -> Result<(), ShardError> {
        let shard = Shard::new(&self.router.home, &retired.name, retired.listed.clone())?;
        let sealed = shard.change(|holding| {
            if holding.home == id && holding.name == retired.name && holding.decided < retired.epoch {
                holding.seal_all(retired.epoch);
            }
        });
        sealed.await?;
        tracing::warn!(
            shard = retired.name,
            "a cluster that was given up or replaced has returned, and is sealed"
        );

        let forget = |mut catalog: Catalog| {
            catalog.retired.retain(|other| other != retired);
            Ok((catalog, ()))
        };
        self.change_catalog(Needs::Nothing, &|catalog| Box::pin(ready(forget(catalog)))).await?;
        Ok(())
    }
}

/// The cluster with its voters as seeds, and with those former seeds that are still of use. `None` if it does not answer.
async fn present_listing(client: &Client, former: &[String]) -> Option<Listed> {
    let voters = timeout(PATIENCE, listing_of(client)).await.ok()?.ok()?;
    let mut listed = Listed::new(voters.id(), Vec::new());
    for seed in former {
        if voters.seeds.contains(seed) || is_of_use(client, voters.id(), seed).await {
            listed.seeds.push(seed.clone());
        }
    }
    listed.add_seeds(voters.seeds);

    let surplus = listed.seeds.len().saturating_sub(SEEDS_MAX);
    listed.seeds.drain(..surplus);
    Some(listed).filter(|listed| !listed.seeds.is_empty())
}

/// Whether a seed that is no serving voter stays. Some clients may reach the cluster only through it, and a member that is
/// down may return. In doubt it stays: a wrong seed does no harm, since each connection checks the cluster's id.
async fn is_of_use(client: &Client, cluster: u128, seed: &str) -> bool {
    let is_host_name = seed.parse::<SocketAddr>().is_err();
    if is_host_name {
        return true;
    }

    let members = timeout(PATIENCE, async { client.admin().await.ok()?.membership().await.ok() }).await;
    let Ok(Some(membership)) = members else { return true };
    if membership.members.iter().any(|member| member.address == seed) {
        return true;
    }

    let Ok(at_seed) = client.pinned(&[seed.to_owned()], cluster) else { return false };
    raw::linearize(&at_seed.with_timeout(PATIENCE_WITH_SEED)).await.is_ok()
}
