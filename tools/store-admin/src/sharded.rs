//! Finds a sharded table, and gives it the errors of the record commands.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tabularaft::TableName;
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind, TableInfo, TableSummary};
use tabularaft::internal::raw::{Rows, Selection, Shape, UntypedTable, Writes};
use tabularaft::remote::Client;
use tabularaft::schema::__private::shard_tables::CATALOG;
use tabularaft::schema::{TableDef, TableId};
use tabularaft_shards::{Parts, ShardError, ShardListing, Shards};

use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::session::{connect, is_url, read_secret};

/// Tells a sharded table from an ordinary table of the same name.
pub(crate) const SUFFIX: &str = ".sharded";
/// How long a command about ordinary tables waits for the shards.
const PATIENCE: Duration = Duration::from_secs(5);

/// A client of the cluster that `--node` names.
pub(crate) async fn home(global: &GlobalArgs) -> Outcome<Client> {
    if is_url(&global.node) {
        return Err(Failure::usage(
            "shards are reached through the nodes' own ports, with the secret; give --node as HOST:PORT",
        ));
    }
    // It says at once if the node does not run.
    connect(global).await?;
    Ok(Client::connect([&global.node], read_secret(global)?)
        .await
        .map_err(Failure::new)?
        .with_timeout(global.timeout))
}

/// The sharded table of this name; `None` if the cluster is the home of no shards.
pub(crate) async fn find(
    global: &GlobalArgs,
    node: &AdminClient,
    table: &TableName,
) -> Outcome<Option<(Parts, TableInfo)>> {
    let Ok(catalog) = node.table(&CATALOG.parse().expect("it is a name")).await else {
        return Ok(None);
    };
    let shards = Shards::open(&home(global).await?).await?;
    let parts = shards.parts(table.strip_suffix(SUFFIX).unwrap_or(table), None).await;
    let parts = parts.map_err(|error| {
        Failure::new(format_args!("there is no table {table} in this cluster, and {error}"))
    })?;
    let def = TableDef { name: table.clone(), ..(*parts.shape.def).clone() };
    let record_bytes_max = def.options.record_bytes_max.unwrap_or(catalog.record_bytes_max);
    let info = TableInfo { id: catalog.id, def, record_bytes_max, copies: Vec::new() };
    Ok(Some((parts, info)))
}

/// The cluster at `--node`, as the home of shards.
pub(crate) struct Home {
    pub(crate) shards: Shards,
    pub(crate) listing: ShardListing,
    /// It stands for the id of each sharded table, which has none of its own.
    pub(crate) catalog_id: TableId,
}

/// What the shards have answered to one request.
pub(crate) struct Answers<T> {
    pub(crate) by_shard: BTreeMap<String, T>,
    /// The shards that do not have the table of the request.
    pub(crate) lacking: Vec<String>,
    /// Why the other shards have not answered.
    pub(crate) failures: Vec<String>,
}

impl Home {
    /// `None` if the cluster, which has these tables, is no home. A URL reaches no shard.
    pub(crate) async fn open(global: &GlobalArgs, tables: &[TableSummary]) -> Outcome<Option<Self>> {
        let catalog = tables.iter().find(|table| table.name.as_str() == CATALOG);
        let Some(catalog) = catalog.filter(|_| !is_url(&global.node)) else { return Ok(None) };
        let shards = Shards::open(&home(global).await?).await?;
        let listing = shards.listing().await?;
        Ok(Some(Self { shards, listing, catalog_id: catalog.id }))
    }

    /// Asks all shards at once, each through a connection that has checked the id of its cluster.
    pub(crate) async fn ask_each<T, F: Future<Output = Result<T, AdminError>>>(
        &self,
        ask: impl Fn(AdminClient) -> F,
    ) -> Answers<T> {
        let ask = &ask;
        let asked =
            self.listing.shards.iter().map(|shard| async move {
                Ok::<_, ShardError>(ask(self.shards.admin_of(shard).await?).await)
            });

        let mut answers = Answers { by_shard: BTreeMap::new(), lacking: Vec::new(), failures: Vec::new() };
        for (shard, answer) in self.listing.shards.iter().zip(join_all(asked).await) {
            match answer {
                Ok(Ok(answer)) => drop(answers.by_shard.insert(shard.clone(), answer)),
                Ok(Err(error)) if error.kind == AdminErrorKind::NotFound => {
                    answers.lacking.push(shard.clone())
                }
                Ok(Err(error)) => answers.failures.push(format!("shard {shard}: {error}")),
                Err(error) => answers.failures.push(error.to_string()),
            }
        }
        answers.failures.dedup();
        answers
    }
}

/// A sharded table for the commands `table` and `index`.
pub(crate) struct ShardedTable {
    pub(crate) home: Home,
    /// Without the [`SUFFIX`].
    pub(crate) name: String,
}

/// The sharded table that a name on the command line means. An ordinary table of that name comes first.
pub(crate) async fn named(
    global: &GlobalArgs,
    node: &AdminClient,
    table: &TableName,
) -> Outcome<Option<ShardedTable>> {
    if is_url(&global.node) {
        return Ok(None);
    }
    let ordinary = node.tables().await?;
    if ordinary.iter().any(|other| other.name == *table) {
        return Ok(None);
    }

    let home = Home::open(global, &ordinary).await.map_err(|failure| {
        Failure::new(format_args!("there is no table {table} in this cluster, and {}", failure.message()))
    })?;
    let name = table.strip_suffix(SUFFIX).unwrap_or(table).to_owned();
    Ok(home.filter(|home| home.listing.tables.contains_key(&name)).map(|home| ShardedTable { home, name }))
}

/// For `table drop` and `table clear`. The plain name may have meant an ordinary table that is gone by now, as when the drop
/// of a sharded table's original is repeated.
pub(crate) fn require_suffix(table: &TableName) -> Outcome {
    if table.ends_with(SUFFIX) {
        return Ok(());
    }
    Err(Failure::new(format_args!(
        "there is no ordinary table {table}, and nothing was changed; if you mean the sharded table, write {table}{SUFFIX}"
    )))
}

/// Refuses the name of a sharded table for an ordinary table, which would get the commands that mean the sharded table.
pub(crate) async fn check_name_is_free(
    global: &GlobalArgs,
    node: &AdminClient,
    table: &TableName,
) -> Outcome {
    if named(global, node, table).await?.is_none() {
        return Ok(());
    }
    Err(Failure::new(format_args!(
        "the name {table} belongs to a sharded table, and an ordinary table would take it over; choose another name"
    )))
}

/// The same flags, with a short time limit.
pub(crate) fn impatient(global: &GlobalArgs) -> GlobalArgs {
    GlobalArgs { timeout: global.timeout.min(PATIENCE), ..global.clone() }
}

/// The name under which each shard stores its part of a table.
pub(crate) fn part_name(table: &str) -> Outcome<TableName> {
    format!("{table}.part").parse().map_err(Failure::new)
}

/// A sharded table for the record commands, which know one layout of the table.
pub(crate) struct ShardedRecords(pub(crate) Parts);

impl UntypedTable<AdminError, AdminError> for ShardedRecords {
    fn shape(&self) -> Shape {
        self.0.shape()
    }

    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, AdminError>> {
        Box::pin(async move {
            let page = self.0.page(selection, after).await?;
            if page.rows.iter().any(|row| !row.shape.layout.encodes_as(&self.0.shape.layout)) {
                return Err(AdminError::refused(
                    "the shards have the table in different shapes; finish its expansion or contraction on all, and run the command again",
                ));
            }
            Ok(page)
        })
    }

    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, AdminError>> {
        Box::pin(async move { Ok(self.0.count(selection).await?) })
    }

    fn write(&self, writes: Writes) -> BoxFuture<'_, Result<u64, AdminError>> {
        Box::pin(async move { Ok(self.0.write(writes).await?) })
    }
}
