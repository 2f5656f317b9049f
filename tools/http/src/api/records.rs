//! Reading and writing records. A version is text, since JavaScript would round it as a number.

use axum::body::Body;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, RawQuery, State};
use axum::http::{HeaderMap, HeaderName, Method, StatusCode, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Extension, Json};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Value, json};
use tabularaft::TableName;
use tabularaft::admin::gateway::{Changed, KeyRange, RecordPage, RecordQuery, Session};
use tabularaft::admin::protocol::{PAGE_RECORDS_MAX, ReadMode, WatchCursor};
use tabularaft::admin::{AdminError, TokenRole};

use super::{body, bookmark};
use crate::problem::{Answer, Problem};
use crate::shared::Shared;

const PAGE_RECORDS_BY_DEFAULT: u32 = 100;

#[derive(Deserialize)]
pub(super) struct Target {
    table: TableName,
    #[serde(default)]
    key: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Scan {
    prefix: Option<String>,
    from: Option<String>,
    to: Option<String>,
    #[serde(default)]
    reverse: bool,
    limit: Option<u32>,
    cursor: Option<String>,
    #[serde(default)]
    read: ReadMode,
}

impl Scan {
    fn query(self, key: Option<String>) -> Result<RecordQuery, AdminError> {
        let Self { prefix, from, to, reverse, limit, cursor, read } = self;
        let limit = limit.unwrap_or(PAGE_RECORDS_BY_DEFAULT);
        if !(1..=PAGE_RECORDS_MAX).contains(&limit) {
            return Err(AdminError::invalid(format!(
                "the limit is {limit}, it must be from 1 to {PAGE_RECORDS_MAX}"
            )));
        }
        let after = cursor.map(|cursor| URL_SAFE_NO_PAD.decode(cursor)).transpose();
        let after = after.map_err(|_| AdminError::invalid("the cursor is not the `next` of a page"))?;
        Ok(RecordQuery { keys: KeyRange { key, prefix, from, to }, reverse, limit, after, read })
    }
}

fn shown(page: RecordPage) -> Json<Value> {
    let records = page
        .records
        .into_iter()
        .map(|it| json!({ "key": it.key, "version": it.version.to_string(), "record": it.record }));
    let position = bookmark::text(page.table, WatchCursor { position: page.position, given: 0 });
    let next = page.next.map(|key| URL_SAFE_NO_PAD.encode(key));
    Json(json!({ "records": records.collect::<Value>(), "next": next, "position": position }))
}

fn tag(version: u64) -> (HeaderName, String) {
    (header::ETAG, format!("\"{version}\""))
}

pub(super) async fn scan(
    caller: Extension<Session>,
    target: Result<Path<Target>, PathRejection>,
    scan: Result<Query<Scan>, QueryRejection>,
) -> Answer {
    Ok(shown(caller.read(target?.0.table, scan?.0.query(None)?).await?))
}

pub(super) async fn get(
    caller: Extension<Session>,
    target: Result<Path<Target>, PathRejection>,
    scan: Result<Query<Scan>, QueryRejection>,
) -> Answer<Response> {
    let Target { table, key } = target?.0;
    let page = caller.read(table.clone(), scan?.0.query(Some(key.clone()))?).await?;
    let version = match page.records.as_slice() {
        [] => return Err(AdminError::not_found(format!("table {table} has no record with key {key}")).into()),
        [only] => Some(only.version),
        _ => None,
    };
    Ok((AppendHeaders(version.map(tag)), shown(page)).into_response())
}

/// `PUT` and `DELETE`.
pub(super) async fn write(
    (State(shared), caller, method): (State<Shared>, Extension<Session>, Method),
    target: Result<Path<Target>, PathRejection>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Answer<Response> {
    caller.require(TokenRole::Write)?;
    // A condition in the query must not be ignored.
    if query.is_some_and(|query| !query.is_empty()) {
        return Err(
            AdminError::invalid("a write takes no query; give its condition as the header If-Match").into()
        );
    }
    let (Target { table, key }, expected) = (target?.0, condition(&headers)?);
    let (json, _room) = body::read(&shared, &caller, body).await?;
    match caller.write(&table, &key, (method == Method::PUT).then_some(json), expected).await? {
        Changed::Written(version) => {
            Ok(([tag(version)], Json(json!({ "version": version.to_string() }))).into_response())
        }
        Changed::Deleted(records) => Ok(Json(json!({ "deleted": records })).into_response()),
        Changed::VersionDiffers(found) => {
            let now = if found == 0 {
                "there is no record".to_owned()
            } else {
                format!("the record has version {found}")
            };
            let message = format!("{now}, so nothing was changed; read it again");
            Err(Problem::new(StatusCode::PRECONDITION_FAILED, "version-differs", message))
        }
    }
}

/// The version that the record must have; 0: there must be none.
fn condition(headers: &HeaderMap) -> Result<Option<u64>, AdminError> {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let version = match (text(header::IF_MATCH), text(header::IF_NONE_MATCH)) {
        (None, None) => return Ok(None),
        (None, Some("*")) => Some(0),
        (Some(version), None) => version.trim_matches('"').parse().ok(),
        _ => None,
    };
    version.map(Some).ok_or_else(|| {
        AdminError::invalid(r#"the conditions are `If-Match: "VERSION"` and `If-None-Match: *`"#)
    })
}
