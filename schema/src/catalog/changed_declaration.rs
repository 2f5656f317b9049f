//! Refuses a changed declaration that would have no effect, or another effect than it names.

use crate::index::definition::IndexDef;
use crate::layout::history::{Declared, History};
use crate::layout::table_layout::Layout;
use crate::logical::expansion::is_narrower;
use crate::table::definition::TableDef;
use crate::table::options::TableOption;
use crate::table::setting::Setting;

/// A program that declares a table which remembers its declarations.
pub(super) struct Redeclaration<'a> {
    def: &'a TableDef,
    present: &'a Layout,
    program: &'a Layout,
    /// What the table's newest version has declared, and what the program declares.
    remembered: &'a Declared,
    own: &'a Declared,
}

impl<'a> Redeclaration<'a> {
    /// The program's history for its expansion of a table.
    pub(super) fn check(
        def: &'a TableDef,
        present: &'a Layout,
        program: &'a Layout,
        expanded: &Layout,
    ) -> Result<History, String> {
        let mut history = program.history.clone();
        let remembered = present.history.declared.last().filter(|last| last.version == present.version);
        let Some((remembered, own)) = remembered.zip(program.history.declared.last()) else {
            return Ok(history);
        };

        let all = Self { def, present, program, remembered, own };
        if program.version > present.version {
            return all.check_newer().map(|()| history);
        }
        match all.changed_setting(&mut history).or_else(|| all.changed_struct(expanded)) {
            // A backup may be older than the change, and the table that the restore replaces has accepted the program.
            Some(what) if !def.name.is_being_restored() => Err(format!(
                "{what}; a changed declaration needs a higher record version: write `#[record(version = {})]`",
                program.version.saturating_add(1)
            )),
            _ => Ok(history),
        }
    }

    /// Each setting as the program declares it, as it was declared, and as the table has it.
    fn settings(&self) -> Vec<[Setting; 3]> {
        let with_option = |settings: Vec<Setting>, stores_indexes| {
            settings.into_iter().chain([Setting::stored_indexes(stores_indexes)])
        };
        let option = self.present.history.stored_indexes;
        let wanted = with_option(self.own.settings(), self.program.stores_indexes());
        let before = with_option(self.remembered.settings(), option.is_declared);
        let now = with_option(Setting::of(self.def), option.is_on);
        wanted.zip(before).zip(now).map(|((wanted, before), now)| [wanted, before, now]).collect()
    }

    /// A program may follow an operator's change without a higher version. `history` notes that, so the program still starts
    /// after the next change.
    fn changed_setting(&self, history: &mut History) -> Option<String> {
        let version = self.program.version;
        for [wanted, before, now] in self.settings() {
            if wanted == before || self.present.history.is_also_declared(version, wanted) {
                continue;
            }
            if wanted != now {
                return Some(differing(wanted, now));
            }
            history.note_also_declared(version, wanted);
        }
        None
    }

    fn changed_struct(&self, expanded: &Layout) -> Option<String> {
        let (present, expires) = (self.present, self.program.expires());
        // In an expanded table, the contraction applies the program's rule.
        let is_contracted = present.oldest == present.version;
        if is_contracted
            && self.program.field_for_expiry_of(expanded) != expires
            && !present.history.has_declared_expiry(present.version, expires)
        {
            return Some("the program and the table differ in `#[expires]`".to_owned());
        }
        if is_narrower(&present.root, &expanded.root) {
            return Some(
                "the program has values, such as a new variant, that earlier builds could not read"
                    .to_owned(),
            );
        }

        let changed = self.own.indexes.iter().find(|index| {
            let differs = |others: &[IndexDef]| {
                others.iter().any(|other| {
                    other.name == index.name && other.unique && other.nulls_distinct != index.nulls_distinct
                })
            };
            index.unique && differs(&self.remembered.indexes) && differs(&self.def.indexes)
        });
        changed.map(|index| format!("the option `nulls_distinct` of the index {} has changed", index.name))
    }

    fn check_newer(&self) -> Result<(), String> {
        for [wanted, before, now] in self.settings().into_iter().filter(|[wanted, _, now]| wanted != now) {
            // Applying a declaration compares it only with the first one of the former version.
            if wanted == before && self.present.history.is_also_declared(self.present.version, now) {
                return Err(format!(
                    "{}, as a build of the former version has declared; run `store-admin table set {} --{} {}` first",
                    differing(wanted, now),
                    self.def.name,
                    wanted.name(),
                    wanted.value()
                ));
            }

            let is_ttl = matches!(wanted, Setting::Option(TableOption::TtlMs(_)));
            if is_ttl
                && wanted != before
                && wanted.loses_nothing_of(self.def)
                && self.present.new_expiry_in(self.program).is_some()
            {
                return Err(format!(
                    "the new `#[expires]` does not end the records of the former version yet, so they would outlive their `ttl`; \
                     keep `ttl = \"{}\"` in this version, contract the table, and change the `ttl` in the next version",
                    now.value()
                ));
            }
        }
        Ok(())
    }
}

fn differing(wanted: Setting, now: Setting) -> String {
    format!("the program declares {} {}, and the table has {}", wanted.name(), wanted.value(), now.value())
}
