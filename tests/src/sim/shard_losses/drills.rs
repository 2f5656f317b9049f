//! The event that restores the home, or all clusters, beside the production. It must change nothing there.

use std::path::PathBuf;

use tabularaft_shards::{ReconcileOptions, SLOTS, ShardError, Shards};

use super::archive::Medium;
use super::ledger::OWNERS;
use super::operator::Operator;
use super::ownership::Name;
use super::records::Item;
use super::site::{NAMES, drill_machine_of};
use crate::sim::driver::Simulation as _;

/// How long the drill's mover is watched.
const WATCH_MS: u64 = 700;

impl Operator {
    pub(super) fn drill(&mut self) -> Result<(), String> {
        // This backup makes a restored home believe that a move is under way.
        let home = self.site.home;
        if self.site.random.once_in(2) {
            self.begin_move()?;
            self.pass_into_move()?;
            self.back_up(home)?;
            self.await_moves()?;
        }
        let holdings = self.site.ownership.holdings.clone();
        let epoch = self.site.catalog.epoch;

        self.restore_for_drill(home)?;
        self.site.offer_mover(drill_machine_of(home));
        let drill = self.open(self.site.addresses(&[drill_machine_of(home)]))?;
        let mut options = ReconcileOptions::default();
        options.export_folder = Some(self.archive.export_folder());
        if self.site.random.once_in(2) {
            self.count("drills of all clusters");
            self.reconcile_copies(&drill, options)?;
        } else {
            self.count("drills of the home");
            let shards = drill.clone();
            self.attempt(
                "reconcile the live shards in a drill",
                async move { shards.reconcile(&options).await },
            )?;
        }

        let target = self.any_shard();
        self.attempt("write in the drill", overwrite_items(drill.clone()))?;
        self.attempt("move in the drill", async move {
            drill.move_slots(&Vec::from_iter(0..SLOTS), target).await
        })?;
        self.site.pass(WATCH_MS)?;
        NAMES.into_iter().for_each(|name| self.site.erase(drill_machine_of(name)));

        if holdings != self.site.ownership.holdings || epoch != self.site.catalog.epoch {
            return Err("a drill has changed the slots of the live shards, or the live catalog".to_owned());
        }
        Ok(())
    }

    fn restore_for_drill(&mut self, name: Name) -> Result<(), String> {
        let mut files: Vec<PathBuf> = Vec::new();
        for copy in self.archive.copies_of(name) {
            if let Medium::Backup(file) = &copy.medium {
                files.push(file.clone());
            }
        }
        let file = match self.site.random.pick(&files) {
            Some(file) => file.clone(),
            None => self.back_up(name)?,
        };
        self.site.note(format!("{name} is restored for a drill"));
        self.restore_into_new_cluster(drill_machine_of(name), file)
    }

    fn reconcile_copies(&mut self, drill: &Shards, mut options: ReconcileOptions) -> Result<(), String> {
        for name in self.shards.clone() {
            if name != self.site.home {
                self.restore_for_drill(name)?;
            }
            options.seeds.insert(name.to_owned(), self.site.addresses(&[drill_machine_of(name)]));
        }
        self.insist_outside("reconcile the copies in a drill", |_| {
            let (drill, options) = (drill.clone(), options.clone());
            async move { drill.reconcile(&options).await.map(drop) }
        })
    }
}

/// The ledger knows nothing of these writes, so the next audit finds any that reaches a live shard.
async fn overwrite_items(drill: Shards) -> Result<u64, ShardError> {
    let items: Vec<_> = (0..OWNERS).map(|owner| Item { owner, number: u64::MAX, stamp: u64::MAX }).collect();
    Ok(drill.table::<Item>().await?.insert_many(items).await?)
}
