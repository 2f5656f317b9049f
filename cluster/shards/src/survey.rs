//! Asks all shards which slots they hold.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use tabularaft::RemoteError;
use tabularaft::internal::raw::SLOTS;

use crate::error::ShardError;
use crate::records::Catalog;
use crate::routing::Route;
use crate::shards::Shards;

/// Each shard is read at another moment. So a slot that moves meanwhile may seem to have two holders, or none: the catalog's
/// epoch tells whether a move has begun.
pub(crate) struct Survey {
    pub(crate) answered: BTreeMap<String, Route>,
    pub(crate) silent: BTreeMap<String, ShardError>,
}

impl Shards {
    /// Asks the shards of the catalog that was read last, each within the client's time limit.
    pub(crate) async fn survey(&self) -> Survey {
        self.survey_for(None).await
    }

    pub(crate) async fn survey_within(&self, patience: Duration) -> Survey {
        self.survey_for(Some(patience)).await
    }

    async fn survey_for(&self, patience: Option<Duration>) -> Survey {
        let mut asked = Vec::new();
        for shard in self.router.shards() {
            asked.push(async move {
                let read = match patience {
                    Some(patience) => tokio::time::timeout(patience, shard.read()).await.ok(),
                    None => Some(shard.read().await),
                };
                (shard, read)
            });
        }

        let mut survey = Survey { answered: BTreeMap::new(), silent: BTreeMap::new() };
        for (shard, read) in join_all(asked).await {
            let name = shard.name.clone();
            match read.unwrap_or_else(|| Err(no_answer().at(&name))) {
                Ok(known) => drop(survey.answered.insert(name, Route { shard, known })),
                Err(error) => drop(survey.silent.insert(name, error)),
            }
        }
        survey
    }
}

fn no_answer() -> ShardError {
    RemoteError::Unavailable("it has no quorum, or does not answer".to_owned()).into()
}

impl Survey {
    /// Fails unless every shard has answered.
    pub(crate) fn all(mut self) -> Result<Self, ShardError> {
        match self.silent.pop_first() {
            Some((_, error)) => Err(error),
            None => Ok(self),
        }
    }

    /// Also those that have sealed the slot.
    pub(crate) fn holders(&self, slot: u16) -> Vec<&str> {
        let holders = self.answered.iter().filter(|(_, route)| route.known.holding.epoch(slot) > 0);
        holders.map(|(name, _)| name.as_str()).collect()
    }

    pub(crate) fn held(&self) -> BTreeMap<String, Vec<u16>> {
        self.answered
            .iter()
            .map(|(name, route)| (name.clone(), route.known.holding.held().collect()))
            .collect()
    }

    /// The slots that no shard holds, and no silent shard can hold.
    pub(crate) fn unheld(&self, catalog: &Catalog) -> Vec<u16> {
        let unheld = resting(catalog).filter(|slot| self.holders(*slot).is_empty());
        unheld.filter(|slot| self.silent.keys().all(|name| !catalog.can_hold(name, *slot))).collect()
    }

    /// The slots that several shards hold.
    pub(crate) fn doubled(&self, catalog: &Catalog) -> Vec<u16> {
        resting(catalog).filter(|slot| self.holders(*slot).len() > 1).collect()
    }
}

/// The slots outside of the open attempt.
fn resting(catalog: &Catalog) -> impl Iterator<Item = u16> {
    (0..SLOTS).filter(|slot| catalog.attempt.as_ref().is_none_or(|attempt| !attempt.slots.contains(slot)))
}
