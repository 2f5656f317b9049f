//! Which of serde's defaults a table can store: only constants.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::describe::is_in_tagged_enum;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::marks::Mark;

/// How often a default is made. Even a random boolean differs then, except once in half a million starts.
const CALLS: usize = 20;
/// A default that is this close to the time of day comes from a clock.
const CLOCK_SECONDS: u64 = 3;

impl Named {
    /// The same with the default that `make` gives for its type, unless that differs between calls.
    #[must_use]
    pub fn with_default(self, make: &dyn Fn(&LogicalType) -> Option<Json>) -> Self {
        let first = make(&self.of);
        let varies =
            first.as_ref().is_some_and(has_time_of_day) || (1..CALLS).any(|_| make(&self.of) != first);
        Self { default: first.filter(|_| !varies), ..self }.marked(Mark::Varies, varies)
    }

    /// The same, for a field that serde can do without.
    #[must_use]
    pub fn omitted(self, holds: bool) -> Self {
        self.marked(Mark::Omitted, holds && is_in_tagged_enum())
    }
}

/// A clock that counts seconds or milliseconds gives the same result in quick calls.
#[expect(clippy::disallowed_methods, reason = "the application's function has read this clock")]
fn has_time_of_day(json: &Json) -> bool {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let is_now = |seconds: u64| seconds.abs_diff(now) <= CLOCK_SECONDS && now > u64::from(u32::MAX / 4);
    match json {
        Json::Number(number) => {
            number.as_f64().is_some_and(|number| is_now(number as u64) || is_now(number as u64 / 1_000))
        }
        Json::String(text) => chrono::DateTime::parse_from_rfc3339(text)
            .is_ok_and(|time| is_now(time.timestamp().unsigned_abs())),
        Json::Array(items) => items.iter().any(has_time_of_day),
        Json::Object(members) => members.values().any(has_time_of_day),
        Json::Null | Json::Bool(_) => false,
    }
}

/// A default in its JSON form; `None` if a table cannot hold it.
pub fn default_of<T: Serialize + ?Sized>(of: &LogicalType, value: &T) -> Option<Json> {
    if is_in_tagged_enum() {
        return serde_json::to_value(value).ok();
    }
    of.value_of(value).and_then(|value| of.to_json(&value)).ok()
}

/// The default of a field that is stored as JSON and has none of its own: `null` if it is an `Option`.
#[must_use]
pub fn null_if_read<T: DeserializeOwned>() -> Option<Json> {
    T::deserialize(Json::Null).ok().map(|_| Json::Null)
}
