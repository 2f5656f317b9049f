//! Matches the names in a file with the fields of a table, and with the names of `--skip-column`.

use tabularaft::schema::__private::Named;
use tabularaft::schema::Layout;

use super::cell::shown;
use super::csv_cells::unmarked;
use crate::files::refusals::{Fault, Refusals};

const SHOWN_NAMES_MAX: usize = 40;

/// Case does not count, and a space or a hyphen may stand for an underscore.
fn is_same_name(one: &str, other: &str) -> bool {
    one.len() == other.len() && one.bytes().map(plain_letter).eq(other.bytes().map(plain_letter))
}

const fn plain_letter(letter: u8) -> u8 {
    if matches!(letter, b' ' | b'-') { b'_' } else { letter.to_ascii_lowercase() }
}

/// The field that a cell of the header names, with its place. The closest spelling wins.
pub(super) fn field_of<'l>(layout: &'l Layout, cell: &str) -> Option<(usize, &'l Named)> {
    let name = unmarked(cell.trim());
    layout.field(name).or_else(|| {
        let similar = layout.fields().iter().enumerate().filter(|(_, field)| is_same_name(&field.name, name));
        similar.min_by_key(|(_, field)| (!field.name.eq_ignore_ascii_case(name), field.name.contains('-')))
    })
}

/// The names of `--skip-column`, with whether each name has matched.
#[derive(Default)]
pub(super) struct SkippedColumns {
    names: Vec<SkippedName>,
    /// The line and the names of the header, or of the first object.
    first_names: Option<(u64, String)>,
}

struct SkippedName {
    given: String,
    /// The field that the name means, which a file may call by an alias.
    field: Option<Named>,
    has_matched: bool,
}

impl SkippedColumns {
    pub(super) fn new(given: &[String], layout: &Layout) -> Self {
        let names = given.iter().map(|given| SkippedName {
            given: given.clone(),
            field: field_of(layout, given).map(|(_, field)| field.clone()),
            has_matched: false,
        });
        Self { names: names.collect(), first_names: None }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// The skipped names of a header. If the header has the very name that the user gave, a field in another spelling
    /// stays: `--skip-column ID` keeps the first column of `id,ID`.
    pub(super) fn in_header(&mut self, names: &[&str], line: u64, layout: &Layout) -> Vec<String> {
        self.among(names, line, |skipped, name| {
            let has_given_name = names.contains(&skipped.given.as_str());
            skipped.means(name) && (!has_given_name || field_of(layout, name).is_none())
        })
    }

    /// The skipped members of a JSON object. JSON has no other spelling of a field than an alias, so `--skip-column Status`
    /// keeps the field `status`. A member that is no field could not load, and may have any spelling.
    pub(super) fn in_object(&mut self, names: &[&str], line: u64, layout: &Layout) -> Vec<String> {
        self.among(names, line, |skipped, name| match layout.field(name) {
            Some((_, field)) => field.name == skipped.given && !names.contains(&field.name.as_str()),
            None => skipped.means(name),
        })
    }

    /// `skips_other_name` says whether a name other than the given name is skipped.
    fn among(
        &mut self,
        names: &[&str],
        line: u64,
        skips_other_name: impl Fn(&SkippedName, &str) -> bool,
    ) -> Vec<String> {
        self.first_names.get_or_insert_with(|| {
            (line, names.iter().take(SHOWN_NAMES_MAX).map(|name| shown(name)).collect::<Vec<_>>().join(", "))
        });

        let mut found = Vec::new();
        for skipped in &mut self.names {
            for name in names {
                if *name == skipped.given || skips_other_name(skipped, name) {
                    skipped.has_matched = true;
                    found.push((*name).to_owned());
                }
            }
        }
        found
    }

    /// After the last row. The column that a mistyped name means would be stored.
    pub(super) fn refuse_unused(&self, refusals: &mut Refusals) {
        let Some((line, names)) = &self.first_names else { return };
        for (place, skipped) in self.names.iter().enumerate().filter(|(_, skipped)| !skipped.has_matched) {
            refusals.add(Fault::UnusedSkip(place), *line, || {
                let given = shown(&skipped.given);
                format!("--skip-column {given} matches no column of the file, which has {names}; correct the name, or leave the flag out")
            });
        }
    }
}

impl SkippedName {
    fn means(&self, name: &str) -> bool {
        let name = unmarked(name.trim());
        is_same_name(self.given.trim(), name)
            || self
                .field
                .as_ref()
                .is_some_and(|field| is_same_name(&field.name, name) || field.has_alias(name))
    }
}
