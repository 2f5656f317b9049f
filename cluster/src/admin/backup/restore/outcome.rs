//! What a restore reports.

use tabularaft_engine::write::absent::Insertions;

use super::Restore;
use crate::admin::AdminError;
use crate::admin::backup::error::BackupFailure;
use crate::admin::backup::load::Received;
use crate::admin::backup::plan::{How, Planned};
use crate::admin::backup::report::{RestoreOutcome, RestoreReport, Restored, RestoredTable};
use crate::admin::backup::{restarted_tables, warnings};

impl Restore<'_> {
    pub(super) fn outcome(&self) -> RestoreOutcome {
        let Self { destination, header, .. } = self;
        let settings = self.task.settings;

        let mut warnings = Vec::from_iter(warnings::of_cluster(destination));

        warnings.extend(self.slot_warnings.iter().cloned());
        for table in self.new_tables.values() {
            warnings.extend(warnings::of_table(table, destination));
        }
        warnings.extend(self.planned.iter().filter_map(|planned| self.warning_of_no_disk(planned)));
        warnings.extend(self.planned.iter().filter_map(restarted_tables::warning_of_survivor));
        for planned in self.merged() {
            warnings.extend(warnings::of_merge(&planned.def.name, destination));
            if settings.dry_run {
                warnings.extend(warnings::of_unchecked_merge(
                    &planned.def.name,
                    destination,
                    self.is_only_absent(),
                ));
            }
        }

        if settings.dry_run && self.is_only_absent() && self.merged().next().is_some() {
            warnings.push(warnings::ABSENT_ARE_UNCOUNTED.to_owned());
        }

        warnings.extend(self.received.iter().filter_map(|(table, it)| it.records.warning(table.as_str())));

        let report = RestoreReport {
            cluster: header.cluster_name.clone(),
            log_index: header.log_index.0,
            dry_run: settings.dry_run,
            tables: self.planned.iter().filter_map(|planned| self.restored(planned)).collect(),
        };
        RestoreOutcome { report, warnings }
    }

    /// A backup does not say that `copy-table` had put a ram table on disk. A table with records has its modes already.
    fn warning_of_no_disk(&self, planned: &Planned) -> Option<String> {
        let table = self.new_tables.get(&planned.position)?;
        let saved_name = &self.saved.get(planned.position)?.def.name;
        let own_modes = self.destination.own_modes(saved_name, table).into_values().flatten();
        let is_on_disk = own_modes.chain([table.result.def.copy]).any(|mode| mode.is_on_disk());

        let is_new =
            self.destination.tables.get(&planned.def.name).is_none_or(|live| live.records == Some(0));
        let has_records = planned.how.loads() && self.summaries.get(&planned.position)?.content.records > 0;
        (is_new && has_records && !is_on_disk)
            .then(|| warnings::of_ram_table(&planned.def.name, &self.destination))
    }

    fn restored(&self, planned: &Planned) -> Option<RestoredTable> {
        let outcome = match planned.how {
            How::Load { replaces: None } | How::Raise { exists: false } => Restored::Created,
            How::Load { replaces: Some(_) } | How::LoadIfEmpty { .. } => Restored::Replaced,
            How::Merge { .. } if self.is_only_absent() => Restored::Completed,
            How::Merge { .. } => Restored::Merged,
            How::Raise { exists: true } => Restored::Raised,
            How::DefinitionOnly { exists: false } => Restored::DefinitionOnly,
            How::DefinitionOnly { exists: true } | How::KeepOwnership | How::KeepSurvivor => Restored::Kept,
        };
        let has_records = !matches!(outcome, Restored::DefinitionOnly | Restored::Kept);
        let is_as_saved = planned.how.loads() || (outcome == Restored::Created && self.skipped_ids == 0);
        let content = self.summaries.get(&planned.position).map(|summary| summary.content);
        let saved_records = content.filter(|_| has_records).map_or(0, |content| content.records);
        let written = self.received.get(&planned.def.name).filter(|_| outcome == Restored::Completed);
        Some(RestoredTable {
            table: self.saved.get(planned.position)?.def.name.clone(),
            into: planned.def.name.clone(),
            outcome,
            records: written.map_or(saved_records, |received| received.records.written),
            content: content.filter(|_| is_as_saved).map(|content| content.to_string()),
        })
    }

    /// Adds to a failure what a merge has written.
    pub(super) fn with_merged(&self, cause: BackupFailure) -> BackupFailure {
        let mut written = Vec::new();
        for planned in self.merged() {
            let table = &planned.def.name;
            match self.received.get(table) {
                Some(Received { records: Insertions { written: records, .. }, is_uncertain: true }) => {
                    written.push(format!("at least {records} records to table {table}"));
                }
                Some(Received { records: Insertions { written: records @ 1.., .. }, .. }) => {
                    written.push(format!("{records} records to table {table}"));
                }
                _ => {}
            }
        }
        match cause {
            cause if !written.is_empty() => {
                BackupFailure::PartlyMerged { cause: Box::new(cause), written: written.join(" and ") }
            }
            BackupFailure::Node(error) if self.merged().next().is_some() => {
                AdminError::new(error.kind, format!("{error}; no record was merged")).into()
            }
            cause => cause,
        }
    }
}
