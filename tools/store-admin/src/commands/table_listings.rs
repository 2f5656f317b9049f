//! `table list`, `table info` and `index list`. For a sharded table they show what the answering shards have.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft::TableName;
use tabularaft::admin::{AdminClient, AdminError, TableInfo, TableSummary};
use tabularaft::schema::{Layout, RecordShape, TableDef};

use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{self, ListedTable, ShardIndex, ShardedDocument, TableDocument, VersionsInUse};
use crate::session::connect;
use crate::sharded::{self, Home, ShardedTable, part_name};

/// The sharded tables follow the ordinary ones. No trouble of the shards fails the command.
pub(super) async fn list(global: &GlobalArgs, json: bool) -> Outcome {
    let ordinary = connect(global).await?.tables().await?;
    let sharded = match Home::open(&sharded::impatient(global), &ordinary).await {
        Ok(Some(home)) => sharded_rows(&home, &ordinary).await,
        Ok(None) => Vec::new(),
        Err(failure) => {
            output::warn(&format!("the sharded tables are not listed: {}", failure.message()));
            Vec::new()
        }
    };

    let ordinary = ordinary.into_iter().map(|summary| ListedTable { summary, shards: None });
    let tables: Vec<ListedTable> = ordinary.chain(sharded).collect();
    output::show(json, tables.as_slice(), output::list_text)
}

async fn sharded_rows(home: &Home, ordinary: &[TableSummary]) -> Vec<ListedTable> {
    if home.listing.tables.is_empty() {
        return Vec::new();
    }
    let answers = home.ask_each(|shard| async move { shard.tables().await }).await;
    for why in &answers.failures {
        output::warn(&format!("{why}; the sizes of the sharded tables are not known"));
    }

    let mut rows = Vec::new();
    for table in home.listing.tables.keys() {
        let row = sharded_row(home, table, ordinary, &answers.by_shard, answers.failures.is_empty());
        if row.is_none() {
            output::warn(&format!("the sharded table {table} is not listed: no shard that answers has it"));
        }
        rows.extend(row);
    }
    rows
}

/// The sizes are the sums of the parts, if `is_complete`.
fn sharded_row(
    home: &Home,
    table: &str,
    ordinary: &[TableSummary],
    by_shard: &BTreeMap<String, Vec<TableSummary>>,
    is_complete: bool,
) -> Option<ListedTable> {
    let stored = part_name(table).ok()?;
    let parts: Vec<(&String, &TableSummary)> = by_shard
        .iter()
        .filter_map(|(shard, tables)| Some((shard, tables.iter().find(|it| it.name == stored)?)))
        .collect();
    let (_, first) = parts.first()?;

    let is_shadowed = ordinary.iter().any(|other| other.name.as_str() == table);
    let name = if is_shadowed { format!("{table}{}", sharded::SUFFIX) } else { table.to_owned() };
    let records: Option<u64> = parts.iter().map(|(_, part)| part.records).sum();
    let bytes: Option<u64> = parts.iter().map(|(_, part)| part.bytes).sum();
    let summary = TableSummary {
        name: name.parse().ok()?,
        id: home.catalog_id,
        kind: first.kind,
        copy: first.copy,
        local_content: false,
        nodes: parts.iter().flat_map(|(_, part)| part.nodes.clone()).collect(),
        records: records.filter(|_| is_complete),
        bytes: bytes.filter(|_| is_complete),
    };
    Some(ListedTable { summary, shards: Some(parts.iter().map(|(shard, _)| (*shard).clone()).collect()) })
}

pub(super) async fn info(global: &GlobalArgs, table: &TableName, json: bool) -> Outcome {
    let client = connect(global).await?;
    let Some(sharded) = sharded::named(global, &client, table).await? else {
        return output::show(json, &Description::of(&client, table).await?.document(), output::info_text);
    };

    let stored = &part_name(&sharded.name)?;
    let answers = sharded.home.ask_each(|shard| async move { Description::of(&shard, stored).await }).await;
    let Some(first) = answers.by_shard.values().next() else {
        return Err(no_part(&sharded, &answers.failures));
    };
    let fields = sharded.home.listing.tables.get(&sharded.name).copied().unwrap_or(0) as usize;
    let document = ShardedDocument {
        table: &sharded.name,
        partition_key: first.info.def.key.iter().take(fields).map(String::as_str).collect(),
        shards: answers.by_shard.iter().map(|(shard, part)| (shard.as_str(), part.document())).collect(),
        shards_without_part: &answers.lacking,
    };
    output::show(json, &document, output::sharded_info_text)?;
    fail_if_incomplete(&answers.failures)
}

/// `table info --definition`
pub(super) async fn definition(global: &GlobalArgs, table: &TableName) -> Outcome {
    let client = connect(global).await?;
    let Some(sharded) = sharded::named(global, &client, table).await? else {
        let info = client.table(table).await?;
        return output::print_json(&client.layout(&info).await?.with_definition(&info.def));
    };

    let stored = &part_name(&sharded.name)?;
    let name: TableName = sharded.name.parse().map_err(Failure::new)?;
    let answers = sharded.home.ask_each(|shard| async move { Description::of(&shard, stored).await }).await;
    let mut definitions = answers.by_shard.iter().map(|(shard, part)| {
        (shard, part.layout.with_definition(&TableDef { name: name.clone(), ..part.info.def.clone() }))
    });
    let Some((shard, first)) = definitions.next() else { return Err(no_part(&sharded, &answers.failures)) };
    if let Some((other, _)) = definitions.find(|(_, definition)| *definition != first) {
        output::warn(&format!("this is the definition in shard {shard}; that in shard {other} differs"));
    }
    output::print_json(&first)
}

pub(super) async fn indexes(global: &GlobalArgs, table: &TableName, json: bool) -> Outcome {
    let client = connect(global).await?;
    let Some(sharded) = sharded::named(global, &client, table).await? else {
        return output::show(json, client.indexes(table).await?.as_slice(), output::index_text);
    };

    let stored = &part_name(&sharded.name)?;
    let answers = sharded.home.ask_each(|shard| async move { shard.indexes(stored).await }).await;
    let indexes: Vec<ShardIndex<'_>> = answers
        .by_shard
        .iter()
        .flat_map(|(shard, indexes)| indexes.iter().map(move |index| ShardIndex { shard, index }))
        .collect();
    output::show(json, indexes.as_slice(), output::sharded_index_text)?;
    fail_if_incomplete(&answers.failures)
}

fn no_part(table: &ShardedTable, failures: &[String]) -> Failure {
    match failures.first() {
        Some(why) => Failure::new(why),
        None => Failure::new(format_args!(
            "no shard has a part of table {}; see `store-admin shards verify`",
            table.name
        )),
    }
}

fn fail_if_incomplete(failures: &[String]) -> Outcome {
    match failures.is_empty() {
        true => Ok(()),
        false => Err(Failure::new(format_args!("the output is incomplete: {}", failures.join("; ")))),
    }
}

/// All that one cluster says about a table.
struct Description {
    info: TableInfo,
    layout: Arc<Layout>,
    former: Vec<RecordShape>,
    record_versions: Vec<VersionsInUse>,
}

impl Description {
    async fn of(client: &AdminClient, table: &TableName) -> Result<Self, AdminError> {
        let info = client.table(table).await?;
        let layout = client.layout(&info).await?;
        let former = client.former_shapes(table).await?;
        let members = client.record_versions(table).await?.into_iter();
        let record_versions =
            members.map(|member| VersionsInUse { versions: member.versions(), node: member.node }).collect();
        Ok(Self { info, layout, former, record_versions })
    }

    fn document(&self) -> TableDocument<'_> {
        let Self { info, layout, former, record_versions } = self;
        TableDocument { info, stored_indexes: layout.stores_indexes(), former, layout, record_versions }
    }
}
