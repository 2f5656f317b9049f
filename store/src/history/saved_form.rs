//! The history as it is saved at a clean stop.
//!
//! Persistent: the order of the fields and variants is the format. A change needs a new format version.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{Layout, TableDef, TableId};

use super::change::{Change, ChangedMember, HistoryEntry, NewRow, TableEvent};
use super::names::NameChanges;
use super::ring::Ring;
use super::scopes::HistoryScope;
use crate::data_dir::incarnation::Incarnation;
use crate::entry::position::Position;
use crate::replicated::member::{Member, MemberStatus};
use crate::replicated::member_change::MemberChange;
use crate::table::row::{Row, RowRef};

/// The state at which a history ends. A saved history continues only a checkpoint of the same state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HistoryEnd {
    pub(super) cluster_id: Option<u128>,
    pub(super) applied: Option<Position>,
}

/// A [`Ring`] in which the changes refer to their definitions by number.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedHistory {
    pub(super) end: HistoryEnd,
    begin: u64,
    terms: VecDeque<Position>,
    table_begins: BTreeMap<TableId, u64>,
    names: NameChanges,
    definitions: Vec<SavedDefinition>,
    entries: Vec<SavedEntry>,
}

#[derive(Serialize, Deserialize)]
struct SavedDefinition {
    table: TableId,
    def: Arc<TableDef>,
    /// `None`: the layout follows from the shape, as in the checkpoint.
    layout: Option<Arc<Layout>>,
}

#[derive(Serialize, Deserialize)]
struct SavedEntry {
    position: Position,
    memory_bytes: usize,
    changes: Vec<SavedChange>,
}

/// `definition` is a place in [`SavedHistory::definitions`], and `old` a row in its stored form.
#[derive(Serialize, Deserialize)]
enum SavedChange {
    Put { definition: usize, key: Bytes, old: Option<Bytes>, new: SavedRow },
    Delete { definition: usize, key: Bytes, old: Bytes },
    Clear { definition: usize },
    Table { definition: usize, event: TableEvent },
    Member(Box<SavedMember>),
}

#[derive(Serialize, Deserialize)]
struct SavedRow {
    value: Bytes,
    version: u64,
    owner: Option<Incarnation>,
}

#[derive(Serialize, Deserialize)]
struct SavedMember {
    change: MemberChange,
    member: Option<Member>,
    previous: Option<MemberStatus>,
}

impl SavedHistory {
    pub(super) fn of(ring: Ring, end: HistoryEnd) -> Self {
        // What is known about the time before `begin` is not saved.
        let Ring { entries, begin, terms, scopes, mut names, .. } = ring;
        names.forget_before(begin);
        let table_begins = scopes.begins.into_iter().filter_map(|(scope, own_begin)| match scope {
            HistoryScope::Table(table) if own_begin > begin => Some((table, own_begin)),
            _ => None,
        });
        let table_begins = table_begins.lean_collect();

        let mut encoder = ChangeEncoder::default();
        let entries = entries.iter().map(|(entry, memory_bytes)| SavedEntry {
            position: entry.position,
            memory_bytes: *memory_bytes,
            changes: entry.changes.iter().map(|change| encoder.encode(change)).collect(),
        });
        let entries = entries.collect();

        Self { end, begin, terms, table_begins, names, definitions: encoder.definitions, entries }
    }

    /// `None` if the content contradicts itself.
    pub(super) fn into_ring(self) -> Option<Ring> {
        let Self { end, begin, terms, table_begins, names, definitions, entries } = self;
        let decoder = ChangeDecoder::new(definitions);
        let mut ring = Ring { begin, scopes_begin: begin, terms, names, ..Ring::after(end.applied) };
        for (table, own_begin) in table_begins {
            ring.scopes.begin_at(HistoryScope::Table(table), own_begin);
        }

        for SavedEntry { position, memory_bytes, changes } in entries {
            let changes = changes.into_iter().map(|change| decoder.decode(change)).collect::<Option<_>>()?;
            ring.bytes = ring.bytes.checked_add(memory_bytes)?;
            ring.push(HistoryEntry { position, changes }, memory_bytes);
        }
        (ring.begin <= ring.end).then_some(ring)
    }
}

/// Numbers the definitions, which thousands of changes share.
#[derive(Default)]
struct ChangeEncoder {
    definitions: Vec<SavedDefinition>,
    /// The ring keeps the definitions and layouts alive, so their addresses identify them.
    numbers: HashMap<(TableId, *const TableDef, Option<*const Layout>), usize>,
}

impl ChangeEncoder {
    fn encode(&mut self, change: &Change) -> SavedChange {
        match change {
            Change::Put { table, def, layout, key, old, new } => SavedChange::Put {
                definition: self.number(*table, def, Some(layout)),
                key: key.clone(),
                old: old.as_ref().map(encode_row),
                new: SavedRow { value: new.value.clone(), version: new.version, owner: new.owner },
            },
            Change::Delete { table, def, layout, key, old } => SavedChange::Delete {
                definition: self.number(*table, def, Some(layout)),
                key: key.clone(),
                old: encode_row(old),
            },
            Change::Clear { table, def } => SavedChange::Clear { definition: self.number(*table, def, None) },
            Change::Table { table, def, event } => {
                SavedChange::Table { definition: self.number(*table, def, None), event: *event }
            }
            Change::Member(changed) => {
                let ChangedMember { change, member, previous } = ChangedMember::clone(changed);
                SavedChange::Member(Box::new(SavedMember { change, member, previous }))
            }
        }
    }

    fn number(&mut self, table: TableId, def: &Arc<TableDef>, layout: Option<&Arc<Layout>>) -> usize {
        let layout = layout.filter(|layout| layout.is_declared());
        let addresses = (table, Arc::as_ptr(def), layout.map(Arc::as_ptr));

        *self.numbers.entry(addresses).or_insert_with(|| {
            self.definitions.push(SavedDefinition { table, def: Arc::clone(def), layout: layout.cloned() });
            self.definitions.len() - 1
        })
    }
}

/// The definitions by their numbers.
struct ChangeDecoder(Vec<(TableId, Arc<TableDef>, Arc<Layout>)>);

impl ChangeDecoder {
    fn new(definitions: Vec<SavedDefinition>) -> Self {
        let definitions = definitions.into_iter().map(|SavedDefinition { table, def, layout }| {
            let layout = layout.unwrap_or_else(|| Arc::new(Layout::of_shape(&def.shape)));
            (table, def, layout)
        });
        Self(definitions.collect())
    }

    fn decode(&self, change: SavedChange) -> Option<Change> {
        Some(match change {
            SavedChange::Put { definition, key, old, new: SavedRow { value, version, owner } } => {
                let (table, def, layout) = self.0.get(definition)?.clone();
                let old = match old {
                    Some(old) => Some(decode_row(&old)?),
                    None => None,
                };
                Change::Put { table, def, layout, key, old, new: NewRow { value, version, owner } }
            }
            SavedChange::Delete { definition, key, old } => {
                let (table, def, layout) = self.0.get(definition)?.clone();
                Change::Delete { table, def, layout, key, old: decode_row(&old)? }
            }
            SavedChange::Clear { definition } => {
                let (table, def, _) = self.0.get(definition)?.clone();
                Change::Clear { table, def }
            }
            SavedChange::Table { definition, event } => {
                let (table, def, _) = self.0.get(definition)?.clone();
                Change::Table { table, def, event }
            }
            SavedChange::Member(saved) => {
                let SavedMember { change, member, previous } = *saved;
                Change::Member(Box::new(ChangedMember { change, member, previous }))
            }
        })
    }
}

fn encode_row(row: &Row) -> Bytes {
    let mut bytes = Vec::new();
    row.as_row_ref().write_to(&mut bytes);
    bytes.into()
}

fn decode_row(bytes: &[u8]) -> Option<Row> {
    RowRef::from_bytes(bytes).map(|row| row.to_row())
}
