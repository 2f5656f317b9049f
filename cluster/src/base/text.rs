//! Spans of time, lists and ranges in messages.

use std::time::Duration;

/// The span as a person says it: `3 ms`, `1.5 s`, `30 s`.
pub(crate) fn duration_text(duration: Duration) -> String {
    let tenths = (duration.as_millis() + 50) / 100;
    match duration.as_millis() {
        ms @ ..1_000 => format!("{ms} ms"),
        _ if tenths.is_multiple_of(10) => format!("{} s", tenths / 10),
        _ => format!("{}.{} s", tenths / 10, tenths % 10),
    }
}

/// The items one after the other.
pub(crate) fn joined(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// The message for a setting that is outside its range.
pub(crate) fn in_range<T: PartialOrd + std::fmt::Display>(
    name: &str,
    value: T,
    min: T,
    max: T,
) -> Result<(), String> {
    if value >= min && value <= max {
        Ok(())
    } else {
        Err(format!("{name} is {value}, it must be {min} to {max}"))
    }
}

/// Two hexadecimal digits for each byte.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_more_digits_than_a_person_needs() {
        for (nanos, text) in [
            (0, "0 ms"),
            (539_789_179, "539 ms"),
            (999_999_999, "999 ms"),
            (1_049_000_000, "1 s"),
            (1_450_000_001, "1.5 s"),
            (30_000_000_000, "30 s"),
        ] {
            assert_eq!(duration_text(Duration::from_nanos(nanos)), text);
        }
    }
}
