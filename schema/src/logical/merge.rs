//! Which changes of a type need no migration, and the type that holds the values of both versions.

use super::logical_type::{LogicalType, Named};

/// How a program's type relates to the table's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Merge {
    /// The program may be older than the table, so its types may be narrower.
    Beside,
    /// The program has a higher record version, so it must be able to read every stored record.
    Newer,
    /// No program has declared the table, so the table takes the ranges of this one.
    First,
}

impl Merge {
    /// The fields of the table, with those of the program added and widened. The error says what is in the way.
    pub(crate) fn fields(
        self,
        stored: &[Named],
        declared: &[Named],
        within: &str,
    ) -> Result<Vec<Named>, String> {
        let (mut merged, added) = self.named(stored, declared, within)?;
        if let Some(field) = added.iter().find(|field| !field.may_be_new()) {
            let Named { name, of, .. } = field;
            return Err(format!(
                "the field `{within}{name}` of type {of} is new, and is neither optional nor has #[serde(default)]"
            ));
        }
        // In the order of the newest program its records need no conversion, unless it has removed a field.
        if self == Self::Newer || !added.is_empty() {
            merged.extend(added);
            let place = |field: &Named| field.counterpart(&merged, declared).map_or(usize::MAX, |(at, _)| at);
            let mut placed: Vec<_> = merged.iter().map(|field| (place(field), field.clone())).collect();
            placed.sort_by_key(|(place, _)| *place);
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
            old.of = self.types(&old.of, &new.of, &format!("{within}{}", new.name))?;
            if old.name != new.name && !old.has_alias(&new.name) {
                old.aliases.push(std::mem::replace(&mut old.name, new.name.clone()));
            }
            let aliases: Vec<String> =
                new.aliases.iter().filter(|alias| !old.has_alias(alias)).cloned().collect();
            old.aliases.extend(aliases);
            // The first default stays, so that one which reads a clock does not change the table at every start.
            old.default = old.default.take().or_else(|| new.default.clone());
        }
        Ok((merged, added))
    }

    fn types(self, stored: &LogicalType, declared: &LogicalType, path: &str) -> Result<LogicalType, String> {
        use LogicalType::{Array, Enum, List, Map, Optional, Set, Struct, Tuple};
        let inner = |stored, declared| self.types(stored, declared, path).map(Box::new);
        Ok(match (stored, declared) {
            (stored, Optional(declared)) => Optional(inner(stored.required(), declared)?),
            (Optional(stored), declared) if self == Self::Beside => Optional(inner(stored, declared)?),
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
                if let Some(gone) = gone.filter(|_| self != Self::Beside) {
                    return Err(format!("the field `{path}` no longer has the variant {}", gone.name));
                }
                // New variants go to the end, so that keys and index entries stay as they are.
                let (merged, added) = self.named(stored, declared, &format!("{path}."))?;
                Enum(without_taken_aliases([merged, added].concat()))
            }
            _ if declared.covers(stored) => declared.clone(),
            _ if self == Self::First && declared.widest() == *stored => declared.clone(),
            _ if self == Self::Beside && stored.covers(declared) => stored.clone(),
            _ => return Err(format!("the field `{path}` was {stored} and is to be {declared}")),
        })
    }
}

fn without_taken_aliases(mut all: Vec<Named>) -> Vec<Named> {
    let names: Vec<String> = all.iter().map(|named| named.name.clone()).collect();
    all.iter_mut().for_each(|named| named.aliases.retain(|alias| !names.contains(alias)));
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
    let narrower = Merge::Newer.fields(from, to, "");
    match narrower {
        Ok(_) => Ok(()),
        Err(why) => Merge::First.fields(&Named::without_ranges(from), to, "").map(drop).map_err(|_| why),
    }
}
