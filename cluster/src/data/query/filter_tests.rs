//! A filter on the stored bytes agrees with the same filter on the decoded record.

use proptest::prelude::*;
use tabularaft_schema::{Condition, FieldType, Filter, Layout, RecordShape, Subject, Value};

use super::compiled::Compiled;

fn shape() -> RecordShape {
    let fields = [
        ("text", FieldType::String),
        ("number", FieldType::I64),
        ("note", FieldType::optional(FieldType::String)),
        ("tags", FieldType::list(FieldType::String)),
        ("bytes", FieldType::optional(FieldType::Bytes)),
    ];
    RecordShape::new(1, fields)
}

fn text() -> impl Strategy<Value = Value> {
    "[aé\"]{0,2}".prop_map(Value::from)
}

/// The values of each field of the shape.
fn values() -> Vec<BoxedStrategy<Value>> {
    vec![
        text().boxed(),
        (-2_i64..3).prop_map(Value::from).boxed(),
        prop_oneof![Just(Value::Null), text()].boxed(),
        prop::collection::vec(text(), 0..3).prop_map(Value::from).boxed(),
        prop_oneof![Just(Value::Null), prop::collection::vec(0_u8..2, 0..2).prop_map(Value::from)].boxed(),
    ]
}

fn filter() -> impl Strategy<Value = Filter> {
    let test = (0..values().len()).prop_flat_map(|place| {
        let value = || values().swap_remove(place);
        let condition = prop_oneof![
            value().prop_map(Condition::Eq),
            value().prop_map(Condition::Lt),
            value().prop_map(Condition::Le),
            value().prop_map(Condition::Gt),
            value().prop_map(Condition::Ge),
            (value(), value()).prop_map(|(low, high)| Condition::Between(low, high)),
            prop::collection::vec(value(), 0..3).prop_map(Condition::In),
            "[aé]?".prop_map(Condition::Prefix),
            text().prop_map(Condition::Contains),
        ];
        condition.prop_map(move |condition| {
            Filter::Test(Subject::Field(shape().fields[place].name.clone()), condition)
        })
    });

    test.prop_recursive(2, 6, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Filter::All),
            prop::collection::vec(inner.clone(), 0..3).prop_map(Filter::Any),
            inner.prop_map(|inner| Filter::Not(Box::new(inner))),
        ]
    })
}

fn is_met(filter: &Filter, record: &[Value]) -> bool {
    let (subject, condition) = match filter {
        Filter::All(all) => return all.iter().all(|filter| is_met(filter, record)),
        Filter::Any(any) => return any.iter().any(|filter| is_met(filter, record)),
        Filter::Not(inner) => return !is_met(inner, record),
        Filter::Test(subject, condition) => (subject, condition),
    };

    match (condition, &record[shape().position(subject.name()).unwrap()]) {
        (Condition::Eq(wanted), value) => value == wanted,
        (Condition::In(values), value) => values.contains(value),
        (_, Value::Null) => false,
        (Condition::Lt(limit), value) => value < limit,
        (Condition::Le(limit), value) => value <= limit,
        (Condition::Gt(limit), value) => value > limit,
        (Condition::Ge(limit), value) => value >= limit,
        (Condition::Between(low, high), value) => (low..=high).contains(&value),
        (Condition::Prefix(prefix), Value::String(text)) => text.starts_with(prefix.as_str()),
        (Condition::Contains(item), Value::List(items)) => items.contains(item),
        (Condition::Contains(Value::String(part)), Value::String(text)) => text.contains(part.as_str()),
        _ => false,
    }
}

fn passes(filter: &Filter, record: &[u8]) -> bool {
    let (shape, layout) = (shape(), Layout::of_shape(&shape()));
    let paths = shape.fields.iter().map(|field| layout.path(&field.name).unwrap()).collect();
    Compiled::of_stored(vec![filter.clone()], paths).passes_in(&shape, None, record)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_filter_on_the_bytes_agrees_with_the_decoded_record(filter in filter(), record in values()) {
        prop_assert_eq!(passes(&filter, &shape().encode(&record).unwrap()), is_met(&filter, &record));
    }
}

#[test]
fn a_record_that_ends_before_a_tested_field_meets_neither_the_test_nor_its_negation() {
    let test = Filter::Test(Subject::Field("number".to_owned()), Condition::Eq(Value::I64(1)));

    assert!(!passes(&test, b"\x01a"));
    assert!(!passes(&Filter::Not(Box::new(test)), b"\x01a"));
}
