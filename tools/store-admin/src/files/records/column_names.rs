//! Matches the names in a file with the fields of a table, and with the names of `--skip-column`.

use std::collections::BTreeMap;

use tabularaft::schema::__private::Named;
use tabularaft::schema::Layout;

use super::cell::shown;
use super::csv_cells::unmarked;

/// Case does not count, and a space or a hyphen may stand for an underscore.
fn is_same_name(one: &str, other: &str) -> bool {
    one.len() == other.len() && one.bytes().map(plain_letter).eq(other.bytes().map(plain_letter))
}

const fn plain_letter(letter: u8) -> u8 {
    if matches!(letter, b' ' | b'-') { b'_' } else { letter.to_ascii_lowercase() }
}

/// The field that a cell of the first row names. The closest spelling wins.
pub(super) fn field_of<'l>(layout: &'l Layout, cell: &str) -> Option<&'l Named> {
    let name = unmarked(cell.trim());
    layout.field(name).map(|(_, field)| field).or_else(|| {
        let similar = layout.fields().iter().filter(|field| is_same_name(&field.name, name));
        similar.min_by_key(|field| (!field.name.eq_ignore_ascii_case(name), field.name.contains('-')))
    })
}

/// The names of `--skip-column`, with what each name has matched so far.
#[derive(Default)]
pub(super) struct SkippedColumns {
    names: Vec<SkippedName>,
    has_seen_names: bool,
}

struct SkippedName {
    given: String,
    /// The field that the name means, which a file may call by an alias.
    field: Option<Named>,
    /// The names of the file that this name may mean, each with whether it was skipped.
    matches: BTreeMap<String, bool>,
}

impl SkippedColumns {
    pub(super) fn new(given: &[String], layout: &Layout) -> Self {
        let names = given.iter().map(|given| SkippedName {
            given: given.clone(),
            field: field_of(layout, given).cloned(),
            matches: BTreeMap::new(),
        });
        Self { names: names.collect(), has_seen_names: false }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// The skipped names of a header. If the header has the very name that the user gave, a field in another spelling
    /// stays: `--skip-column ID` keeps the first column of `id,ID`.
    pub(super) fn in_header(&mut self, names: &[&str], layout: &Layout) -> Vec<String> {
        self.among(names, |skipped, name| {
            let has_given_name = names.contains(&skipped.given.as_str());
            skipped.means(name).then(|| !has_given_name || field_of(layout, name).is_none())
        })
    }

    /// The skipped members of a JSON object. JSON has no other spelling of a field than an alias, so `--skip-column Status`
    /// keeps the field `status`. A member that is no field could not load, and may have any spelling.
    pub(super) fn in_object(&mut self, names: &[&str], layout: &Layout) -> Vec<String> {
        self.among(names, |skipped, name| match layout.field(name) {
            Some((_, field)) => (field.name == skipped.given).then(|| !names.contains(&field.name.as_str())),
            None => skipped.means(name).then_some(true),
        })
    }

    /// `skips_other_name` says whether a name other than the given name is skipped, or `None` if the names are unrelated.
    fn among(
        &mut self,
        names: &[&str],
        skips_other_name: impl Fn(&SkippedName, &str) -> Option<bool>,
    ) -> Vec<String> {
        self.has_seen_names = true;
        let mut found = Vec::new();
        for skipped in &mut self.names {
            for name in names {
                let verdict =
                    if *name == skipped.given { Some(true) } else { skips_other_name(skipped, name) };
                let Some(is_skipped) = verdict else { continue };

                *skipped.matches.entry((*name).to_owned()).or_default() |= is_skipped;
                found.extend(is_skipped.then(|| (*name).to_owned()));
            }
        }
        found
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.names.iter().filter(|skipped| self.has_seen_names && skipped.matches.len() != 1).map(|skipped| {
            let given = shown(&skipped.given);
            let left_out: Vec<_> = skipped
                .matches
                .iter()
                .filter(|(_, is_skipped)| **is_skipped)
                .map(|(name, _)| shown(name))
                .collect();
            if left_out.is_empty() {
                return format!("--skip-column {given} matches no column of the file; check the spelling");
            }
            format!("--skip-column {given} matches several columns, and has left out {}", left_out.join(", "))
        })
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
