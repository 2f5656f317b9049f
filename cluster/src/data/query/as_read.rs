//! A field of a table with the values that a program of another record version reads from it.

use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::{Declaration, FieldPath, FieldValue, LogicalType};
use tabularaft_schema::{Condition, RecordError, Value};
use tabularaft_store::TableView;

/// What a condition tests, or what records are ordered by.
#[derive(Debug, Clone)]
pub(super) struct QueriedField {
    /// That of the path, unless the values are converted: no key or index has those.
    pub(super) name: String,
    pub(super) path: FieldPath,
    /// The program's type, if the stored values would give another answer than those that it reads.
    read_as: Option<LogicalType>,
}

impl QueriedField {
    pub(super) fn stored(path: FieldPath) -> Self {
        Self { name: path.name().to_owned(), path, read_as: None }
    }

    /// The field that a program calls by this name. Without a condition, its order matters.
    pub(super) fn new(
        copy: &TableView,
        own: &Declaration,
        name: &str,
        condition: Option<&Condition>,
    ) -> Result<Self, ReadError> {
        let path = copy
            .layout()
            .find_path(name)
            .map_err(|missing| ReadError::Query(format!("table {} has {missing}", copy.def().name)))?;
        let may_differ = !path.of().is_plain();
        let ours = may_differ.then(|| own.layout.path(name).ok()).flatten();
        Ok(match ours.filter(|ours| differs(ours.of(), path.of(), condition)) {
            Some(ours) => Self { name: format!("{name} as read"), path, read_as: Some(ours.of().clone()) },
            None => Self::stored(path),
        })
    }

    pub(super) fn of(&self) -> &LogicalType {
        self.read_as.as_ref().unwrap_or(self.path.of())
    }

    pub(super) fn value_in(&self, copy: &TableView, record: &[u8]) -> Result<Value, RecordError> {
        let first = FieldValue::read(&copy.def().shape, record, self.path.first_field())?;
        self.value(first).map(FieldValue::into_value)
    }

    /// Its value in the record, encoded as a key. A page in its order follows these bytes.
    pub(super) fn key_in(&self, copy: &TableView, record: &[u8]) -> Result<Vec<u8>, ReadError> {
        let key = self.of().stored().key_of_value(&self.value_in(copy, record)?).map_err(|_| {
            ReadError::Query(format!(
                "pages cannot be ordered by `{}`; choose a field whose type may be a key",
                self.name
            ))
        })?;
        Ok(key.into_bytes())
    }

    /// Whether its value is that of a whole field, unconverted.
    #[inline]
    pub(super) fn is_as_stored(&self) -> bool {
        self.path.is_whole_field() && self.read_as.is_none()
    }

    /// Its value, given that of the field with which its path begins.
    pub(super) fn value<'r>(&self, first: FieldValue<'r>) -> Result<FieldValue<'r>, RecordError> {
        if self.is_as_stored() {
            return Ok(first);
        }

        let first = first.into_value();
        let stored = self.path.value(&first)?;
        Ok(FieldValue::Owned(match &self.read_as {
            Some(ours) => ours.read(&stored, self.path.of())?,
            None => stored.into_owned(),
        }))
    }
}

fn differs(ours: &LogicalType, table: &LogicalType, condition: Option<&Condition>) -> bool {
    match condition {
        Some(Condition::Eq(value)) => ours.stands_for_several(value, table),
        Some(Condition::In(values)) => values.iter().any(|value| ours.stands_for_several(value, table)),
        Some(Condition::Contains(item)) => {
            let items = ours.required().item().zip(table.required().item());
            items.is_some_and(|(ours, table)| ours.stands_for_several(item, table))
        }
        _ => ours.sorts_unlike(table) || ours.sees_part_of(table),
    }
}
