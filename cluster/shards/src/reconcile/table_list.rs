//! Brings the catalog's list of tables in line with the parts that the shards have.

use std::collections::BTreeSet;

use tabularaft::internal::raw::{Slotted, UntypedTable as _};

use super::inquiry::Inquiry;
use super::options::ReconcileOptions;
use super::probe::Found;
use crate::definitions::check;
use crate::error::{ShardError, refused};

impl Inquiry {
    /// Changes only this copy of the catalog.
    pub(super) async fn relearn_tables(&mut self, options: &ReconcileOptions) -> Result<(), ShardError> {
        let parts: BTreeSet<String> = self.found.values().flat_map(|found| found.parts.clone()).collect();
        if let Some(table) = options.partition_keys.keys().find(|table| !parts.contains(*table)) {
            return refused(format!(
                "no shard that answers has a table {table}; leave its partition key out"
            ));
        }
        let has_original = !self.original_holders().is_empty();

        for table in &parts {
            if self.catalog.tables.contains_key(table) {
                continue;
            }
            let stated = options.partition_keys.get(table);
            let fields = match self.catalog.dropped.get(table).copied() {
                Some(fields) if stated.is_some_and(|stated| stated.len() != fields as usize) => {
                    return refused(format!(
                        "the partition key of table {table} is the first {fields} of its key fields; state these fields"
                    ));
                }
                // A table keeps its partition key through a drop.
                Some(fields) if stated.is_some() || self.was_created_again(table) => fields,
                Some(_) => {
                    let notes = self.notes_on_dropped(table).await?;
                    self.notes.extend(notes);
                    continue;
                }
                // A creation was interrupted, or is under way.
                None if !self.is_takeover && self.records_of(table).await? == 0 => continue,
                None => self.partition_key_of(table, stated).await?,
            };
            self.catalog.dropped.remove(table);
            self.catalog.tables.insert(table.clone(), fields);
            self.notes.push(format!("table {table} was found in the shards, and is listed again"));
        }

        if self.is_takeover && has_original {
            let catalog = &mut self.catalog;
            catalog
                .dropped
                .extend(catalog.tables.clone().into_iter().filter(|(table, _)| !parts.contains(table)));
            catalog.tables.retain(|table, _| parts.contains(table));
        }
        Ok(())
    }

    fn original_holders(&self) -> Vec<&Found> {
        self.found.values().filter(|found| found.holds_slots() && self.is_original(found)).collect()
    }

    /// Whether a new home has missed the creation of a table that it knows as dropped. A current home knows its drops, and so
    /// do the originals: one of them may have been restored with the table, and reconciled since.
    fn was_created_again(&self, table: &str) -> bool {
        let originals = self.original_holders();
        let are_sure_of_drop = originals
            .iter()
            .all(|found| found.directory.as_ref().is_some_and(|it| it.dropped.contains_key(table)));
        let is_everywhere = originals.iter().all(|found| found.parts.iter().any(|part| part == table));
        self.is_takeover && is_everywhere && !are_sure_of_drop
    }

    /// Advises a deletion only at a restored copy, and only if no original has records that may be in use.
    async fn notes_on_dropped(&self, table: &str) -> Result<Vec<String>, ShardError> {
        let mut with_records = Vec::new();
        for found in self.with_part(table) {
            if found.shard.count(table, None).await? > 0 {
                with_records.push(found);
            }
        }
        let may_be_in_use =
            self.has_only_copies() || with_records.iter().any(|found| self.is_original(found));

        let mut notes = Vec::new();
        for found in with_records {
            let name = &found.shard.name;
            notes.push(if may_be_in_use {
                format!(
                    "table {table} is noted as dropped, but shard {name} has records of the table; `store-admin shards \
                     reconcile --partition-key {table}=FIELDS` lists the table again, so that you can check its records"
                )
            } else {
                format!(
                    "table {table} was dropped, and the restored shard {name} still has its records; `store-admin table drop \
                     {table}.part` at that shard deletes them"
                )
            });
        }
        Ok(notes)
    }

    fn with_part<'a>(&'a self, table: &'a str) -> Vec<&'a Found> {
        self.found.values().filter(|found| found.parts.iter().any(|part| part == table)).collect()
    }

    async fn records_of(&self, table: &str) -> Result<u64, ShardError> {
        let mut records = 0;
        for found in self.with_part(table) {
            records += found.shard.count(table, None).await?;
        }
        Ok(records)
    }

    /// The number of fields of the partition key. With a wrong number, most records would count as those of other slots, and be
    /// deleted. So it is guessed only if one number alone puts every record on its shard.
    async fn partition_key_of(&self, table: &str, stated: Option<&Vec<String>>) -> Result<u32, ShardError> {
        let holders = self.with_part(table);
        if let Some(fields) = holders.iter().find_map(|found| found.directory.as_ref()?.tables.get(table)) {
            return Ok(*fields);
        }

        let part = match holders.first() {
            Some(found) => found.shard.part(table).await?,
            None => None,
        };
        let part =
            part.ok_or_else(|| ShardError::Busy(format!("table {table} was dropped meanwhile; try again")))?;
        let def = part.shape().def;
        let key: Vec<_> = def.key.iter().map(String::as_str).collect();

        let mut allowed: Vec<usize> = (1..=key.len()).collect();
        allowed
            .retain(|fields| key.get(..*fields).is_some_and(|first| check(&def.name, &def, first).is_ok()));
        let mut fitting = Vec::new();
        for fields in allowed.iter().copied() {
            if allowed.len() == 1 || strays(&holders, table, fields).await? == 0 {
                fitting.push(fields);
            }
        }

        let Some(stated) = stated else {
            return match fitting.as_slice() {
                [fields] => Ok(*fields as u32),
                _ => refused(format!(
                    "the records do not tell the partition key of table {table}, whose key is {}; state it, as in \
                     `--partition-key {table}={}`. If {table}.part is no sharded table, rename it",
                    key.join(","),
                    key.first().copied().unwrap_or_default()
                )),
            };
        };
        check(&def.name, &def, &stated.iter().map(String::as_str).collect::<Vec<_>>())?;
        match fitting.first().and_then(|fields| key.get(..*fields)) {
            Some(better) if !fitting.contains(&stated.len()) => refused(format!(
                "with the partition key {}, records of table {table} are on the wrong shards; they fit the partition key {}",
                stated.join(","),
                better.join(",")
            )),
            _ => Ok(stated.len() as u32),
        }
    }
}

/// How many records would be outside of their shard's slots.
async fn strays(holders: &[&Found], table: &str, fields: usize) -> Result<u64, ShardError> {
    let mut strays = 0;
    for found in holders {
        if !found.holding.is_importing {
            let others = Slotted::new(fields, found.holding.others());
            strays += found.shard.count(table, Some(others)).await?;
        }
    }
    Ok(strays)
}
