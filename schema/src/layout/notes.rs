//! What a table notes about its record versions beyond their declarations. A note only ever refuses or admits a later request.
//!
//! Persistent: each note is an entry of [`History::unexplained`], which every format since 3 keeps and otherwise ignores. So the
//! notes need no feature level.

use std::sync::Arc;

use super::history::History;
use super::table_layout::Layout;
use crate::logical::convert::Convert;
use crate::logical::expansion::is_narrower;
use crate::logical::logical_type::Named;
use crate::record::value::Value;
use crate::table::definition::TableDef;
use crate::table::setting::Setting;

/// `version 1 also declares copy disc`: a build of that version has declared what an operator had set.
const ALSO_DECLARES: &str = " also declares ";
/// `version 1 reads [FIELDS]`: until the contraction, programs of that version read narrower types than the table has.
const READS: &str = " reads ";

/// `version 2 drops fax`: the program says that no new field is the new name of this one.
const DROPS: &str = " drops ";

/// The record versions that cannot read every value of their table, with their fields.
pub(crate) type NarrowReaders = Arc<[(u32, Vec<Named>)]>;

/// The version and the content of a note of this kind.
fn parse<'e>(entry: &'e str, kind: &str) -> Option<(u32, &'e str)> {
    let rest = entry.strip_prefix("version ")?;
    let (version, rest) = rest.split_at(rest.find(' ')?);
    Some((version.parse().ok()?, rest.strip_prefix(kind)?))
}

fn version_of(entry: &str) -> Option<u32> {
    [ALSO_DECLARES, READS, DROPS].iter().find_map(|kind| parse(entry, kind)).map(|(version, _)| version)
}

fn also_declares(version: u32, setting: Setting) -> String {
    format!("version {version}{ALSO_DECLARES}{} {}", setting.name(), setting.value())
}

fn expiry_note(version: u32, field: Option<&str>) -> String {
    format!("version {version}{ALSO_DECLARES}expires {}", field.unwrap_or("never"))
}

impl History {
    /// The table's records are to expire otherwise than this version has declared, as after a restore.
    pub(crate) fn note_declared_expiry(&mut self, version: u32, field: Option<&str>) {
        if !self.declared.is_empty() {
            self.unexplained.insert(expiry_note(version, field));
        }
    }

    pub(crate) fn has_declared_expiry(&self, version: u32, field: Option<&str>) -> bool {
        self.unexplained.contains(&expiry_note(version, field))
    }
    pub(crate) fn note_also_declared(&mut self, version: u32, setting: Setting) {
        self.unexplained.insert(also_declares(version, setting));
    }

    pub(crate) fn is_also_declared(&self, version: u32, setting: Setting) -> bool {
        self.unexplained.contains(&also_declares(version, setting))
    }

    /// Notes the fields of the table's present version, if an expansion gives them wider types.
    pub(crate) fn note_reader(&mut self, present: &Layout, expanded: &Layout) {
        if is_narrower(&present.root, &expanded.root) {
            let fields = serde_json::json!(present.fields());
            self.unexplained.insert(format!("version {}{READS}{fields}", present.version));
        }
    }

    /// Takes the notes that a change brings, and drops those that it outdates. `only` is the one version that is left.
    pub(crate) fn follow_notes(&mut self, brought: &Self, only: Option<u32>) {
        self.unexplained
            .extend(brought.unexplained.iter().filter(|entry| version_of(entry).is_some()).cloned());
        if let Some(only) = only {
            self.unexplained.retain(|entry| {
                version_of(entry).is_none_or(|of| of == only && parse(entry, READS).is_none())
            });
        }
    }

    /// Release 0.1.6 keeps the notes through a contraction, so only those of the table's former versions count.
    pub(super) fn narrow_readers(&self, former: std::ops::Range<u32>) -> Option<NarrowReaders> {
        let noted = self
            .unexplained
            .iter()
            .filter_map(|entry| parse(entry, READS))
            .filter(|(version, _)| former.contains(version));
        let readers: Vec<_> = noted
            .filter_map(|(version, fields)| Some((version, serde_json::from_str(fields).ok()?)))
            .collect();
        (!readers.is_empty()).then(|| readers.into())
    }
}

impl Layout {
    pub(crate) fn with_drops(mut self, paths: &[&str]) -> Self {
        let version = self.version;
        self.history.unexplained.extend(paths.iter().map(|path| format!("version {version}{DROPS}{path}")));
        self
    }

    /// Whether the program of this layout drops the field on purpose.
    pub(crate) fn drops(&self, path: &str) -> bool {
        self.history.unexplained.iter().any(|entry| parse(entry, DROPS) == Some((self.version, path)))
    }

    /// This layout of a program, with what the table is to remember of the program's definition.
    pub(crate) fn declaring(&self, def: &TableDef) -> Self {
        let drops = self.history.unexplained.iter().filter(|entry| parse(entry, DROPS).is_some());
        let history = History::of(def, self.stores_indexes());
        self.clone().with_history(History { unexplained: drops.cloned().collect(), ..history })
    }
}

#[doc(hidden)]
impl Layout {
    /// The layout of a backup, with which the programs still start that start with the other layout.
    #[must_use]
    pub fn also_declared_as(mut self, other: &Self) -> Self {
        let version = self.version;
        let settings_of = |layout: &Self| {
            let declared = layout.history.declared.iter().find(|declared| declared.version == version)?;
            let option = Setting::stored_indexes(layout.history.stored_indexes.is_declared);
            Some(Vec::from_iter(declared.settings().into_iter().chain([option])))
        };
        let Some((ours, theirs)) = settings_of(&self).zip(settings_of(other)) else { return self };

        for setting in theirs.into_iter().filter(|setting| !ours.contains(setting)) {
            self.history.note_also_declared(version, setting);
        }
        let is_of_version =
            |entry: &&String| parse(entry, ALSO_DECLARES).is_some_and(|(of, _)| of == version);
        self.history.unexplained.extend(other.history.unexplained.iter().filter(is_of_version).cloned());
        if other.version == version && other.expires() != self.expires() {
            self.history.note_declared_expiry(version, other.expires());
        }
        self
    }

    /// Whether a former version that may still use the table cannot read every value.
    #[must_use]
    #[inline]
    pub const fn has_narrow_readers(&self) -> bool {
        self.narrow_readers.is_some()
    }

    /// Each former version that cannot read the record, with each of its fields that is in the way.
    #[must_use]
    pub fn unreadable_fields(&self, record: &[u8]) -> Vec<(u32, &str)> {
        let values: Vec<Value> = self.values(record).unwrap_or_default();
        let readers = self.narrow_readers.iter().flat_map(|readers| readers.iter());
        let fields =
            readers.flat_map(|(version, fields)| fields.iter().map(move |field| (*version, field, fields)));
        let unreadable = fields.filter(|(_, field, siblings)| {
            let stored = field
                .counterpart(siblings, self.fields())
                .and_then(|(at, ours)| Some((values.get(at)?, ours)));
            stored.is_some_and(|(value, ours)| {
                ours.of != field.of && Convert::Check.value(value, &ours.of, &field.of).is_err()
            })
        });
        unreadable.map(|(version, field, _)| (version, field.name.as_str())).collect()
    }
}
