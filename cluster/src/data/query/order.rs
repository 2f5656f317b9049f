//! The order of a query: the named fields, and then the key. An access path may give the whole order, or its beginning.

use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{FieldType, RecordError, TableDef, Value};
use tabularaft_store::TableView;

use super::as_read::QueriedField;

/// The fields that come before the key; none in key order.
#[derive(Debug, Clone)]
pub(super) struct Order {
    pub(super) fields: Vec<QueriedField>,
}

/// The order in which an access path returns its records: by `fields`, and then by the key.
#[derive(Debug, Clone, Default)]
pub(super) struct PathOrder {
    /// The fields that have one value along the whole path.
    fixed: Vec<String>,
    pub(super) fields: Vec<String>,
}

/// How much of an order an access path gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presorted {
    No,
    /// By this many fields of the order. Records that are equal in these fields have to be sorted.
    ByFirst(usize),
    Fully,
}

impl PathOrder {
    /// Of a path that is sorted by these fields, of which the first `fixed` have one value.
    pub(super) fn of(fields: &[String], fixed: usize) -> Self {
        let (fixed, fields) = fields.split_at(fixed);
        Self { fixed: fixed.to_vec(), fields: fields.to_vec() }
    }

    /// Those of the fields that can decide between two records of the path, each with its position.
    fn deciding<'f>(&self, fields: impl Iterator<Item = &'f String>) -> Vec<(usize, &'f String)> {
        let mut deciding: Vec<(usize, &String)> = Vec::new();
        for (position, field) in fields.enumerate() {
            if !self.fixed.contains(field) && deciding.iter().all(|(_, earlier)| *earlier != field) {
                deciding.push((position, field));
            }
        }
        deciding
    }
}

impl Order {
    pub(super) fn new(copy: &TableView, own: &Declaration, names: &[String]) -> Result<Self, ReadError> {
        let fields = names.iter().map(|name| ordering_field(copy, own, name));
        Ok(Self { fields: fields.collect::<Result<_, _>>()? })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.fields.iter().map(|field| &field.name)
    }

    pub(super) fn presorted(&self, def: &TableDef, path: Option<&PathOrder>) -> Presorted {
        let Some(path) = path else { return Presorted::No };
        let wanted = path.deciding(self.names().chain(&def.key));
        let given = path.deciding(path.fields.iter().chain(&def.key));

        let agreeing = wanted.iter().zip(&given).take_while(|(wanted, given)| wanted.1 == given.1).count();
        if agreeing == wanted.len() && agreeing == given.len() {
            return Presorted::Fully;
        }

        let first_other = wanted.get(agreeing).map_or(usize::MAX, |(position, _)| *position);
        let has_named_field = wanted.first().is_some_and(|(position, _)| *position < self.fields.len());
        if agreeing > 0 && has_named_field {
            return Presorted::ByFirst(first_other.min(self.fields.len()));
        }
        Presorted::No
    }

    /// Whether this is the order of the storage keys, although it may name fields.
    pub(super) fn is_key_order(&self, def: &TableDef) -> bool {
        self.names().eq(def.key.iter().take(self.fields.len()))
    }

    pub(super) fn values_in(&self, copy: &TableView, record: &[u8]) -> Result<Vec<Value>, RecordError> {
        self.fields.iter().map(|field| field.value_in(copy, record)).collect()
    }

    /// The first `count` values, encoded as a key. A page in this order follows these bytes.
    pub(super) fn key_in(&self, copy: &TableView, record: &[u8], count: usize) -> Result<Vec<u8>, ReadError> {
        let mut key = Vec::new();
        for field in self.fields.iter().take(count) {
            key.append(&mut field.key_in(copy, record)?);
        }
        Ok(key)
    }

    pub(super) fn stored_types(&self) -> Vec<FieldType> {
        self.fields.iter().map(|field| field.of().stored()).collect()
    }

    /// Names the order in a cursor. A field of another type has other places.
    // Persistent, since callers keep cursors.
    pub(super) fn tag(&self) -> Option<String> {
        let fields = joined(self.fields.iter().map(|field| format!("{}:{}", field.name, field.of())), ",");
        (!fields.is_empty()).then(|| format!("by {:x}", crc32c::crc32c(fields.as_bytes())))
    }
}

/// The names of an order with one more field. An empty list is the key order, and `None` is no order yet.
pub(crate) fn then_by(names: Option<Vec<String>>, def: &TableDef, field: String) -> Vec<String> {
    let mut names = match names {
        Some(names) if names.is_empty() => def.key.clone(),
        names => names.unwrap_or_default(),
    };
    names.push(field);
    names
}

fn ordering_field(copy: &TableView, own: &Declaration, field: &str) -> Result<QueriedField, ReadError> {
    let table = &copy.def().name;
    match QueriedField::new(copy, own, field, None) {
        Ok(path) if path.of().has_order() => Ok(path),
        Ok(path) => Err(ReadError::Query(format!(
            "table {table}: `{field}` is of type {} and has no order",
            path.of()
        ))),
        Err(_) => Err(ReadError::Query(format!("table {table} has no field {field:?} to order by"))),
    }
}
