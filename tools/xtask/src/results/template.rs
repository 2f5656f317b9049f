//! Fills the places of a template, such as `{time to form > median}`, with the figures that a command has printed.

use super::quantity::Quantity;

/// A number without a unit has `default_unit`.
pub(super) fn fill(template: &str, output: &str, default_unit: &str) -> Result<String, String> {
    let mut pieces = template.split('{');
    let mut filled = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (place, text) = piece.split_once('}').ok_or_else(|| format!("`{{{piece}` has no `}}`"))?;
        filled += &format!("{}{text}", figure(place, output, default_unit)?);
    }
    Ok(filled)
}

/// All lines that match must agree, so that a new line of the output cannot silently take the place of another line.
fn figure(place: &str, output: &str, default_unit: &str) -> Result<Quantity, String> {
    let mut found = output.lines().filter_map(|line| Quantity::first_in(after(place, line)?, default_unit));
    let first = found.next().ok_or_else(|| format!("the output has no figure for `{place}`"))?;
    if found.any(|other| other != first) {
        return Err(format!("the output has several figures for `{place}`"));
    }
    Ok(first)
}

/// The rest of a line that begins with the place's name, and has the place's further words in their order.
fn after<'a>(place: &str, line: &'a str) -> Option<&'a str> {
    let mut words = place.split(" > ");
    let rest = line.trim_start_matches(['|', ' ']).strip_prefix(words.next()?)?;
    if !rest.starts_with([' ', ',', ':']) {
        return None;
    }
    words.try_fold(rest, |rest, word| Some(rest.split_once(word)?.1))
}

#[cfg(test)]
mod tests {
    use super::fill;

    const OUTPUT: &str = "gap_longest 1640 ms\ngap 53.00 ms\n\
                          time to form, 20 runs: min 1.00ms, median 970.10ms, max 1.32s\n\
                          wait, 9 samples: median 4396.0, max 5897.2\n\
                          | insert, leader | 1.00 | 1 |\n| insert, follower | 2.00 | 2 |\n";

    #[test]
    fn each_place_gets_the_figure_of_its_line() {
        let template = "| {gap} ({gap_longest}) | {time to form > median} | {insert, follower} |\n";
        assert_eq!(fill(template, OUTPUT, "").unwrap(), "| 53 ms (1.6 s) | 970 ms | 2 |\n");
        assert_eq!(fill("{wait > max}", OUTPUT, "ms").unwrap(), "5.9 s");
    }

    #[test]
    fn a_missing_or_ambiguous_figure_is_an_error() {
        for (template, cause) in [
            ("{ga}", "no figure for `ga`"),
            ("{gap > max}", "no figure for `gap > max`"),
            ("{insert}", "several figures for `insert`"),
            ("{gap", "has no `}`"),
        ] {
            assert!(fill(template, OUTPUT, "").unwrap_err().contains(cause), "{template}");
        }
    }
}
