//! What most commands need first: a connection to a node, and a table's definition and records.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;
use tabularaft::Secret;
use tabularaft::admin::protocol::{ReadMode, TableRef};
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind, TableInfo};
use tabularaft::internal::raw::{Shape, UntypedTable, Writes};
use tabularaft::schema::{Layout, TableName};
use tabularaft_http::toolkit::client;
use tabularaft_shards::Parts;

use crate::args::GlobalArgs;
use crate::failure::{Context, Failure, Outcome};
use crate::files::records::{ReadOptions, RecordReader};
use crate::files::text_file;
use crate::node_records::NodeRecords;
use crate::sharded::{self, ShardedRecords};

const SECRET_VARIABLE: &str = "STORE_SECRET";
const TOKEN_VARIABLE: &str = "STORE_TOKEN";

/// Connects to the node at `--node`.
///
/// # Cancel safety
/// Safe: it changes nothing.
pub async fn connect(global: &GlobalArgs) -> Outcome<AdminClient> {
    if is_url(&global.node) {
        return client(&global.node, read_token(global)?.as_deref(), global.timeout).map_err(Failure::usage);
    }
    let secret = read_secret(global)?;
    if secret.is_none() && read_token(global)?.is_some() {
        return Err(Failure::usage(format_args!(
            "a token is for a node's HTTP port, and {} is no URL; give --node as http://HOST:PORT or https://HOST:PORT",
            global.node
        )));
    }
    Ok(AdminClient::connect(&global.node, secret, global.timeout).await?)
}

pub(crate) fn is_url(node: &str) -> bool {
    node.contains("://")
}

/// The token of `--token-file`, or else of the environment.
fn read_token(global: &GlobalArgs) -> Outcome<Option<String>> {
    let text = global.token_file.as_deref().map(|file| text_file::read(file, global.encoding)).transpose()?;
    let text = text.or_else(|| std::env::var(TOKEN_VARIABLE).ok().filter(|token| !token.is_empty()));
    let token = text.map(|text| text.trim().to_owned());
    // Another file, such as the secret, must not be sent by mistake.
    match token.as_ref().is_none_or(|token| token.starts_with("trt") && !token.contains(char::is_whitespace))
    {
        true => Ok(token),
        false => Err(Failure::new(
            "what --token-file or STORE_TOKEN holds is not a token; `store-admin token create` prints one",
        )),
    }
}

/// The secret of `--secret-file`, or else of the environment.
pub fn read_secret(global: &GlobalArgs) -> Outcome<Option<Secret>> {
    secret_in(global.secret_file.as_deref())
}

/// The secret in this file, or without one that in `STORE_SECRET`, if that is set.
pub fn secret_in(file: Option<&Path>) -> Outcome<Option<Secret>> {
    if let Some(file) = file {
        return Secret::load(file).map(Some).map_err(|error| Failure::of(&error));
    }
    let text = std::env::var_os(SECRET_VARIABLE);
    text.map(|text| text.to_string_lossy().parse::<Secret>().context(SECRET_VARIABLE)).transpose()
}

/// The records of an ordinary or a sharded table.
pub(crate) type Records<'t> = Box<dyn UntypedTable<AdminError, AdminError> + 't>;

/// A table of the connected node or of its shards, with the layout that converts its records from and to JSON.
pub(crate) struct OpenTable {
    pub(crate) client: AdminClient,
    pub(crate) info: TableInfo,
    pub(crate) layout: Arc<Layout>,
    pub(crate) reference: TableRef,
    /// Present for a sharded table. `client` and `reference` do not reach its records.
    pub(crate) sharded: Option<Parts>,
}

impl OpenTable {
    /// Connects and asks for the definition of `table`.
    pub(crate) async fn open(global: &GlobalArgs, table: &TableName) -> Outcome<Self> {
        let client = connect(global).await?;
        match client.table(table).await {
            Err(missing) if missing.kind == AdminErrorKind::NotFound && !is_url(&global.node) => {
                let (parts, info) = sharded::find(global, &client, table).await?.ok_or(missing)?;
                let layout = Arc::new(parts.shape.layout.for_json(&info.def));
                let reference = TableRef { name: table.clone(), id: info.id };
                Ok(Self { client, info, layout, reference, sharded: Some(parts) })
            }
            info => Self::described(client, table, info?).await,
        }
    }

    /// As [`OpenTable::open`], but refuses the store's own tables before any record is read.
    pub(crate) async fn open_to_write(global: &GlobalArgs, table: &TableName) -> Outcome<Self> {
        if table.check_not_reserved().is_err() {
            return Err(Failure::new(format_args!(
                "table {table}: names that begin with `{}` are reserved for system tables, which can only \
                 be read",
                TableName::RESERVED_PREFIX
            )));
        }
        Self::open(global, table).await
    }

    /// Asks the connected node for the definition of `table`.
    pub(crate) async fn on(client: AdminClient, table: &TableName) -> Outcome<Self> {
        let info = client.table(table).await?;
        Self::described(client, table, info).await
    }

    async fn described(client: AdminClient, table: &TableName, info: TableInfo) -> Outcome<Self> {
        if !info.def.is_system() {
            table.check_not_reserved().map_err(|error| Failure::of(&error))?;
        }
        let reference = TableRef { name: table.clone(), id: info.id };
        let layout = client.layout(&info).await?;
        Ok(Self { client, info, layout, reference, sharded: None })
    }

    /// The records, which are read with this freshness.
    pub(crate) fn records(&self, read: ReadMode) -> Records<'_> {
        let Some(mut parts) = self.sharded.clone() else { return Box::new(self.node_records(read)) };
        parts.is_linearizable = read == ReadMode::Linearizable;
        Box::new(ShardedRecords(parts))
    }

    /// Makes the writes, and returns how many records they inserted or deleted.
    pub(crate) async fn write(&self, writes: Writes) -> Result<u64, AdminError> {
        self.records(ReadMode::Local).write(writes).await
    }

    /// Encodes the records that a user gives.
    pub(crate) fn reader(&self, options: ReadOptions) -> Outcome<RecordReader> {
        RecordReader::new(Arc::clone(&self.layout), self.info.record_bytes_max, options)
            .map_err(Failure::usage)
    }

    /// The records of a table that is not sharded.
    pub(crate) fn node_records(&self, read: ReadMode) -> NodeRecords<'_> {
        // No other node has a newer state of local content.
        let read = if self.info.def.options.local_content { ReadMode::Local } else { read };
        NodeRecords { client: &self.client, info: &self.info, shape: self.shape(), read }
    }

    pub(crate) fn shape(&self) -> Shape {
        match &self.sharded {
            Some(parts) => parts.shape(),
            None => Shape { def: Arc::new(self.info.def.clone()), layout: Arc::clone(&self.layout) },
        }
    }

    /// The encoding of a key given on the command line.
    pub(crate) fn key(&self, text: &str) -> Outcome<Bytes> {
        let key = self.layout.parse_key(&self.info.def, text).map_err(|error| Failure::of(&error))?;
        Ok(Bytes::from(key.into_bytes()))
    }

    /// The common prefix of the encodings of all keys that begin with `text`.
    pub(crate) fn key_prefix(&self, text: &str) -> Outcome<Bytes> {
        let prefix =
            self.layout.key_prefix_or_all(&self.info.def, text).map_err(|error| Failure::of(&error))?;
        Ok(Bytes::from(prefix.into_bytes()))
    }

    /// A record as a JSON object.
    pub(crate) fn json(&self, record: &[u8]) -> Outcome<Value> {
        self.layout.to_json(record).map_err(|error| self.unreadable(record, error))
    }

    /// The failure for a record that does not fit the layout.
    pub(crate) fn unreadable(&self, record: &[u8], why: impl std::fmt::Display) -> Failure {
        let def = &self.info.def;
        let key =
            def.key_of_record(record).ok().and_then(|key| self.layout.key_to_json(def, key.as_bytes()).ok());
        let which = key.map_or_else(|| "a record".to_owned(), |key| format!("the record with key {key}"));
        Failure::new(format_args!("{which} of table {}: {why}", def.name))
    }
}
