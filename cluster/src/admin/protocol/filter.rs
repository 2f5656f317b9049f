//! Turns the conditions of a scan, which are text, into a filter of the query planner.

use std::sync::Arc;

use tabularaft_schema::__private::{FieldPath, LogicalType};
use tabularaft_schema::{
    Condition, Filter, IndexDef, IndexKeys, IndexOn, IndexValues, Layout, RecordError, Subject, TableDef,
    Value,
};
use tabularaft_store::{IndexBounds, TableView};

use super::error::AdminError;
use super::scans::{Comparison, FieldFilter, Relation};
use crate::data::query::Prepared;
use crate::data::query::compiled::Compiled;

/// All conditions of a scan, ready to be checked against each record.
#[derive(Debug)]
pub(crate) struct RecordFilter {
    fields: Compiled,
    listed: Vec<Listed>,
}

/// An index over `on`, which need not exist, would list the record under this value.
#[derive(Debug)]
struct Listed {
    on: IndexOn,
    keys: IndexKeys,
    value: Value,
    encoded: Vec<u8>,
}

impl RecordFilter {
    /// Fails if a field does not exist, or a value is of another type.
    pub(crate) fn new(
        def: &TableDef,
        layout: &Arc<Layout>,
        equalities: &[FieldFilter],
        comparisons: &[Comparison],
    ) -> Result<Self, AdminError> {
        let invalid = |why: String| AdminError::invalid(format!("table {}: {why}", def.name));
        let mut tests = Vec::new();
        let mut listed = Vec::new();
        for FieldFilter { on, equals } in equalities {
            match on {
                IndexOn::Field(field) => tests.push(test(layout, field, None, equals).map_err(invalid)?),
                _ => listed.push(Listed::new(def, layout, on, equals).map_err(invalid)?),
            }
        }
        for Comparison { field, relation, value } in comparisons {
            tests.push(test(layout, field, Some(*relation), value).map_err(invalid)?);
        }
        let (conjuncts, paths) = tests.into_iter().unzip();
        Ok(Self { fields: Compiled::of_stored(conjuncts, paths), listed })
    }

    /// The access path to the records within the bounds that may pass.
    pub(crate) fn plan(&self, copy: &TableView, keys: IndexBounds, reverse: bool) -> Prepared {
        let mut conjuncts = self.fields.conjuncts.clone();
        for index in copy.indexes().iter().map(|index| index.def()) {
            if let Some(listed) = self.listed.iter().find(|listed| listed.on == index.on) {
                conjuncts.push(Filter::Test(
                    Subject::Index(index.name.clone()),
                    Condition::Eq(listed.value.clone()),
                ));
            }
        }
        Prepared::of_stored(copy, conjuncts, keys, reverse)
    }

    /// Whether the encoded record meets all conditions. A record that does not fit its table meets none.
    pub(crate) fn passes(&self, def: &TableDef, record: &[u8]) -> bool {
        self.fields.passes_in(&def.shape, None, record)
            && self.listed.iter().all(|listed| listed.holds(def, record))
    }
}

/// The test of a field; without a relation, for equality.
fn test(
    layout: &Layout,
    field: &str,
    relation: Option<Relation>,
    text: &str,
) -> Result<(Filter, FieldPath), String> {
    let path = layout.path(field)?;
    let of = path.of();
    let hint = of.item().map(|_| format!("; each:{field}=ITEM finds the records with an item"));
    let value =
        operand(of, text).map_err(|error| error.within(field).to_string() + &hint.unwrap_or_default())?;
    let on_field = |condition| Filter::Test(Subject::Field(path.name().to_owned()), condition);
    let test = match relation {
        None => on_field(Condition::Eq(value)),
        Some(Relation::Unequal) => Filter::Not(Box::new(on_field(Condition::Eq(value)))),
        Some(_) if !of.has_order() => {
            return Err(format!(
                "field `{field}` is of type {of}, which has no order: compare it with = or !="
            ));
        }
        Some(Relation::Less) => on_field(Condition::Lt(value)),
        Some(Relation::AtMost) => on_field(Condition::Le(value)),
        Some(Relation::Greater) => on_field(Condition::Gt(value)),
        Some(Relation::AtLeast) => on_field(Condition::Ge(value)),
    };
    Ok((test, path))
}

/// The value of a condition. Double quotes make a JSON string for every type, so a quoted `null` is no missing value.
fn operand(of: &LogicalType, text: &str) -> Result<Value, RecordError> {
    if !text.starts_with('"') {
        return of.parse_text(text);
    }
    match (of, serde_json::from_str::<String>(text)) {
        (LogicalType::Optional(inner), _) => operand(inner, text),
        (_, Ok(unquoted)) => of.parse_json(&unquoted.as_str().into()).or_else(|_| of.parse_text(&unquoted)),
        (_, Err(_)) => Err(RecordError::Mistyped {
            field: String::new(),
            expected: "one JSON string in double quotes".to_owned(),
            found: text.to_owned(),
        }),
    }
}

impl Listed {
    fn new(def: &TableDef, layout: &Arc<Layout>, on: &IndexOn, text: &str) -> Result<Self, String> {
        if let IndexOn::Each(name) = on
            && let of = layout.path(name)?.of()
            && of.item().is_none()
        {
            return Err(format!("field `{name}` is of type {of}, not a list: write {name}=VALUE"));
        }
        let keys = IndexKeys::with_layout(def, layout, &IndexDef::new(on.to_string(), on.clone()));
        let keys = keys.map_err(|error| error.to_string())?;
        let [of] = keys.parts() else { return Err("give a condition for each of the fields".to_owned()) };
        let said = |error: RecordError| error.within(on.field().unwrap_or_default()).to_string();
        let value = operand(of, text).map_err(said)?;
        let encoded = keys.value_type().key_of_value(&value).map_err(said)?.into_bytes();
        Ok(Self { on: on.clone(), keys, value, encoded })
    }

    fn holds(&self, def: &TableDef, record: &[u8]) -> bool {
        let mut values = IndexValues::default();
        let found = self.keys.values(&def.shape, record, &mut values);
        found.is_ok() && values.iter().any(|value| value == self.encoded.as_slice())
    }
}
