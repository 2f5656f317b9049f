//! Tokens and events as text.

use std::time::{Duration, SystemTime};

use tabularaft::admin::monitoring::Event;
use tabularaft::admin::protocol::TokenInfo;

use super::{Columns, word};

/// The end of the year 9999, after which RFC 3339 has no dates.
const LAST_UNIX_MS: u64 = 253_402_300_799_000;

pub(super) fn moment(unix_ms: u64) -> String {
    humantime::format_rfc3339_seconds(
        SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms.min(LAST_UNIX_MS)),
    )
    .to_string()
}

pub(crate) fn tokens_text(tokens: &[TokenInfo]) -> String {
    if tokens.is_empty() {
        return "no tokens\n".to_owned();
    }
    let mut lines = Columns::new(["TOKEN", "ROLE", "CREATED", "EXPIRES", "TABLES"]);
    for TokenInfo { name, role, created_unix_ms, scope, .. } in tokens {
        let expires = scope.expires_unix_ms.map_or_else(|| "never".to_owned(), moment);
        let tables: Vec<_> = scope.tables.iter().map(|table| table.as_str()).collect();
        let tables = if tables.is_empty() { "-".to_owned() } else { tables.join(",") };
        lines.row([name.clone(), role.to_string(), moment(*created_unix_ms), expires, tables]);
    }
    lines.text()
}

pub(crate) fn events_text(events: &[Event]) -> String {
    let mut lines = Columns::new(["TIME", "KIND", "EVENT"]);
    for event in events {
        let parts = [
            (", by ", &event.who),
            (" from ", &event.from),
            (" at ", &event.node.as_ref().map(ToString::to_string)),
            ("; failed: ", &event.error),
        ];
        let more: String =
            parts.iter().filter_map(|(before, text)| Some(format!("{before}{}", text.as_ref()?))).collect();
        lines.row([moment(event.unix_ms), word(&event.kind), format!("{}{more}", event.what)]);
    }
    lines.text()
}
