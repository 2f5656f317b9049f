//! Restoring: hidden tables are filled, compared with the backup, migrated, and given their names in one step.
//!
//! The unsafe order is to drop or clear the old table first: a restore that is interrupted then leaves neither the old
//! records nor all of the new ones. The safe order: everything is loaded and compared under hidden names while the old
//! tables serve; one entry of the log drops the old tables and names the new ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft_schema::{Layout, TableId, TableName};
use tabularaft_store::feature_level::STORED_INDEXES;
use tabularaft_store::{BackupHeader, BackupItem, BackupTable, TableSummary};

use super::counters::Counters;
use super::destination::Destination;
use super::endpoint::{Endpoint, OnProgress};
use super::epoch::EpochStep;
use super::error::BackupFailure;
use super::expiry_rules::{ExpiryRules, FullDefinition};
use super::feed::Items;
use super::load::{LoadTarget, Loader, Received, ask_patiently};
use super::new_table::NewTable;
use super::options::RestoreSettings;
use super::plan::{How, Planned, check_group, plan};
use super::report::{RestoreOutcome, RestoreReport, Restored, RestoredTable};
use super::shard_parts::{self, ShardHolding};
use super::{hidden_table, warnings};
use crate::admin::AdminError;
use crate::admin::protocol::{AdminRequest, OperationStatus, RestoreRequest, TableRef, TableSwap};
use crate::base::progress::Progress;
use crate::data::ddl::renewal::renew;

/// Where a restore goes, and how.
#[derive(Clone, Copy)]
pub(super) struct RestoreTask<'a> {
    pub(super) endpoint: Endpoint<'a>,
    pub(super) settings: &'a RestoreSettings,
}

/// What must be known of a backup before its first record is loaded.
pub(super) struct Overview {
    pub(super) records: u64,
    pub(super) counters: Option<Counters>,
    pub(super) holding: Option<ShardHolding>,
}

/// A restore that is under way. Its maps go by the places of the tables in the backup.
struct Restore<'a> {
    task: RestoreTask<'a>,
    overview: &'a Overview,
    header: BackupHeader,
    saved: Vec<BackupTable>,
    destination: Destination,
    epoch: EpochStep,
    planned: Vec<Planned>,
    new_tables: BTreeMap<usize, NewTable>,
    /// Where the records of each planned table go.
    targets: BTreeMap<usize, LoadTarget>,
    summaries: BTreeMap<usize, TableSummary>,
    slot_warnings: Vec<String>,
}

/// Restores the tables in `items`; a dry run only reports what that would do.
pub(super) async fn restore(
    task: RestoreTask<'_>,
    mut items: Items,
    overview: &Overview,
    on_progress: OnProgress<'_>,
) -> Result<RestoreOutcome, BackupFailure> {
    let (definitions, first) = definitions(&mut items).await?;
    let mut restore = Restore::plan(task, overview, definitions).await?;
    restore.check_slots().await?;
    let mut loader = Loader::new(task.endpoint);

    if task.settings.dry_run {
        // Without targets, loading only collects the summaries.
        restore.load(&mut loader, first, &mut items, on_progress).await?;
        return Ok(restore.outcome());
    }
    let done = async {
        // Numbers rise first: merged records are visible at once, and loaded records get the new versions.
        restore.raise_numbers().await?;
        restore.create().await?;
        restore.load(&mut loader, first, &mut items, on_progress).await?;
        // The digests are those of the backup's records, so they are compared before any migration.
        restore.compare().await?;
        restore.prepare(on_progress).await?;
        // Slots may have arrived while the records were loaded.
        restore.check_slots().await?;
        restore.put_into_use().await
    };
    if let Err(failure) = done.await {
        let failure = restore.with_merged(failure, &loader.into_received().await);
        return Err(restore.undo(failure).await);
    }
    // A task does the same on every node, but this caller's next step may need it.
    if let Endpoint::Local(node) = task.endpoint {
        renew(node).await;
    }
    Ok(restore.outcome())
}

/// The beginning of a backup.
struct Definitions {
    header: BackupHeader,
    tables: Vec<BackupTable>,
    layouts: BTreeMap<usize, Arc<Layout>>,
}

/// Also returns the item that follows the definitions.
async fn definitions(items: &mut Items) -> Result<(Definitions, Option<BackupItem>), BackupFailure> {
    let mut tables = Vec::new();
    let mut layouts = BTreeMap::new();
    let mut header = None;
    loop {
        match items.recv().await.transpose()? {
            Some(BackupItem::Header(found)) => header = Some(found),
            Some(BackupItem::Table(table)) => tables.push(table),
            Some(BackupItem::Layout(layout)) => drop(layouts.insert(tables.len().saturating_sub(1), layout)),
            first => {
                let header = header.ok_or(BackupFailure::Panicked)?;
                return Ok((Definitions { header, tables, layouts }, first));
            }
        }
    }
}

fn new_table(
    task: RestoreTask<'_>,
    destination: &Destination,
    table: &BackupTable,
    planned: &Planned,
) -> NewTable {
    // The table may have outgrown the memory since the backup, so indexes that are stored now stay stored.
    let live = destination.tables.get(&planned.def.name).filter(|_| !task.settings.exact_definition);
    let has_option = planned.layout.stores_indexes() || live.is_some_and(|live| live.layout.stores_indexes());
    let layout =
        Arc::new(planned.layout.with_stored_indexes(has_option && !refuses_stored_indexes(destination)));
    let saved = FullDefinition { def: planned.def.clone(), layout };

    let types = destination.types_of(&saved.def.name);
    let deployed = types.iter().filter(|(own, _)| own.is_deployed);
    let programs: Vec<_> = deployed.filter_map(|(own, members)| Some((*own, members.first()?))).collect();

    let declared: Vec<_> = programs.iter().map(|(own, _)| *own).collect();
    let rules = match destination.successor(table, &saved) {
        _ if task.settings.exact_definition => None,
        Some(live) => Some(ExpiryRules::new(&live, &declared)),
        None => destination.is_origin.then(|| ExpiryRules::without_table(&saved, &declared)),
    };
    NewTable::new(saved, rules, &programs, destination.feature_level())
}

/// A node of release 0.1.2 answers no survey, and keeps the option without using it.
fn refuses_stored_indexes(destination: &Destination) -> bool {
    destination.survey.is_some() && destination.feature_level() < STORED_INDEXES
}

impl<'a> Restore<'a> {
    /// Decides everything, and changes nothing.
    async fn plan(
        task: RestoreTask<'a>,
        overview: &'a Overview,
        backup: Definitions,
    ) -> Result<Self, BackupFailure> {
        let Definitions { header, tables: saved, layouts } = backup;
        let settings = task.settings;
        let destination = Destination::read(task.endpoint, &header, &saved, &settings.options).await?;

        let planned = plan(&saved, &layouts, &destination.tables, &settings.options)?;
        destination.groups().try_for_each(|group| check_group(&planned, group))?;
        let epoch = EpochStep::plan(&header, &destination, settings)?;
        Counters::check_skip(settings.skip_ids, destination.survey.is_some())?;

        let mut new_tables = BTreeMap::new();
        for planned in &planned {
            let is_new = planned.how.loads() || planned.how == (How::DefinitionOnly { exists: false });
            if let Some(table) = saved.get(planned.position).filter(|_| is_new) {
                new_tables.insert(planned.position, new_table(task, &destination, table, planned));
            }
        }
        let targets = BTreeMap::new();
        let summaries = BTreeMap::new();
        Ok(Self {
            task,
            overview,
            header,
            saved,
            destination,
            epoch,
            planned,
            new_tables,
            targets,
            summaries,
            slot_warnings: Vec::new(),
        })
    }

    async fn check_slots(&mut self) -> Result<(), BackupFailure> {
        let saved = self.overview.holding.as_ref();
        self.slot_warnings = shard_parts::check(self.task.endpoint, &self.planned, saved).await?;
        Ok(())
    }

    async fn raise_numbers(&self) -> Result<(), AdminError> {
        let endpoint = self.task.endpoint;
        if let EpochStep::Raise(at_least) = self.epoch {
            let raise =
                RestoreRequest::RaiseEpoch { at_least, not_before_unix_ms: self.header.created_unix_ms };
            ask_patiently(endpoint, AdminRequest::Restore(raise), None).await?;
        }
        match (&self.overview.counters, &self.destination.survey) {
            (None, _) => Ok(()),
            (Some(counters), Some(_)) => counters.raise(endpoint, self.task.settings.skip_ids).await,
            (Some(counters), None) => counters.raise_by_writes(endpoint).await,
        }
    }

    /// Finds the tables into which records are merged, and creates the hidden tables.
    async fn create(&mut self) -> Result<(), AdminError> {
        let level = self.destination.feature_level();
        for Planned { position, def, how, .. } in &self.planned {
            let target = match (how, self.destination.tables.get(&def.name), self.new_tables.get(position)) {
                (How::Merge { to, .. }, Some(live), _) => LoadTarget {
                    table: TableRef { name: def.name.clone(), id: *to },
                    stored_version: live.def.shape.version,
                },
                (_, _, Some(table)) if how.loads() => LoadTarget {
                    table: hidden_table::create(self.task.endpoint, &table.loaded, level).await?,
                    stored_version: def.shape.version,
                },
                _ => continue,
            };
            self.targets.insert(*position, target);
        }
        Ok(())
    }

    async fn load(
        &mut self,
        loader: &mut Loader<'_>,
        first: Option<BackupItem>,
        items: &mut Items,
        on_progress: OnProgress<'_>,
    ) -> Result<(), BackupFailure> {
        let mut done = Progress::of_records(0, self.overview.records);
        let mut next = first;
        while let Some(item) = next {
            match item {
                BackupItem::Records { table, mut records } => {
                    done.records += records.len() as u64;
                    done.bytes += records.iter().map(|record| record.record.len() as u64).sum::<u64>();
                    if let Ok(at) = self.planned.binary_search_by_key(&table, |planned| planned.position) {
                        self.planned.get(at).map(|planned| planned.prepare(&mut records)).transpose()?;
                    }
                    if let Some(target) = self.targets.get(&table) {
                        loader.push(target, records).await?;
                    }
                    on_progress(&OperationStatus::running("loading", done));
                }
                BackupItem::TableEnd { table, summary } => {
                    self.summaries.insert(table, summary);
                }
                _ => {}
            }
            next = items.recv().await.transpose()?;
        }
        loader.finish().await?;
        on_progress(&OperationStatus::running("comparing", done));
        Ok(())
    }

    /// The hidden tables that have been created.
    fn hidden(&self) -> Vec<(&Planned, &TableRef)> {
        let loaded = self.planned.iter().filter(|planned| planned.how.loads());
        loaded.filter_map(|planned| Some((planned, &self.targets.get(&planned.position)?.table))).collect()
    }

    async fn compare(&self) -> Result<(), BackupFailure> {
        for (planned, hidden) in self.hidden() {
            let saved = self.summaries.get(&planned.position).copied().unwrap_or_default();
            hidden_table::compare(self.task.endpoint, hidden, &planned.def.name, &saved).await?;
        }
        Ok(())
    }

    /// Completes the indexes, and has the tables migrated. After the swap, a migration would also change the records that
    /// clients write in the new form.
    async fn prepare(&mut self, on_progress: OnProgress<'_>) -> Result<(), AdminError> {
        let RestoreTask { endpoint, settings } = self.task;
        let level = self.destination.feature_level();
        for (position, table) in &mut self.new_tables {
            let Some(target) = self.targets.get(position) else { continue };
            hidden_table::add_later_indexes(endpoint, &target.table, &table.loaded, level, on_progress)
                .await?;
            hidden_table::prepare(endpoint, &target.table, table, settings.exact_definition, on_progress)
                .await?;
        }
        Ok(())
    }

    /// Gives all tables their names at one log index.
    async fn put_into_use(&self) -> Result<(), BackupFailure> {
        let endpoint = self.task.endpoint;
        for (position, table) in &self.new_tables {
            // A table without records needs no migration, so it begins with the definition that the programs would give it.
            if !self.targets.contains_key(position) {
                hidden_table::create_table(endpoint, &table.result, |def| AdminRequest::TableCreate { def })
                    .await?;
            }
        }
        if let Some(swap) = self.swap_request() {
            endpoint.ask(swap).await?;
        }
        Ok(())
    }

    fn swap_request(&self) -> Option<AdminRequest> {
        let mut swaps = Vec::new();
        let mut empty: Vec<TableId> = Vec::new();
        let mut checked = Vec::new();
        let mut expires = Vec::new();
        for (planned, hidden) in self.hidden() {
            let result = &self.new_tables.get(&planned.position)?.result;
            let takes = planned.def.name.clone();
            let options = hidden_table::options_to_set(&result.def.options);
            if let How::LoadIfEmpty { replaces } = planned.how {
                empty.push(replaces);
            }
            checked.extend(self.destination.tables.get(&takes).map(|live| live.def.clone()));
            expires.push((hidden.clone(), result.layout.expires().map(str::to_owned)));
            swaps.push(TableSwap { table: hidden.clone(), takes, replaces: planned.how.replaces(), options });
        }
        match self.destination.survey {
            _ if swaps.is_empty() => None,
            Some(_) => Some(AdminRequest::Restore(RestoreRequest::Swap { swaps, empty, checked, expires })),
            None => Some(AdminRequest::SwapTables { swaps, empty }),
        }
    }

    /// Adds to a failure what a merge has written.
    fn with_merged(&self, cause: BackupFailure, received: &BTreeMap<TableName, Received>) -> BackupFailure {
        let mut written = Vec::new();
        for planned in self.merged() {
            let table = &planned.def.name;
            match received.get(table) {
                Some(Received { records, is_uncertain: true }) => {
                    written.push(format!("at least {records} records to table {table}"));
                }
                Some(Received { records: records @ 1.., .. }) => {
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

    fn merged(&self) -> impl Iterator<Item = &Planned> {
        self.planned.iter().filter(|planned| matches!(planned.how, How::Merge { .. }))
    }

    /// Drops the hidden tables. The returned failure names those that could not be dropped.
    async fn undo(&self, cause: BackupFailure) -> BackupFailure {
        let mut left = Vec::new();
        for (_, hidden) in self.hidden() {
            if hidden_table::remove(self.task.endpoint, &hidden.name).await.is_err() {
                left.push(hidden.name.to_string());
            }
        }
        if left.is_empty() {
            return cause;
        }
        BackupFailure::LeftBehind { cause: Box::new(cause), tables: left.join(", ") }
    }

    fn outcome(&self) -> RestoreOutcome {
        let Self { destination, header, .. } = self;
        let settings = self.task.settings;
        let counters = self.overview.counters.as_ref();
        let mut warnings = warnings::of_cluster(destination, self.epoch);
        warnings.extend(warnings::of_sequences(counters, settings.skip_ids, destination.is_origin));
        warnings.extend(self.slot_warnings.iter().cloned());
        for table in self.new_tables.values() {
            warnings.extend(warnings::of_table(table, destination));
        }
        warnings.extend(self.lost_stored_indexes());
        for planned in self.merged() {
            warnings.extend(warnings::of_merge(&planned.def.name, destination));
            if settings.dry_run {
                warnings.extend(warnings::of_unchecked_merge(&planned.def.name, destination));
            }
        }

        let report = RestoreReport {
            cluster: header.cluster_name.clone(),
            log_index: header.log_index.0,
            dry_run: settings.dry_run,
            tables: self.planned.iter().filter_map(|planned| self.restored(planned)).collect(),
        };
        RestoreOutcome { report, warnings }
    }

    /// A warning for each table that is restored without its option `stored_indexes`.
    fn lost_stored_indexes(&self) -> impl Iterator<Item = String> {
        let is_refused = refuses_stored_indexes(&self.destination);
        let created = self.planned.iter().filter(|planned| self.new_tables.contains_key(&planned.position));

        created.filter(move |planned| is_refused && planned.layout.stores_indexes()).map(|planned| {
            let table = &planned.def.name;
            format!(
                "table {table}: the option stored_indexes needs feature level {STORED_INDEXES}, so the restored table holds \
                 its indexes in memory; run `store-admin cluster upgrade` before the restore, or afterwards together with \
                 `store-admin table set {table} --stored-indexes on`"
            )
        })
    }

    fn restored(&self, planned: &Planned) -> Option<RestoredTable> {
        let outcome = match planned.how {
            How::Load { replaces: None } | How::Raise { exists: false } => Restored::Created,
            How::Load { replaces: Some(_) } | How::LoadIfEmpty { .. } => Restored::Replaced,
            How::Merge { .. } => Restored::Merged,
            How::Raise { exists: true } => Restored::Raised,
            How::DefinitionOnly { exists: false } => Restored::DefinitionOnly,
            How::DefinitionOnly { exists: true } | How::KeepOwnership => Restored::Kept,
        };
        let has_records = !matches!(outcome, Restored::DefinitionOnly | Restored::Kept);
        let is_as_saved =
            planned.how.loads() || (outcome == Restored::Created && self.task.settings.skip_ids == 0);
        let content = self.summaries.get(&planned.position).map(|summary| summary.content);
        Some(RestoredTable {
            table: self.saved.get(planned.position)?.def.name.clone(),
            into: planned.def.name.clone(),
            outcome,
            records: content.filter(|_| has_records).map_or(0, |content| content.records),
            content: content.filter(|_| is_as_saved).map(|content| content.to_string()),
        })
    }
}
