//! What a table remembers of its programs' declarations, to tell a changed declaration from an operator's setting.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::index::definition::IndexDef;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;
use crate::table::options::TableOptions;
use crate::table::setting::Setting;

/// In the layout of a program it holds that program's declaration alone.
// Persistent, as JSON, as is `Declared`: add fields, never change one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct History {
    /// Those since the last contraction, in ascending order of their versions.
    pub(crate) declared: Vec<Declared>,
    /// The settings whose change could lose something, and waits for the contraction.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) waiting: BTreeSet<String>,
    /// The settings that differed from the first remembered declaration, for a reason that the table does not know.
    /// Since feature level 4 also the record versions that were passed without a migration: see `unmigrated`. And the `notes`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unexplained: BTreeSet<String>,
    /// The versions from and to which the registered migrations lead that records take on their way to this layout.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) migrations: Vec<(u32, u32)>,
    /// Since feature level 4. The layout serialises it as entries of `unexplained`.
    #[serde(skip)]
    pub(crate) stored_indexes: StoredIndexes,
}

/// What one record version has declared beside its fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Declared {
    pub(crate) version: u32,
    copy: CopyMode,
    options: TableOptions,
    /// Over the fields as the table names them now.
    pub(crate) indexes: Vec<IndexDef>,
}

/// The option `stored_indexes`, and what tells a changed declaration of it from an operator's setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoredIndexes {
    pub(crate) is_on: bool,
    /// What the newest record version has declared.
    pub(crate) is_declared: bool,
}

impl StoredIndexes {
    pub(crate) const fn declared(is_on: bool) -> Self {
        Self { is_on, is_declared: is_on }
    }

    /// The state once another record version counts. An operator's setting stays unless the declaration changes.
    ///
    /// Persistent: every node computes this when it applies a change of a layout.
    pub(crate) const fn following(self, next: Self) -> Self {
        if next.is_declared == self.is_declared { self } else { Self::declared(next.is_declared) }
    }
}

impl History {
    /// That of the program with this definition.
    pub(crate) fn of(def: &TableDef, stores_indexes: bool) -> Self {
        let declared = Declared {
            version: def.shape.version,
            copy: def.copy,
            options: def.options.clone(),
            indexes: def.indexes.clone(),
        };
        let stored_indexes = StoredIndexes::declared(stores_indexes);
        Self { declared: vec![declared], stored_indexes, ..Self::default() }
    }

    /// The last declaration wants a setting, and the table stays as it is `now`. The status warns while the two differ.
    pub(crate) fn note_withheld(&mut self, wanted: Setting, now: Setting) {
        let Some(last) = self.declared.last_mut() else { return };
        match wanted {
            Setting::Copy(mode) => last.copy = mode,
            Setting::Option(option) => last.options = last.options.with(option),
        }
        self.unexplained.extend((wanted != now).then(|| wanted.name().to_owned()));
    }

    pub(crate) fn has_declared(&self, index: &IndexDef) -> bool {
        self.declared.iter().flat_map(|declared| &declared.indexes).any(|declared| index.stands_for(declared))
    }
}

impl Declared {
    pub(crate) fn settings(&self) -> Vec<Setting> {
        Setting::all(self.copy, &self.options)
    }
}
