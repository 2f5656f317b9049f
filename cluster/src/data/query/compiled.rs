//! A filter that has been checked against a table, ready to be evaluated on each record.

use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::{Declaration, FieldPath, FieldValue, LogicalType};
use tabularaft_schema::{Condition, Filter, IndexOn, IndexValues, RecordShape, Subject, Value, field};
use tabularaft_store::{IndexView, TableView};

use super::as_read::QueriedField;
use crate::data::indexes::declared::{differing, in_table};

/// A filter whose fields exist and whose values are of their types.
#[derive(Debug, Clone)]
pub(crate) struct Compiled {
    /// The conditions that all have to hold, with the present names of the fields and with stored values.
    pub(crate) conjuncts: Vec<Filter>,
    /// The same with readable values.
    readable: Vec<Filter>,
    /// The fields that the conditions read.
    fields: Vec<QueriedField>,
}

impl Compiled {
    pub(super) fn new(copy: &TableView, own: &Declaration, filter: &Filter) -> Result<Self, ReadError> {
        let mut fields = Vec::new();
        let named = with_tests(filter, &mut |subject, condition| {
            by_present_names(copy, own, subject, condition, &mut fields)
        })?;
        let readable: Vec<Filter> = named.conjuncts().into_iter().cloned().collect();
        let stored = |filter| {
            with_tests(filter, &mut |subject, condition| {
                Ok(Filter::Test(subject.clone(), fitted(copy, &fields, subject, condition)?))
            })
        };
        let conjuncts = readable.iter().map(stored).collect::<Result<_, _>>()?;
        Ok(Self { conjuncts, readable, fields })
    }

    /// From conditions that have the present names and stored values already, and the fields that they read.
    pub(crate) fn of_stored(conjuncts: Vec<Filter>, paths: Vec<FieldPath>) -> Self {
        Self {
            conjuncts,
            readable: Vec::new(),
            fields: paths.into_iter().map(QueriedField::stored).collect(),
        }
    }

    /// With the conditions that the first key fields have these encoded values, as far as the values are readable.
    pub(super) fn with_key_fields(mut self, copy: &TableView, encoded: &[&[u8]]) -> Self {
        for (name, encoded) in copy.def().key.iter().zip(encoded) {
            let Ok(path) = copy.layout().path(name) else { break };
            let Some(stored) = path.of().stored().value_of_key(encoded) else { break };
            let Ok(readable) = path.of().readable(stored.clone()) else { break };

            self.conjuncts.push(field(name).eq(stored));
            self.readable.push(field(name).eq(readable));
            self.fields.push(QueriedField::stored(path));
        }
        self
    }

    /// The filter without the conjuncts at these positions.
    pub(super) fn without(self, positions: &[usize]) -> Self {
        let kept = |all: Vec<Filter>| {
            all.into_iter()
                .enumerate()
                .filter(|(at, _)| !positions.contains(at))
                .map(|(_, filter)| filter)
                .collect()
        };
        Self { conjuncts: kept(self.conjuncts), readable: kept(self.readable), ..self }
    }

    /// The conjuncts at these positions in words.
    pub(super) fn text(&self, positions: impl IntoIterator<Item = usize>) -> String {
        Filter::All(positions.into_iter().filter_map(|at| self.readable.get(at).cloned()).collect())
            .to_string()
    }

    /// Whether the record meets the filter. A record that lacks a tested field fails the whole filter.
    pub(super) fn passes(&self, copy: &TableView, record: &[u8]) -> bool {
        self.passes_in(&copy.def().shape, Some(copy), record)
    }

    /// The same where there may be no copy. Without one, no condition on an index holds.
    pub(crate) fn passes_in(&self, shape: &RecordShape, copy: Option<&TableView>, record: &[u8]) -> bool {
        let candidate = Candidate { shape, copy, record, fields: &self.fields };
        candidate.meets_all(&self.conjuncts) == Some(true)
    }
}

/// A record on which a filter is evaluated. Each outcome is `None` if the record lacks a tested field.
struct Candidate<'r> {
    shape: &'r RecordShape,
    copy: Option<&'r TableView>,
    record: &'r [u8],
    fields: &'r [QueriedField],
}

impl Candidate<'_> {
    fn meets_all(&self, all: &[Filter]) -> Option<bool> {
        all.iter()
            .map(|filter| self.meets(filter))
            .find(|outcome| *outcome != Some(true))
            .unwrap_or(Some(true))
    }

    fn meets(&self, filter: &Filter) -> Option<bool> {
        match filter {
            Filter::All(all) => self.meets_all(all),
            Filter::Any(any) => any
                .iter()
                .map(|filter| self.meets(filter))
                .find(|outcome| *outcome != Some(false))
                .unwrap_or(Some(false)),
            Filter::Not(inner) => self.meets(inner).map(|is_met| !is_met),
            Filter::Test(Subject::Field(name), condition) => {
                let Some(field) = self.fields.iter().find(|field| field.name == *name) else {
                    return Some(false);
                };
                // The value is tested where it lies: moving the value takes as long as reading it.
                match FieldValue::read(self.shape, self.record, field.path.first_field()) {
                    Ok(ref value) if field.is_as_stored() => Some(holds(condition, value)),
                    Ok(first) => Some(field.value(first).is_ok_and(|value| holds(condition, &value))),
                    Err(_) => None,
                }
            }
            Filter::Test(Subject::Index(name), condition) => Some(self.index_holds(name, condition)),
        }
    }

    fn index_holds(&self, name: &str, condition: &Condition) -> bool {
        let Some(copy) = self.copy else { return false };
        let Some(index) = index_of(copy, name) else { return false };
        let Some(value_type) = index.value_type() else { return false };
        let mut values = IndexValues::default();
        copy.index_values(index, self.record, &mut values);
        let mut decoded = values.iter().filter_map(|value| value_type.value_of_key(value));
        decoded.any(|value| holds(condition, &FieldValue::Owned(value)))
    }
}

fn holds(condition: &Condition, value: &FieldValue<'_>) -> bool {
    match condition {
        Condition::Eq(wanted) => value.compare(wanted).is_eq(),
        Condition::In(values) => values.iter().any(|wanted| value.compare(wanted).is_eq()),
        _ if matches!(value, FieldValue::Owned(Value::Null)) => false,
        Condition::Lt(limit) => value.compare(limit).is_lt(),
        Condition::Le(limit) => value.compare(limit).is_le(),
        Condition::Gt(limit) => value.compare(limit).is_gt(),
        Condition::Ge(limit) => value.compare(limit).is_ge(),
        Condition::Between(low, high) => value.compare(low).is_ge() && value.compare(high).is_le(),
        Condition::Prefix(prefix) => value.text().is_some_and(|text| text.starts_with(prefix.as_str())),
        Condition::Contains(item) => match (value, item) {
            (FieldValue::Owned(Value::List(items)), item) => items.iter().any(|it| it.compare(item).is_eq()),
            (_, Value::String(part)) => value.text().is_some_and(|text| text.contains(part.as_str())),
            _ => false,
        },
        _ => false,
    }
}

/// The filter, with each test replaced by what `replace` makes of it.
fn with_tests(
    filter: &Filter,
    replace: &mut dyn FnMut(&Subject, &Condition) -> Result<Filter, ReadError>,
) -> Result<Filter, ReadError> {
    let mut all = |filters: &[Filter]| {
        filters.iter().map(|filter| with_tests(filter, replace)).collect::<Result<_, _>>()
    };
    Ok(match filter {
        Filter::All(filters) => Filter::All(all(filters)?),
        Filter::Any(filters) => Filter::Any(all(filters)?),
        Filter::Not(inner) => Filter::Not(Box::new(with_tests(inner, replace)?)),
        Filter::Test(subject, condition) => replace(subject, condition)?,
    })
}

/// The test with the name that its field has in the table. One on an index over paths becomes tests of these paths.
fn by_present_names(
    copy: &TableView,
    own: &Declaration,
    subject: &Subject,
    condition: &Condition,
    fields: &mut Vec<QueriedField>,
) -> Result<Filter, ReadError> {
    let mut on_field = |name: &str, condition: Condition| {
        let field = QueriedField::new(copy, own, name, Some(&condition))?;
        let test = Filter::Test(Subject::Field(field.name.clone()), condition);
        fields.push(field);
        Ok(test)
    };
    let declared = differing(copy, own, subject.name());
    let on = declared.or(copy.def().index(subject.name())).map(|index| &index.on);
    match (subject, on, condition) {
        (Subject::Field(name), ..) => on_field(name, condition.clone()),
        (_, Some(IndexOn::Fields(all)), Condition::Eq(Value::List(values))) if values.len() <= all.len() => {
            let equal =
                all.iter().zip(values).map(|(path, value)| on_field(path, Condition::Eq(value.clone())));
            equal.collect::<Result<_, _>>().map(Filter::All)
        }
        (_, Some(IndexOn::Fields(all)), _) => {
            on_field(all.first().map_or("", String::as_str), condition.clone())
        }
        (_, Some(IndexOn::Field(field)), _) if declared.is_some() => on_field(field, condition.clone()),
        (_, Some(IndexOn::Each(list)), Condition::Eq(item)) if declared.is_some() => {
            on_field(list, Condition::Contains(item.clone()))
        }
        _ => {
            let Some(declared) = declared else {
                return Ok(Filter::Test(subject.clone(), condition.clone()));
            };
            let lacked = || {
                ReadError::Query(format!("table {} has no index over {} yet", copy.def().name, declared.on))
            };
            let index = in_table(copy, own, declared).ok_or_else(lacked)?;
            Ok(Filter::Test(Subject::Index(index.def().name.clone()), condition.clone()))
        }
    }
}

fn type_of<'t>(
    copy: &'t TableView,
    fields: &'t [QueriedField],
    subject: &Subject,
) -> Result<&'t LogicalType, ReadError> {
    let name = subject.name();
    let found = match subject {
        Subject::Field(_) => fields.iter().find(|field| field.name == name).map(QueriedField::of),
        Subject::Index(_) => index_of(copy, name).and_then(|index| index.keys()?.parts().first()),
    };
    let unreadable = |_| ReadError::Query(format!("index `{name}` cannot be read"));
    found.ok_or_else(|| copy.index(name).map_or_else(ReadError::from, unreadable))
}

pub(super) fn index_of<'v>(copy: &'v TableView, name: &str) -> Option<&'v IndexView> {
    copy.indexes().iter().find(|index| index.def().name == name)
}

/// The condition, with its values converted to the stored form of the subject's type.
fn fitted(
    copy: &TableView,
    fields: &[QueriedField],
    subject: &Subject,
    condition: &Condition,
) -> Result<Condition, ReadError> {
    let of = type_of(copy, fields, subject)?;
    let unfit = |of: &LogicalType, what: &str| {
        ReadError::Query(format!(
            "table {}: `{}` is of type {of} and {what}",
            copy.def().name,
            subject.name()
        ))
    };
    let fit_to = |of: &LogicalType, value: &Value| {
        let is_nan = matches!(value, Value::F64(number) if number.is_nan());
        let given = if is_nan { "NaN" } else { value.kind_name() };
        of.operand(value).ok_or_else(|| unfit(of, &format!("cannot be compared with {given}")))
    };
    let fit = |value: &Value| fit_to(of, value);
    let limit = |value: &Value| if of.has_order() { fit(value) } else { Err(unfit(of, "has no order")) };
    Ok(match condition {
        Condition::Eq(value) => Condition::Eq(fit(value)?),
        Condition::Lt(value) => Condition::Lt(limit(value)?),
        Condition::Le(value) => Condition::Le(limit(value)?),
        Condition::Gt(value) => Condition::Gt(limit(value)?),
        Condition::Ge(value) => Condition::Ge(limit(value)?),
        Condition::Between(low, high) => Condition::Between(limit(low)?, limit(high)?),
        Condition::In(values) => Condition::In(values.iter().map(fit).collect::<Result<_, _>>()?),
        Condition::Contains(item) if of.is_plain() || of.required().item().is_some() => {
            Condition::Contains(fit_to(of.required().item().unwrap_or(of.required()), item)?)
        }
        Condition::Prefix(prefix) if of.is_plain() => fit(&prefix.into()).map(|_| condition.clone())?,
        _ => return Err(unfit(of, "is neither text nor a list")),
    })
}
