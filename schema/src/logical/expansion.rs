//! What an expansion needs beyond a merged type, so that the programs of all its versions can run side by side.

use super::items::key_fields;
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;

/// The end of a record whose writer has removed the `#[expires]` field. With the zero value, going back would delete it.
const NO_END: &str = "9999-01-01T00:00:00Z";

/// Checks the names of an expansion, and gives its added and removed fields their marks and defaults.
#[derive(Clone, Copy)]
pub(crate) struct Expansion {
    /// The program has a higher record version than the table.
    pub(crate) is_newer: bool,
    /// Programs of several record versions can use the table already.
    pub(crate) is_open: bool,
    /// The types are inside a tagged enum.
    pub(crate) is_in_json: bool,
}

impl Expansion {
    /// `within` is the path of the type, with a dot after it. The error says what is in the way, and the way out.
    pub(crate) fn complete(
        self,
        merged: &mut LogicalType,
        stored: &LogicalType,
        declared: &LogicalType,
        within: &str,
    ) -> Result<(), String> {
        use LogicalType::{Enum, Optional, Struct, Tagged};
        let is_struct = matches!(merged, Struct(_));
        match (merged, stored.required(), declared.required()) {
            (Optional(merged), ..) => self.complete(merged, stored, declared, within),
            (Tagged(merged), Tagged(stored), Tagged(declared)) => {
                let inside = Self { is_in_json: true, ..self };
                inside.complete(&mut merged.variants, &stored.variants, &declared.variants, within)
            }
            (
                Struct(merged) | Enum(merged),
                Struct(stored) | Enum(stored),
                Struct(declared) | Enum(declared),
            ) => {
                declared.iter().try_for_each(|new| self.check_name(new, declared, stored, within))?;
                let siblings = merged.clone();
                merged.iter_mut().try_for_each(|one| {
                    let path = format!("{within}{}", one.name);
                    match (one.counterpart(&siblings, stored), one.counterpart(&siblings, declared)) {
                        _ if one.is(Mark::Added) && one.is(Mark::Varies) => Err(needs_constant(&path)),
                        (Some((_, old)), Some((_, new))) => {
                            self.complete(&mut one.of, &old.of, &new.of, &(path + "."))
                        }
                        (None, _) if is_struct => self.make_optional(one, Mark::Added, &path),
                        (_, None) if is_struct && self.is_newer => {
                            self.make_optional(one, Mark::Removed, &path)
                        }
                        _ => Ok(()),
                    }
                })
            }
            (merged, stored, declared) => {
                let versions = stored.children().into_iter().zip(declared.children());
                let mut children = merged.children_mut().into_iter().zip(versions);
                children.try_for_each(|(merged, (stored, declared))| {
                    self.complete(merged, stored, declared, within)
                })
            }
        }
    }

    /// Refuses a name that would mean different fields to two programs.
    fn check_name(
        self,
        new: &Named,
        declared: &[Named],
        stored: &[Named],
        within: &str,
    ) -> Result<(), String> {
        let name = &new.name;
        let old = new.counterpart(declared, stored).map(|(_, old)| old);
        let others = || stored.iter().filter(|other| old.is_none_or(|old| old.name != other.name));
        let is_new_name = stored.iter().all(|field| field.name != *name);
        if let Some(holder) = others().find(|other| self.is_open && is_new_name && other.has_alias(name)) {
            return Err(format!(
                "older programs know `{within}{}` as `{name}`; contract the table before that name is used again",
                holder.name
            ));
        }
        if !self.is_newer {
            return Ok(());
        }
        let is_known = |alias: &str| old.is_some_and(|old| old.has_alias(alias) || old.is(Mark::AliasTaken));
        if let Some(other) = others().find(|other| new.has_alias(&other.name) && !is_known(&other.name)) {
            return Err(format!(
                "`{within}{}` is both a name in the table and an alias of `{name}`; rename it in one version, and use \
                 its name again after the contraction",
                other.name
            ));
        }
        match old.filter(|old| old.name != *name) {
            Some(old) if !new.has_alias(&old.name) => Err(format!(
                "`{within}{name}` is a former name of `{0}`; give it #[serde(alias = \"{0}\")] if it is the same field, or \
                 else another name",
                old.name
            )),
            Some(old) if self.is_open && old.is(Mark::AliasTaken) => {
                Err(format!("contract the table before `{within}{}` is renamed again", old.name))
            }
            _ => Ok(()),
        }
    }

    /// A field that some programs lack needs a default, also for the JSON of their version.
    fn make_optional(self, field: &mut Named, mark: Mark, path: &str) -> Result<(), String> {
        field.marks.insert(mark);
        field.marks.remove(&Mark::Varies);
        if field.default.is_some() || field.is(Mark::Omitted) || field.of != *field.of.required() {
            return Ok(());
        }

        field.default = if self.is_in_json {
            field.initial_json()
        } else if field.is(Mark::Expires) {
            Some(NO_END.into())
        } else {
            field
                .initial()
                .ok()
                .filter(|_| has_initial(field))
                .and_then(|value| field.of.to_json(&value).ok())
        };
        if field.default.is_some() {
            return Ok(());
        }
        Err(format!(
            "the field `{path}` is removed, and older programs could not read new records without it, since it is stored \
             as JSON and has no default; keep it for one version with #[serde(default)], or use `Node::transform`"
        ))
    }
}

fn needs_constant(path: &str) -> String {
    format!("older programs need a constant default for the field `{path}`; contract the table first")
}

/// Whether the field's Rust type is certain to read its initial value.
fn has_initial(field: &Named) -> bool {
    field.default.is_some() || field.is(Mark::AnyJson) || has_zero(&field.of)
}

fn has_zero(of: &LogicalType) -> bool {
    match of {
        LogicalType::Json | LogicalType::Tagged(_) => of.zero_json().is_some(),
        LogicalType::Struct(fields) => fields.iter().all(has_initial),
        LogicalType::Enum(variants) => variants.first().is_some_and(has_initial),
        LogicalType::Tuple(_) | LogicalType::Array(..) => of.children().into_iter().all(has_zero),
        _ => true,
    }
}

/// Collects the paths of the lists and sets in which `program` lacks fields of `table` and cannot identify an item.
pub(crate) fn lists_without_key(
    program: &LogicalType,
    table: &LogicalType,
    path: &str,
    found: &mut Vec<String>,
) {
    if let Some((ours, theirs)) = program.required().item().zip(table.required().item())
        && needs_key(ours, theirs)
    {
        found.push(path.trim_start_matches('.').to_owned());
    }
    for (name, ours, theirs) in pairs(program, table) {
        let path = name.map_or_else(|| path.to_owned(), |name| format!("{path}.{name}"));
        lists_without_key(ours, theirs, &path, found);
    }
}

fn needs_key(program: &LogicalType, table: &LogicalType) -> bool {
    match (program.required(), table.required()) {
        (LogicalType::Struct(ours), LogicalType::Struct(theirs)) if key_fields(ours, theirs).is_some() => {
            false
        }
        (LogicalType::Enum(_) | LogicalType::Tagged(_), _) => {
            pairs(program, table).into_iter().any(|(_, ours, theirs)| needs_key(ours, theirs))
        }
        _ => lacks_fields(program, table),
    }
}

fn lacks_fields(program: &LogicalType, table: &LogicalType) -> bool {
    let pairs = pairs(program, table);
    matches!(table.required(), LogicalType::Struct(fields) if fields.len() > pairs.len())
        || pairs.into_iter().any(|(_, ours, theirs)| lacks_fields(ours, theirs))
}

/// Collects the fields and variants of `table` that `program` lacks, in words.
pub(crate) fn lacked_fields(
    program: &LogicalType,
    table: &LogicalType,
    within: &str,
    found: &mut Vec<String>,
) {
    let (what, both) = match (program.required(), table.required()) {
        (LogicalType::Struct(ours), LogicalType::Struct(theirs)) => ("field", Some((&ours[..], &theirs[..]))),
        (ours, theirs) => ("variant", ours.variants().zip(theirs.variants())),
    };
    if let Some((ours, theirs)) = both {
        let other = ours.iter().find(|variant| variant.is(Mark::Other));
        let instead = other.map(|other| format!(" (which becomes {})", other.name)).unwrap_or_default();
        let lacked = theirs.iter().filter(|field| field.counterpart(theirs, ours).is_none());
        found.extend(lacked.map(|field| format!("the {what} {within}{}{instead}", field.name)));
    }
    for (name, ours, theirs) in pairs(program, table) {
        let within = name.map_or_else(|| within.to_owned(), |name| format!("{within}{name}."));
        lacked_fields(ours, theirs, &within, found);
    }
}

/// Whether `table` has values that a program with the type `former` cannot read.
pub(crate) fn is_narrower(former: &LogicalType, table: &LogicalType) -> bool {
    let (ours, theirs) = (former.required(), table.required());
    let lacks_values = match (ours, theirs, ours.variants().zip(theirs.variants())) {
        (.., Some((ours, theirs))) => theirs.iter().any(|variant| variant.read_as(theirs, ours).is_none()),
        (LogicalType::Json, ..) => false,
        _ => ours.children().is_empty() && !matches!(ours, LogicalType::Struct(_)) && ours != theirs,
    };
    lacks_values
        || (former == ours && table != theirs)
        || pairs(former, table).into_iter().any(|(_, former, table)| is_narrower(former, table))
}

/// The types directly inside two versions of a type that belong together, with their names if they have any.
pub(super) fn pairs<'t>(
    program: &'t LogicalType,
    table: &'t LogicalType,
) -> Vec<(Option<&'t str>, &'t LogicalType, &'t LogicalType)> {
    use LogicalType::{Enum, Struct, Tagged};
    match (program.required(), table.required()) {
        (Tagged(ours), Tagged(theirs)) => pairs(&ours.variants, &theirs.variants),
        (Struct(ours) | Enum(ours), Struct(theirs) | Enum(theirs)) => {
            let pair = |one: &'t Named| {
                Some((Some(one.name.as_str()), &one.counterpart(theirs, ours)?.1.of, &one.of))
            };
            theirs.iter().filter_map(pair).collect()
        }
        (ours, theirs) => {
            ours.children().into_iter().zip(theirs.children()).map(|(a, b)| (None, a, b)).collect()
        }
    }
}
