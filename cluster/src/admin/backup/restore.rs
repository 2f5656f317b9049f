//! Restoring: hidden tables are filled, compared with the backup, migrated, and given their names in one step.
//!
//! The unsafe order is to drop or clear the old table first: a restore that is interrupted then leaves neither the old
//! records nor all of the new ones. The safe order: everything is loaded and compared under hidden names while the old
//! tables serve; one entry of the log drops the old tables and names the new ones.

mod outcome;

use std::collections::BTreeMap;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::progress::Progress;
use tabularaft_schema::{Layout, TableId, TableName};
use tabularaft_store::{BackupHeader, BackupItem, BackupTable, TableSummary};

use super::counters::Counters;
use super::destination::Destination;
use super::epoch::EpochStep;
use super::error::BackupFailure;
use super::feed::Items;
use super::load::{LoadTarget, Loader, Received, ask_patiently};
use super::new_table::NewTable;
use super::options::{OnExisting, RestoreSettings};
use super::plan::{How, Planned, check_group, plan};
use super::progress::OnProgress;
use super::report::RestoreOutcome;
use super::shard_parts::{self, ShardHolding};
use super::{hidden_table, restarted_tables};
use crate::admin::protocol::{AdminRequest, OperationStatus, RestoreRequest, TableRef, TableSwap};
use crate::admin::{AdminClient, AdminError};
use crate::data::ddl::renewal::renew;
use crate::node::shared::NodeShared;

/// Where a restore goes, and how.
#[derive(Clone, Copy)]
pub(super) struct RestoreTask<'a> {
    pub(super) client: &'a AdminClient,
    /// The node of this process, if the client leads there.
    pub(super) local: Option<&'a Arc<NodeShared>>,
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
    skipped_ids: u64,
    planned: Vec<Planned>,
    new_tables: LiteMap<usize, NewTable>,
    /// Where the records of each planned table go.
    targets: LiteMap<usize, LoadTarget>,
    summaries: LiteMap<usize, TableSummary>,
    slot_warnings: Vec<String>,
    /// Known once the loading has ended.
    received: BTreeMap<TableName, Received>,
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
    restore.check_expiry_of_merges()?;
    let mut loader = Loader::new(task.client);

    if task.settings.dry_run {
        // Without targets, loading only collects the summaries.
        restore.load(&mut loader, first, &mut items, on_progress).await?;
        return Ok(restore.outcome());
    }
    let done = async {
        // Numbers rise first: merged records are visible at once, and loaded records get the new versions.
        restore.raise_numbers().await?;
        restore.create().await?;
        restore.set_own_modes().await?;
        restore.load(&mut loader, first, &mut items, on_progress).await?;
        // The digests are those of the backup's records, so they are compared before any migration.
        restore.compare().await?;
        restore.prepare(on_progress).await?;
        // Slots may have arrived while the records were loaded.
        restore.check_slots().await?;
        restore.put_into_use().await
    };
    let done = done.await;
    restore.received = loader.into_received().await;
    if let Err(failure) = done {
        return Err(restore.undo(restore.with_merged(failure)).await);
    }
    // A task does the same on every node, but this caller's next step may need it.
    if let Some(node) = task.local {
        renew(node).await;
    }
    Ok(restore.outcome())
}

/// The beginning of a backup.
struct Definitions {
    header: BackupHeader,
    tables: Vec<BackupTable>,
    layouts: LiteMap<usize, Arc<Layout>>,
}

/// Also returns the item that follows the definitions.
async fn definitions(items: &mut Items) -> Result<(Definitions, Option<BackupItem>), BackupFailure> {
    let mut tables = Vec::new();
    let mut layouts = LiteMap::new_vec();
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

impl<'a> Restore<'a> {
    /// Decides everything, and changes nothing.
    async fn plan(
        task: RestoreTask<'a>,
        overview: &'a Overview,
        backup: Definitions,
    ) -> Result<Self, BackupFailure> {
        let Definitions { header, tables: saved, layouts } = backup;
        let settings = task.settings;
        // Before the survey, which would miss a restart that is still to come.
        if settings.if_restarted {
            restarted_tables::await_settled(task.client, &saved, &settings.options).await?;
        }
        let destination = Destination::read(task.client, &header, &saved, &settings.options).await?;

        let mut planned = plan(&saved, &layouts, &destination.tables, &settings.options)?;
        shard_parts::check_names(&planned, &settings.options, &destination.survey)?;
        if settings.if_restarted {
            restarted_tables::keep_survivors(&mut planned, &destination, &header);
        }
        destination.groups().try_for_each(|group| check_group(&planned, group))?;
        let epoch = EpochStep::plan(&header, &destination, settings);
        let gap = overview
            .counters
            .as_ref()
            .map(|counters| counters.gap(Some(settings.skip_ids), destination.is_origin));
        let skipped_ids = gap.transpose()?.unwrap_or(0);

        let mut new_tables = LiteMap::new_vec();
        for planned in &planned {
            let is_new = planned.how.loads() || planned.how == (How::DefinitionOnly { exists: false });
            if let Some(table) = saved.get(planned.position).filter(|_| is_new) {
                new_tables.insert(planned.position, destination.new_table(settings, table, planned));
            }
        }
        let targets = LiteMap::new();
        let summaries = LiteMap::new();
        Ok(Self {
            task,
            overview,
            header,
            saved,
            destination,
            epoch,
            skipped_ids,
            planned,
            new_tables,
            targets,
            summaries,
            slot_warnings: Vec::new(),
            received: BTreeMap::new(),
        })
    }

    async fn check_slots(&mut self) -> Result<(), BackupFailure> {
        let saved = self.overview.holding.as_ref();
        self.slot_warnings = shard_parts::check(self.task.client, &self.planned, saved).await?;
        Ok(())
    }

    fn check_expiry_of_merges(&self) -> Result<(), AdminError> {
        for planned in self.merged().filter(|_| self.task.settings.no_expiry) {
            if let Some(live) = self.destination.definition(&planned.def.name) {
                live.require_no_expiry()?;
            }
        }
        Ok(())
    }

    fn is_only_absent(&self) -> bool {
        self.task.settings.options.on_existing == OnExisting::OnlyAbsent
    }

    async fn raise_numbers(&self) -> Result<(), AdminError> {
        let client = self.task.client;
        if let EpochStep::Raise(at_least) = self.epoch {
            let raise =
                RestoreRequest::RaiseEpoch { at_least, not_before_unix_ms: self.header.created_unix_ms };
            ask_patiently(client, AdminRequest::Restore(raise)).await?;
        }
        match &self.overview.counters {
            Some(counters) => counters.raise(client, self.skipped_ids).await,
            None => Ok(()),
        }
    }

    /// Finds the tables into which records are merged, and creates the hidden tables.
    async fn create(&mut self) -> Result<(), AdminError> {
        for Planned { position, def, how, .. } in &self.planned {
            let target = match (how, self.destination.tables.get(&def.name), self.new_tables.get(position)) {
                (How::Merge { to, .. }, Some(live), _) => LoadTarget {
                    table: TableRef { name: def.name.clone(), id: *to },
                    stored_version: live.def.shape.version,
                    only_absent: self.is_only_absent(),
                },
                (_, _, Some(table)) if how.loads() => LoadTarget {
                    table: hidden_table::create(self.task.client, &table.loaded).await?,
                    stored_version: def.shape.version,
                    only_absent: false,
                },
                _ => continue,
            };
            self.targets.insert(*position, target);
        }
        Ok(())
    }

    /// Before the first record, since a node may have no memory for the table in its default mode.
    async fn set_own_modes(&self) -> Result<(), AdminError> {
        for (position, table) in &self.new_tables {
            let Some((target, saved)) = self.targets.get(position).zip(self.saved.get(*position)) else {
                continue;
            };
            let modes = self.destination.own_modes(&saved.def.name, table);
            if !modes.is_empty() {
                let request = RestoreRequest::SetCopies { table: target.table.clone(), modes };
                self.task.client.operate_step(&AdminRequest::Restore(request), |_| {}).await?;
            }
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
                        if loader.needs_room() {
                            loader.ask_for_room(self.targets_from(table)).await?;
                        }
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

    /// The tables that get records from this place in the backup on, under their final names.
    fn targets_from(&self, position: usize) -> Vec<TableRef> {
        let left = self.planned.iter().filter(|planned| planned.position >= position);
        left.filter_map(|it| {
            Some(TableRef { name: it.def.name.clone(), id: self.targets.get(&it.position)?.table.id })
        })
        .collect()
    }

    /// The hidden tables that have been created.
    fn hidden(&self) -> Vec<(&Planned, &TableRef)> {
        let loaded = self.planned.iter().filter(|planned| planned.how.loads());
        loaded.filter_map(|planned| Some((planned, &self.targets.get(&planned.position)?.table))).collect()
    }

    async fn compare(&self) -> Result<(), BackupFailure> {
        for (planned, hidden) in self.hidden() {
            let saved = self.summaries.get(&planned.position).copied().unwrap_or_default();
            hidden_table::compare(self.task.client, hidden, &planned.def.name, &saved).await?;
        }
        Ok(())
    }

    /// Completes the indexes, and has the tables migrated. After the swap, a migration would also change the records that
    /// clients write in the new form.
    async fn prepare(&mut self, on_progress: OnProgress<'_>) -> Result<(), AdminError> {
        let RestoreTask { client, settings, .. } = self.task;
        for (position, table) in &mut self.new_tables {
            let Some(target) = self.targets.get(position) else { continue };
            hidden_table::add_later_indexes(client, &target.table, &table.loaded, on_progress).await?;
            hidden_table::prepare(client, &target.table, table, settings.exact_definition, on_progress)
                .await?;
        }
        Ok(())
    }

    /// Gives all tables their names at one log index.
    async fn put_into_use(&self) -> Result<(), BackupFailure> {
        let client = self.task.client;
        for (position, table) in &self.new_tables {
            // A table without records needs no migration, so it begins with the definition that the programs would give it.
            if !self.targets.contains_key(position) {
                hidden_table::create_table(client, &table.result).await?;
            }
        }
        if let Some(swap) = self.swap_request() {
            client.ask(&swap).await?;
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
        (!swaps.is_empty()).then_some(AdminRequest::Restore(RestoreRequest::Swap {
            swaps,
            empty,
            checked,
            expires,
        }))
    }

    fn merged(&self) -> impl Iterator<Item = &Planned> {
        self.planned.iter().filter(|planned| matches!(planned.how, How::Merge { .. }))
    }

    /// Drops the hidden tables. The returned failure names those that could not be dropped.
    async fn undo(&self, mut cause: BackupFailure) -> BackupFailure {
        let mut left = Vec::new();
        for (planned, hidden) in self.hidden() {
            match hidden_table::remove_own(self.task.client, hidden).await {
                Ok(true) => {}
                Ok(false) if matches!(cause, BackupFailure::PartlyMerged { .. }) => {}
                Ok(false) => cause = hidden_table::taken_over(&planned.def.name).into(),
                Err(_) => left.push(hidden.name.to_string()),
            }
        }
        if left.is_empty() {
            return cause;
        }
        BackupFailure::LeftBehind { cause: Box::new(cause), tables: left.join(", ") }
    }
}
