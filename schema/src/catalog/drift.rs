//! In words: what a program declares and its table does not do.

use std::cmp::Ordering;

use super::schema::Schema;
use super::table::Table;
use crate::index::definition::IndexDef;
use crate::layout::history::Declared;
use crate::layout::table_layout::Layout;
use crate::logical::logical_type::Named;
use crate::record::declaration::Declaration;
use crate::table::definition::TableDef;
use crate::table::setting::Setting;

#[doc(hidden)]
impl Schema {
    /// One warning, with the command to run, for each part of a declaration that has not taken effect.
    #[must_use]
    pub fn drift(&self, table: &Table, own: &Declaration) -> Vec<String> {
        let layout = self.layout(table);
        let def = &table.def;
        let mut all = match own.layout.version.cmp(&layout.version) {
            Ordering::Greater => Vec::new(),
            Ordering::Less => superseded(def, &layout, own),
            Ordering::Equal => {
                let others = [indexes(def, &layout, own), fields(def, &layout, &own.layout)].concat();
                settings(def, &layout, own).into_iter().chain(others.into_iter().map(Gap::other)).collect()
            }
        };
        if own.layout.version <= layout.version && !all.iter().any(|gap| gap.is_of_copy) {
            all.extend(missing_disk(table, own).map(Gap::other));
        }

        let of_table = format!("table {}: record version {} declares", def.name, own.layout.version);
        let warnings = all.into_iter().map(|gap| format!("{of_table} {}", gap.what));
        warnings.chain(self.unknown_expiry(table, own)).collect()
    }

    /// A warning if records expire by a field that a newer version has added. What the program overwrites keeps its end.
    #[must_use]
    pub fn unknown_expiry(&self, table: &Table, own: &Declaration) -> Option<String> {
        let layout = self.layout(table);
        let version = own.layout.version;
        let is_former = (layout.oldest..layout.version).contains(&version);
        let field = own.layout.new_expiry_in(&layout).filter(|_| is_former)?;
        Some(format!(
            "table {0}: record version {version} declares no end in the field {field}, and records expire by that field, \
             also after this version has overwritten them; if version {1} is abandoned, run `store-admin table contract \
             {0} --to-version {version}`",
            table.def.name, layout.version
        ))
    }

    /// Whether an index of a table gives way to one of the same name that a program of this version declares.
    #[must_use]
    pub fn is_outdated(&self, table: &Table, wanted: &IndexDef, version: u32) -> bool {
        let layout = self.layout(table);
        let is_remembered = layout.history.declared.iter().any(|declared| {
            declared.version == version
                && declared
                    .indexes
                    .iter()
                    .any(|index| wanted.stands_for(index) && wanted.strictness() == index.strictness())
        });
        version != layout.version || (is_remembered && layout.history.declared.len() > 1)
    }
}

/// A part of a declaration that has not taken effect.
struct Gap {
    what: String,
    /// Whether the table has another copy mode than the declaration.
    is_of_copy: bool,
}

impl Gap {
    fn of_setting(wanted: Setting, what: String) -> Self {
        Self { what, is_of_copy: matches!(wanted, Setting::Copy(_)) }
    }

    fn other(what: String) -> Self {
        Self { what, is_of_copy: false }
    }
}

/// A table that the program believes to be on disk loses its records at a restart, also if an operator has chosen that.
fn missing_disk(table: &Table, own: &Declaration) -> Option<String> {
    let mut modes = table.copies.values().flatten().chain([&table.def.copy]);
    if !own.def.copy.is_on_disk() || modes.any(|mode| mode.is_on_disk()) {
        return None;
    }
    Some(format!(
        "copy {0}, and no node has the table on disk, so a restart of all nodes empties it; run `store-admin table set {1} \
         --copy {0}`, or change the declaration",
        own.def.copy, table.def.name
    ))
}

fn at_contraction(def: &TableDef) -> String {
    format!("that takes effect with `store-admin table contract {}`", def.name)
}

/// What a newer version has changed. Going back tightens nothing, so each part needs a command of its own.
fn superseded(def: &TableDef, layout: &Layout, own: &Declaration) -> Vec<Gap> {
    let follows = format!("and the table follows version {}; if that is abandoned, run", layout.version);
    let newest = layout.history.declared.last().map(Declared::settings).unwrap_or_default();
    let pairs = Setting::of(&own.def).into_iter().zip(Setting::of(def));
    let changed = pairs.filter(|(wanted, now)| wanted != now && newest.contains(now));
    let option = layout.history.stored_indexes;
    let stores_indexes = own.layout.stores_indexes();
    let is_changed = stores_indexes != option.is_on && option.is_on == option.is_declared;
    let changed = changed.map(|(wanted, _)| wanted);
    let settings =
        changed.chain(is_changed.then_some(Setting::stored_indexes(stores_indexes))).map(|wanted| {
            let setting = format!("{} {}", wanted.name(), wanted.value());
            Gap::of_setting(
                wanted,
                format!("{setting}, {follows} `store-admin table set {} --{setting}`", def.name),
            )
        });

    let expires = layout.new_expiry_in(&own.layout).map(|field| {
        format!(
            "that records expire by the field {field}, {follows} `store-admin table contract {0} --to-version {1}`, and \
             then `store-admin table contract {0}`",
            def.name, own.layout.version
        )
    });
    settings.chain(expires.map(Gap::other)).collect()
}

fn settings(def: &TableDef, layout: &Layout, own: &Declaration) -> Vec<Gap> {
    let history = &layout.history;
    let warning = |(wanted, now): (Setting, Setting)| {
        let name = wanted.name();
        let way_out = match history.waiting.contains(name) {
            true => at_contraction(def),
            false if history.unexplained.contains(name) || history.declared.is_empty() => {
                by_command(def, wanted)
            }
            // An operator has set it. A changed declaration is refused.
            false => return None,
        };
        Some(Gap::of_setting(wanted, differing(wanted, now, &way_out)))
    };
    let pairs = Setting::of(&own.def).into_iter().zip(Setting::of(def));
    pairs.filter(|(wanted, now)| wanted != now).filter_map(warning).collect()
}

fn by_command(def: &TableDef, wanted: Setting) -> String {
    format!(
        "run `store-admin table set {} --{} {}`, or change the declaration",
        def.name,
        wanted.name(),
        wanted.value()
    )
}

fn differing(wanted: Setting, now: Setting, way_out: &str) -> String {
    format!("{} {}, and the table has {}; {way_out}", wanted.name(), wanted.value(), now.value())
}

fn indexes(def: &TableDef, layout: &Layout, own: &Declaration) -> Vec<String> {
    let wanted: Vec<IndexDef> =
        own.def.indexes.iter().filter_map(|index| index.renamed(&own.layout, layout)).collect();
    let text = |index: &IndexDef| {
        let option = if index.nulls_distinct { " with nulls_distinct" } else { "" };
        format!(
            "{} index {} over {}{option}",
            if index.unique { "a unique" } else { "an" },
            index.name,
            index.on
        )
    };
    let history = &layout.history;
    let mut warnings = Vec::new();
    for index in &wanted {
        let is_there = def
            .indexes
            .iter()
            .any(|present| present.stands_for(index) && present.strictness() == index.strictness());
        let Some(present) = def.index(&index.name).filter(|_| !is_there) else { continue };
        let is_former = history.declared.iter().any(|declared| declared.indexes.contains(present));
        let way_out = match present.stands_for(index) && is_former {
            true => at_contraction(def),
            false => format!(
                "run `store-admin index drop {} {}`, and start the program again",
                def.name, index.name
            ),
        };
        warnings.push(format!("{}, and the table has {}; {way_out}", text(index), text(present)));
    }
    let remembered = history.declared.last().into_iter().flat_map(|declared| &declared.indexes);
    for index in
        remembered.filter(|index| def.indexes.contains(index) && own.def.index(&index.name).is_none())
    {
        warnings.push(format!(
            "the index {0} no longer; run `store-admin index drop {1} {0}`",
            index.name, def.name
        ));
    }
    warnings
}

fn fields(def: &TableDef, layout: &Layout, program: &Layout) -> Vec<String> {
    let in_table = |field: &Named| Some(field.counterpart(program.fields(), layout.fields())?.1);
    let mut warnings = Vec::new();
    if program.expiry_field().and_then(in_table) != layout.expiry_field() {
        let wanted =
            program.expires().map_or_else(|| "no field".to_owned(), |field| format!("the field {field}"));
        warnings.push(format!("that records expire by {wanted}; {}", at_contraction(def)));
    }
    for field in program.fields().iter().filter(|field| field.default.is_some() && layout.is_declared) {
        if in_table(field).is_some_and(|same| same.of == field.of && same.default != field.default) {
            warnings.push(format!(
                "another default of the field {} than the table has; raise the version",
                field.name
            ));
        }
    }
    for (field, alias) in layout.ignored_aliases(program) {
        warnings.push(format!(
            "the alias {alias} for the field {field}, which the table has added beside {alias}, so {field} does not have the \
             values of {alias}; before any contraction, start the former program again, run `store-admin table contract {} \
             --to-version {}`, and then deploy this program",
            def.name, layout.oldest
        ));
    }
    warnings
}
