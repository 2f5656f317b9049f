//! Which changes of a type need no migration, and the type that holds the values of both versions.

use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use super::renames;
use crate::lean::sort::LeanSort;

/// How a program's type relates to the table's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// The program is older than the table, so its types may be narrower, and it describes no JSON.
    Older,
    /// The program has the table's record version. The table may be expanded, so the program's types may be narrower.
    Beside,
    /// The program has a higher record version, so it must be able to read every stored record.
    Newer,
    /// No program has declared the table, so the table takes the ranges of this one.
    First,
}

/// Merges the types of a table and of a program.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Merge {
    relation: Relation,
    /// The types are inside a tagged enum.
    is_in_json: bool,
}

impl Merge {
    pub(crate) const fn of(relation: Relation) -> Self {
        Self { relation, is_in_json: false }
    }

    const fn may_be_narrower(self) -> bool {
        matches!(self.relation, Relation::Older | Relation::Beside)
    }

    /// The fields of the table, with those of the program added and widened. The error says what is in the way.
    pub(crate) fn fields(
        self,
        stored: &[Named],
        declared: &[Named],
        within: &str,
    ) -> Result<Vec<Named>, String> {
        let (mut merged, added) = self.named(stored, declared, within)?;
        if let Some(Named { name, .. }) = added.iter().find(|field| field.is(Mark::Varies)) {
            return Err(format!(
                "the field `{within}{name}` is new, and its default differs between calls, so stored records cannot \
                 share it; make the field an Option without a default, or compute it for each record"
            ));
        }
        if let Some(field) = added.iter().find(|field| !field.may_be_new()) {
            let Named { name, of, .. } = field;
            let gone = renames::unmatched(stored, declared).min_by_key(|old| old.of != *of);
            let alias = gone.map_or_else(String::new, |Named { name, .. }| {
                format!(" (if it is `{within}{name}` under a new name, #[serde(alias = \"{name}\")] is all that it needs)")
            });
            return Err(format!(
                "the field `{within}{name}` of type {of} is new, and is neither optional nor has #[serde(default)]{alias}"
            ));
        }
        // In the order of the newest program its records need no conversion, unless it has removed a field.
        if self.relation == Relation::Newer || !added.is_empty() {
            merged.extend(added);
            let place = |field: &Named| field.counterpart(&merged, declared).map_or(usize::MAX, |(at, _)| at);
            let mut placed: Vec<_> = merged.iter().map(|field| (place(field), field.clone())).collect();
            placed.lean_sort_by_key(|(place, _)| *place);
            merged = placed.into_iter().map(|(_, field)| field).collect();
        }
        Ok(without_taken_aliases(merged))
    }

    /// The stored fields or variants, each merged with its declared counterpart, and the declared ones that are new.
    fn named(
        self,
        stored: &[Named],
        declared: &[Named],
        within: &str,
    ) -> Result<(Vec<Named>, Vec<Named>), String> {
        let (mut merged, mut added) = (stored.to_vec(), Vec::new());
        let mut is_taken = vec![false; stored.len()];
        for new in declared {
            let place = new.counterpart(declared, stored).map_or(usize::MAX, |(place, _)| place);
            let (Some(old), Some(is_taken)) = (merged.get_mut(place), is_taken.get_mut(place)) else {
                added.push(new.clone());
                continue;
            };
            if std::mem::replace(is_taken, true) {
                return Err(format!("two names mean `{within}{}`", old.name));
            }
            if self.relation == Relation::Newer && old.is(Mark::Removed) {
                return Err(format!(
                    "the field `{within}{}` was removed by an earlier version, and still has its former values; first \
                     contract the table, to that version to drop them or to the one before it to keep them",
                    new.name
                ));
            }
            old.of = self.types(&old.of, &new.of, &format!("{within}{}", new.name))?;
            if old.name != new.name && !old.has_alias(&new.name) {
                old.aliases.push(std::mem::replace(&mut old.name, new.name.clone()));
            }
            let aliases: Vec<String> =
                new.aliases.iter().filter(|alias| !old.has_alias(alias)).cloned().collect();
            old.aliases.extend(aliases);
            self.take_default(old, new);
            if self.relation != Relation::Older {
                old.marks.retain(|mark| !mark.is_of_program());
                old.marks.extend(new.marks.iter().filter(|mark| mark.is_of_program()));
            }
        }
        Ok((merged, added))
    }

    /// Records that are not rewritten yet get the default of the next layout, so only a new layout may change it.
    fn take_default(self, old: &mut Named, new: &Named) {
        let is_replaced = self.relation == Relation::Newer && (new.default.is_some() || new.is(Mark::Varies));
        if is_replaced || (old.default.is_none() && self.relation != Relation::Older) {
            old.default.clone_from(&new.default);
        }
    }

    /// As [`types`](Self::types), if one of the two is JSON; `None` if the rules for all types decide.
    fn json(
        self,
        stored: &LogicalType,
        declared: &LogicalType,
        path: &str,
    ) -> Option<Result<LogicalType, String>> {
        use LogicalType::{Json, Tagged};
        let are_json = stored.is_json() && declared.is_json();
        if !self.is_in_json && !are_json {
            return None;
        }
        Some(match (stored, declared) {
            _ if self.relation == Relation::Older => Ok(stored.clone()),
            (Tagged(old), Tagged(new)) if (&old.tag, &old.content) != (&new.tag, &new.content) => {
                Err(format!("the field `{path}` has another `tag` or `content`"))
            }
            (Tagged(old), Tagged(new)) => {
                let variants = Self { is_in_json: true, ..self }.types(&old.variants, &new.variants, path);
                variants.map(|variants| old.with_variants(variants))
            }
            (_, Json) if self.may_be_narrower() => Ok(stored.clone()),
            (Json, _) | (_, Json) => Ok(declared.clone()),
            _ => return None,
        })
    }

    pub(super) fn types(
        self,
        stored: &LogicalType,
        declared: &LogicalType,
        path: &str,
    ) -> Result<LogicalType, String> {
        use LogicalType::{Array, Enum, List, Map, Optional, Set, Struct, Tuple};
        if let Some(merged) = self.json(stored, declared, path) {
            return merged;
        }
        let inner = |stored, declared| self.types(stored, declared, path).map(Box::new);
        Ok(match (stored, declared) {
            (stored, Optional(declared)) => Optional(inner(stored.required(), declared)?),
            (Optional(stored), declared) if self.may_be_narrower() => Optional(inner(stored, declared)?),
            (List(stored), List(declared)) => List(inner(stored, declared)?),
            (Set(stored), Set(declared)) => Set(inner(stored, declared)?),
            (Array(stored, length), Array(declared, same)) if length == same => {
                Array(inner(stored, declared)?, *length)
            }
            (Map(key, item), Map(new_key, new_item)) => Map(inner(key, new_key)?, inner(item, new_item)?),
            (Tuple(stored), Tuple(declared)) if stored.len() == declared.len() => {
                let items = stored.iter().zip(declared).map(|(old, new)| self.types(old, new, path));
                Tuple(items.collect::<Result<_, _>>()?)
            }
            (Struct(stored), Struct(declared)) => {
                Struct(self.fields(stored, declared, &format!("{path}."))?)
            }
            (Enum(stored), Enum(declared)) => {
                let gone = stored.iter().find(|variant| variant.counterpart(stored, declared).is_none());
                if let Some(gone) = gone.filter(|_| !self.may_be_narrower()) {
                    return Err(format!("the field `{path}` no longer has the variant {}", gone.name));
                }
                // New variants go to the end, so that keys and index entries stay as they are.
                let (merged, added) = self.named(stored, declared, &format!("{path}."))?;
                Enum(without_taken_aliases([merged, added].concat()))
            }
            _ if declared.covers(stored) => declared.clone(),
            _ if self.relation == Relation::First && declared.widest() == *stored => declared.clone(),
            _ if self.may_be_narrower() && stored.covers(declared) => stored.clone(),
            _ => return Err(format!("the field `{path}` was {stored} and is to be {declared}")),
        })
    }
}

fn without_taken_aliases(mut all: Vec<Named>) -> Vec<Named> {
    let names: Vec<String> = all.iter().map(|named| named.name.clone()).collect();
    for named in &mut all {
        let is_taken = named.aliases.iter().any(|alias| *alias != named.name && names.contains(alias));
        named.marks.extend(is_taken.then_some(Mark::AliasTaken));
        named.aliases.retain(|alias| !names.contains(alias));
    }
    all
}

impl LogicalType {
    /// Whether this type, which has no inner types, holds every value of the other.
    fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Integer(ours), Self::Integer(theirs)) => ours.covers(*theirs),
            _ => self == other || *self == other.widest(),
        }
    }
}

/// Checks that a `transform` can convert records between these fields without a migration. Whether each value is
/// within the new ranges is found by trying every record.
pub(crate) fn check_conversion(from: &[Named], to: &[Named]) -> Result<(), String> {
    let narrower = Merge::of(Relation::Newer).fields(from, to, "");
    match narrower {
        Ok(_) => Ok(()),
        Err(why) => {
            Merge::of(Relation::First).fields(&Named::without_ranges(from), to, "").map(drop).map_err(|_| why)
        }
    }
}
