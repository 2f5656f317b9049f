//! Lets the commands for records use a sharded table: it answers their requests as a node would.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft::admin::gateway::Link;
use tabularaft::admin::protocol::{
    AdminReply, AdminRequest, Comparison, Cursor, LayoutRequest, Page, ReadMode, ScanRequest, TableLayout,
};
use tabularaft::admin::{AdminClient, AdminError, TableInfo};
use tabularaft::remote::Client;
use tabularaft::remote::raw::{Edit, Merged as _, Row, Selection, Shape};
use tabularaft::schema::TableDef;
use tabularaft::store::IndexBounds;
use tabularaft::{TableName, TransactionError, WriteError};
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

/// A client of the sharded table of this name; `None` if the cluster is the home of no shards.
pub(crate) async fn find(
    global: &GlobalArgs,
    node: &AdminClient,
    table: &TableName,
) -> Outcome<Option<AdminClient>> {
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
    Ok(Some(AdminClient::over(Sharded { parts, info }, &global.node, global.timeout)))
}

/// The writes of records in a shape.
pub(crate) fn puts(shape: &Shape, records: impl IntoIterator<Item = Bytes>) -> Result<Vec<Edit>, AdminError> {
    let put = |record: Bytes| {
        let place = shape.def.key_of_record(&record).map_err(AdminError::invalid)?.into_bytes();
        Ok(Edit::Put(Row { place, record, shape: shape.clone() }))
    };
    records.into_iter().map(put).collect()
}

struct Sharded {
    parts: Parts,
    info: TableInfo,
}

type Answer = Result<AdminReply, AdminError>;

impl Link for Sharded {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Answer> {
        use AdminRequest::{Delete, Get, Layouts, Scan};
        Box::pin(async move {
            match request {
                AdminRequest::TableInfo { .. } => Ok(AdminReply::Table(self.info.clone())),
                Layouts(LayoutRequest::DetailedLayout(_)) => {
                    Ok(AdminReply::Layout(TableLayout::of(&self.info, Arc::clone(&self.parts.shape.layout))))
                }
                Layouts(LayoutRequest::Put { records, .. }) => self.put(records).await,
                Layouts(LayoutRequest::Delete { keys, .. }) => self.delete(keys).await,
                Delete { key, .. } => self.delete(std::slice::from_ref(key)).await,
                Get { table, key, read } => {
                    self.scan(&ScanRequest::of_key(table.clone(), key.clone(), *read), &[]).await
                }
                Scan(scan) => self.scan(scan, &[]).await,
                Layouts(LayoutRequest::Scan(scan, comparisons)) => self.scan(scan, comparisons).await,
                _ => Err(AdminError::refused(format!(
                    "table {} is sharded; run this at each shard, for the table {}",
                    self.info.def.name, self.parts.shape.def.name
                ))),
            }
        })
    }
}

impl Sharded {
    async fn put(&self, records: &[Bytes]) -> Answer {
        let edited = self.parts.edit(&puts(&self.parts.shape, records.iter().cloned())?).await;
        edited.map_err(|error| {
            match records.len() > 1 || matches!(error, TransactionError::Write(WriteError::Unknown { .. })) {
                // Other shards may have written their records.
                true => AdminError::unknown(error),
                false => AdminError::refused(error.to_string()),
            }
        })?;
        Ok(AdminReply::Written { records: records.len() as u64, log_index: 0 })
    }

    async fn delete(&self, keys: &[Bytes]) -> Answer {
        Ok(AdminReply::Written {
            records: self.parts.delete(keys).await.map_err(AdminError::unknown)?,
            log_index: 0,
        })
    }

    async fn scan(&self, scan: &ScanRequest, comparisons: &[Comparison]) -> Answer {
        let range = IndexBounds {
            low: scan.from.as_ref().map_or(Bound::Unbounded, |key| Bound::Included(key.to_vec())),
            high: scan.to.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(key.to_vec())),
        };
        let own = &self.parts.shape;
        let mut selection = Selection::of_keys(
            own.clone(),
            range.and(scan.prefix.as_deref().map_or(IndexBounds::ALL, IndexBounds::prefix)),
        );
        selection.conditions = (scan.filters.clone(), comparisons.to_vec());
        selection.reverse = scan.reverse;
        selection.limit = scan.limit as usize;
        let mut parts = self.parts.clone();
        parts.is_linearizable = scan.read == ReadMode::Linearizable;
        let page = parts.page(selection, scan.after.as_ref().map(|cursor| cursor.0.to_vec())).await?;
        let in_own_shape = |row: Row| match row.shape.layout.encodes_as(&own.layout) {
            true => Ok(row.record),
            false => Err(AdminError::refused(
                "the shards have the table in different shapes; finish its expansion or contraction on all, and run the command again",
            )),
        };
        let records = page.rows.into_iter().map(in_own_shape).collect::<Result<_, _>>()?;
        Ok(AdminReply::Page(Page {
            records,
            next: page.next.map(|place| Cursor(place.into())),
            log_index: 0,
        }))
    }
}
