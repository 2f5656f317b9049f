//! The public API of a release as a text file, so that today's tree can be compared without building the release.

use std::collections::BTreeMap;
use std::fmt;

/// Persistent: each line has a kind, a key and a value, with tabs between them.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ApiList {
    /// The version of rustdoc's JSON. Another version may spell the same signature differently.
    pub(super) rustdoc_format: String,
    /// For each public path, the first path of the same item. Signatures name a type by that first path.
    pub(super) first_paths: BTreeMap<String, String>,
    pub(super) facts: BTreeMap<String, String>,
}

impl ApiList {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut list = Self::default();
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let mut columns = line.trim_end().splitn(3, '\t');
            let kind = columns.next().unwrap_or_default();
            let key = columns.next().unwrap_or_default().to_owned();
            let value = columns.next().map(str::to_owned);
            match kind {
                "" => {}
                "rustdoc" => list.rustdoc_format = key,
                "path" => drop(list.first_paths.insert(key.clone(), value.unwrap_or(key))),
                "fact" => drop(list.facts.insert(key, value.unwrap_or_default())),
                _ => return Err(format!("line {number} is no path and no fact; restore the file from git")),
            }
        }

        if list.facts.is_empty() {
            Err("the list has no facts; restore the file from git".to_owned())
        } else {
            Ok(list)
        }
    }
}

impl fmt::Display for ApiList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "rustdoc\t{}", self.rustdoc_format)?;
        for (path, first) in &self.first_paths {
            if path == first { writeln!(f, "path\t{path}")? } else { writeln!(f, "path\t{path}\t{first}")? }
        }
        self.facts
            .iter()
            .try_for_each(|(what, fact)| writeln!(f, "{}", format!("fact\t{what}\t{fact}").trim_end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_reads_the_same_after_a_checkout_on_windows_and_an_empty_list_is_refused() {
        let text =
            "rustdoc\t57\npath\ta::B\npath\ta::c::B\ta::B\nfact\ta::B\tstruct\nfact\timpl Send for a::B\n";
        let saved = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
        assert_eq!(ApiList::parse(&saved).unwrap().to_string(), text);
        assert!(ApiList::parse("").unwrap_err().contains("no facts"));
        assert!(ApiList::parse("fact a::B").unwrap_err().starts_with("line 1"));
    }
}
