//! Numbers as spreadsheets save them, with a point or a comma as the decimal mark, and the other mark or a space
//! between thousands.

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DecimalMark {
    /// 1,250.5
    #[value(alias = ".")]
    Point,
    /// 1.250,5
    #[value(alias = ",")]
    Comma,
}

/// Reads the numbers of one file, which has one decimal mark.
#[derive(Clone)]
pub(super) struct Numbers {
    mark: Option<DecimalMark>,
    /// Whether the user has named the mark. Only then does the other one alone separate thousands.
    is_given: bool,
}

const OPTION: &str = "name the decimal mark with --decimal-mark point or --decimal-mark comma";

/// The ordinary, the no-break, the narrow no-break and the thin space.
const SPACES: [char; 4] = [' ', '\u{a0}', '\u{202f}', '\u{2009}'];

impl Numbers {
    pub(super) fn new(given: Option<DecimalMark>, is_point_usual: bool) -> Self {
        let usual = is_point_usual.then_some(DecimalMark::Point);
        Self { mark: given.or(usual), is_given: given.is_some() }
    }

    /// A number that has a decimal point, as this file writes that number.
    pub(super) fn with_own_mark(&self, number: &str) -> String {
        if self.mark == Some(DecimalMark::Comma) { number.replace('.', ",") } else { number.to_owned() }
    }

    /// The number with a point and without separators. Text that is no number in any notation stays as it is.
    pub(super) fn plain(&mut self, cell: &str, is_integer: bool) -> Result<String, String> {
        // The usual case.
        if self.mark == Some(DecimalMark::Point)
            && !is_integer
            && !cell.contains(',')
            && cell.matches('.').count() == 1
        {
            return Ok(cell.to_owned());
        }

        let with_point = read(cell, '.', ',');
        let with_comma = read(cell, ',', '.');
        if with_point == with_comma {
            return Ok(cell.to_owned());
        }
        // In a column of integers, 1.000 may mean a thousand whatever the other numbers show.
        let is_mark_known = self.is_given || (self.mark.is_some() && !is_integer);
        let mark = match (self.mark, &with_point, &with_comma) {
            (_, Some(one), Some(other)) if !is_mark_known => {
                return Err(format!("{cell} may mean {one} or {other}; {OPTION}"));
            }
            (Some(mark), ..) => mark,
            (None, Some(_), _) => DecimalMark::Point,
            (None, None, _) => DecimalMark::Comma,
        };
        self.mark = Some(mark);
        let has_both_marks = cell.contains('.') && cell.contains(',');
        let (number, name, between_thousands) = match mark {
            DecimalMark::Point => (with_point, "point", ','),
            DecimalMark::Comma => (with_comma, "comma", '.'),
        };
        match number {
            // A number with both marks has one meaning.
            Some(number) if self.is_given || !cell.contains(between_thousands) || has_both_marks => {
                Ok(number)
            }
            Some(number) => {
                Err(format!("{cell} may mean {number}; to confirm that, give --decimal-mark {name}"))
            }
            None => {
                Err(format!("{cell} is no number with a decimal {name}, and a file has one mark; {OPTION}"))
            }
        }
    }
}

/// The number without the spaces between its thousands. `None` if the text has no space, or a space in another place.
pub(super) fn without_spaces(text: &str) -> Option<String> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let is_spaced = whole.contains(SPACES) && is_grouped(whole, &SPACES) && !fraction.contains(SPACES);
    is_spaced.then(|| text.replace(SPACES, ""))
}

/// Whether the separators stand between thousands.
fn is_grouped(whole: &str, separators: &[char]) -> bool {
    let mut groups = whole.trim_start_matches(['+', '-']).split(separators);
    let is_digits = |group: &str| group.bytes().all(|byte| byte.is_ascii_digit());
    let begins_well =
        |first: &str| (1..=3).contains(&first.len()) && !first.starts_with('0') && is_digits(first);
    groups.next().is_some_and(begins_well) && groups.all(|group| group.len() == 3 && is_digits(group))
}

/// The number that the text is with this decimal mark and this separator of thousands.
fn read(text: &str, mark: char, separator: char) -> Option<String> {
    let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
    if fraction.contains(separator) || (whole.contains(separator) && !is_grouped(whole, &[separator])) {
        return None;
    }
    let plain = text.replace(separator, "").replace(mark, ".");
    plain.parse::<f64>().is_ok().then_some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(given: Option<DecimalMark>, cells: &str) -> Result<String, String> {
        let mut numbers = Numbers::new(given, false);
        cells
            .split(' ')
            .map(|cell| numbers.plain(cell, false))
            .collect::<Result<Vec<_>, _>>()
            .map(|all| all.join(" "))
    }

    #[test]
    fn a_number_in_doubt_is_refused_with_the_option_that_decides_it() {
        for cells in ["1,250", "-1.250", "12.5 1,250", "12,5 1.250", "1,5 2.5", "1,5 1,250.5", "1.250.000"] {
            assert!(all(None, cells).unwrap_err().contains("--decimal-mark"), "{cells}");
        }
        assert!(all(Some(DecimalMark::Point), "1,5").is_err());
    }

    #[test]
    fn the_option_or_an_earlier_number_shows_the_mark() {
        assert_eq!(all(None, "7 0,125 1,250 1,5e3 x").unwrap(), "7 0.125 1.250 1.5e3 x");
        assert_eq!(all(None, "1.250,5 2,5").unwrap(), "1250.5 2.5");
        assert_eq!(all(None, "1234.567 1.250").unwrap(), "1234.567 1.250");
        assert_eq!(all(Some(DecimalMark::Point), "1,250 -1,250,000.5").unwrap(), "1250 -1250000.5");
        assert_eq!(all(Some(DecimalMark::Comma), "1,250 1.250").unwrap(), "1.250 1250");
    }
}
