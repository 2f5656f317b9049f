//! `shards backup` and `shards restore`

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::admin::protocol::ReadMode;
use tabularaft::remote::raw::{Merged as _, Selection, Shape};
use tabularaft::store::IndexBounds;
use tabularaft::{BackupOptions, BackupReader, Progress, TableName};
use tabularaft_shards::{Parts, Shards};

use super::shards::connect_to;
use super::with_progress;
use crate::args::GlobalArgs;
use crate::failure::{Context as _, Failure, Outcome};
use crate::files::text_file;
use crate::output::{self, Bar};
use crate::sharded::puts;

const MANIFEST: &str = "shards.json";
const FORMAT: u32 = 1;
/// What the name of a table has at its end in a shard.
const SUFFIX: &str = ".part";

/// Persistent: add fields, never change one.
#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u32,
    /// How many fields the partition key of each table has.
    tables: BTreeMap<String, u32>,
    /// The log index of each shard's file, so that no file of another backup is taken for it.
    shards: BTreeMap<String, u64>,
    /// The records in all files.
    records: u64,
}

fn file_of(folder: &Path, shard: &str) -> PathBuf {
    folder.join(format!("{shard}.backup"))
}

/// The folder gets its name when it is complete.
pub(super) async fn take(global: &GlobalArgs, shards: &Shards, folder: &Path) -> Outcome {
    let named = format!("cannot write {}", folder.display());
    if folder.try_exists().context(&named)? {
        return Err(Failure::new(format_args!("{} exists; name a new folder", folder.display())));
    }
    let before = shards.status().await?;
    // Each record must be in exactly one file.
    if let Some(fault) = shards.verify().await?.first() {
        return Err(Failure::new(format_args!(
            "{fault}; correct that, or back up each shard with `store-admin backup`"
        )));
    }
    if before.tables.is_empty() {
        return Err(Failure::new("there is no sharded table to back up"));
    }
    let parent = std::path::absolute(folder).context(&named)?.with_file_name("");
    let unfinished = tempfile::tempdir_in(&parent).context(&named)?;
    let tables = before
        .tables
        .keys()
        .map(|name| format!("{name}{SUFFIX}").parse())
        .collect::<Result<_, _>>()
        .map_err(Failure::new)?;
    let options = BackupOptions { tables, read: ReadMode::Linearizable };
    let mut manifest =
        Manifest { format: FORMAT, tables: before.tables, shards: BTreeMap::new(), records: 0 };
    for shard in before.shards.iter().filter(|shard| shard.slots != Some(0)) {
        let client = connect_to(global, shard).await?;
        let file = file_of(unfinished.path(), &shard.name);
        let title = format!("backup of shard {}", shard.name);
        let report = with_progress(&title, global, async |tell| client.backup(&file, &options, tell).await)
            .await
            .context(&title)?;
        manifest.shards.insert(shard.name.clone(), report.log_index);
        manifest.records += report.records;
    }
    if !before.moves.is_empty() || shards.epoch().await? != before.epoch {
        return Err(Failure::new("slots were moved meanwhile, so no backup is left; run it again"));
    }
    let finish = || {
        let file = File::create(unfinished.path().join(MANIFEST))?;
        serde_json::to_writer_pretty(&file, &manifest)?;
        file.sync_all()?;
        File::open(&unfinished)?.sync_all()?;
        fs::rename(&unfinished, folder)?;
        File::open(&parent)?.sync_all()
    };
    finish().context(&named)?;
    output::print(&format!("wrote {} to {}\n", output::records(manifest.records), folder.display()))
}

pub(super) async fn restore(global: &GlobalArgs, shards: &Shards, folder: &Path, merges: bool) -> Outcome {
    let manifest = checked(folder)?;
    let mut done = Progress { records_total: manifest.records, ..Progress::default() };
    for name in
        shards.status().await?.tables.keys().filter(|name| manifest.tables.contains_key(*name) && !merges)
    {
        let mut parts = shards.parts(name, None).await?;
        parts.is_linearizable = true;
        let mut first = Selection::of_keys(parts.shape.clone(), IndexBounds::ALL);
        first.limit = 1;
        if parts.count(first).await.context(name)? > 0 {
            return Err(Failure::new(format_args!(
                "the sharded table {name} has records; --merge adds those of the backup"
            )));
        }
    }
    let mut bar = Bar::new("restore", global.progress);
    for shard in manifest.shards.keys() {
        let mut reader = BackupReader::open(&file_of(folder, shard)).map_err(Failure::new)?;
        let mut tables = Vec::new();
        for (table, layout) in reader.tables().iter().zip(reader.layouts()) {
            let mut def = (*table.def).clone();
            if std::mem::take(&mut def.options.read_only) {
                output::warn(&format!(
                    "table {} was read-only in shard {shard}, and is restored as writable",
                    def.name
                ));
            }
            let shape = Shape { def: Arc::new(def), layout: Arc::clone(layout) };
            tables.push((prepare(shards, &manifest, &shape).await?, shape));
        }
        while let Some((place, records)) = reader.next_records().map_err(Failure::new)? {
            let (parts, shape) = tables.get(place).expect("the reader lists each table");
            let edits = puts(shape, records.into_iter().map(|it| it.record.into()))?;
            parts.edit(&edits).await.map_err(|error| {
                Failure::new(format_args!("{error}; a part is restored, and --merge completes it"))
            })?;
            done.records += edits.len() as u64;
            bar.show(done);
        }
    }
    bar.finish();
    output::print(&format!(
        "restored {} of {}\n",
        output::records(done.records),
        output::tables(manifest.tables.len())
    ))
}

async fn prepare(shards: &Shards, manifest: &Manifest, shape: &Shape) -> Outcome<Parts> {
    let listed = shape.def.name.strip_suffix(SUFFIX).and_then(|name| manifest.tables.get_key_value(name));
    let (name, fields) = listed
        .ok_or_else(|| Failure::new(format_args!("{MANIFEST} does not list table {}", shape.def.name)))?;
    let partition_key: Vec<_> = shape.def.key.iter().take(*fields as usize).map(String::as_str).collect();
    shards.define(&TableName::new(name).map_err(Failure::new)?, shape.clone(), &partition_key, true).await?;
    Ok(shards.parts(name, None).await?)
}

/// Checks all files, before anything is written.
fn checked(folder: &Path) -> Outcome<Manifest> {
    let manifest: Manifest = serde_json::from_str(&text_file::read(&folder.join(MANIFEST))?)
        .context(format_args!("{MANIFEST} in {}", folder.display()))?;
    if manifest.format != FORMAT {
        return Err(Failure::new(format_args!(
            "the backup has format {}; use the store-admin that has written it",
            manifest.format
        )));
    }

    let mut records = 0;
    for (shard, log_index) in &manifest.shards {
        let mut reader = BackupReader::open(&file_of(folder, shard)).map_err(Failure::new)?;
        records += reader.verify().map_err(Failure::new)?.records;
        if reader.header().log_index.0 != *log_index {
            return Err(Failure::new(format_args!("{shard}.backup is of another backup than {MANIFEST}")));
        }
    }
    match records == manifest.records {
        true => Ok(manifest),
        false => Err(Failure::new(format_args!(
            "the files that {MANIFEST} lists have {records} of {} records; use an unchanged backup",
            manifest.records
        ))),
    }
}
