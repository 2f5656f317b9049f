//! The documents that `store-admin … --json` prints.

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::{Extension, Json};
use serde::Deserialize;
use serde_json::json;
use tabularaft::TableName;
use tabularaft::admin::protocol::NameFilter;
use tabularaft::internal::gateway::Session;

use crate::problem::Answer;

const LISTED_BY_DEFAULT: u32 = 1_000;

type Caller = Extension<Session>;
type Listed = Result<Query<Names>, QueryRejection>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Names {
    #[serde(default)]
    prefix: String,
    after: Option<String>,
    limit: Option<u32>,
}

fn filter(names: Listed) -> Answer<NameFilter> {
    let Names { prefix, after, limit } = names?.0;
    Ok(NameFilter { prefix, after, limit: limit.unwrap_or(LISTED_BY_DEFAULT) })
}

pub(super) async fn status(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().status().await?)))
}

pub(super) async fn members(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().membership().await?)))
}

pub(super) async fn reachability(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().reachability().await?)))
}

pub(super) async fn discovery(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().discovery_status().await?)))
}

pub(super) async fn events(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().events().await?)))
}

pub(super) async fn services(caller: Caller, names: Listed) -> Answer {
    Ok(Json(json!(caller.client().services(filter(names)?).await?)))
}

pub(super) async fn needs(caller: Caller, names: Listed) -> Answer {
    Ok(Json(json!(caller.client().needs(filter(names)?).await?)))
}

pub(super) async fn locks(caller: Caller, names: Listed) -> Answer {
    Ok(Json(json!(caller.client().locks(filter(names)?).await?)))
}

pub(super) async fn singletons(caller: Caller, names: Listed) -> Answer {
    Ok(Json(json!(caller.client().singletons(filter(names)?).await?)))
}

pub(super) async fn tables(caller: Caller) -> Answer {
    Ok(Json(json!(caller.client().tables().await?)))
}

pub(super) async fn table(caller: Caller, name: Result<Path<TableName>, PathRejection>) -> Answer {
    let client = caller.client();
    let info = client.table(&name?.0).await?;
    let def = client.layout(&info).await?.with_definition(&info.def);
    Ok(Json(
        json!({ "id": info.id, "def": def, "record_bytes_max": info.record_bytes_max, "copies": info.copies }),
    ))
}
