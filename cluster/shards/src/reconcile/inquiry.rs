//! Finds the shards of a reconciliation, and refuses what would endanger a running cluster. It changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join, join_all};
use tabularaft::remote::Client;
use tabularaft::schema::__private::LeanSort;

use super::options::ReconcileOptions;
use super::probe::{Answer, Found, Prober};
use crate::error::{ShardError, refused};
use crate::home::listing_of;
use crate::records::{Catalog, Directory, Holding, Listed, no_shard, only_record, takeovers};

pub(super) struct Inquiry {
    /// The catalog with what the shards know beyond it. It still lists the former ids, and the shards that are given up.
    pub(super) catalog: Catalog,
    /// The cluster that is to be the home.
    pub(super) home: Listed,
    /// Whether the catalog may be outdated: the home was restored, recovered or rebuilt, or another home has had the shards.
    pub(super) is_takeover: bool,
    pub(super) found: BTreeMap<String, Found>,
    /// Why each of the other shards has not answered.
    pub(super) silent: BTreeMap<String, String>,
    /// Listed shards whose clusters answer, and are no shards.
    removed: BTreeSet<String>,
    pub(super) notes: Vec<String>,
}

impl Inquiry {
    pub(super) async fn hold(
        home: &Client,
        catalog: Catalog,
        is_current: bool,
        options: &ReconcileOptions,
    ) -> Result<Self, ShardError> {
        if let Some(name) = options.give_up.iter().find(|name| options.seeds.contains_key(*name)) {
            return refused(format!("shard {name} has new seeds and is given up; choose one of the two"));
        }
        let id = catalog.id.clone();
        let prober = Prober { home, id: &id };
        let mut inquiry = Self {
            catalog,
            home: listing_of(home).await?,
            is_takeover: !is_current,
            found: BTreeMap::new(),
            silent: BTreeMap::new(),
            removed: BTreeSet::new(),
            notes: Vec::new(),
        };

        let named = inquiry.find_named(prober, options).await?;
        inquiry.find_listed(prober, &named, options).await;
        inquiry.check_shards(options)?;
        let (homes, originals) =
            join(inquiry.check_homes(prober), inquiry.check_originals(prober, options)).await;
        homes.and(originals)?;
        Ok(inquiry)
    }

    /// The shards that the operator names, and the shard that a restored home is itself. Returns their names.
    async fn find_named(
        &mut self,
        prober: Prober<'_>,
        options: &ReconcileOptions,
    ) -> Result<Vec<String>, ShardError> {
        let mut named = options.seeds.clone();
        if self.is_takeover
            && let Some(own) = only_record::<Holding>(prober.home).await?
            && own.home == prober.id
            && !options.give_up.contains(&own.name)
        {
            named.entry(own.name).or_insert_with(|| self.home.seeds.clone());
        }

        for (name, seeds) in &named {
            self.found.insert(name.clone(), prober.named(name, seeds).await?);
        }
        Ok(named.into_keys().collect())
    }

    /// Asks the listed shards, and then those that their directories list, until no directory tells of another.
    async fn find_listed(&mut self, prober: Prober<'_>, named: &[String], options: &ReconcileOptions) {
        let mut asked = Vec::new();
        loop {
            self.is_takeover |=
                self.found.values().any(|found| self.is_listed(found) && self.obeys_later_home(found));
            if self.is_takeover {
                // The originals last: creating or dropping a table raises no epoch, so a copy's old list may have theirs.
                let mut sources: Vec<&Found> = self.found.values().collect();
                sources.lean_sort_by_key(|found| self.is_original(found));
                for directory in sources.into_iter().filter_map(|found| found.directory.as_ref()) {
                    merge(&mut self.catalog, directory);
                }
            } else {
                self.learn_from_late_shards();
            }

            let mut due = Vec::from_iter(self.catalog.shards.clone());
            due.retain(|(name, _)| !named.contains(name) && !options.give_up.contains(name));
            due.retain(|(name, listed)| self.found.get(name).is_none_or(|it| it.cluster() != listed.cluster));
            due.retain(|entry| !asked.contains(entry));
            if due.is_empty() {
                break;
            }

            let probes: Vec<_> =
                due.iter().map(|(name, listed)| prober.listed_or_successor(name, listed)).collect();
            let answers = join_all(probes).await;
            for ((name, _), answer) in due.iter().zip(answers) {
                self.note_answer(name, answer);
            }
            asked.extend(due);
        }

        let listed = &self.catalog.shards;
        self.found.retain(|name, _| listed.contains_key(name) || named.contains(name));
        self.silent.retain(|name, _| listed.contains_key(name));
        for name in std::mem::take(&mut self.removed).into_iter().filter(|_| self.is_takeover) {
            self.silent.remove(&name);
            if self.catalog.shards.remove(&name).is_some() {
                self.notes.push(format!("shard {name} has been removed since, and is no longer listed"));
            }
        }
    }

    fn note_answer(&mut self, name: &str, answer: Answer) {
        self.found.remove(name);
        self.silent.remove(name);
        self.removed.remove(name);
        match answer {
            Answer::Found(found) => drop(self.found.insert(name.to_owned(), *found)),
            Answer::Silent(error) => drop(self.silent.insert(name.to_owned(), error.to_string())),
            Answer::NoShard => {
                self.silent.insert(name.to_owned(), format!("the cluster of {name} is no shard any more"));
                self.removed.insert(name.to_owned());
            }
        }
    }

    /// A cluster that is not listed may have missed that one of its slots went to another shard.
    pub(super) fn is_listed(&self, found: &Found) -> bool {
        self.catalog.shards.get(&found.shard.name).is_some_and(|listed| listed.cluster == found.cluster())
    }

    /// Whether another home has taken this cluster over, at the same time as this home or later.
    pub(super) fn obeys_later_home(&self, found: &Found) -> bool {
        let own = takeovers(self.catalog.epoch);
        let other_home =
            found.directory.as_ref().filter(|directory| directory.home.cluster != self.home.cluster);
        takeovers(found.holding.decided) > own || other_home.is_some_and(|it| takeovers(it.epoch) >= own)
    }

    /// Whether this home took over with only restored shards, and has not reconciled this shard yet. Such a shard may know of
    /// homes and shards that are newer than all those backups.
    fn is_late(&self, found: &Found) -> bool {
        let name = &found.shard.name;
        // Giving another shard up clears `may_lack_shards`. Such a takeover has also listed the silent shards without ids.
        let lacks_id = self.catalog.shards.get(name).is_some_and(|listed| listed.id() == Listed::NO_CLUSTER);

        (self.catalog.may_lack_shards || lacks_id) && self.catalog.unreconciled.contains(name)
    }

    /// Lists the shards of which only a late shard tells. They get no id, so that the clients of a drill reach no running original.
    fn learn_from_late_shards(&mut self) {
        let late = self.found.values().filter(|found| self.is_late(found));
        let directories = late.filter_map(|found| found.directory.as_ref());
        let former = directories.filter(|directory| directory.home.cluster != self.home.cluster);
        let told: Vec<_> = former.flat_map(|directory| directory.shards.clone()).collect();

        let catalog = &mut self.catalog;
        for (name, listed) in told {
            if !catalog.shards.contains_key(&name) && catalog.retired.iter().all(|it| it.name != name) {
                catalog.shards.insert(name.clone(), Listed::new(Listed::NO_CLUSTER, listed.seeds));
                catalog.unreconciled.push(name);
            }
        }
    }

    /// Whether the cluster has been this shard under its present id. Otherwise it is a restored copy, or was recovered.
    pub(super) fn is_original(&self, found: &Found) -> bool {
        let name = &found.shard.name;
        let knows_its_id = match &found.directory {
            Some(directory) => directory.shards.get(name).is_some_and(|own| own.cluster == found.cluster()),
            // A shard without a directory cannot tell.
            None => !self.catalog.shards.contains_key(name),
        };
        knows_its_id || self.is_listed(found)
    }

    /// Whether a new home has only copies of its shards. Then this may be a drill beside the running originals.
    pub(super) fn has_only_copies(&self) -> bool {
        self.is_takeover && !self.found.values().any(|found| self.is_original(found))
    }

    /// Whether a new home has heard from no shard that knows the newest list of shards.
    pub(super) fn may_lack_shards(&self) -> bool {
        self.is_takeover
            && !self.found.values().any(|found| found.directory.is_some() && self.is_original(found))
    }

    fn check_shards(&self, options: &ReconcileOptions) -> Result<(), ShardError> {
        let catalog = &self.catalog;
        for name in &options.give_up {
            if !catalog.shards.contains_key(name)
                && catalog.retired.iter().all(|retired| retired.name != *name)
            {
                return Err(no_shard(name));
            }
        }
        if self.found.is_empty() && self.silent.is_empty() {
            return refused(
                "no shard would be left; first add an empty cluster with `store-admin shards add`",
            );
        }
        if self.found.is_empty() && self.is_takeover {
            let reasons: Vec<_> = self.silent.values().map(String::as_str).collect();
            return refused(format!(
                "no shard answers ({}); name one with `store-admin shards reconcile NAME=HOST:PORT`",
                reasons.join("; ")
            ));
        }

        // Its epochs would beat those of every shard of this home.
        let is_ahead = |found: &&Found| takeovers(found.holding.decided) > takeovers(catalog.epoch);
        let mut must_not_be_ahead =
            self.found.values().filter(|found| !self.is_takeover && !self.is_late(found));
        match must_not_be_ahead.find(is_ahead) {
            Some(found) => refused(format!(
                "the cluster of {} has been reconciled with another home, as in a drill; restore the shard's backup into a \
                 new cluster",
                found.shard.name
            )),
            None => Ok(()),
        }
    }

    /// No shard is taken from a home that runs.
    async fn check_homes(&self, prober: Prober<'_>) -> Result<(), ShardError> {
        let mut homes = BTreeMap::new();
        for (name, found) in &self.found {
            let is_taken = self.is_original(found) && (self.is_takeover || !self.is_listed(found));
            if let Some(Directory { home, .. }) = found.directory.as_ref().filter(|_| is_taken) {
                homes.insert(&home.cluster, (name, home));
            }
        }
        homes.remove(&self.home.cluster);

        let probes: Vec<_> = homes.values().map(|(_, home)| prober.is_running_home(home)).collect();
        let running = join_all(probes).await;
        match homes.values().zip(running).find(|(_, is_running)| *is_running) {
            Some(((name, home), _)) => refused(format!(
                "the home of shard {name} still runs at {}. In a drill, name a restored copy of every shard: `store-admin \
                 shards reconcile NAME=HOST:PORT NAME=HOST:PORT`. To replace that home, first stop its nodes, or drop its \
                 table shards.catalog",
                home.seeds.join(",")
            )),
            None => Ok(()),
        }
    }

    /// A cluster that answers has the newest records of its slots, so it is neither replaced nor given up.
    async fn check_originals(
        &self,
        prober: Prober<'_>,
        options: &ReconcileOptions,
    ) -> Result<(), ShardError> {
        let leaving = self.leaving(options);
        let probes: Vec<_> = leaving.iter().map(|(name, listed)| prober.listed(name, listed)).collect();
        for ((name, listed), answer) in leaving.iter().zip(join_all(probes).await) {
            if matches!(answer, Answer::Found(_)) {
                return refused(format!(
                    "shard {name} still answers at {}, and its records would be lost; to keep them use `store-admin shards \
                     drain {name}` and `shards remove {name}`, and otherwise first stop its nodes",
                    listed.seeds.join(",")
                ));
            }
        }
        Ok(())
    }

    /// The listed clusters that are replaced or given up. A home that has only copies leaves the originals alone.
    pub(super) fn leaving(&self, options: &ReconcileOptions) -> Vec<(String, Listed)> {
        let mut leaving = Vec::from_iter(self.catalog.shards.clone());
        leaving.retain(|(_, listed)| listed.id() != Listed::NO_CLUSTER && !self.has_only_copies());
        leaving.retain(|(name, _)| {
            options.give_up.contains(name) || self.found.get(name).is_some_and(|found| !self.is_listed(found))
        });
        leaving
    }
}

/// A later epoch replaces the list of shards. Within one epoch nobody knows which list is newer, so both count; a shard gets
/// slots only in a later epoch than the one that has listed it. For a table, the directory that is merged last counts.
fn merge(catalog: &mut Catalog, directory: &Directory) {
    if directory.epoch < catalog.epoch {
        return;
    }
    if directory.epoch > catalog.epoch {
        catalog.epoch = directory.epoch;
        catalog.shards.clear();
        catalog.retired.clone_from(&directory.retired);
    }

    for (name, listed) in &directory.shards {
        catalog.shards.entry(name.clone()).or_insert_with(|| listed.clone()).add_seeds(listed.seeds.clone());
    }
    catalog.dropped.retain(|name, _| !directory.tables.contains_key(name));
    catalog.dropped.extend(directory.dropped.clone());
    catalog.tables.retain(|name, _| !directory.dropped.contains_key(name));
    catalog.tables.extend(directory.tables.clone());
}
