//! Restoring: hidden tables are filled, compared with the backup, and given their names in one step.
//!
//! The unsafe order is to drop or clear the old table first: a restore that is interrupted then leaves neither the old
//! records nor all of the new ones. The safe order: everything is loaded and compared under hidden names while the old
//! tables serve; one entry of the log drops the old tables and names the new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft_schema::{Layout, TableDef, TableId, TableName, TableOption, TableOptions};
use tabularaft_store::{BackupHeader, BackupItem, BackupTable, ContentDigest, TableSummary};

use super::RESTORING_PREFIX;
use super::endpoint::{Endpoint, unexpected};
use super::error::BackupFailure;
use super::feed::Items;
use super::load::Loader;
use super::options::RestoreOptions;
use super::plan::{Existing, How, Planned, plan};
use super::report::{RestoreReport, Restored, RestoredTable};
use crate::admin::protocol::{AdminReply, AdminRequest, LayoutRequest, OperationStatus, TableRef, TableSwap};
use crate::admin::{AdminError, AdminErrorKind, ask_layout, is_unknown_request};
use crate::base::progress::Progress;
use crate::data::ddl::renewal::renew;

/// Receives the progress.
pub(super) type OnProgress<'a> = &'a mut (dyn FnMut(&OperationStatus) + Send);

/// A restore that is under way.
struct Restore<'a> {
    endpoint: Endpoint<'a>,
    planned: Vec<Planned>,
    /// The layouts of the tables that have one, by their places in the backup.
    layouts: BTreeMap<usize, Arc<Layout>>,
    /// Where the records of each planned table go, by its place in the backup.
    targets: BTreeMap<usize, TableRef>,
    summaries: BTreeMap<usize, TableSummary>,
}

/// Restores the tables in `items`; a dry run only reports what that would do.
pub(super) async fn restore(
    endpoint: Endpoint<'_>,
    mut items: Items,
    options: &RestoreOptions,
    dry_run: bool,
    records_total: u64,
    on_progress: OnProgress<'_>,
) -> Result<RestoreReport, BackupFailure> {
    let Definitions { header, tables, layouts, first } = definitions(&mut items).await?;
    let planned = plan(&tables, &layouts, &existing(endpoint, &tables, options).await?, options)?;
    let mut restore =
        Restore { endpoint, planned, layouts, targets: BTreeMap::new(), summaries: BTreeMap::new() };

    if dry_run {
        // Without targets, loading only collects the summaries.
        restore.load(first, &mut items, records_total, on_progress).await?;
        return Ok(restore.report(&header, &tables, true));
    }
    let done = async {
        restore.create().await?;
        restore.load(first, &mut items, records_total, on_progress).await?;
        restore.compare().await?;
        restore.put_into_use().await
    };
    match done.await {
        Ok(()) => {
            // A task does the same on every node, but this caller's next step may need it.
            if let Endpoint::Local(node) = endpoint {
                renew(node).await;
            }
            Ok(restore.report(&header, &tables, false))
        }
        Err(failure) => Err(restore.undo(failure).await),
    }
}

/// The beginning of a backup, and the item that follows it.
struct Definitions {
    header: BackupHeader,
    tables: Vec<BackupTable>,
    layouts: BTreeMap<usize, Arc<Layout>>,
    first: Option<BackupItem>,
}

async fn definitions(items: &mut Items) -> Result<Definitions, BackupFailure> {
    let mut tables = Vec::new();
    let (mut header, mut layouts) = (None, BTreeMap::new());
    loop {
        match items.recv().await.transpose()? {
            Some(BackupItem::Header(found)) => header = Some(found),
            Some(BackupItem::Table(table)) => tables.push(table),
            Some(BackupItem::Layout(layout)) => drop(layouts.insert(tables.len().saturating_sub(1), layout)),
            first => {
                let header = header.ok_or(BackupFailure::Panicked)?;
                return Ok(Definitions { header, tables, layouts, first });
            }
        }
    }
}

/// The tables of the cluster that have a name which the restore may use.
async fn existing(
    endpoint: Endpoint<'_>,
    tables: &[BackupTable],
    options: &RestoreOptions,
) -> Result<BTreeMap<TableName, Existing>, BackupFailure> {
    let names: BTreeSet<&TableName> =
        tables.iter().map(|table| &table.def.name).chain(options.into.values()).collect();
    let AdminReply::Tables(summaries) = endpoint.ask(AdminRequest::TableList).await? else {
        return Err(BackupFailure::Panicked);
    };
    let mut existing = BTreeMap::new();
    for summary in summaries {
        if !names.contains(&summary.name) {
            continue;
        }
        match endpoint.ask(AdminRequest::TableInfo { table: summary.name.clone() }).await {
            Ok(AdminReply::Table(info)) => {
                let found = Existing {
                    id: info.id,
                    layout: layout_of(endpoint, &info.def).await?,
                    def: info.def,
                    records: summary.records,
                    record_bytes_max: info.record_bytes_max,
                };
                existing.insert(summary.name, found);
            }
            Ok(other) => return Err(unexpected(&other).into()),
            // It was dropped meanwhile.
            Err(error) if error.kind == AdminErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(existing)
}

async fn layout_of(endpoint: Endpoint<'_>, def: &TableDef) -> Result<Arc<Layout>, AdminError> {
    match ask_layout(&def.name, |request| endpoint.ask(request)).await? {
        Some(AdminReply::Layout(found)) => Ok(found.layout),
        Some(other) => Err(unexpected(&other)),
        None => Ok(Arc::new(Layout::of_shape(&def.shape))),
    }
}

impl Restore<'_> {
    /// Creates a table with its layout. `plain` is the request for one without, and for a node of release 0.1.0.
    async fn create_table(
        &self,
        planned: &Planned,
        def: TableDef,
        plain: fn(TableDef) -> AdminRequest,
    ) -> Result<AdminReply, AdminError> {
        let Some(layout) = self.layouts.get(&planned.position) else {
            return self.endpoint.ask(plain(def)).await;
        };
        let create = |layout| {
            AdminRequest::Layouts(LayoutRequest::Create {
                def: Box::new(def.clone()),
                layout,
                restores: true,
            })
        };
        let mut answer = self.endpoint.ask(create(Arc::clone(layout))).await;
        if answer.as_ref().is_err_and(is_unknown_request)
            && layout.has_details()
            && layout.expires().is_none()
        {
            answer = self.endpoint.ask(create(Arc::new(layout.without_details()))).await;
        }
        match answer {
            Err(error) if is_unknown_request(&error) && layout.fits_its_shape() => {
                self.endpoint.ask(plain(def)).await
            }
            outcome => outcome,
        }
    }

    /// Creates the hidden tables, and replaces those that an interrupted restore left behind.
    async fn create(&mut self) -> Result<(), BackupFailure> {
        for planned in &self.planned {
            let target = match planned.how {
                How::DefinitionOnly { .. } => continue,
                How::Merge { to, .. } => TableRef { name: planned.def.name.clone(), id: to },
                How::Load { .. } | How::LoadIfEmpty { .. } => self.create_hidden(planned).await?,
            };
            self.targets.insert(planned.position, target);
        }
        Ok(())
    }

    async fn create_hidden(&self, planned: &Planned) -> Result<TableRef, BackupFailure> {
        let (def, name) = (&planned.def, hidden_name(&planned.def.name));
        match self.endpoint.ask(AdminRequest::TableDrop { table: name.clone() }).await {
            Ok(_) => tracing::info!(table = %name, "what an interrupted restore left behind is dropped"),
            Err(error) if matches!(error.kind, AdminErrorKind::NotFound | AdminErrorKind::Refused) => {}
            Err(error) => return Err(error.into()),
        }
        let def = TableDef { name: name.clone(), options: while_loading(&def.options), ..def.clone() };
        match self.create_table(planned, def, |def| AdminRequest::TableCreateReserved { def }).await? {
            AdminReply::TableCreated { id, new: true } => Ok(TableRef { name, id }),
            AdminReply::TableCreated { .. } => Err(AdminError::refused(format!(
                "another restore is loading table {}; wait for its end",
                planned.def.name
            ))
            .into()),
            other => Err(unexpected(&other).into()),
        }
    }

    async fn load(
        &mut self,
        first: Option<BackupItem>,
        items: &mut Items,
        records_total: u64,
        on_progress: OnProgress<'_>,
    ) -> Result<(), BackupFailure> {
        let mut loader = Loader::new(self.endpoint);
        let mut done = Progress::of_records(0, records_total);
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

    /// Compares the digest of each hidden table with that in the backup.
    async fn compare(&self) -> Result<(), BackupFailure> {
        for planned in self.planned.iter().filter(|planned| planned.how.loads()) {
            let Some(target) = self.targets.get(&planned.position) else { continue };
            let found = match self.endpoint.ask(AdminRequest::ContentDigest { table: target.clone() }).await?
            {
                AdminReply::ContentDigest(found) => found,
                other => return Err(unexpected(&other).into()),
            };
            let expected =
                self.summaries.get(&planned.position).map_or(ContentDigest::default(), |s| s.content);
            if found != expected {
                let said = |digest: ContentDigest| format!("{} records with digest {digest}", digest.records);
                let (expected, found) = (said(expected), said(found));
                return Err(BackupFailure::Differs { table: planned.def.name.clone(), expected, found });
            }
        }
        Ok(())
    }

    /// Gives all tables their names at one log index.
    async fn put_into_use(&self) -> Result<(), BackupFailure> {
        for planned in &self.planned {
            if planned.how == (How::DefinitionOnly { exists: false }) {
                self.create_table(planned, planned.def.clone(), |def| AdminRequest::TableCreate { def })
                    .await?;
            }
        }
        let swaps: Vec<TableSwap> = self.planned.iter().filter_map(|planned| self.swap(planned)).collect();
        let still_empty = |planned: &Planned| match planned.how {
            How::LoadIfEmpty { replaces } => Some(replaces),
            _ => None,
        };
        let empty: Vec<TableId> = self.planned.iter().filter_map(still_empty).collect();
        if !swaps.is_empty() {
            self.endpoint.ask(AdminRequest::SwapTables { swaps, empty }).await?;
        }
        Ok(())
    }

    fn swap(&self, planned: &Planned) -> Option<TableSwap> {
        let (loads, replaces) = (planned.how.loads(), planned.how.replaces());
        let table = self.targets.get(&planned.position).filter(|_| loads)?.clone();
        let options = options_to_set(&planned.def.options);
        Some(TableSwap { table, takes: planned.def.name.clone(), replaces, options })
    }

    /// Drops the hidden tables. The returned failure names those that could not be dropped.
    async fn undo(&self, cause: BackupFailure) -> BackupFailure {
        let mut left = Vec::new();
        for planned in self.planned.iter().filter(|planned| planned.how.loads()) {
            let Some(target) = self.targets.get(&planned.position) else { continue };
            match self.endpoint.ask(AdminRequest::TableDrop { table: target.name.clone() }).await {
                Ok(_) => {}
                Err(error) if matches!(error.kind, AdminErrorKind::NotFound | AdminErrorKind::Refused) => {}
                Err(_) => left.push(target.name.to_string()),
            }
        }
        if left.is_empty() {
            return cause;
        }
        BackupFailure::LeftBehind { cause: Box::new(cause), tables: left.join(", ") }
    }

    fn report(&self, header: &BackupHeader, tables: &[BackupTable], dry_run: bool) -> RestoreReport {
        let restored = self.planned.iter().filter_map(|planned| {
            let outcome = match planned.how {
                How::Load { replaces: None } => Restored::Created,
                How::Load { replaces: Some(_) } | How::LoadIfEmpty { .. } => Restored::Replaced,
                How::Merge { .. } => Restored::Merged,
                How::DefinitionOnly { exists: false } => Restored::DefinitionOnly,
                How::DefinitionOnly { exists: true } => Restored::Kept,
            };
            let summary = self.summaries.get(&planned.position);
            let loaded = planned.how.loads();
            let records = loaded || matches!(planned.how, How::Merge { .. });
            Some(RestoredTable {
                table: tables.get(planned.position)?.def.name.clone(),
                into: planned.def.name.clone(),
                outcome,
                records: summary.filter(|_| records).map_or(0, |summary| summary.content.records),
                content: summary.filter(|_| loaded).map(|summary| summary.content.to_string()),
            })
        });
        RestoreReport {
            cluster: header.cluster_name.clone(),
            log_index: header.log_index.0,
            dry_run,
            tables: restored.collect(),
        }
    }
}

/// The name under which a table is filled. A name that would be too long is cut and ends in its digest.
fn hidden_name(name: &TableName) -> TableName {
    let plain = format!("{RESTORING_PREFIX}{name}");
    let short = || {
        let digest = crc32c::crc32c(name.as_str().as_bytes());
        let kept = TableName::BYTES_MAX - 9;
        format!("{}-{digest:08x}", plain.get(..kept).unwrap_or(&plain))
    };
    let text = if plain.len() <= TableName::BYTES_MAX { plain.clone() } else { short() };
    TableName::new(&text).expect("a table's name behind the prefix, cut to length, is a table's name")
}

/// The options of a table that is being filled. Those that could refuse or delete records are set afterwards.
fn while_loading(options: &TableOptions) -> TableOptions {
    let TableOptions { owned, local_content, .. } = *options;
    // A record was within the limits when it was written, which may have been those of another cluster.
    TableOptions { owned, local_content, record_bytes_max: Some(u32::MAX), ..TableOptions::default() }
}

/// The changes that turn the options of a filled table into these.
fn options_to_set(options: &TableOptions) -> Vec<TableOption> {
    options.changes_from(&while_loading(options))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_names_are_names_and_differ_for_names_that_differ() {
        let long = |last: char| TableName::new(&format!("{}{last}", "x".repeat(127))).unwrap();
        assert_eq!(hidden_name(&"t".parse().unwrap()).as_str(), "tabularaft_restoring.t");
        assert_ne!(hidden_name(&long('a')), hidden_name(&long('b')));
        assert!(hidden_name(&long('a')).as_str().len() <= TableName::BYTES_MAX);
    }

    #[test]
    fn the_options_that_are_set_after_loading_make_up_the_whole() {
        let options = TableOptions {
            owned: true,
            load_order: 3,
            record_bytes_max: Some(9),
            read_only: true,
            ttl_ms: Some(1),
            records_max: Some(2),
            bytes_max: Some(4),
            ..TableOptions::default()
        };
        let set = options_to_set(&options);
        let made = set.iter().fold(while_loading(&options), |options, option| options.with(*option));
        assert_eq!(made, options);
        assert_eq!(options_to_set(&TableOptions::default()), [TableOption::RecordBytesMax(None)]);
    }
}
