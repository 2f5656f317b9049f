//! How the layout of a table relates to that of a program with another record version.

use super::table_layout::Layout;
use crate::logical::expansion::{lacked_fields, lists_without_key};
use crate::logical::logical_type::Named;
use crate::logical::merge::{Merge, Relation};
use crate::logical::renames;
use crate::record::declaration::Fit;
use crate::record::migration::Migration;
use crate::table::definition::TableDef;
use crate::table::difference::Difference;
use crate::table::property::Property;

impl Layout {
    /// The fields and variants that the program does not have, in words.
    pub(crate) fn lacked_by(&self, program: &Self) -> Vec<String> {
        let mut paths = Vec::new();
        lacked_fields(&program.root, &self.root, "", &mut paths);
        paths
    }

    /// The paths of the lists and sets in which the program may not be able to change an item.
    #[doc(hidden)]
    #[must_use]
    pub fn lists_without_key(&self, program: &Self) -> Vec<String> {
        let mut paths = Vec::new();
        lists_without_key(&program.root, &self.root, "", &mut paths);
        paths
    }

    /// Whether a table with this layout loses fields or variants if it gets the program's layout without a migration.
    #[doc(hidden)]
    #[must_use]
    pub fn loses_fields_to(&self, program: &Self) -> bool {
        !self.awaits_migration(program) && !self.lacked_by(program).is_empty()
    }

    /// The paths of the program's fields whose aliases have no effect, each with its alias.
    pub(crate) fn ignored_aliases(&self, program: &Self) -> Vec<(String, String)> {
        renames::ignored_aliases(&program.root, &self.root)
    }

    /// How a program's records relate to those of the table with this layout, or why it cannot hold them.
    #[doc(hidden)]
    pub fn fit(&self, program: &Self) -> Result<Fit, String> {
        Ok(match self.encodes_as(program) {
            true => Fit::Exact,
            false if self.expanded(program)?.encodes_as(self) && self.is_declared => Fit::Converted,
            false => Fit::Unexpanded,
        })
    }

    /// Whether a table with this layout holds every record of the program as it is.
    #[doc(hidden)]
    #[must_use]
    pub fn serves(&self, program: &Self) -> bool {
        let types =
            |layout: &Self| layout.fields().iter().map(|field| field.of.to_string()).collect::<Vec<_>>();
        self.expanded(program).is_ok_and(|both| both.encodes_as(self) && types(&both) == types(self))
    }

    /// Whether a migration is registered between the two versions. The fields may have changed their meaning then.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_migration(&self, program: &Self) -> bool {
        let mut tables = self.record.iter().chain(&program.record);
        tables.any(|table| !Migration::between(table, self.version, program.version).is_empty())
    }

    /// The layout that holds all that this one holds, and the records of the program too.
    pub(crate) fn expanded(&self, program: &Self) -> Result<Self, String> {
        let (ours, theirs) = (self.version, program.version);
        if theirs < self.oldest {
            return Err(format!(
                "the table takes programs of record version {} and later, and this one has version {theirs}; run the \
                 newer program, or go back to a backup: stop all programs, start `store-admin node run` on their data \
                 directories, and run `store-admin restore --replace` there",
                self.oldest
            ));
        }
        if self.awaits_migration(program) {
            return Err(format!(
                "a migration after record version {ours} is registered, and `transform` has not run it yet; call \
                 `Node::transform`"
            ));
        }
        let merge = Merge::of(match self.is_declared {
            false => Relation::First,
            true if theirs > ours => Relation::Newer,
            true if theirs < ours => Relation::Older,
            true => Relation::Beside,
        });
        let higher_version = if theirs > ours { "" } else { "a higher record version, " };
        let fields = merge.fields(self.fields(), program.fields(), "").map_err(|why| {
            format!(
                "{why}; such a change needs {higher_version}a migration (`register_migration!`) and `Node::transform`; if \
                 the records may be lost, drop the table with `store-admin table drop` while the former program runs"
            )
        })?;
        let record = program.record.clone().or_else(|| self.record.clone());
        let expanded = Self::from_parts(ours.max(theirs), self.oldest, record, fields, true);
        match theirs >= ours || expanded.encodes_as(self) {
            true => Ok(expanded),
            false => Err(format!(
                "the table has record version {ours}, which a program of version {theirs} cannot change"
            )),
        }
    }

    /// As [`fit`](Self::fit), for whole definitions: also the kind, the key and the owner of the records must agree.
    #[doc(hidden)]
    pub fn fit_table(&self, def: &TableDef, program: &Self, declared: &TableDef) -> Result<Fit, String> {
        let fixed = |def: &TableDef| (def.kind, def.options.owned, def.options.local_content, def.key.len());
        let is_same_key = |(ours, theirs): (&String, &String)| {
            let (Some((place, ours)), Some((_, theirs))) = (self.field(ours), program.field(theirs)) else {
                return false;
            };
            theirs.counterpart(program.fields(), self.fields()).is_some_and(|(at, _)| at == place)
                && (theirs.of.has_keys_of(&ours.of) || ours.of.has_keys_of(&theirs.of))
        };
        if fixed(def) != fixed(declared) || !def.key.iter().zip(&declared.key).all(is_same_key) {
            return Err(
                "the kind, the key, `owned` and `local_content` of a table never change; create a table of \
                        another name, and copy the records"
                    .to_owned(),
            );
        }
        self.fit(program)
    }

    /// In what a program's records differ from those of the table with this layout.
    #[doc(hidden)]
    #[must_use]
    pub fn differences(&self, def: &TableDef, program: &Self, declared: &TableDef) -> Vec<Difference> {
        let mut all =
            declared.record_differences(&TableDef { shape: self.shape(self.version), ..def.clone() });
        for Difference { field, ours, theirs } in &mut all {
            let Some(Property::Field(name)) = Property::named(field) else { continue };
            with_logical_type(ours, program.field(name));
            with_logical_type(theirs, self.field(name));
        }
        for ours in program.fields() {
            let field = Property::Field(&ours.name).to_string();
            let theirs = self.fields().iter().find(|theirs| theirs.name == ours.name);
            let theirs =
                theirs.filter(|theirs| theirs.of.widest().to_string() != ours.of.widest().to_string());
            if let Some(theirs) = theirs.filter(|_| all.iter().all(|known| known.field != field)) {
                all.push(Difference { field, ours: ours.of.to_string(), theirs: theirs.of.to_string() });
            }
        }
        all
    }
}

/// Replaces a stored type in the text of a difference, such as `u64 (field 3)`, by the type that the program has written.
fn with_logical_type(text: &mut String, field: Option<(usize, &Named)>) {
    if let Some((place, field)) = field {
        *text = format!("{} (field {})", field.of, place + 1);
    }
}
