//! Human-readable numbers.

use std::time::Duration;

/// Bytes with a binary unit: `1.5 MiB`.
pub(crate) fn bytes(bytes: u64) -> String {
    bytesize::ByteSize(bytes).display().iec().to_string()
}

/// A count with thousands separators: `1,234,567`.
pub(crate) fn count(count: u64) -> String {
    let digits = count.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 record`, `1,200 records`.
pub(crate) fn records(number: u64) -> String {
    counted(number, "record")
}

/// `1 table`, `3 tables`.
pub(crate) fn tables(number: usize) -> String {
    counted(number as u64, "table")
}

fn counted(number: u64, what: &str) -> String {
    format!("{} {what}{}", count(number), if number == 1 { "" } else { "s" })
}

/// A duration in a suitable unit: `3 ms`, `2.4 s`, `3 min 7 s`.
pub fn duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0 => format!("{} ms", duration.as_millis()),
        1..60 => format!("{:.1} s", duration.as_secs_f64()),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_have_a_unit_that_suits_them() {
        let cases =
            [(0, "0 B"), (1023, "1023 B"), (1024, "1.0 KiB"), (1_572_864, "1.5 MiB"), (u64::MAX, "16.0 EiB")];
        for (given, wanted) in cases {
            assert_eq!(bytes(given), wanted);
        }
    }

    #[test]
    fn counts_have_their_thousands_apart() {
        for (given, wanted) in [(0, "0"), (999, "999"), (1000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(count(given), wanted);
        }
    }

    #[test]
    fn one_thing_is_not_several() {
        assert_eq!((records(1), records(1_200)), ("1 record".into(), "1,200 records".into()));
        assert_eq!((tables(0), tables(1)), ("0 tables".into(), "1 table".into()));
    }

    #[test]
    fn spans_of_time_have_a_unit_that_suits_them() {
        for (given, wanted) in
            [(3, "3 ms"), (2_400, "2.4 s"), (187_000, "3 min 7 s"), (7_260_000, "2 h 1 min")]
        {
            assert_eq!(duration(Duration::from_millis(given)), wanted);
        }
    }
}
