//! Conditions on records, checked by the node so that only matching records are sent.

use std::sync::Arc;

use tabularaft_schema::__private::FieldPath;
use tabularaft_schema::{IndexDef, IndexKeys, IndexOn, IndexValues, Layout, RecordError, TableDef, Value};
use tabularaft_store::IndexView;

use super::error::AdminError;
use super::protocol::FieldFilter;

/// All conditions of a scan, ready to be checked against each record.
#[derive(Debug)]
pub(crate) struct RecordFilter {
    conditions: Vec<Condition>,
}

#[derive(Debug)]
pub(super) enum Condition {
    /// The field has this value.
    Field { path: FieldPath, wanted: Value },
    /// An index over `on` would list the record under this encoded value.
    Indexed { on: IndexOn, keys: IndexKeys, wanted: Vec<u8> },
}

impl RecordFilter {
    /// Reads the conditions of a scan of the table `def`.
    ///
    /// # Errors
    /// [`Invalid`](super::AdminErrorKind::Invalid) if a field does not exist or its value is of another type.
    pub(crate) fn new(
        def: &TableDef,
        layout: &Arc<Layout>,
        filters: &[FieldFilter],
    ) -> Result<Self, AdminError> {
        let read = |filter| {
            Condition::new(def, layout, filter)
                .map_err(|why| AdminError::invalid(format!("table {}: {why}", def.name)))
        };
        Ok(Self { conditions: filters.iter().map(read).collect::<Result<_, _>>()? })
    }

    /// The value that a field must have, if there is one.
    pub(super) fn value_of(&self, field: &str) -> Option<&Value> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Field { path, wanted } if path.name() == field => Some(wanted),
            _ => None,
        })
    }

    /// The encoded value by which this index finds all records that pass, if there is one.
    pub(super) fn value_in(&self, index: &IndexView) -> Option<Vec<u8>> {
        let (on, keys) = (&index.def().on, index.keys()?);
        if matches!(on, IndexOn::Field(_) | IndexOn::Fields(_)) {
            let mut parts = Vec::new();
            for (path, of) in on.paths().iter().zip(keys.parts()) {
                parts.extend(of.stored().key_of_value(self.value_of(path)?).ok()?.into_bytes());
            }
            return if on.paths().len() == 1 {
                Some(parts)
            } else {
                Some(keys.value_type().key_of_value(&parts.into()).ok()?.into_bytes())
            };
        }
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Indexed { on: ours, wanted, .. } if ours == on => Some(wanted.clone()),
            _ => None,
        })
    }

    /// Whether the encoded record meets all conditions. A record that does not fit its table meets none.
    pub(crate) fn passes(&self, def: &TableDef, record: &[u8]) -> bool {
        self.conditions.iter().all(|condition| condition.holds(def, record))
    }
}

impl Condition {
    fn new(def: &TableDef, layout: &Arc<Layout>, filter: &FieldFilter) -> Result<Self, String> {
        let FieldFilter { on, equals } = filter;
        let said = |error: RecordError| error.within(on.field().unwrap_or_default()).to_string();
        if let IndexOn::Field(name) = on {
            let path = layout.path(name)?;
            let hint = path.of().item().map(|_| format!("; each:{name}=ITEM finds the records with an item"));
            let wanted =
                path.of().parse_text(equals).map_err(|error| said(error) + &hint.unwrap_or_default())?;
            return Ok(Self::Field { path, wanted });
        }
        if let IndexOn::Each(name) = on
            && let of = layout.path(name)?.of()
            && of.item().is_none()
        {
            return Err(format!("field `{name}` is of type {of}, not a list: write {name}=VALUE"));
        }
        let keys = IndexKeys::with_layout(def, layout, &IndexDef::new(on.to_string(), on.clone()));
        let keys = keys.map_err(|error| error.to_string())?;
        let [of] = keys.parts() else { return Err("give a condition for each of the fields".to_owned()) };
        let wanted = of.parse_text(equals).and_then(|value| keys.value_type().key_of_value(&value));
        Ok(Self::Indexed { on: on.clone(), wanted: wanted.map_err(said)?.into_bytes(), keys })
    }

    fn holds(&self, def: &TableDef, record: &[u8]) -> bool {
        match self {
            Self::Field { path, wanted } => {
                let first = def
                    .shape
                    .fields
                    .get(path.first_field())
                    .map(|field| def.shape.decode_field(record, &field.name));
                first.is_some_and(|first| {
                    first.is_ok_and(|first| path.value(&first).is_ok_and(|found| *found == *wanted))
                })
            }
            Self::Indexed { keys, wanted, .. } => {
                let mut values = IndexValues::default();
                let found = keys.values(&def.shape, record, &mut values);
                found.is_ok() && values.iter().any(|value| value == wanted.as_slice())
            }
        }
    }
}
