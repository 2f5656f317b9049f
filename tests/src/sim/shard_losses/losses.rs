//! The event that loses one or two clusters for good, mostly during a move, and the runbook's way out.

use futures::FutureExt as _;
use tabularaft::Node;
use tabularaft_shards::{ReconcileOptions, ReconcileReport, RefillOptions, ShardError, Shards, ShardsBackup};

use super::ledger::Histories;
use super::operator::{Operator, TIMEOUT};
use super::ownership::Name;

impl Operator {
    pub(super) fn lose_clusters(&mut self, count: usize) -> Result<(), String> {
        let mut victims = self.cluster_names();
        while victims.len() > count {
            victims.remove(self.site.random.below(victims.len() as u64) as usize);
        }
        self.prepare_loss(&victims)?;
        for name in &victims {
            self.site.lose(name);
            self.site.pass_up_to(60)?;
        }

        let abandoned = self.choose_abandoned(&victims);
        let replaced: Vec<Name> = victims.iter().copied().filter(|name| !abandoned.contains(name)).collect();
        self.replace_clusters(&replaced)?;

        let given_up: Vec<Name> =
            abandoned.iter().copied().filter(|name| self.shards.contains(name)).collect();
        let mut options = self.options_for(&replaced, victims.contains(&self.site.home));
        options.give_up = given_up.iter().map(ToString::to_string).collect();
        let report = if abandoned.contains(&self.site.home) {
            self.rebuild_home(options)?
        } else {
            self.reconcile(options)?
        };
        if !(report.unreconciled.is_empty() && report.silent.is_empty() && report.withheld.is_empty()) {
            return Err(format!(
                "all shards answer or are given up, and the reconciliation is open: {report:?}"
            ));
        }
        self.site.outside.lock().count("records that were exported", report.exports.values().sum());

        for name in given_up {
            self.count("shards that were given up");
            if !self.site.clusters.contains_key(name) {
                self.site.found(name)?;
            }
            self.add_shard(name)?;
        }
        self.repeat_definitions()?;
        self.fill_unheld_slots()?;
        self.write_to_each_owner()
    }

    /// Takes the copies that a way out needs, and lets a move outdate them.
    fn prepare_loss(&mut self, victims: &[Name]) -> Result<(), String> {
        for name in victims {
            if self.archive.copies_of(name).is_empty() || self.site.random.once_in(3) {
                self.save(name)?;
            }
        }
        if self.archive.all_shards.is_empty() || self.site.random.once_in(4) {
            self.back_up_all_shards()?;
        }

        self.begin_move()?;
        if self.site.random.once_in(3) {
            return self.await_moves();
        }
        self.pass_into_move()?;
        if self.site.random.once_in(3) {
            let name = *self.site.random.pick(victims).expect("a cluster is lost");
            self.save(name)?;
            self.pass_into_move()?;
        }
        Ok(())
    }

    /// The lost clusters of which no copy is used. One shard is always left.
    fn choose_abandoned(&mut self, victims: &[Name]) -> Vec<Name> {
        let mut abandoned = victims.to_vec();
        abandoned.retain(|_| self.site.random.once_in(3));
        if self.shards.iter().all(|name| abandoned.contains(name)) {
            abandoned.pop();
        }
        abandoned
    }

    /// Brings the clusters back one by one. The operator may reconcile while another cluster is still missing.
    fn replace_clusters(&mut self, names: &[Name]) -> Result<(), String> {
        let home = self.site.home;
        let was_home_lost = !self.site.clusters.contains_key(home);
        let mut replaced = Vec::new();
        for &name in names {
            let copies = self.archive.copies_of(name);
            let copy = self.site.random.pick(&copies).expect("each lost cluster has a copy");
            self.bring_back(copy)?;
            replaced.push(name);
            if name == home {
                self.open_home()?;
            }

            let is_one_missing = self.running_shards().len() < self.shards.len();
            if is_one_missing && self.site.clusters.contains_key(home) && self.site.random.once_in(2) {
                let options = self.options_for(&replaced, was_home_lost);
                let shards = self.handle();
                self.attempt(
                    "reconcile without all shards",
                    async move { shards.reconcile(&options).await },
                )?;
                self.site.pass_up_to(200)?;
            }
        }
        Ok(())
    }

    /// Names the replaced shards. A new home may lack any shard, so then all shards are named.
    fn options_for(&self, replaced: &[Name], has_new_home: bool) -> ReconcileOptions {
        let mut options = ReconcileOptions::default();
        options.export_folder = Some(self.archive.export_folder());
        for name in self.running_shards().into_iter().filter(|name| has_new_home || replaced.contains(name)) {
            options.seeds.insert(name.to_owned(), self.site.seeds(name));
        }
        options
    }

    fn reconcile(&mut self, options: ReconcileOptions) -> Result<ReconcileReport, String> {
        let what = format!("reconcile {:?}, giving up {:?}", options.seeds, options.give_up);
        self.interrupt_and_insist(&what, |shards| {
            let options = options.clone();
            async move { shards.reconcile(&options).await }
        })
    }

    fn rebuild_home(&mut self, options: ReconcileOptions) -> Result<ReconcileReport, String> {
        let what = format!("rebuild the home from {:?}, giving up {:?}", options.seeds, options.give_up);
        self.count("rebuilt homes");
        self.site.found(self.site.home)?;
        let seeds = self.site.seeds(self.site.home);

        let node = self.outside_node()?;
        self.maybe_interrupt(&what, rebuild(node, seeds.clone(), options.clone()).map(drop).boxed())?;
        let report = self.insist_outside(&what, |node| rebuild(node, seeds.clone(), options.clone()))?;
        self.open_home()?;
        Ok(report)
    }

    /// Gives the slots without a holder to a shard: with the records of a backup of all shards, or empty.
    fn fill_unheld_slots(&mut self) -> Result<(), String> {
        let slots =
            self.insist("list the unheld slots", |shards| async move { shards.unheld_slots().await })?;
        if slots.is_empty() {
            return Ok(());
        }

        let target = self.any_shard();
        if self.site.random.once_in(4) {
            self.count("assignments of empty slots");
            self.site.filling = Some(Histories::default());
            self.insist(&format!("assign {} slots to {target}", slots.len()), |shards| {
                let slots = slots.clone();
                async move { shards.assign(&slots, target).await }
            })?;
        } else {
            self.count("refills");
            let backup = self.site.random.pick(&self.archive.all_shards).cloned();
            let (folder, histories) = backup.expect("all shards were backed up");
            self.site.filling = Some(histories);
            let what = format!("refill {} slots at {target} from {}", slots.len(), folder.display());
            self.interrupt_and_insist(&what, |shards| {
                let folder = folder.clone();
                async move {
                    let backup = ShardsBackup::in_folder(&folder).await?;
                    shards.refill(&backup, &RefillOptions::new(target), |_| ()).await
                }
            })?;
        }
        self.site.filling = None;
        Ok(())
    }
}

async fn rebuild(
    node: Node,
    seeds: Vec<String>,
    options: ReconcileOptions,
) -> Result<ReconcileReport, ShardError> {
    Shards::rebuild(&node.client().beside(&seeds, None)?.with_timeout(TIMEOUT), &options).await
}
