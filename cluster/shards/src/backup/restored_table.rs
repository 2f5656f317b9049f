//! The definition of a table in a restore of all shards. A table that exists stays as it is. A missing table gets one
//! definition that takes the records of all files, although the shards of the backup may have differed.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft::internal::raw::Shape;
use tabularaft::internal::sharded_rules::{self, FullDefinition, RestoredExpiry};
use tabularaft::schema::TableDef;

use super::source::CheckedFile;
use super::summary::SavedPart;
use crate::definitions::{check, differences};
use crate::error::{ShardError, refused};
use crate::routing::Route;
use crate::target_check::Footprint;

/// One table in all files of a backup.
pub(super) struct SavedTable<'a> {
    pub(super) first: &'a SavedPart,
    pub(super) parts: Vec<(&'a CheckedFile, &'a SavedPart)>,
}

impl<'a> SavedTable<'a> {
    pub(super) fn find(files: &'a [CheckedFile], table: &str) -> Option<Self> {
        let all = files.iter().flat_map(|file| file.parts().into_iter().map(move |part| (file, part)));
        let parts: Vec<_> = all.filter(|(_, part)| part.table == table).collect();
        Some(Self { first: parts.first()?.1, parts })
    }

    pub(super) fn partition_key(&self) -> Vec<&'a str> {
        self.first.shape.def.key.iter().take(self.first.fields as usize).map(String::as_str).collect()
    }

    pub(super) fn records(&self) -> u64 {
        self.parts.iter().map(|(file, part)| file.records_of(part)).sum()
    }

    /// What the operator should know before the records go into this part.
    pub(super) fn warnings_for(&self, live: &Shape, no_expiry: bool) -> Result<Vec<String>, ShardError> {
        let mut warnings =
            sharded_rules::existing_table(&self.under_table_name(live)?, no_expiry).or_else(refused)?;
        for it in differences(live, &self.first.shape) {
            warnings.push(format!(
                "its definition stays, and differs from the backup in {} (table: {}; backup: {})",
                it.field, it.ours, it.theirs
            ));
        }
        Ok(warnings)
    }

    /// Refuses a part that cannot take its records even if it has no others.
    pub(super) fn check_limit(&self, live: &Shape, holder: &Route) -> Result<(), ShardError> {
        let records = self.share_of(holder).records;
        let Some(most) = live.def.options.records_max.filter(|most| records > *most) else { return Ok(()) };
        refused(format!(
            "table {0} takes {most} records in a shard, and the backup has {records} for shard {1}; raise the limit with \
         `store-admin table set {0}.sharded --records-max N`",
            self.first.table, holder.shard.name
        ))
    }

    /// The shape in which the table is created on these shards, and the warnings.
    pub(super) fn new_shape(
        &self,
        expiry: RestoredExpiry,
        holders: &[Route],
        record_bytes_max: u32,
    ) -> Result<(Shape, Vec<String>), ShardError> {
        let mut table = self.under_table_name(&self.first.writable_shape())?;
        let mut warnings = self.keep_common_rules(&mut table);
        warnings.extend(self.keep_common_indexes(&mut table.def));
        warnings.extend(self.fit_limits(&mut table.def, holders, record_bytes_max));

        let (FullDefinition { def, layout }, of_expiry) = sharded_rules::created_table(table, expiry);
        warnings.extend(of_expiry);
        if !def.copy.is_on_disk() && self.records() > 0 {
            let table = &self.first.table;
            warnings.push(format!(
                "this ram table is on no disk, and a backup does not keep the copy modes of single nodes; to put the table on \
                 disk, run `store-admin table set {table}.sharded --copy disc`, or `store-admin copy-table {table}.part --to NODE \
                 --copy disc` for each voter of each shard"
            ));
        }
        Ok((Shape { def: Arc::new(def), layout }, warnings))
    }

    /// The advice of the rules names the table so that no ordinary table of the home is meant.
    fn under_table_name(&self, part: &Shape) -> Result<FullDefinition, ShardError> {
        let table = &self.first.table;
        let name = format!("{table}.sharded").parse().or_else(|_| table.parse()).or_else(refused)?;
        Ok(FullDefinition {
            def: TableDef { name, ..TableDef::clone(&part.def) },
            layout: Arc::clone(&part.layout),
        })
    }

    /// Where the shards differed, the setting counts that keeps records longer.
    fn keep_common_rules(&self, table: &mut FullDefinition) -> Vec<String> {
        let mut warnings = Vec::new();
        for (file, SavedPart { shape, .. }) in &self.parts {
            let options = &mut table.def.options;
            options.ttl_ms =
                options.ttl_ms.zip(shape.def.options.ttl_ms).map(|(ours, theirs)| ours.max(theirs));
            if table.layout.expires() != shape.layout.expires() {
                table.layout = Arc::new(table.layout.expiring_by(None, &mut table.def));
            }
            if !table.def.copy.is_on_disk() {
                table.def.copy = shape.def.copy;
            }

            if shape.def.options.read_only {
                warnings.push(format!("it was read-only in shard {}, and is restored as writable", file.key));
            }
            let differing = differences(&self.first.shape, shape).into_iter().filter(|it| !it.is_of_index());
            warnings.extend(differing.map(|it| {
                format!("the shards differed in {}; check it with `store-admin table info`", it.field)
            }));
        }
        warnings
    }

    /// The records of a shard without a unique index may have duplicates.
    fn keep_common_indexes(&self, def: &mut TableDef) -> Vec<String> {
        let defs: Vec<&TableDef> = self.parts.iter().map(|(_, part)| &*part.shape.def).collect();
        for index in std::mem::take(&mut def.indexes) {
            let is_common = defs.iter().all(|other| other.index(&index.name) == Some(&index));
            def.indexes.push(index);
            if !is_common || check(&def.name, def, &self.partition_key()).is_err() {
                def.indexes.pop();
            }
        }

        let saved: BTreeSet<_> = defs.iter().flat_map(|def| &def.indexes).map(|index| &index.name).collect();
        let left_out = saved.into_iter().filter(|name| def.index(name).is_none());
        left_out
            .map(|name| format!("the index {name} did not hold across all shards, and is left out; `store-admin index add` adds it"))
            .collect()
    }

    /// A limit holds for each shard, and these shards may be fewer than those of the backup.
    fn fit_limits(&self, def: &mut TableDef, holders: &[Route], record_bytes_max: u32) -> Vec<String> {
        let shares: Vec<Footprint> = holders.iter().map(|holder| self.share_of(holder)).collect();
        let options = &mut def.options;
        let mut exceeded = Vec::new();
        if let Some(most) =
            options.records_max.take_if(|most| shares.iter().any(|share| share.records > *most))
        {
            exceeded.push(format!("the limit of {most} records in a shard is left out"));
        }
        if let Some(most) = options.bytes_max.take_if(|most| shares.iter().any(|share| share.bytes > *most)) {
            exceeded.push(format!("the limit of {most} bytes in a shard is left out"));
        }

        let largest = self.parts.iter().map(|(_, part)| part.largest_record_bytes).max().unwrap_or(0);
        if largest > options.record_bytes_max.unwrap_or(record_bytes_max).into() {
            options.record_bytes_max = u32::try_from(largest).ok();
            exceeded.push(format!("the limit of a record rises to {largest} bytes"));
        }
        exceeded
            .iter()
            .map(|what| format!("{what}, so that the backup fits; `store-admin table set` sets a limit"))
            .collect()
    }

    fn share_of(&self, holder: &Route) -> Footprint {
        let held: BTreeSet<u16> = holder.known.holding.held().collect();
        let sizes = self.parts.iter().map(|(file, part)| part.size_in(&(&file.slots & &held)));
        sizes.fold(Footprint::default(), Footprint::plus)
    }
}

pub(super) fn check_writable(table: &str, live: &Shape) -> Result<(), ShardError> {
    if !live.def.options.read_only {
        return Ok(());
    }
    refused(format!(
        "table {table} is read-only, and no record was written; run `store-admin table set {table}.sharded --read-only off`, repeat \
         this command, and make the table read-only again"
    ))
}
