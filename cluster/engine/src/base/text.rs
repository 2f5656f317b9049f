//! Spans of time, sizes, lists and ranges in messages.

use std::time::Duration;

/// The span as a person says it: `3 ms`, `1.5 s`, `30 s`.
pub fn duration_text(duration: Duration) -> String {
    let tenths = (duration.as_millis() + 50) / 100;
    match duration.as_millis() {
        ms @ ..1_000 => format!("{ms} ms"),
        _ if tenths.is_multiple_of(10) => format!("{} s", tenths / 10),
        _ => format!("{}.{} s", tenths / 10, tenths % 10),
    }
}

/// A size in the largest binary unit that it reaches: `45 B`, `1.5 MiB`.
pub fn size_text(bytes: u64) -> String {
    let units = [(1_u64 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
    match units.into_iter().find(|(unit_bytes, _)| bytes >= *unit_bytes) {
        Some((unit_bytes, unit)) => format!("{:.1} {unit}", bytes as f64 / unit_bytes as f64),
        None => format!("{bytes} B"),
    }
}

/// The items one after the other.
pub fn joined(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    // Each caller would compile its own `collect`.
    let mut texts = Vec::new();
    for item in items {
        texts.push(item.to_string());
    }
    texts.join(separator)
}

/// The message for a setting that is outside its range.
pub fn in_range<T: PartialOrd + std::fmt::Display>(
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
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_has_the_largest_unit_that_it_reaches() {
        let texts = [0, 1023, 1024, 443_744, 3 << 19, 5 << 30].map(size_text);
        assert_eq!(texts, ["0 B", "1023 B", "1.0 KiB", "433.3 KiB", "1.5 MiB", "5.0 GiB"]);
    }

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
