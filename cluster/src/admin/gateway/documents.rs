//! The JSON documents that the command and the HTTP API have in common.

use serde_json::{Map, Value, json};

use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{WatchedChange, WatchedMember};

/// One change of a watch.
pub fn change_json(change: &WatchedChange) -> Result<Map<String, Value>, AdminError> {
    let mut line = Map::new();
    let mut put = |name: &str, value: Value| drop(line.insert(name.to_owned(), value));
    put("position", change.position.to_string().into());
    put("index", change.index.into());
    put("more", change.more.into());
    put("change", json!(change.kind));
    if change.key.is_some() {
        put("key", record(change.key.as_deref())?);
        put("old", record(change.old.as_deref())?);
        put("new", record(change.new.as_deref())?);
        put("version", change.version.into());
    }
    if let Some(WatchedMember { member, removal }) = &change.member {
        put("name", member.name.to_string().into());
        put("node", member.id.into());
        put("incarnation", json!(member.incarnation));
        put("address", json!(member.address));
        put("status", json!(member.status));
        put("draining", json!(member.draining));
        put("roles", json!(member.roles));
        put("zone", json!(member.zone));
        put("app_version", json!(member.app_version));
        put("reason", json!(removal));
    }
    Ok(line)
}

fn record(text: Option<&str>) -> Result<Value, AdminError> {
    let Some(text) = text else { return Ok(Value::Null) };
    serde_json::from_str(text)
        .map_err(|error| AdminError::internal(format!("a change that the node sent: {error}")))
}
