//! Audits the writes to the tables of `tabularaft-shards`.
//!
//! Adding a shard, moving slots or dropping a sharded table reaches a node as a write of one record. So that write has the
//! audit event.

use serde_json::Value as Json;
use tabularaft_engine::write::Op;
use tabularaft_schema::__private::shard_tables::{CATALOG, HOLDING};
use tabularaft_store::View;

/// The text of the audit event, if the operation changes the shards. It has the start of each field that changes.
pub(super) fn audit_text(view: &View, op: &Op) -> Option<String> {
    let table = view.schema().table_by_id(op.table()?)?;
    let name = table.def.name.as_str();
    if name != CATALOG && name != HOLDING {
        return None;
    }
    let (key, record) = match op {
        Op::Put { key, value, .. } | Op::InsertNew { key, value, .. } | Op::Edit { key, value, .. } => {
            (key, value)
        }
        Op::Delete { .. } | Op::DeleteObject { .. } => return Some(format!("shards delete {name}")),
        _ => return Some(format!("shards change {name}")),
    };

    let layout = view.schema().layout(table);
    let stored = view.table(table.id).and_then(|copy| copy.get(key).ok().flatten());
    let before = stored.and_then(|row| layout.to_json(row.value()).ok()).unwrap_or_default();
    let mut text = format!("shards change {name}");
    if let Ok(Json::Object(after)) = layout.to_json(record) {
        for (field, value) in after.iter().filter(|(field, value)| before.get(field.as_str()) != Some(*value))
        {
            let value = value.to_string();
            text += &format!(" {field}={value:.150}");
        }
    }
    Some(text)
}
