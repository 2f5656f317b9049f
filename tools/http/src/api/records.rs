//! Reading and writing records. A version is text, since JavaScript would round it as a number.

use axum::body::Body;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Extension, Json};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Value, json};
use tabularaft::TableName;
use tabularaft::admin::protocol::{PAGE_RECORDS_MAX, ReadMode, WatchCursor};
use tabularaft::admin::{AdminError, TokenRole};
use tabularaft::internal::gateway::{Changed, Integers, KeyRange, RecordPage, RecordQuery, Session, Share};

use super::{body, bookmark, conditions, media_type};
use crate::flow::counted;
use crate::problem::{Answer, Problem};

const PAGE_RECORDS_BY_DEFAULT: u32 = 100;

#[derive(Deserialize)]
pub(super) struct Target {
    table: TableName,
    key: Option<String>,
}

impl Target {
    /// The key in the path or in the query. A path that ends in a slash has the empty key.
    fn key(&self, uri: &Uri, in_query: Option<String>) -> Result<Option<String>, AdminError> {
        if self.key.is_some() && in_query.is_some() {
            return Err(AdminError::invalid("give the key in the path or as ?key=, not both"));
        }
        Ok(in_query.or_else(|| self.key.clone()).or_else(|| uri.path().ends_with('/').then(String::new)))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Scan {
    key: Option<String>,
    index: Option<String>,
    value: Option<String>,
    prefix: Option<String>,
    from: Option<String>,
    to: Option<String>,
    #[serde(default)]
    reverse: bool,
    limit: Option<u32>,
    cursor: Option<String>,
    #[serde(default)]
    read: ReadMode,
    #[serde(default)]
    integers: Integers,
}

/// The query of a write. A condition in it must not be ignored.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Written {
    key: Option<String>,
    /// So that one URL serves a read and a write.
    #[serde(rename = "integers")]
    _integers: Option<Integers>,
}

impl Scan {
    fn query(self) -> Result<RecordQuery, AdminError> {
        let Self { key, index, value, prefix, from, to, reverse, limit, cursor, read, integers } = self;
        let key = match (&index, key, value) {
            (None, key, None) | (Some(_), None, key) => key,
            _ => return Err(AdminError::invalid("a read takes a key, or an index with a value")),
        };
        let limit = limit.unwrap_or(PAGE_RECORDS_BY_DEFAULT);
        if !(1..=PAGE_RECORDS_MAX).contains(&limit) {
            return Err(AdminError::invalid(format!(
                "the limit is {limit}, it must be from 1 to {PAGE_RECORDS_MAX}"
            )));
        }
        let after = cursor.map(|cursor| URL_SAFE_NO_PAD.decode(cursor)).transpose();
        let after = after.map_err(|_| AdminError::invalid("the cursor is not the `next` of a page"))?;
        Ok(RecordQuery {
            index,
            keys: KeyRange { key, prefix, from, to },
            reverse,
            limit,
            after,
            read,
            integers,
        })
    }
}

fn shown(page: RecordPage, share: Share) -> Response {
    let position = bookmark::text(page.table, WatchCursor { position: page.position, given: 0 });
    let next = json!(page.next.map(|key| URL_SAFE_NO_PAD.encode(key)));
    let text =
        [r#"{"records":["#, &page.records, &format!(r#"],"next":{next},"position":"{position}"}}"#)].concat();
    ([(header::CONTENT_TYPE, "application/json")], counted(text.into(), share)).into_response()
}

/// A scan, or the records of one key.
pub(super) async fn get(
    caller: Extension<Session>,
    uri: Uri,
    target: Result<Path<Target>, PathRejection>,
    scan: Result<Query<Scan>, QueryRejection>,
    headers: HeaderMap,
) -> Answer<Response> {
    let Path(target) = target?;
    let Query(scan) = scan?;
    let key = target.key(&uri, scan.key.clone())?;
    let (page, share) = caller.read(&target.table, Scan { key: key.clone(), ..scan }.query()?).await?;
    let version = match (key, page.versions.as_slice()) {
        (Some(key), []) => {
            return Err(Problem::not_found(
                "record",
                format!("table {} has no record with key {key}", target.table),
            ));
        }
        (Some(_), [only]) => Some(*only),
        _ => None,
    };
    // Only `*` matches a page without a tag. A malformed condition of a read changes nothing, and is ignored.
    let compared = version.filter(|_| page.next.is_none());
    let condition = conditions::of(&headers).unwrap_or_default();
    if condition.if_match.is_some_and(|wanted| !wanted.contain(compared.unwrap_or(u64::MAX))) {
        let problem = Problem::version_differs("the record has none of the versions in If-Match");
        return Err(conditions::explain(problem, &headers));
    }
    let tag = AppendHeaders(version.map(|version| conditions::tag(version, page.record_form)));
    if conditions::is_known(&headers, compared, page.record_form) {
        return Ok((StatusCode::NOT_MODIFIED, tag).into_response());
    }
    Ok((tag, shown(page, share)).into_response())
}

/// `PUT`, `PATCH` and `DELETE`.
pub(super) async fn write(
    caller: Extension<Session>,
    method: Method,
    uri: Uri,
    target: Result<Path<Target>, PathRejection>,
    query: Result<Query<Written>, QueryRejection>,
    headers: HeaderMap,
    body: Body,
) -> Answer<Response> {
    let Path(target) = target?;
    caller.require(TokenRole::Write, Some(&target.table))?;
    let wrong = |_| {
        AdminError::invalid("the query of a write has only one key; give a condition as the header If-Match")
    };
    let Some(key) = target.key(&uri, query.map_err(wrong)?.0.key)? else {
        return Ok(([(header::ALLOW, "GET,HEAD")], Problem::wrong_method()).into_response());
    };
    if headers.contains_key(header::CONTENT_RANGE) {
        return Err(AdminError::invalid(
            "a write takes no Content-Range; send the whole record, or use PATCH",
        )
        .into());
    }
    let condition = conditions::of(&headers)?;
    if method == Method::PATCH {
        media_type::check_merge_patch(&headers)?;
    }

    let body = body::read(&caller, body).await?;
    // Before the write: the tag of a form that has just ended earns no 304, but that of a later form would.
    let form = caller.record_form(&target.table);
    let changed = match method {
        Method::PATCH => caller.patch(&target.table, &key, &condition, body).await,
        _ => caller.write(&target.table, &key, method == Method::DELETE, &condition, body).await,
    };
    let changed = changed.map_err(|failure| conditions::explain(failure, &headers))?;
    let tag =
        if let Changed::Written(version) = changed { Some(conditions::tag(version, form)) } else { None };
    Ok((AppendHeaders(tag), Json(result(&changed))).into_response())
}

pub(super) async fn batch(
    caller: Extension<Session>,
    query: Result<Query<Written>, QueryRejection>,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    caller.require_writer()?;
    if !query.is_ok_and(|query| query.key.is_none()) || conditions::of(&headers)? != Default::default() {
        return Err(AdminError::invalid("a batch has its keys and conditions in its operations").into());
    }
    let changed = caller.batch(body::read(&caller, body).await?).await?;
    Ok(Json(json!({ "results": changed.iter().map(result).collect::<Value>() })))
}

fn result(changed: &Changed) -> Value {
    match changed {
        Changed::Written(version) => json!({ "version": version.to_string() }),
        Changed::Deleted(records) => json!({ "deleted": records }),
        Changed::Nothing => json!({}),
    }
}
