//! The end of a run: every backup of all shards is restored into scratch shards, and compared with the ledger of its time.

use std::collections::BTreeMap;
use std::path::Path;

use crate::sim::network::Host;
use tabularaft::internal::wire::AdminRequest;
use tabularaft_shards::{Shards, ShardsBackup, ShardsRestoreOptions};

use super::definitions::STAMP_INDEX;
use super::ledger::{Histories, OWNERS, Table};
use super::operator::Operator;
use super::records::{NEWEST_VERSION, declare, part_name, read_all, table_name};
use super::site::{NAMES, drill_machine_of};
use crate::sim::driver::Simulation as _;
use crate::sim::restores::history::{Found, Rules};

impl Operator {
    pub(super) fn restore_every_backup(&mut self) -> Result<(), String> {
        self.site.note("== the restore of every backup");
        self.site.outside.lock().is_writing = false;
        let count = self.site.random.between(1, 2) as usize;
        let hosts: Vec<Host> = NAMES.into_iter().take(count).map(drill_machine_of).collect();
        let scratch = self.create_scratch_shards(&hosts)?;

        for (folder, histories) in std::mem::take(&mut self.archive.all_shards) {
            let tables = self.restore_into(&scratch, &folder, false)?;
            self.compare(&scratch, tables, histories.clone())?;

            self.change_scratch_tables(&scratch, &hosts)?;
            let definitions = self.item_definitions(&hosts);
            self.restore_into(&scratch, &folder, true)?;
            self.compare(&scratch, tables, histories)?;
            if definitions != self.item_definitions(&hosts) {
                return Err(format!("a restore has changed the existing tables {definitions:?}"));
            }

            for table in Table::ALL.into_iter().take(tables) {
                let shards = scratch.clone();
                self.attempt(
                    "drop a scratch table",
                    async move { shards.drop_table(table_name(table)).await },
                )?;
            }
            self.count("backups that were compared");
        }
        Ok(())
    }

    fn create_scratch_shards(&mut self, hosts: &[Host]) -> Result<Shards, String> {
        hosts.iter().for_each(|host| self.site.start(*host, None));
        self.site.await_ready(hosts, 1)?;

        let addresses = self.site.addresses(hosts);
        self.insist_outside("create scratch shards", |node| {
            let home = Vec::from_iter(addresses.first().cloned());
            let shards: Vec<_> = NAMES.into_iter().zip(addresses.iter().map(|it| vec![it.clone()])).collect();
            async move { Shards::create(&node.client().beside(&home, None)?, shards).await }
        })
    }

    /// Returns the number of tables.
    fn restore_into(&mut self, scratch: &Shards, folder: &Path, only_absent: bool) -> Result<usize, String> {
        self.insist_outside("restore into the scratch shards", |_| {
            let shards = scratch.clone();
            let folder = folder.to_owned();
            async move {
                let mut options = ShardsRestoreOptions::default();
                options.no_expiry = true;
                options.only_absent = only_absent;
                let backup = ShardsBackup::in_folder(&folder).await?;
                Ok(shards.restore_with(&backup, &options, |_| ()).await?.tables)
            }
        })
    }

    /// Gives the items newer fields and no index, and empties their part in one shard.
    fn change_scratch_tables(&mut self, scratch: &Shards, hosts: &[Host]) -> Result<(), String> {
        self.insist_outside("expand the scratch tables", |_| declare(scratch.clone(), NEWEST_VERSION))?;
        for host in hosts {
            let is_cleared = hosts.first() == Some(host);
            let changed = self.site.run(*host, "change a scratch part", |node| async move {
                let part = part_name(Table::Item);
                // Most backups have no such index.
                drop(node.drop_index(&part, STAMP_INDEX).await);
                if is_cleared {
                    node.administer(&AdminRequest::TableClear { table: part }).await.map(drop)
                } else {
                    Ok(())
                }
            })?;
            changed.map_err(|error| format!("a scratch part is not cleared: {error}"))?;
        }
        Ok(())
    }

    fn item_definitions(&self, hosts: &[Host]) -> Vec<String> {
        let views = hosts.iter().filter_map(|host| self.site.view_at(*host));
        views
            .map(|view| format!("{:?}", view.table_named(&part_name(Table::Item)).map(|copy| copy.def())))
            .collect()
    }

    fn compare(&mut self, scratch: &Shards, tables: usize, mut histories: Histories) -> Result<(), String> {
        let has_sessions = tables == Table::ALL.len();
        let records =
            self.insist_outside("read the scratch shards", |_| read_all(scratch.clone(), has_sessions))?;

        for (owner, table) in (0..OWNERS).flat_map(|owner| Table::ALL.map(|table| (owner, table))) {
            let own = records.iter().filter(|(place, _)| (place.owner, place.table) == (owner, table));
            let found = Found {
                stamps: own.map(|(place, stamp)| (place.number, *stamp)).collect::<BTreeMap<_, _>>(),
                rules: Rules::NONE,
                ended: self.site.outside.lock().ledger.ended(owner, table, self.site.world.unix_ms()),
                now_ms: self.site.world.now_ms(),
            };
            let audited = histories.of(owner, table).audit(&found);
            audited.map_err(|why| format!("a restored backup, owner {owner} in {table:?}: {why}"))?;
        }
        Ok(())
    }
}
