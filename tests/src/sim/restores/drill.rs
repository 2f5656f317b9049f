//! The end of a run: every backup is restored at a scratch node, and compared with the audits around that backup.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use tabularaft::internal::store::TableView;
use tabularaft::schema::TableOption;
use tabularaft::{BackupOptions, CopyMode, Node, OnExisting, RestoreOptions, RestoreSettings};

use super::history::Stamp;
use super::operator::{Operator, STAMP_INDEX, Seen};
use super::program::table_name;
use crate::sim::driver::Simulation as _;

type Checked<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const HOUR_MS: u64 = 3_600_000;

impl Operator {
    pub(super) fn drill(&mut self) -> Result<(), String> {
        self.site.note("== the drill");
        self.site.lose_everything();
        self.site.runs_application = false;
        self.site.start_first(0)?;

        for (file, audits) in std::mem::take(&mut self.drilled) {
            let at_drop =
                *self.site.random.pick(&[None, Some(HOUR_MS), Some(2 * HOUR_MS)]).expect("there are choices");
            let checked = self.site.run(0, "the drill", |node| async move {
                restore_and_compare(&node, &file, &audits).await?;
                drop_and_restore(&node, &file.with_extension("again"), at_drop).await
            })?;
            checked.map_err(|why| format!("in the drill: {why}"))?;
            self.count("backups that were compared");
        }
        Ok(())
    }
}

/// No client writes between the two audits, so records can only expire.
async fn restore_and_compare(node: &Node, file: &Path, [before, after]: &[Seen; 2]) -> Checked {
    let mut settings = RestoreSettings::default();
    (settings.no_expiry, settings.skip_ids) = (true, 0);
    let warnings = node.restore_with(file, &settings).await?.warnings;

    let copy = copy_at(node)?;
    let stamps = stamps_in(&copy)?;
    let has_records = is_within(&after.stamps, &stamps) && is_within(&stamps, &before.stamps);
    let has_definition = [before, after].into_iter().any(|seen| is_defined_as(&copy, seen));
    let is_on_no_disk = copy.def().copy == CopyMode::Ram && !stamps.is_empty();
    if has_records && has_definition && is_on_no_disk == warnings.iter().any(|it| it.contains("on no disk")) {
        return Ok(());
    }
    Err(format!("{before:?} has returned as {stamps:?} in {:?}, with the warnings {warnings:?}", copy.def())
        .into())
}

/// A replacement keeps the node's mode, and a dropped table gets its `ttl` back only if that was unchanged.
async fn drop_and_restore(node: &Node, file: &Path, at_drop: Option<u64>) -> Checked {
    let table = table_name();
    let stamps = stamps_in(&*copy_at(node)?)?;
    node.set_table_option(&table, TableOption::TtlMs(Some(HOUR_MS))).await?;
    node.backup(file, &BackupOptions::default()).await?;

    node.copy_table(&table, node.name(), CopyMode::DiscOnly).await?;
    node.restore(file, &RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() })
        .await?;
    if copy_at(node)?.mode() != CopyMode::DiscOnly {
        return Err("a replacement has lost the node's own mode".into());
    }

    node.set_table_option(&table, TableOption::TtlMs(at_drop)).await?;
    node.drop_table(&table).await?;
    node.restore(file, &RestoreOptions::default()).await?;
    let copy = copy_at(node)?;
    if copy.def().options.ttl_ms != at_drop.filter(|ttl_ms| *ttl_ms == HOUR_MS) || stamps_in(&copy)? != stamps
    {
        return Err(format!(
            "a table that was dropped with the ttl {at_drop:?} has returned as {:?}",
            copy.def()
        )
        .into());
    }

    node.drop_table(&table).await?;
    Ok(())
}

fn is_defined_as(copy: &TableView, seen: &Seen) -> bool {
    let def = copy.def();
    copy.layout().version() == seen.record_version
        && def.index(STAMP_INDEX).is_some() == seen.has_stamp_index
        && (def.copy == CopyMode::Ram) == seen.rules.is_ram
        && def.options.records_max == seen.rules.records_max
        && def.options.ttl_ms.is_none()
        && copy.layout().expires().is_none()
}

fn is_within(some: &BTreeMap<u64, Stamp>, all: &BTreeMap<u64, Stamp>) -> bool {
    some.iter().all(|(key, stamp)| all.get(key) == Some(stamp))
}

fn copy_at(node: &Node) -> Checked<Arc<TableView>> {
    let view = node.store_view().ok_or("the node has no store")?;
    Ok(Arc::clone(view.table_named(&table_name()).ok_or("the table is missing")?))
}

fn stamps_in(copy: &TableView) -> Checked<BTreeMap<u64, Stamp>> {
    let mut stamps = BTreeMap::new();
    for stored in copy.rows() {
        let json = copy.layout().to_json(&copy.record_bytes(&stored?)?)?;
        let [id, stamp] = ["id", "stamp"].map(|field| json.get(field).and_then(serde_json::Value::as_u64));
        stamps.extend(id.zip(stamp));
    }
    Ok(stamps)
}
