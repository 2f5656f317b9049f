//! `table list`, `table info` and `index list` as text.

use std::collections::BTreeMap;
use std::iter::once;

use serde::Serialize;
use tabularaft::NodeName;
use tabularaft::admin::{CopyStatus, IndexSummary, TableInfo, TableSummary};
use tabularaft::schema::{Layout, RecordShape};
use tabularaft::table::Progress;

use super::status::{list, word};
use super::{Columns, bytes, count};

/// One line of `table list`.
#[derive(Serialize)]
pub(crate) struct ListedTable {
    #[serde(flatten)]
    pub(crate) summary: TableSummary,
    /// For a sharded table, the shards that have a part.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shards: Option<Vec<String>>,
}

/// One line per table.
pub(crate) fn list_text(tables: &[ListedTable]) -> String {
    let mut columns = Columns::new(["TABLE", "KIND", "COPY", "RECORDS", "BYTES", "NODES"]).right(&[3, 4]);
    for ListedTable { summary: table, shards } in tables {
        columns.row([
            table.name.to_string(),
            table.kind.to_string(),
            table.copy.to_string(),
            table.records.map_or_else(|| "-".into(), count),
            table.bytes.map_or_else(|| "-".into(), bytes),
            shards.as_ref().map_or_else(|| list(&table.nodes), |shards| format!("sharded: {}", list(shards))),
        ]);
    }
    columns.text()
}

/// The content of `table info`.
#[derive(Serialize)]
pub(crate) struct TableDocument<'a> {
    #[serde(flatten)]
    pub(crate) info: &'a TableInfo,
    pub(crate) stored_indexes: bool,
    /// The shapes of former record versions that records may still have.
    pub(crate) former: &'a [RecordShape],
    pub(crate) layout: &'a Layout,
    pub(crate) record_versions: &'a [VersionsInUse],
}

/// The content of `table info` for a sharded table.
#[derive(Serialize)]
pub(crate) struct ShardedDocument<'a> {
    pub(crate) table: &'a str,
    pub(crate) partition_key: Vec<&'a str>,
    pub(crate) shards: BTreeMap<&'a str, TableDocument<'a>>,
    pub(crate) shards_without_part: &'a [String],
}

/// The record versions with which the program of a running member uses the table; `None` if it does not say.
#[derive(Serialize)]
pub(crate) struct VersionsInUse {
    pub(crate) node: NodeName,
    pub(crate) versions: Option<Vec<u32>>,
}

/// Definition, fields and copies.
pub(crate) fn info_text(document: &TableDocument<'_>) -> String {
    let mut copies = Columns::new(COPY_HEADING).right(&[3, 4]);
    document.info.copies.iter().for_each(|copy| copies.row(copy_cells(copy)));
    format!("{}\n{}", definition_text(document), copies.text())
}

/// Each definition once, with the shards that have it, and then the copies in all shards.
pub(crate) fn sharded_info_text(document: &ShardedDocument<'_>) -> String {
    let mut head = Columns::new(["sharded table", document.table]);
    head.row(["partition key".into(), document.partition_key.join(", ")]);
    if !document.shards_without_part.is_empty() {
        head.row(["no part in".into(), list(document.shards_without_part)]);
    }

    let mut definitions: Vec<(String, Vec<&str>)> = Vec::new();
    let mut copies = Columns::new(once("SHARD").chain(COPY_HEADING)).right(&[4, 5]);
    for (&shard, part) in &document.shards {
        let text = definition_text(part);
        match definitions.iter_mut().find(|(other, _)| *other == text) {
            Some((_, shards)) => shards.push(shard),
            None => definitions.push((text, vec![shard])),
        }
        for copy in &part.info.copies {
            copies.row(once(shard.to_owned()).chain(copy_cells(copy)));
        }
    }

    let definitions = definitions.iter().map(|(text, shards)| format!("in {}:\n{text}", list(shards)));
    once(head.text()).chain(definitions).chain([copies.text()]).collect::<Vec<_>>().join("\n")
}

fn definition_text(document: &TableDocument<'_>) -> String {
    let info = document.info;
    let def = &info.def;
    let mut head = Columns::new(["table", def.name.as_str()]);
    head.row(["kind".into(), def.kind.to_string()]);
    head.row(["copy".into(), def.copy.to_string()]);
    head.row(["record version".into(), versions(document)]);
    if let Some(in_use) = versions_in_use(document.record_versions) {
        head.row(["in use".into(), in_use]);
    }
    head.row(["record limit".into(), bytes(info.record_bytes_max.into())]);
    head.row(["options".into(), options(document)]);
    if let Some(field) = document.layout.expires() {
        head.row(["expires".into(), format!("each record at its {field}")]);
    }
    let is_listed = |name: &str| document.layout.fields().iter().any(|field| field.name == name);
    for index in def.indexes.iter().filter(|index| !index.on.field().is_some_and(is_listed)) {
        let kind = match (index.unique, index.nulls_distinct) {
            (true, true) => "unique index (nulls distinct)",
            (true, false) => "unique index",
            (false, _) => "index",
        };
        head.row([kind.into(), format!("{}, over {}", index.name, index.on)]);
    }
    format!("{}\n{}", head.text(), fields(info, document.layout).text())
}

fn versions(document: &TableDocument<'_>) -> String {
    let (newest, oldest) = (document.layout.version(), document.layout.oldest_version());
    let mut text = newest.to_string();
    if oldest < newest {
        text += &format!("; programs from version {oldest} on can use it until `table contract`");
    }
    let former: Vec<String> = document.former.iter().map(|shape| shape.version.to_string()).collect();
    match former.is_empty() {
        true => text,
        false if newest == document.info.def.shape.version => {
            format!("{text}; records of version {} are being rewritten", former.join(", "))
        }
        false => format!("{text}; records are being rewritten"),
    }
}

fn versions_in_use(members: &[VersionsInUse]) -> Option<String> {
    let of_member = |member: &VersionsInUse| match member.versions.as_deref() {
        None => Some(format!("unknown on {}", member.node)),
        Some([]) => None,
        Some(versions) => {
            let versions: Vec<String> = versions.iter().map(u32::to_string).collect();
            Some(format!("version {} on {}", versions.join(" and "), member.node))
        }
    };
    let is_known =
        |member: &VersionsInUse| member.versions.as_ref().is_some_and(|versions| !versions.is_empty());
    members.iter().any(is_known).then(|| members.iter().filter_map(of_member).collect::<Vec<_>>().join(", "))
}

const INDEX_HEADING: [&str; 7] = ["INDEX", "ON", "UNIQUE", "ACTIVE", "STATE", "ENTRIES", "BYTES"];

/// One line per index.
pub(crate) fn index_text(indexes: &[IndexSummary]) -> String {
    let mut columns = Columns::new(INDEX_HEADING).right(&[5, 6]);
    indexes.iter().for_each(|index| columns.row(index_cells(index)));
    columns.text()
}

/// An index in one shard.
#[derive(Serialize)]
pub(crate) struct ShardIndex<'a> {
    pub(crate) shard: &'a str,
    #[serde(flatten)]
    pub(crate) index: &'a IndexSummary,
}

/// One line per shard and index.
pub(crate) fn sharded_index_text(indexes: &[ShardIndex<'_>]) -> String {
    let mut columns = Columns::new(once("SHARD").chain(INDEX_HEADING)).right(&[6, 7]);
    for ShardIndex { shard, index } in indexes {
        columns.row(once((*shard).to_owned()).chain(index_cells(index)));
    }
    columns.text()
}

fn index_cells(index: &IndexSummary) -> [String; 7] {
    let yes = |is: bool| if is { "yes" } else { "no" }.to_owned();
    let detail = index.detail.as_ref().map(|detail| format!(": {detail}")).unwrap_or_default();
    [
        index.def.name.clone(),
        index.def.on.to_string(),
        yes(index.def.unique),
        yes(index.active),
        format!("{}{detail}", index.state),
        count(index.entries),
        bytes(index.bytes),
    ]
}

fn options(document: &TableDocument<'_>) -> String {
    let options = &document.info.def.options;
    let named = [
        (options.owned, "owned"),
        (options.local_content, "local content"),
        (options.read_only, "read-only"),
        (document.stored_indexes, "stored indexes"),
    ];
    let mut set: Vec<String> =
        named.into_iter().filter(|(set, _)| *set).map(|(_, name)| name.to_owned()).collect();
    set.extend(options.ttl_ms.map(|ms| format!("deleted {ms} ms after the last write")));
    set.extend(options.records_max.map(|records| format!("at most {} records", count(records))));
    set.extend(options.bytes_max.map(|most| format!("at most {}", bytes(most))));
    if options.load_order != 0 {
        set.push(format!("load order {}", options.load_order));
    }
    if set.is_empty() { "none".into() } else { set.join(", ") }
}

fn fields(info: &TableInfo, layout: &Layout) -> Columns {
    let mut columns = Columns::new(["FIELD", "TYPE", "KEY", "INDEX"]);
    for field in layout.fields() {
        let key = info.def.key.iter().position(|name| *name == field.name);
        let index = info.def.indexes.iter().find(|index| index.on.field() == Some(field.name.as_str()));
        columns.row([
            field.name.clone(),
            field.of.to_string(),
            key.map_or_else(String::new, |place| (place + 1).to_string()),
            index.map_or("", |index| if index.unique { "unique" } else { "yes" }).into(),
        ]);
    }
    columns
}

const COPY_HEADING: [&str; 5] = ["NODE", "COPY", "STATE", "RECORDS", "BYTES"];

fn copy_cells(copy: &CopyStatus) -> [String; 5] {
    [
        copy.node.to_string(),
        copy.mode.to_string(),
        state_text(copy),
        copy.records.map_or_else(|| "-".into(), count),
        copy.bytes.map_or_else(|| "-".into(), bytes),
    ]
}

/// Such as `converting: 10 of 80 records`, or `ready; building index mail: 5 of 80 records`.
fn state_text(copy: &CopyStatus) -> String {
    let figures = |done: &Progress| match done.records_total {
        0 => String::new(),
        total => format!(": {} of {} records", count(done.records), count(total)),
    };
    let own = word(&copy.state) + &copy.progress.as_ref().map(figures).unwrap_or_default();
    let builds =
        copy.index_builds.iter().map(|(index, done)| format!("building index {index}{}", figures(done)));
    once(own).chain(builds).collect::<Vec<_>>().join("; ")
}
