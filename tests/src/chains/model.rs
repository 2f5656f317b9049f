//! The records as they ought to be, with the fields of all versions. It shares no code with the store.
//!
//! An edit is made on this whole record, in the parts that the writer sees, so the model knows which item was meant. The
//! store gets only the writer's view of the result.

use serde_json::{Value as Json, json};

use crate::sim::random::Random;

/// The place of a record type in `types.rs`.
pub(super) type Version = usize;

pub(super) enum Kind {
    /// Zero by default.
    Number,
    /// `null` by default.
    Optional,
    /// A number that no edit changes.
    Key,
    Word(&'static [&'static str]),
    Struct(&'static [Field]),
    /// The tag, if there is one, and the variants.
    Enum(Option<&'static str>, &'static [(&'static str, Kind)]),
    List(&'static Kind),
    Set(&'static Kind),
    Map(&'static Kind),
}

/// The names of a field in each version, `-` where it has none. The last one holds for all later versions.
pub(super) struct Field(&'static str, Kind);

use Kind::{Enum, Key, List, Map, Number, Optional, Set, Struct, Word};

const MEMBER: Kind =
    Struct(&[Field("name name nick", Number), Field("role role -", Number), Field("- admin", Number)]);
const LINE: Kind = Struct(&[Field("sku", Key), Field("count", Number), Field("- discount", Optional)]);
const GRANT: Kind = Struct(&[Field("role", Number), Field("- project", Optional)]);
const BUSY: Kind = Struct(&[Field("worker", Number), Field("- since", Optional)]);
const TEXT: Kind = Struct(&[Field("text text -", Number), Field("- caption", Optional)]);
const ORDER: Kind = Struct(&[Field("lines", List(&LINE)), Field("guests", List(&MEMBER))]);

pub(super) const RECORD: Kind = Struct(&[
    Field("id", Key),
    Field("amount", Number),
    Field("members", List(&MEMBER)),
    Field("lines", List(&LINE)),
    Field("grants", Set(&GRANT)),
    Field("homes", Map(&MEMBER)),
    Field("plan", Word(&["Free", "Paid", "Gold"])),
    Field("state", Enum(None, &[("Idle", Struct(&[])), ("Busy", BUSY)])),
    Field("body", Enum(Some("type"), &[("Text", TEXT), ("Order", ORDER)])),
    Field("name login", Number),
    Field("fax -", Number),
    Field("- note", Optional),
    Field("- - - - name", Number),
]);

impl Field {
    fn name(&self, version: Version) -> Option<&'static str> {
        self.0.split(' ').take(version + 1).last().filter(|name| *name != "-")
    }
}

/// A value of a [`Kind`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Truth {
    Number(u64),
    /// Fields, items, or the values of a map under their numbers.
    Parts(Vec<Truth>),
    Variant(usize, Box<Truth>),
}

impl Truth {
    /// A field of a record: 0 is the id, and 1 the amount.
    pub(super) fn number(&mut self, place: usize) -> &mut u64 {
        let Self::Parts(fields) = self else { unreachable!("it is a record") };
        let Some(Self::Number(number)) = fields.get_mut(place) else { unreachable!("it is a number") };
        number
    }
}

impl Kind {
    fn variant(&self, place: usize) -> &(&'static str, Self) {
        let Enum(_, variants) = self else { unreachable!("only an enum has variants") };
        variants.get(place).expect("the model has chosen it")
    }

    /// The value as serde writes it for a version.
    pub(super) fn view(&self, truth: &Truth, version: Version) -> Json {
        match (self, truth) {
            (Optional, Truth::Number(0)) => Json::Null,
            (Word(words), Truth::Number(place)) => json!(words.get(*place as usize)),
            (_, Truth::Number(number)) => json!(number),
            (Struct(fields), Truth::Parts(parts)) => {
                let all = fields.iter().zip(parts);
                all.filter_map(|(field, part)| Some((field.name(version)?, field.1.view(part, version))))
                    .collect()
            }
            (List(item) | Set(item), Truth::Parts(parts)) => {
                parts.iter().map(|part| item.view(part, version)).collect()
            }
            (Map(item), Truth::Parts(parts)) => parts
                .iter()
                .enumerate()
                .map(|(at, part)| (at.to_string(), item.view(part, version)))
                .collect(),
            (Enum(tag, _), Truth::Variant(place, data)) => {
                let (name, kind) = self.variant(*place);
                match (tag, kind.view(data, version)) {
                    (Some(tag), Json::Object(members)) => {
                        members.into_iter().chain([((*tag).to_owned(), json!(name))]).collect()
                    }
                    (_, data) => json!({ *name: data }),
                }
            }
            _ => unreachable!("the value is of its kind"),
        }
    }

    /// The value with the defaults of all fields that a version does not see.
    pub(super) fn contracted(&self, truth: &Truth, version: Version) -> Truth {
        match (self, truth) {
            (Struct(fields), Truth::Parts(parts)) => {
                let kept = |(field, part): (&Field, _)| {
                    field.name(version).map_or(Truth::Number(0), |_| field.1.contracted(part, version))
                };
                Truth::Parts(fields.iter().zip(parts).map(kept).collect())
            }
            (List(item) | Set(item) | Map(item), Truth::Parts(parts)) => {
                Truth::Parts(parts.iter().map(|part| item.contracted(part, version)).collect())
            }
            (_, Truth::Variant(place, data)) => {
                Truth::Variant(*place, self.variant(*place).1.contracted(data, version).into())
            }
            _ => truth.clone(),
        }
    }

    fn has_key(&self) -> bool {
        matches!(self, Struct(fields) if fields.iter().any(|field| matches!(field.1, Key)))
    }
}

/// Makes values as the program of one version does.
pub(super) struct Writer<'w> {
    pub(super) version: Version,
    pub(super) random: &'w mut Random,
    /// The last number that was used. Each is used once, so a value in a wrong place is noticed.
    pub(super) numbers: &'w mut u64,
    /// Whether the edit is one that the store must refuse.
    pub(super) is_in_doubt: bool,
}

impl Writer<'_> {
    pub(super) fn make(&mut self, kind: &Kind) -> Truth {
        let made = match kind {
            Optional if self.random.once_in(3) => Truth::Number(0),
            Number | Optional | Key => {
                *self.numbers += 1;
                Truth::Number(*self.numbers)
            }
            Word(words) => Truth::Number(self.random.below(words.len() as u64)),
            Struct(fields) => Truth::Parts(fields.iter().map(|field| self.make(&field.1)).collect()),
            List(item) | Set(item) | Map(item) => {
                let mut items = Vec::new();
                for _ in 0..self.random.below(4) {
                    self.add(kind, item, &mut items);
                }
                Truth::Parts(items)
            }
            Enum(_, variants) => {
                let place = self.random.below(variants.len() as u64) as usize;
                Truth::Variant(place, self.make(&kind.variant(place).1).into())
            }
        };
        kind.contracted(&made, self.version)
    }

    fn add(&mut self, kind: &Kind, item: &Kind, items: &mut Vec<Truth>) {
        let mut new = self.make(item);
        // Items of a set that the first version cannot tell apart.
        if let (Set(_), Some(last), 1..) = (kind, items.last_mut(), self.version) {
            *new.number(0) = *last.number(0);
        }
        items.push(new);
    }

    /// Changes one thing that the version sees.
    pub(super) fn edit(&mut self, kind: &Kind, truth: &mut Truth) {
        match (kind, &mut *truth) {
            (Struct(fields), Truth::Parts(parts)) => {
                let mut seen: Vec<_> = fields.iter().zip(parts).collect();
                seen.retain(|(field, _)| field.name(self.version).is_some() && !matches!(field.1, Key));
                let chosen = self.random.below(seen.len().max(1) as u64) as usize;
                if let Some((field, part)) = seen.get_mut(chosen) {
                    self.edit(&field.1, part);
                }
            }
            (Enum(_, variants), Truth::Variant(place, _)) if self.random.once_in(4) => {
                let other = (*place + 1) % variants.len();
                *truth = Truth::Variant(other, self.make(&kind.variant(other).1).into());
            }
            (_, Truth::Variant(place, data)) => self.edit(&kind.variant(*place).1, data),
            (Map(item), Truth::Parts(values)) => match values.first_mut() {
                Some(first) if self.random.once_in(2) => self.edit(item, first),
                _ if self.random.once_in(2) => drop(values.pop()),
                _ => self.add(kind, item, values),
            },
            (List(item) | Set(item), Truth::Parts(items)) => self.edit_items(kind, item, items),
            _ => *truth = self.make(kind),
        }
    }

    /// Moves the items, and adds, removes, changes or replaces one.
    fn edit_items(&mut self, kind: &Kind, item: &Kind, items: &mut Vec<Truth>) {
        let version = self.version;
        if self.random.once_in(2) {
            items.reverse();
        }
        let Some(mut chosen) = items.last().cloned().filter(|_| !self.random.once_in(4)) else {
            return self.add(kind, item, items);
        };
        let seen = item.view(&chosen, version);
        let taken: Vec<Truth> = items.extract_if(.., |other| item.view(other, version) == seen).collect();
        match self.random.below(3) {
            0 => return,
            1 => self.edit(item, &mut chosen),
            _ => chosen = self.make(item),
        }
        let hides = taken.iter().any(|taken| item.contracted(taken, version) != *taken);
        self.is_in_doubt |= hides && !item.has_key();
        items.push(chosen);
    }
}
