//! The events that change the tables: new fields, a new table, and `table set`.

use tabularaft::Node;
use tabularaft::schema::{CopyMode, IndexDef, IndexOn, TableOption};

use super::inspection::rules_of;
use super::ledger::Table;
use super::operator::Operator;
use super::ownership::Name;
use super::records::{NEWEST_VERSION, declare, declare_sessions, part_name, table_name};
use crate::sim::driver::Simulation as _;
use crate::sim::restores::history::Rules;

/// How long the operator watches a move before repeating a change of the tables.
const REPEAT_EVERY_MS: u64 = 1_500;
const REPETITIONS_MAX: usize = 10;
pub(super) const STAMP_INDEX: &str = "one_stamp";

impl Operator {
    /// Adds a field, and moves the largest key of the bag while the key's records are rewritten.
    pub(super) fn change_structs(&mut self) -> Result<(), String> {
        self.version = NEWEST_VERSION.min(self.version + 1);
        if self.site.random.once_in(3) {
            self.begin_move_of(0)?;
            self.pass_into_move()?;
            return self.repeat_until_moves_end(|operator| operator.deploy(operator.version));
        }
        self.deploy(self.version)?;
        self.site.pass_up_to(200)?;
        self.begin_move_of(0)
    }

    fn deploy(&mut self, version: u32) -> Result<(), String> {
        self.interrupt_and_insist(&format!("deploy version {version}"), |shards| declare(shards, version))
    }

    /// A move may give a shard a part that was read before the change. The way out is to repeat the change.
    fn repeat_until_moves_end(&mut self, change: fn(&mut Self) -> Result<(), String>) -> Result<(), String> {
        for _ in 0..REPETITIONS_MAX {
            let was_idle = self.site.catalog.is_idle();
            change(self)?;
            if was_idle {
                break;
            }
            self.site.wait_up_to(REPEAT_EVERY_MS, |site| site.catalog.is_idle())?;
        }
        Ok(())
    }

    /// The sessions may be newer than a backup of the home or of a shard.
    pub(super) fn create_sessions(&mut self) -> Result<(), String> {
        self.site.outside.lock().ledger.authorize(self.session_rules);
        self.interrupt_and_insist("create the sessions", declare_sessions)?;
        self.site.outside.lock().has_sessions = true;
        Ok(())
    }

    /// Changes the copy mode or the ttl of the sessions: during a move, or at first on only one shard.
    pub(super) fn set_table(&mut self) -> Result<(), String> {
        let before = self.session_rules;
        self.session_rules = if self.site.random.once_in(2) {
            Rules { is_ram: !before.is_ram, ..before }
        } else {
            Rules { ttl_ms: before.ttl_ms.xor(Some(700)), ..before }
        };
        if self.site.random.once_in(2) {
            self.begin_move()?;
            self.pass_into_move()?;
            return self.repeat_until_moves_end(Self::set_rules_everywhere);
        }

        // The first audit makes the ledger hold each owner to the rules of its own shard.
        let name = self.server_of(0)?;
        self.set_rules(name)?;
        self.audit_records()?;
        self.back_up_all_shards()?;
        let target = self.other_shard(name);
        self.attempt_move_to(target)?;
        self.audit_records()?;
        self.set_rules_everywhere()
    }

    /// Backs up while some shards have an index, as after an interrupted `index add`.
    pub(super) fn index_some_shards(&mut self) -> Result<(), String> {
        let mut indexed = self.running_shards();
        indexed
            .retain(|name| self.site.view(name).is_some_and(|view| rules_of(&view, Table::Item).is_some()));
        indexed.retain(|_| !self.site.random.once_in(3));

        for name in &indexed {
            self.set_index(name, true)?;
        }
        self.back_up_all_shards()?;
        indexed.iter().try_for_each(|name| self.set_index(name, false))
    }

    fn set_index(&mut self, name: Name, is_wanted: bool) -> Result<(), String> {
        let host = self.site.any_host(name);
        let changed = self.site.run(host, "index", |node| async move {
            let part = part_name(Table::Item);
            let on = IndexOn::Fields(vec!["owner".to_owned(), "stamp".to_owned()]);
            match is_wanted {
                true => node.add_index(&part, IndexDef::new(STAMP_INDEX, on).unique()).await,
                false => node.drop_index(&part, STAMP_INDEX).await.map(drop),
            }
        })?;
        changed.map_err(|error| format!("shard {name} refuses a change of an index: {error}"))
    }

    fn set_rules_everywhere(&mut self) -> Result<(), String> {
        self.running_shards().into_iter().try_for_each(|name| self.set_rules(name))
    }

    pub(super) fn running_shards(&self) -> Vec<Name> {
        self.shards.iter().copied().filter(|name| self.site.clusters.contains_key(name)).collect()
    }

    fn set_rules(&mut self, name: Name) -> Result<(), String> {
        let wanted = self.session_rules;
        let present = self.site.view(name).and_then(|view| rules_of(&view, Table::Session));
        let Some(present) = present.filter(|present| *present != wanted) else { return Ok(()) };
        self.site.note(format!("the sessions at {name} get {wanted:?}"));
        self.site.outside.lock().ledger.authorize(wanted);

        let host = self.site.any_host(name);
        let changed = self.site.run(host, "table set", |node| change_rules(node, present, wanted))?;
        changed.map_err(|error| format!("shard {name} refuses {wanted:?}: {error}"))
    }

    /// Repeats all changes of the tables, which a restored or recovered cluster may have missed.
    pub(super) fn repeat_definitions(&mut self) -> Result<(), String> {
        let first_version = if self.drop_lost_tables()? { 1 } else { 2 };
        for version in first_version..=self.version {
            self.insist(&format!("deploy version {version} again"), |shards| declare(shards, version))?;
        }
        if self.site.outside.lock().has_sessions {
            self.insist("create the sessions again", declare_sessions)?;
        }
        self.set_rules_everywhere()
    }

    /// Drops the tables whose parts are all lost, so that they can be created again. Returns whether there is such a table.
    fn drop_lost_tables(&mut self) -> Result<bool, String> {
        let mut holders = self.shards.clone();
        holders.retain(|name| !self.slots_of(name).is_empty());
        let witnesses = if holders.is_empty() { self.shards.clone() } else { holders };
        let views: Vec<_> = witnesses.into_iter().filter_map(|name| self.site.view(name)).collect();

        let mut lost = Table::ALL.to_vec();
        lost.retain(|table| views.iter().all(|view| rules_of(view, *table).is_none()));
        for table in lost.iter().map(|table| table_name(*table)) {
            // It is refused if the home does not list the table either.
            let shards = self.handle();
            self.attempt(&format!("drop {table}"), async move { shards.drop_table(table).await })?;
        }
        Ok(!lost.is_empty())
    }
}

async fn change_rules(node: Node, present: Rules, wanted: Rules) -> Result<(), tabularaft::TableError> {
    let part = part_name(Table::Session);
    if present.ttl_ms != wanted.ttl_ms {
        node.set_table_option(&part, TableOption::TtlMs(wanted.ttl_ms)).await?;
    }
    if present.is_ram != wanted.is_ram {
        node.set_copy_mode(&part, if wanted.is_ram { CopyMode::Ram } else { CopyMode::Disc }).await?;
    }
    Ok(())
}
