//! Finds a sharded table, and gives it the errors of the record commands.

use futures::future::BoxFuture;
use tabularaft::TableName;
use tabularaft::admin::{AdminClient, AdminError, TableInfo};
use tabularaft::remote::Client;
use tabularaft::remote::raw::{Rows, Selection, Shape, UntypedTable, Writes};
use tabularaft::schema::TableDef;
use tabularaft_shards::{Parts, Shards};

use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::session::{connect, is_url, read_secret};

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
    let Ok(catalog) = node.table(&"shards.catalog".parse().expect("it is a name")).await else {
        return Ok(None);
    };
    let shards = Shards::open(&home(global).await?).await?;
    let parts = shards.parts(table.strip_suffix(".sharded").unwrap_or(table), None).await;
    let parts = parts.map_err(|error| {
        Failure::new(format_args!("there is no table {table} in this cluster, and {error}"))
    })?;
    let def = TableDef { name: table.clone(), ..(*parts.shape.def).clone() };
    let record_bytes_max = def.options.record_bytes_max.unwrap_or(catalog.record_bytes_max);
    let info = TableInfo { id: catalog.id, def, record_bytes_max, copies: Vec::new() };
    Ok(Some((parts, info)))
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
