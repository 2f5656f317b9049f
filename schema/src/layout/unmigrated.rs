//! The record versions that a table has passed without a migration.
//!
//! An equal version does not prove that a program's migration has run: a build without the migration may have raised the
//! version first. The versions of an open expansion are known from the layout. A table also remembers those that lie before
//! its last contraction or transformation, unless that was logged without a plan. What it does not remember proves nothing.

use super::table_layout::Layout;
use crate::lean::sort::LeanSort;
use crate::record::migration::Migration;

/// Persistent: a span is remembered as `versions 1 to 2` in [`History::unexplained`](super::history::History::unexplained).
const PREFIX: &str = "versions ";
const SEPARATOR: &str = " to ";

/// From one record version to a higher one.
type Span = (u32, u32);

impl Layout {
    /// Why the program must not use the table with this layout: its records have not taken one of the program's migrations.
    #[doc(hidden)]
    #[must_use]
    pub fn skipped_migration(&self, program: &Self) -> Option<String> {
        let (from, to) = self.unmigrated().into_iter().find_map(|(first, last)| {
            let tables = self.record.iter().chain(&program.record);
            let passed = tables.flat_map(|table| Migration::between(table, first, last.min(program.version)));
            passed.map(Migration::versions).filter(|(from, _)| *from >= first).min()
        })?;
        let way_out = match from >= self.oldest {
            true => format!(
                "run the program of version {from}, go back with `store-admin table contract --to-version {from}`, and \
                 deploy this program again"
            ),
            false => format!("register the migration from version {} to a new version instead", self.version),
        };
        Some(format!(
            "a migration from record version {from} to {to} is registered, but a program without the migration has \
             taken the table to version {to}, so the records are not migrated; {way_out}; or remove the migration if \
             the records are right as they are"
        ))
    }

    /// The highest record version up to this one to which a registered migration leads; 0 if there is none.
    #[doc(hidden)]
    #[must_use]
    pub fn last_migration(&self) -> u32 {
        let all = self.record.iter().flat_map(|table| Migration::between(table, 0, self.version));
        all.map(|migration| migration.versions().1).max().unwrap_or(0)
    }

    /// This layout as the successor of `present`, whose records take these migrations on their way.
    pub(crate) fn reached_from(mut self, present: &Self, migrations: &[Span]) -> Self {
        let mut spans = present.unmigrated();
        let mut reached = present.version;
        for &(from, to) in migrations {
            spans.push((reached, from));
            reached = to;
        }
        spans.push((reached, self.version));
        // Going back abandons the versions after this one.
        let spans = merged(spans.into_iter().map(|(from, to)| (from, to.min(self.version))).collect());

        let entries = &mut self.history.unexplained;
        entries.retain(|entry| span_of(entry).is_none());
        entries.extend(spans.iter().map(|(from, to)| format!("{PREFIX}{from}{SEPARATOR}{to}")));
        self
    }

    fn unmigrated(&self) -> Vec<Span> {
        let remembered = self.history.unexplained.iter().filter_map(|entry| span_of(entry));
        merged(remembered.chain([(self.oldest, self.version)]).collect())
    }
}

fn span_of(entry: &str) -> Option<Span> {
    let (from, to) = entry.strip_prefix(PREFIX)?.split_once(SEPARATOR)?;
    from.parse().ok().zip(to.parse().ok())
}

/// In ascending order, without empty spans, and with one span for those that touch.
fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.retain(|(from, to)| from < to);
    spans.lean_sort();
    let mut merged: Vec<Span> = Vec::new();
    for (from, to) in spans {
        match merged.last_mut().filter(|(_, end)| *end >= from) {
            Some((_, end)) => *end = to.max(*end),
            None => merged.push((from, to)),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::register_migration!("passed", 2 => 4, Ok);

    fn layout(oldest: u32, version: u32) -> Layout {
        Layout::from_parts(version, oldest, Some("passed".to_owned()), Vec::new(), true)
    }

    fn is_skipped(table: &Layout, program_version: u32) -> bool {
        table.skipped_migration(&layout(program_version, program_version)).is_some()
    }

    #[test]
    fn an_open_expansion_has_skipped_the_migrations_within_its_versions_for_the_programs_after_them() {
        assert!(is_skipped(&layout(1, 4), 4) && is_skipped(&layout(2, 4), 5));
        assert!(!is_skipped(&layout(1, 4), 3), "that program reads the records as they are");
        assert!(!is_skipped(&layout(1, 3), 4), "the migration is still to come");
        assert!(!is_skipped(&layout(4, 5), 5), "nothing is known of the way to version 4");
    }

    #[test]
    fn spans_are_remembered_across_contractions_but_not_those_of_migrations_or_abandoned_versions() {
        let third = layout(3, 3).reached_from(&layout(2, 3), &[]);
        assert!(is_skipped(&layout(4, 4).reached_from(&third, &[]), 4));

        let migrated = layout(5, 5).reached_from(&layout(1, 1), &[(2, 4)]);
        assert_eq!(migrated.unmigrated(), [(1, 2), (4, 5)]);
        assert!(!is_skipped(&layout(6, 6).reached_from(&migrated, &[(5, 6)]), 6));

        assert_eq!(layout(2, 2).reached_from(&layout(1, 4), &[]).unmigrated(), [(1, 2)]);
    }
}
