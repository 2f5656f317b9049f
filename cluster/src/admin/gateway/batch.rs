//! Conditional puts and deletes over several tables, as one request to the leader.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bytes::Bytes;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_schema::__private::{JsonFault, checked_text, each_item};
use tabularaft_schema::{TableName, read_json};
use tabularaft_store::View;

use super::open_table::OpenTable;
use super::session::Session;
use super::writes::{Body, Changed, WriteFailure};
use crate::admin::handlers::records;
use crate::admin::handlers::response::replica;
use crate::admin::protocol::ReadMode;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;

const OPERATIONS_MAX: usize = 1_000;
/// Room for the longest key in base64.
const KEY_TEXT_BYTES_MAX: usize = 384 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Batch<'t> {
    #[serde(borrow)]
    operations: &'t RawValue,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Operation<'t> {
    op: Verb,
    table: TableName,
    #[serde(borrow, default, deserialize_with = "given")]
    key: Option<&'t RawValue>,
    #[serde(borrow, default, deserialize_with = "given")]
    record: Option<&'t RawValue>,
    /// `"0"`: there must be no record.
    #[serde(default, deserialize_with = "given")]
    if_version: Option<String>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Verb {
    Put,
    Delete,
    Check,
}

/// `null` is not taken for a member that was left out: it is a key, and a condition must not vanish by mistake.
fn given<'t, D: Deserializer<'t>, T: Deserialize<'t>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// A request, and for each of its guards the place and the table of its operation.
struct Parsed {
    request: Request,
    guarded: Vec<(usize, TableName)>,
    /// The places of the checks, which are only guards.
    checks: Vec<usize>,
}

impl Session {
    /// Does all operations in the body at one log index, or none. Returns what each has done.
    ///
    /// # Cancel safety
    /// If the future is dropped the batch may happen all the same.
    pub async fn batch(&self, body: Body) -> Result<Vec<Changed>, WriteFailure> {
        let _admitted = self.admit_write(None).await?;
        let view = replica(&self.node)?.store.view();
        let session = self.clone();
        let (Parsed { request, guarded, checks }, mut share) =
            self.parse(body, move |body| parse(&session, &view, body)).await?;
        share.try_resize(request.bytes());
        let error = match self.send(&request, runtime::after(self.node.config.write_timeout())).await {
            Ok(committed) => {
                let mut changed: Vec<_> = committed.results.iter().map(Changed::of).collect();
                checks
                    .into_iter()
                    .for_each(|place| changed.insert(place.min(changed.len()), Changed::Nothing));
                return Ok(changed);
            }
            Err(error) => error,
        };
        let WriteError::Rejected(Rejection::Conflict { table, key: Some(changed), version: found, .. }) =
            &error
        else {
            return Err(error.into());
        };

        let mut conditions = Vec::new();
        for (guard, (place, name)) in request.guards.iter().zip(guarded) {
            if let Guard::Unchanged { key, version, .. } = guard
                && name.as_str() == table
                && key == changed
            {
                conditions.push((place, *version));
            }
        }

        // Of several conditions on one key, some may hold. The rejection has the record's version only if there is a record.
        let is_absent = conditions.len() > 1 && self.has_record(table, changed).await == Some(false);
        let current = if is_absent { 0 } else { *found };
        let failed = conditions.iter().find(|(_, version)| *version != current).or(conditions.first());
        Err(failed.map_or_else(|| error.into(), |(place, _)| WriteFailure::Condition(*place)))
    }

    /// `None` if this node cannot tell.
    async fn has_record(&self, table: &str, key: &[u8]) -> Option<bool> {
        let replica = replica(&self.node).ok()?;
        records::wait(&self.node, &replica, ReadMode::Linearizable).await.ok()?;
        let view = replica.store.view();
        let copy = view.table(view.schema().table(table)?.id)?;
        Some(copy.get_with(key, |_| ()).ok()?.is_some())
    }
}

fn parse(session: &Session, view: &View, body: &[u8]) -> Result<Parsed, WriteFailure> {
    let mut request = Request { silent: false, ..Request::transaction(Vec::new(), Vec::new(), None) };
    let mut guarded = Vec::new();
    let mut checks = Vec::new();
    let mut tables = BTreeMap::new();
    let mut bytes = 0;
    let bytes_max = session.node.config.transaction_bytes_max as usize;
    for (place, text) in operations(body)?.into_iter().enumerate() {
        let here = |error| WriteFailure::Failed(error, Some(place));
        let operation: Operation<'_> =
            serde_json::from_str(text).map_err(|error| here(AdminError::invalid(error)))?;
        let table = match tables.entry(operation.table.clone()) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(new) => {
                new.insert(OpenTable::of(session, view, &operation.table, TokenRole::Write).map_err(here)?)
            }
        };
        let (key, op) = operation.encoded(table).map_err(here)?;
        bytes += op.as_ref().map_or(0, Op::bytes);
        match op {
            Some(op) => request.ops.push(op),
            None => checks.push(place),
        }
        if let Some(guard) = operation.guard(table, key).map_err(here)? {
            bytes += guard.bytes();
            request.guards.push(guard);
            guarded.push((place, operation.table));
        }
        if bytes > bytes_max {
            return Err(WriteFailure::TooLarge(format!(
                "the keys and records of the batch have more than {bytes_max} bytes; split it, or raise transaction_bytes_max"
            )));
        }
    }
    for table in tables.values() {
        request = request.with_record_version(table.reference.id, table.def.shape.version);
    }
    Ok(Parsed { request, guarded, checks })
}

/// The text of each operation.
fn operations(body: &[u8]) -> Result<Vec<&str>, WriteFailure> {
    let wrong = |why: &dyn std::fmt::Display| {
        AdminError::invalid(format!(r#"a batch is {{"operations": […]}}: {why}"#))
    };
    let text = checked_text(body).map_err(AdminError::invalid)?;
    let array = serde_json::from_str::<Batch<'_>>(text).map_err(|error| wrong(&error))?.operations.get();
    let mut all = Vec::new();
    let listed = each_item(array, |place, text| {
        all.push(text);
        if place < OPERATIONS_MAX { Ok(()) } else { Err(JsonFault::TooLarge) }
    });
    match listed {
        Ok(1..) if array.starts_with('[') => Ok(all),
        Err(JsonFault::TooLarge) => {
            Err(WriteFailure::TooLarge(format!("a batch has at most {OPERATIONS_MAX} operations; split it")))
        }
        _ => Err(wrong(&"it needs at least one operation").into()),
    }
}

impl Operation<'_> {
    /// Its key, and what it does.
    fn encoded(&self, open: &OpenTable) -> Result<(Bytes, Option<Op>), AdminError> {
        if open.def.options.local_content {
            return Err(AdminError::refused(format!(
                "table {} has local content, so it cannot be part of a batch; use PUT or DELETE",
                self.table
            )));
        }
        let table = open.reference.id;
        let key = self.key.map(|json| key_of(open, json.get())).transpose()?;
        let (own_key, value) = self.record.map(|json| open.record(json.get())).transpose()?.unzip();
        if key.is_some() && own_key.is_some() && key != own_key {
            return Err(AdminError::invalid("`key` differs from the key fields of the record"));
        }
        let key = key.or(own_key).ok_or_else(|| AdminError::invalid("it needs a `key` or a `record`"))?;
        let op = match (self.op, value) {
            (Verb::Put, Some(value)) => Op::Put { table, key: key.clone(), value },
            (Verb::Put, None) => return Err(AdminError::invalid("a put needs a `record`")),
            (Verb::Delete, Some(value)) => Op::DeleteObject { table, key: key.clone(), value },
            (Verb::Delete, None) => Op::Delete { table, key: key.clone() },
            (Verb::Check, None) if self.if_version.is_some() => return Ok((key, None)),
            (Verb::Check, _) => {
                return Err(AdminError::invalid("a check has a `key` and an `if_version`, and no `record`"));
            }
        };
        Ok((key, Some(op)))
    }

    /// The rejection of this kind of guard names the key.
    fn guard(&self, open: &OpenTable, key: Bytes) -> Result<Option<Guard>, AdminError> {
        let Some(version) = &self.if_version else { return Ok(None) };
        open.check_has_versions()?;
        let wrong = |_| {
            AdminError::invalid(r#"`if_version` is the version of a record, or "0" if there must be none"#)
        };
        Ok(Some(Guard::Unchanged { table: open.reference.id, key, version: version.parse().map_err(wrong)? }))
    }
}

fn key_of(open: &OpenTable, json: &str) -> Result<Bytes, AdminError> {
    if json.len() > KEY_TEXT_BYTES_MAX {
        return Err(AdminError::invalid(format!("its key has more than {KEY_TEXT_BYTES_MAX} bytes of JSON")));
    }
    let json = read_json(json.as_bytes()).map_err(AdminError::invalid)?;
    Ok(open.layout.key_from_json(&open.def, &json).map_err(AdminError::invalid)?.into_bytes().into())
}
