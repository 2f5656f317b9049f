//! The events that move slots: under crashes, away from a full volume, and onto stray records.

use tabularaft::{OnExisting, RestoreOptions};
use tabularaft_shards::SLOTS;

use super::ledger::{OWNERS, Table};
use super::operator::Operator;
use super::ownership::Name;
use super::records::{part_name, slot_of_owner};
use crate::sim::driver::Simulation as _;

/// So little that the volume takes only deletions.
const FREE_BYTES: u64 = 12 << 20;
/// A little longer than one step of a move takes, so that an event may hit each part of the step.
const STEP_MS: u64 = 400;

impl Operator {
    /// Asks for some move, which may be none.
    pub(super) fn begin_move(&mut self) -> Result<(), String> {
        let shards = self.handle();
        let name = self.any_shard();
        match self.site.random.below(8) {
            // Both are refused if no shard is left that is not being drained.
            0 => self.attempt("rebalance", async move { shards.rebalance().await }).map(drop),
            1 => self.attempt(&format!("drain {name}"), async move { shards.drain(name).await }).map(drop),
            _ => {
                let owner = self.site.random.below(OWNERS);
                self.begin_move_of(owner)
            }
        }
    }

    /// Moves an owner, and half of the other slots of its shard, to another shard.
    pub(super) fn begin_move_of(&mut self, owner: u64) -> Result<(), String> {
        let source = self.server_of(owner)?;
        let target = self.other_shard(source);
        let mut slots = self.slots_of(source);
        slots.retain(|slot| *slot == slot_of_owner(owner) || self.site.random.once_in(2));
        self.move_slots(slots, target)
    }

    fn move_slots(&mut self, slots: Vec<u16>, target: Name) -> Result<(), String> {
        self.insist(&format!("move {} slots to {target}", slots.len()), |shards| {
            let slots = slots.clone();
            async move { shards.move_slots(&slots, target).await.map(drop) }
        })
    }

    /// Asks for a move of all slots that the shards have reason to refuse.
    pub(super) fn attempt_move_to(&mut self, target: Name) -> Result<(), String> {
        let shards = self.handle();
        let slots = Vec::from_iter(0..SLOTS);
        let command = async move { shards.move_slots(&slots, target).await };
        let is_accepted = self.attempt(&format!("move all slots to {target}"), command)?;
        self.site.outside.lock().count("refused moves", u64::from(!is_accepted));
        Ok(())
    }

    /// Lets time pass until some moment of the moves, if there are any.
    pub(super) fn pass_into_move(&mut self) -> Result<(), String> {
        self.site.wait("a move begins", |site| site.catalog.has_attempt() || site.catalog.is_idle())?;
        if !self.site.random.once_in(3) {
            return self.site.pass_up_to(STEP_MS);
        }

        // Slots are sealed for only a small part of a step.
        self.site.wait("slots are sealed", |site| {
            site.catalog.is_idle() || site.ownership.holdings.values().any(|it| !it.sealed.is_empty())
        })?;
        self.site.pass_up_to(60)
    }

    pub(super) fn server_of(&self, owner: u64) -> Result<Name, String> {
        Ok(self.site.ownership.server(owner).ok_or(format!("no shard serves owner {owner}"))?.name)
    }

    pub(super) fn other_shard(&mut self, name: Name) -> Name {
        let others: Vec<Name> = self.shards.iter().copied().filter(|other| *other != name).collect();
        self.site.random.pick(&others).expect("there are two shards")
    }

    pub(super) fn slots_of(&self, name: Name) -> Vec<u16> {
        self.site.ownership.holdings.get(name).map(|it| it.held.iter().copied().collect()).unwrap_or_default()
    }

    pub(super) fn disturb_move(&mut self) -> Result<(), String> {
        self.begin_move()?;
        self.pass_into_move()?;
        let names = self.cluster_names();
        let name = *self.site.random.pick(&names).expect("there are clusters");
        match self.site.random.below(5) {
            0 => self.insist("cancel", |shards| async move { shards.cancel().await }),
            1 => self.save(name),
            2 => self.back_up_all_shards(),
            _ => self.site.crash(name),
        }
    }

    pub(super) fn add_third_shard(&mut self) -> Result<(), String> {
        self.site.found("c")?;
        self.add_shard("c")?;
        self.shards.push("c");
        self.begin_move()
    }

    pub(super) fn add_shard(&mut self, name: Name) -> Result<(), String> {
        let seeds = self.site.seeds(name);
        self.insist(&format!("add {name}"), |shards| {
            let seeds = seeds.clone();
            async move { shards.add(name, seeds).await }
        })
    }

    /// A shard whose volumes are nearly full must get no slots, and must be able to give its slots away.
    pub(super) fn fill_volume(&mut self) -> Result<(), String> {
        let owner = self.site.random.below(OWNERS);
        let name = self.server_of(owner)?;
        self.site.note(format!("the volumes of {name} are nearly full"));
        self.leave_free(name, Some(FREE_BYTES));
        self.site.outside.lock().has_met_full_volume = false;
        let is_noticed = self.site.wait_up_to(1_000, |site| site.outside.lock().has_met_full_volume)?;
        self.site.outside.lock().count("full volumes that refused a write", u64::from(is_noticed));

        self.attempt_move_to(name)?;
        self.await_moves()?;
        self.begin_move_of(owner)?;
        self.await_moves()?;

        self.leave_free(name, None);
        // The leader measures its volume four times a second.
        self.site.pass(300)
    }

    fn leave_free(&mut self, name: Name, bytes: Option<u64>) {
        for host in self.site.hosts(name) {
            self.site.world.machine(host).disk.leave_free(bytes);
        }
    }

    /// Restores a table's part at a shard that has given its slots away, and moves the slots back. No old record may return.
    pub(super) fn restore_strays(&mut self) -> Result<(), String> {
        let name = self.server_of(0)?;
        let file = self.back_up(name)?;
        let slots = self.slots_of(name);
        let target = self.other_shard(name);
        self.move_slots(slots.clone(), target)?;
        self.await_moves()?;

        let table = if self.site.random.once_in(4) { Table::Item } else { Table::Mark };
        let tables = vec![part_name(table)];
        let host = self.site.any_host(name);
        self.site.note(format!("{table:?} is restored at {name}"));
        self.restore(
            host,
            file,
            RestoreOptions { tables, on_existing: OnExisting::Replace, ..Default::default() },
        )?;
        self.move_slots(slots, name)
    }
}
