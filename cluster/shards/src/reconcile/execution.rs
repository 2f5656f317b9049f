//! Carries a reconciliation out. It may be interrupted after any write.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use tabularaft::internal::raw::SLOTS;
use tabularaft::remote::Client;
use tabularaft::schema::__private::LeanSort;

use super::decision::{Verdict, decide};
use super::export::{Leftovers, export, unused_file};
use super::inquiry::Inquiry;
use super::options::{ReconcileOptions, ReconcileReport};
use super::probe::Found;
use crate::catalog_change::Needs;
use crate::directory::write_directory;
use crate::error::ShardError;
use crate::faults::ranges;
use crate::missing_parts::{complete_parts, create_missing_parts, differing_parts, lacks_a_part};
use crate::purge::purge_table;
use crate::records::{Catalog, Holding, Import, Listed, Retired, epoch_of_takeover, takeovers};
use crate::routing::{CATALOG_AGE_MAX, Known, Shard};
use crate::shards::Shards;

/// The home stops looking for the oldest retired clusters beyond these.
const RETIRED_MAX: usize = 16;
/// A sealed claim with this epoch loses to every shard that serves the slot.
const LOWEST_EPOCH: u64 = 1;

pub(super) struct Execution<'a> {
    shards: &'a Shards,
    inquiry: Inquiry,
    options: &'a ReconcileOptions,
    /// As it was saved at the beginning. Its epoch is that of this reconciliation.
    catalog: Catalog,
    report: ReconcileReport,
}

impl<'a> Execution<'a> {
    /// `basis` is the catalog with which the inquiry has begun.
    pub(super) async fn run(
        shards: &'a Shards,
        basis: &Catalog,
        mut inquiry: Inquiry,
        options: &'a ReconcileOptions,
    ) -> Result<ReconcileReport, ShardError> {
        let notes = std::mem::take(&mut inquiry.notes);
        let report = ReconcileReport { silent: inquiry.silent.clone(), notes, ..ReconcileReport::default() };
        let mut execution = Self { shards, inquiry, options, catalog: basis.clone(), report };

        // Before the catalog lists them, or clients would use their outdated slots.
        execution.seal_outdated().await?;
        // Before the other shards change: an interruption must leave them listed as unreconciled.
        execution.save_catalog(basis).await?;
        let settled = execution.settle().await;
        settled.map_err(ShardError::after_earlier_steps)?;
        Ok(execution.report)
    }

    async fn seal_outdated(&self) -> Result<(), ShardError> {
        for found in self.inquiry.found.values() {
            if self.inquiry.is_listed(found) {
                continue;
            }

            // A backup of some tables may lack it, and each move to the shard needs it.
            let created = found.shard.client.create_table::<Import>().await;
            created.map_err(|error| ShardError::from(error).at(&found.shard.name))?;

            let foreign = self.slots_of_other_history(found);
            let ruled_out = self.slots_ruled_out(found);
            let sealed = found.shard.change(|holding| {
                // Otherwise another reconciliation has come first.
                if holding.decided == found.holding.decided {
                    holding.set(&foreign, LOWEST_EPOCH);
                    holding.set(&ruled_out, 0);
                    holding.seal_all(self.catalog.epoch);
                }
            });
            let holding = &sealed.await?.holding;
            if holding.sealed.len() != holding.held().count() {
                return Err(overtaken());
            }
        }
        Ok(())
    }

    /// The slots that a restored copy claims, although a current home knows that they have left the shard. The copy's records of
    /// them are outdated even if their holder is lost, so they are exported, and the slots can be refilled.
    fn slots_ruled_out(&self, copy: &Found) -> Vec<u16> {
        if self.inquiry.is_takeover || self.inquiry.is_original(copy) || Client::trusts_restored_shards() {
            return Vec::new();
        }
        copy.holding.held().filter(|slot| !self.inquiry.catalog.can_hold(&copy.shard.name, *slot)).collect()
    }

    /// The slots that the replacement of a shard claims, although the shard did not have them in the end, with epochs that prove
    /// nothing. After a restore of all clusters the takeovers are counted anew, so a backup from before that restore may have
    /// higher epochs than the shard that serves those slots.
    fn slots_of_other_history(&self, replacement: &Found) -> Vec<u16> {
        let Inquiry { catalog, found, is_takeover, .. } = &self.inquiry;
        let name = &replacement.shard.name;
        let listed: Vec<_> = found.values().filter(|other| self.inquiry.is_listed(other)).collect();

        let mut slots: Vec<_> = replacement.holding.held().collect();
        slots.retain(|slot| {
            catalog.shards.contains_key(name) && takeovers(replacement.holding.epoch(*slot)) > 0
        });
        slots.retain(|slot| {
            let is_served =
                listed.iter().any(|it| it.holding.epoch(*slot) > 0 && !it.holding.is_sealed(*slot));
            is_served || (!is_takeover && !catalog.can_hold(name, *slot))
        });
        slots
    }

    async fn save_catalog(&mut self, basis: &Catalog) -> Result<(), ShardError> {
        let edit = |stored: Catalog| {
            if !lists_the_same(basis, &stored) {
                return Err(overtaken());
            }
            let had_moves = stored.check_idle().is_err();
            Ok((self.catalog_after(stored), had_moves))
        };
        let (saved, had_moves) =
            self.shards.change_catalog(Needs::Nothing, &|stored| Box::pin(ready(edit(stored)))).await?;

        if had_moves {
            let note = "the moves were dropped; `store-admin shards rebalance` plans them again";
            self.report.notes.push(note.to_owned());
        }
        self.catalog = saved;
        Ok(())
    }

    /// The stored catalog in the epoch of this reconciliation.
    fn catalog_after(&self, mut catalog: Catalog) -> Catalog {
        let Inquiry { catalog: learnt, is_takeover, found, silent, home, .. } = &self.inquiry;
        let decided = found.values().map(|found| found.holding.decided).max().unwrap_or(0);
        let highest = catalog.epoch.max(learnt.epoch).max(decided);
        if *is_takeover {
            catalog.may_hold = None;
            catalog.retired.clone_from(&learnt.retired);
        }
        // A shard replaces another home's directory only with the directory of a later takeover.
        let needs_takeover_epoch =
            *is_takeover || found.values().any(|found| self.inquiry.obeys_later_home(found));
        catalog.raise_epoch(if needs_takeover_epoch { epoch_of_takeover(highest) } else { highest + 1 });

        // A silent shard is reconciled already if it has had no part in anything that is settled here.
        let parties = catalog.attempt.iter().flat_map(|attempt| [&attempt.from, &attempt.to]);
        let involved: Vec<_> = parties.chain(&catalog.unreconciled).chain(&learnt.unreconciled).collect();
        let waiting = silent.keys().filter(|name| *is_takeover || involved.contains(name));
        catalog.unreconciled = found.keys().chain(waiting).cloned().collect();

        let keeps_drains = !is_takeover && catalog.check_idle().is_ok();
        catalog.shards = self.listed_shards(&catalog, keeps_drains);
        for (name, found) in found {
            catalog.allow_slots(name, &Vec::from_iter(found.holding.held()));
        }
        self.retire(&mut catalog);
        let may_lack_shards =
            if *is_takeover { self.inquiry.may_lack_shards() } else { catalog.may_lack_shards };

        Catalog {
            tables: learnt.tables.clone(),
            dropped: learnt.dropped.clone(),
            attempt: None,
            moves: Vec::new(),
            home: Some(home.clone()),
            may_lack_shards: may_lack_shards && self.options.give_up.is_empty(),
            ..catalog
        }
    }

    fn listed_shards(&self, stored: &Catalog, keeps_drains: bool) -> BTreeMap<String, Listed> {
        let mut shards = self.inquiry.catalog.shards.clone();
        shards.retain(|name, _| !self.options.give_up.contains(name));
        if self.inquiry.has_only_copies() {
            // The clients of a drill must not reach an original that was silent only for a moment.
            for listed in shards.values_mut() {
                *listed = Listed::new(Listed::NO_CLUSTER, std::mem::take(&mut listed.seeds));
            }
        }

        shards.extend(
            self.inquiry.found.iter().map(|(name, found)| (name.clone(), found.shard.listed.clone())),
        );
        for (name, listed) in &mut shards {
            listed.is_draining =
                keeps_drains && stored.shards.get(name).is_some_and(|before| before.is_draining);
        }
        shards
    }

    fn retire(&self, catalog: &mut Catalog) {
        if self.inquiry.has_only_copies() {
            catalog.retired.clear();
        }
        for (name, listed) in self.inquiry.leaving(self.options) {
            catalog.retired.push(Retired { name, listed, epoch: catalog.epoch });
        }

        // Such a cluster must not be contacted. Its name stays, so that the command can be repeated.
        for name in &self.options.give_up {
            if catalog.retired.iter().all(|retired| retired.name != *name) {
                let listed = Listed::new(Listed::NO_CLUSTER, Vec::new());
                catalog.retired.push(Retired { name: name.clone(), listed, epoch: catalog.epoch });
            }
        }

        let shards = &catalog.shards;
        catalog.retired.retain(|retired| {
            retired.listed.id() == Listed::NO_CLUSTER
                || shards.values().all(|it| it.cluster != retired.listed.cluster)
        });
        let surplus = catalog.retired.len().saturating_sub(RETIRED_MAX);
        catalog.retired.drain(..surplus);
    }

    async fn settle(&mut self) -> Result<(), ShardError> {
        let holdings = self.end_attempts().await?;
        let mut verdicts = decide(&holdings, |slot| self.is_in_doubt(slot));
        if Client::trusts_restored_shards() {
            verdicts.values_mut().for_each(|verdict| *verdict = Verdict::default());
        }
        self.warn_of_released_slots(&verdicts);
        let mut unfinished = self.complete_tables(&verdicts).await?;
        if !self.inquiry.leaving(self.options).is_empty() {
            // By then no client that reaches the home uses a retired cluster.
            tokio::time::sleep(CATALOG_AGE_MAX).await;
        }

        for (shard, verdict) in self.with_verdicts(&verdicts) {
            self.change(&shard, |holding| verdict.give_up_lost(holding)).await?;
        }
        let new_epoch = (!self.catalog.may_lack_shards).then_some(self.catalog.epoch);
        let mut settled = Vec::new();
        for (shard, verdict) in self.with_verdicts(&verdicts) {
            let known = self.change(&shard, |holding| verdict.serve_won(holding, new_epoch)).await?;
            settled.push((shard, known));
        }

        self.report.withheld = verdicts.values().flat_map(|verdict| verdict.withheld.clone()).collect();
        self.report.withheld.lean_sort();
        for (shard, known) in &settled {
            let is_clean = self.clean(shard, known).await.map_err(|error| error.at(&shard.name))?;
            if !is_clean || !known.holding.sealed.is_empty() {
                unfinished.push(shard.name.clone());
            }
        }
        self.conclude(&settled, unfinished).await
    }

    /// Afterwards no mover and no assignment changes these shards. Unlike the end of an attempt, this unseals nothing.
    async fn end_attempts(&self) -> Result<BTreeMap<String, Holding>, ShardError> {
        let epoch = self.catalog.epoch;
        let mut holdings = BTreeMap::new();
        for (name, found) in &self.inquiry.found {
            let ended = found.shard.change(|holding| {
                if holding.decided < epoch {
                    holding.decided = epoch;
                    holding.is_importing = false;
                }
            });
            let holding = ended.await?.holding.clone();
            if holding.decided != epoch {
                return Err(overtaken());
            }
            holdings.insert(name.clone(), holding);

            // A shard with a full volume may refuse it. The upkeep of the home tries again.
            if let Some(directory) = self.catalog.directory()
                && let Err(error) = write_directory(&found.shard, &directory).await
            {
                tracing::warn!(shard = name, %error, "a shard has not got the catalog");
            }
        }
        Ok(holdings)
    }

    /// The sealed slots that are served again only because a shard that may hold them is given up.
    fn warn_of_released_slots(&mut self, verdicts: &BTreeMap<String, Verdict>) {
        let Inquiry { catalog, is_takeover, .. } = &self.inquiry;
        let given_up = &self.options.give_up;
        for (name, verdict) in verdicts {
            let mut slots = verdict.won.clone();
            slots.retain(|slot| given_up.iter().any(|lost| *is_takeover || catalog.can_hold(lost, *slot)));
            if !slots.is_empty() {
                self.report.notes.push(format!(
                    "shard {name} serves {} slots ({}) again, of which a given-up shard may have had newer records. If a backup \
                     of all shards is newer than the records of {name}, move these slots to an empty shard, stop that shard, \
                     give it up with `store-admin shards remove NAME --force`, and run `shards refill`",
                    slots.len(),
                    ranges(&slots)
                ));
            }
        }
    }

    fn is_in_doubt(&self, slot: u16) -> bool {
        self.inquiry.silent.keys().any(|name| self.catalog.can_hold(name, slot))
    }

    fn with_verdicts<'v>(&self, verdicts: &'v BTreeMap<String, Verdict>) -> Vec<(Arc<Shard>, &'v Verdict)> {
        let mut all = Vec::new();
        for (name, verdict) in verdicts {
            all.extend(self.inquiry.found.get(name).map(|found| (Arc::clone(&found.shard), verdict)));
        }
        all
    }

    /// A shard gets the tables that it has missed before it serves again. Returns the shards that still lack a table which a
    /// silent shard may have. They stay unreconciled, and so get the table from a later reconciliation although they serve.
    async fn complete_tables(
        &mut self,
        verdicts: &BTreeMap<String, Verdict>,
    ) -> Result<Vec<String>, ShardError> {
        let mut models: Vec<_> = self.inquiry.found.values().filter(|found| found.holds_slots()).collect();
        models.lean_sort_by_key(|found| !self.inquiry.is_listed(found));
        let models: Vec<_> = models.into_iter().map(|found| Arc::clone(&found.shard)).collect();

        let tables = &self.catalog.tables;
        let mut lacking = Vec::new();
        for (shard, verdict) in self.with_verdicts(verdicts) {
            let has_waited = self.inquiry.catalog.unreconciled.contains(&shard.name)
                && models.iter().any(|holder| holder.name == shard.name);
            if has_waited {
                self.report.notes.extend(complete_parts(&shard, &models, tables).await?);
            } else if !verdict.won.is_empty() || !verdict.withheld.is_empty() {
                self.report.notes.extend(create_missing_parts(&shard, &models, tables).await?);
            } else {
                continue;
            }

            self.report.notes.extend(differing_parts(&shard, &models, tables).await?);
            if !self.inquiry.silent.is_empty() && lacks_a_part(&shard, tables).await? {
                lacking.push(shard.name.clone());
            }
        }
        Ok(lacking)
    }

    async fn change(&self, shard: &Shard, change: impl Fn(&mut Holding)) -> Result<Arc<Known>, ShardError> {
        let epoch = self.catalog.epoch;
        let changed = shard.change(|holding| {
            if holding.decided == epoch {
                change(holding);
            }
        });
        let known = changed.await?;
        if known.holding.decided == epoch { Ok(known) } else { Err(overtaken()) }
    }

    /// Exports and deletes the records of the slots that the shard does not hold. Returns whether none is left.
    async fn clean(&mut self, shard: &Shard, known: &Known) -> Result<bool, ShardError> {
        let leftovers = Leftovers::find(shard, known, &self.catalog.tables).await?;
        if leftovers.is_empty() {
            return Ok(true);
        }
        let Some(folder) = &self.options.export_folder else {
            self.report.notes.push(format!(
                "shard {} has records of slots that it does not hold; `store-admin shards reconcile` exports and deletes them",
                shard.name
            ));
            return Ok(false);
        };

        leftovers.iter().try_for_each(|table| table.check_writable(shard))?;
        let file = unused_file(folder, &shard.name, self.catalog.epoch);
        let records = export(shard, &leftovers, &file).await?;
        self.report.exports.insert(file, records);
        for Leftovers { table, slots, .. } in leftovers {
            purge_table(shard, known, &table, slots).await?;
        }
        Ok(true)
    }

    /// Notes in the catalog what the shards hold now, and which of them need another reconciliation.
    async fn conclude(
        &mut self,
        settled: &[(Arc<Shard>, Arc<Known>)],
        mut unfinished: Vec<String>,
    ) -> Result<(), ShardError> {
        let mut possible = BTreeMap::<&str, Vec<u16>>::new();
        for (shard, known) in settled {
            possible.insert(&shard.name, known.holding.held().collect());
        }
        let is_held = |slot: &u16| settled.iter().any(|(_, known)| known.holding.epoch(*slot) > 0);
        for name in self.inquiry.silent.keys() {
            let mut slots: Vec<_> = (0..SLOTS).filter(|slot| self.catalog.can_hold(name, *slot)).collect();
            let causes_doubt = slots.iter().any(|slot| self.report.withheld.contains(slot));
            if causes_doubt || self.catalog.unreconciled.contains(name) {
                unfinished.push(name.clone());
            }
            slots.retain(|slot| !is_held(slot) || self.report.withheld.contains(slot));
            possible.insert(name, slots);
        }
        unfinished.lean_sort();
        unfinished.dedup();

        let epoch = self.catalog.epoch;
        let conclude = |mut catalog: Catalog| {
            if catalog.epoch != epoch {
                return Err(overtaken());
            }
            catalog.unreconciled.clone_from(&unfinished);
            possible.iter().for_each(|(name, slots)| catalog.note_slots(name, slots.iter().copied()));
            Ok((catalog, ()))
        };
        self.shards.change_catalog(Needs::Nothing, &|catalog| Box::pin(ready(conclude(catalog)))).await?;

        self.report.unheld =
            (0..SLOTS).filter(|slot| possible.values().all(|it| !it.contains(slot))).collect();
        self.report.unreconciled = unfinished;
        self.shards.router.catalog().await.map(drop)
    }
}

/// Whether only moves and seeds have changed.
fn lists_the_same(before: &Catalog, now: &Catalog) -> bool {
    before.clusters() == now.clusters()
        && (&before.tables, &before.dropped) == (&now.tables, &now.dropped)
        && takeovers(before.epoch) == takeovers(now.epoch)
}

fn overtaken() -> ShardError {
    ShardError::Busy("the shards were changed during the reconciliation; try again".to_owned())
}
