//! What a table loses when one definition takes the place of another. Every destructive change is judged here.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::index::definition::{IndexDef, IndexOn};
use crate::layout::expiry::EXPIRY_INDEX;
use crate::layout::table_layout::Layout;
use crate::name::NodeName;
use crate::table::definition::TableDef;
use crate::table::options::TableOption;
use crate::table::setting::Setting;
use crate::table::table_kind::TableKind;

/// All that defines a table.
#[derive(Clone, Copy, Debug)]
pub struct Definition<'a> {
    /// Its settings and indexes.
    pub def: &'a TableDef,
    /// Its fields, and the field by which its records expire.
    pub layout: &'a Layout,
}

/// One consequence of a change.
// Sent to `store-admin` as JSON: add fields, never change one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// What is lost.
    pub kind: LossKind,
    /// What the change does, such as "drops the field fax".
    pub what: String,
    /// The command that takes it back, if there is one.
    pub undo: Option<String>,
}

/// What a change loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum LossKind {
    /// The values of a field or a variant.
    Field,
    /// Records, by a new or stricter rule.
    Expiry,
    /// Writes that the table has accepted so far.
    Limit,
    /// A copy on disk.
    Durability,
    /// An index that is not unique.
    Index,
    /// The guarantee that values differ.
    Uniqueness,
    /// The use of the table by a running program.
    Reader,
    /// Nothing: the table keeps every record and accepts every write that it did.
    Harmless,
    /// Something that only a later release knows.
    #[serde(other)]
    Other,
}

impl Loss {
    /// A consequence that no single command takes back.
    #[must_use]
    pub const fn new(kind: LossKind, what: String) -> Self {
        Self { kind, what, undo: None }
    }

    /// Whether anything is lost.
    #[must_use]
    pub fn is_harmful(&self) -> bool {
        self.kind != LossKind::Harmless
    }
}

/// The consequences of giving the `live` table the `next` definition. `running` has the record types of the running members.
#[must_use]
pub fn losses(live: Definition<'_>, next: Definition<'_>, running: &[(NodeName, Arc<Layout>)]) -> Vec<Loss> {
    let mut all = of_fields(live, next);
    all.extend(of_identity(live, next));
    all.extend(indexes(live).filter_map(|index| of_lost_index(index, live, next)));
    all.extend(indexes(next).filter_map(|index| of_new_index(index, live, next)));
    all.extend(losses_of_settings(live, next));
    all.extend(of_expiry(live.layout, next.layout));

    let broken = running.iter().filter(|(_, program)| !next.layout.serves(program));
    all.extend(broken.map(|(node, _)| Loss::new(LossKind::Reader, format!("breaks the program of {node}"))));
    // A member may have several record types.
    all.dedup();
    all
}

fn of_fields(live: Definition<'_>, next: Definition<'_>) -> Vec<Loss> {
    let mut all: Vec<String> =
        live.layout.lacked_by(next.layout).iter().map(|what| format!("drops {what}")).collect();
    if live.def.kind == TableKind::Bag && !all.is_empty() {
        all.push("merges the records that become equal".to_owned());
    }
    all.into_iter().map(|what| Loss::new(LossKind::Field, what)).collect()
}

/// Only a restore brings another kind or key.
fn of_identity(live: Definition<'_>, next: Definition<'_>) -> Vec<Loss> {
    let mut all = Vec::new();
    if live.def.kind != next.def.kind {
        all.push(format!("changes the kind from {} to {}", live.def.kind, next.def.kind));
    }
    let is_same = |(ours, theirs): (&String, &String)| {
        means(next.layout, ours, theirs) || means(live.layout, theirs, ours)
    };
    if live.def.key.len() != next.def.key.len() || !live.def.key.iter().zip(&next.def.key).all(is_same) {
        all.push(format!("changes the key from {} to {}", live.def.key.join(", "), next.def.key.join(", ")));
    }
    all.into_iter().map(|what| Loss::new(LossKind::Field, what)).collect()
}

/// Whether the layout knows the field by this name or former name.
fn means(layout: &Layout, name: &str, field: &str) -> bool {
    layout.field(name).is_some_and(|(_, found)| found.name == field)
}

fn indexes(of: Definition<'_>) -> impl Iterator<Item = &IndexDef> {
    of.def.indexes.iter().filter(|index| index.name != EXPIRY_INDEX)
}

/// The strictest form that `other` has of an index. Either side may have the index under its interim name.
fn counterpart<'o>(index: &IndexDef, own: Definition<'_>, other: Definition<'o>) -> Option<&'o IndexDef> {
    let same = IndexDef { unique: false, ..index.renamed(own.layout, other.layout)? };
    let forms = indexes(other).filter(|form| {
        let plain = IndexDef { unique: false, ..IndexDef::clone(form) };
        same.stands_for(&plain) || plain.stands_for(&same)
    });
    forms.max_by_key(|form| form.strictness())
}

fn of_new_index(index: &IndexDef, live: Definition<'_>, next: Definition<'_>) -> Option<Loss> {
    let IndexDef { name, on, unique, .. } = index;
    let (kind, what) = match (counterpart(index, next, live), *unique) {
        (None, false) => (LossKind::Harmless, format!("adds the index {name} over {on}")),
        (None, true) => (LossKind::Limit, format!("adds the unique index {name} over {on}")),
        (Some(before), true) if before.strictness() < index.strictness() => {
            (LossKind::Limit, format!("refuses duplicates in the index {name}"))
        }
        (Some(_), _) => return None,
    };
    Some(Loss { kind, what, undo: Some(format!("store-admin index drop {} {name}", live.def.name)) })
}

fn of_lost_index(index: &IndexDef, live: Definition<'_>, next: Definition<'_>) -> Option<Loss> {
    let IndexDef { name, on, unique, .. } = index;
    let table = &live.def.name;
    let add = format!("store-admin index add {table} {name} {}", flags_of(index));
    let (kind, what, undo) = match (counterpart(index, live, next), *unique) {
        (None, false) => (LossKind::Index, format!("drops the index {name} over {on}"), add),
        (None, true) => (LossKind::Uniqueness, format!("drops the unique index {name} over {on}"), add),
        (Some(kept), true) if kept.strictness() < index.strictness() => (
            LossKind::Uniqueness,
            format!("allows duplicates in the index {}", kept.name),
            format!("store-admin index drop {table} {} && {add}", kept.name),
        ),
        (Some(_), _) => return None,
    };
    Some(Loss { kind, what, undo: index.renamed(live.layout, next.layout).map(|_| undo) })
}

/// As `store-admin index add` takes them.
fn flags_of(index: &IndexDef) -> String {
    let on = match &index.on {
        IndexOn::Field(field) => format!("--on {field}"),
        IndexOn::Fields(paths) => format!("--on {}", paths.join(",")),
        IndexOn::Each(field) => format!("--each {field}"),
        IndexOn::Function(function) => format!("--function {function}"),
    };
    match (index.unique, index.nulls_distinct) {
        (true, true) => format!("{on} --unique --nulls-distinct"),
        (true, false) => format!("{on} --unique"),
        (false, _) => on,
    }
}

/// The part of the [`losses`] that `store-admin table set` undoes.
#[must_use]
pub fn losses_of_settings(live: Definition<'_>, next: Definition<'_>) -> Vec<Loss> {
    let pairs = settings(live).into_iter().zip(settings(next));
    pairs.filter(|(now, new)| now != new).map(|(now, new)| of_setting(live.def, now, new)).collect()
}

fn settings(of: Definition<'_>) -> Vec<Setting> {
    let mut all = Setting::of(of.def);
    all.push(Setting::stored_indexes(of.layout.stores_indexes()));
    all
}

/// A harmless change never has the words of a harmful one, since an operator accepts losses by their words.
fn of_setting(live: &TableDef, now: Setting, new: Setting) -> Loss {
    let (kind, verb) = match (new, new.loses_nothing_of(live)) {
        (
            Setting::Copy(_) | Setting::Option(TableOption::LoadOrder(_) | TableOption::StoredIndexes(_)),
            true,
        ) => (LossKind::Harmless, "sets"),
        (_, true) => (LossKind::Harmless, "relaxes"),
        (Setting::Copy(_), false) => (LossKind::Durability, "sets"),
        (Setting::Option(TableOption::TtlMs(_)), false) => (LossKind::Expiry, "sets"),
        (_, false) => (LossKind::Limit, "sets"),
    };
    Loss {
        kind,
        what: format!("{verb} {} to {}", new.name(), new.value()),
        undo: Some(format!("store-admin table set {} --{} {}", live.name, now.name(), now.value())),
    }
}

fn of_expiry(live: &Layout, next: &Layout) -> Option<Loss> {
    if let Some(field) = live.new_expiry_in(next) {
        let what = format!("deletes each record at the time in {field} (at once if that has passed)");
        return Some(Loss::new(LossKind::Expiry, what));
    }
    let field = live.expires().filter(|_| next.expires().is_none())?;
    Some(Loss::new(LossKind::Harmless, format!("no longer deletes records at the time in {field}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::field_type::FieldType;
    use crate::table::copy_mode::CopyMode;

    fn def(fields: &[&str]) -> TableDef {
        let builder = TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id");
        fields.iter().fold(builder, |builder, name| builder.field(*name, FieldType::U64)).build().unwrap()
    }

    fn between(live: &TableDef, next: &TableDef) -> Vec<Loss> {
        let layouts = [live, next].map(|def| Layout::of_shape(&def.shape));
        losses(
            Definition { def: live, layout: &layouts[0] },
            Definition { def: next, layout: &layouts[1] },
            &[],
        )
    }

    #[test]
    fn each_kind_of_loss_is_named_with_the_command_that_undoes_it() {
        let mut live = def(&["mail", "fax"]);
        live.indexes = vec![IndexDef::on_field("mail").unique(), IndexDef::on_field("fax")];
        let mut next = def(&["mail"]);
        next.copy = CopyMode::Ram;
        next.options.ttl_ms = Some(1_000);
        next.options.records_max = Some(5);

        let found = between(&live, &next);
        let found: Vec<_> = found.iter().map(|it| (it.kind, it.what.as_str(), it.undo.as_deref())).collect();
        let add_mail = "store-admin index add t mail --on mail --unique";
        let wanted = [
            (LossKind::Field, "drops the field fax", None),
            (LossKind::Uniqueness, "drops the unique index mail over mail", Some(add_mail)),
            (LossKind::Index, "drops the index fax over fax", None),
            (LossKind::Durability, "sets copy to ram", Some("store-admin table set t --copy disc")),
            (LossKind::Expiry, "sets ttl to 1s", Some("store-admin table set t --ttl none")),
            (LossKind::Limit, "sets records-max to 5", Some("store-admin table set t --records-max none")),
        ];
        assert_eq!(found, wanted);

        let back = between(&next, &live).into_iter().filter(Loss::is_harmful);
        assert_eq!(Vec::from_iter(back.map(|it| it.what)), ["adds the unique index mail over mail"]);
    }

    #[test]
    fn an_index_that_leaves_its_interim_name_is_not_lost_but_its_uniqueness_may_be() {
        let unique = IndexDef::on_field("mail").unique();
        let with = |indexes| TableDef { indexes, ..def(&["mail"]) };
        let expanded = with(vec![IndexDef::on_field("mail"), unique.interim(2)]);
        assert_eq!(between(&expanded, &with(vec![unique])), []);

        let found = between(&expanded, &with(vec![IndexDef::on_field("mail")]));
        assert_eq!(Vec::from_iter(found.iter().map(|it| &it.what)), ["allows duplicates in the index mail"]);
    }
}
