//! A printed number with its unit, and its short form for a table.

use std::fmt;

/// Units of one kind, from the smallest to the largest, each with its size.
type Scale = &'static [(&'static str, f64)];

const SCALES: [Scale; 5] = [
    &[("µs", 1e-6), ("ms", 1e-3), ("s", 1.0)],
    &[("KiB", 1.0), ("MiB", 1024.0), ("GiB", 1024.0 * 1024.0)],
    &[("ops/s", 1.0), ("k/s", 1e3)],
    &[("MB", 1.0)],
    &[("%", 1.0)],
];
const RATIO_UNITS: [&str; 2] = ["times", "×"];

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Quantity {
    /// `value` counts in the unit whose size is 1.
    Scaled {
        value: f64,
        scale: Scale,
    },
    Ratio(f64),
    Count(f64),
}

impl Quantity {
    /// The first number of `text`. Its unit follows with or without a space, and is otherwise `default_unit`.
    pub(super) fn first_in(text: &str, default_unit: &str) -> Option<Self> {
        let text = text.trim_start_matches(|it: char| !it.is_ascii_digit());
        let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
        let number = text.strip_suffix(rest)?.parse().ok()?;

        let unit = rest.trim_start().split([' ', ',', ';', '*']).next()?;
        let known = Self::with_unit(number, unit).or_else(|| Self::with_unit(number, default_unit));
        Some(known.unwrap_or(Self::Count(number)))
    }

    fn with_unit(number: f64, unit: &str) -> Option<Self> {
        if RATIO_UNITS.contains(&unit) {
            return Some(Self::Ratio(number));
        }

        SCALES.into_iter().find_map(|scale| {
            let (_, size) = scale.iter().find(|(name, _)| *name == unit)?;
            Some(Self::Scaled { value: number * size, scale })
        })
    }
}

impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Scaled { value, scale } => {
                let fitting = scale.iter().rfind(|(_, size)| value >= *size).or(scale.first());
                let (unit, size) = fitting.ok_or(fmt::Error)?;
                write!(f, "{} {unit}", rounded(value / size))
            }
            Self::Ratio(ratio) if ratio < 10.0 => write!(f, "{ratio:.2}×"),
            Self::Ratio(ratio) => write!(f, "{ratio:.0}×"),
            Self::Count(count) => f.write_str(&rounded(count)),
        }
    }
}

/// A number under 10 keeps one decimal, and a large number gets commas.
fn rounded(number: f64) -> String {
    if number < 10.0 {
        return format!("{number:.1}").trim_end_matches(".0").to_owned();
    }

    let mut digits = format!("{number:.0}");
    for at in (1..digits.len()).rev().skip(2).step_by(3) {
        digits.insert(at, ',');
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::Quantity;

    #[test]
    fn a_figure_gets_the_largest_unit_that_it_fills() {
        for (printed, shown) in [
            (" 0.3800 s", "380 ms"),
            (" 1100 µs", "1.1 ms"),
            (" 0.0000 s", "0 µs"),
            (" 2.21s, max 3s", "2.2 s"),
            (" 7885 MiB", "7.7 GiB"),
            (" 1887436 KiB", "1.8 GiB"),
            (" 8412 ops/s", "8.4 k/s"),
            (" 720 ops/s", "720 ops/s"),
            (" 25.10 %", "25 %"),
            (" **1.06×** (0.9× to 1.2×)", "1.06×"),
            (" 13.52 times", "14×"),
            (" 1623616 writes", "1,623,616"),
            (" 338 probes", "338"),
            (" | 2.00 | 2 |", "2"),
        ] {
            assert_eq!(Quantity::first_in(printed, "").unwrap().to_string(), shown);
        }
        assert_eq!(Quantity::first_in("failed", "ms"), None);
    }
}
