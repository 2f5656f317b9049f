//! The conversion by trees is the oracle.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::{Integers, JsonFault};
use crate::layout::table_layout::Layout;

fn layout(of: &Json) -> Option<Layout> {
    let fields = json!([{ "name": "v", "type": of }, { "name": "rest", "type": "u8", "default": 7 }]);
    serde_json::from_value(json!({ "version": 1, "oldest": 1, "record": "t", "fields": fields })).ok()
}

/// A type, and some values of it.
fn typed() -> impl Strategy<Value = (Json, Vec<Json>)> {
    let some = |of: &'static str, value: BoxedStrategy<Json>| {
        vec(value, 1..4).prop_map(move |values| (json!(of), values))
    };
    let leaf = prop_oneof![
        some("u64", any::<u64>().prop_map_into().boxed()),
        some("i64", any::<i64>().prop_map_into().boxed()),
        some("u8", any::<u8>().prop_map_into().boxed()),
        some("u128", any::<u128>().prop_map(|it| it.to_string().into()).boxed()),
        some("string", "[a\"\\\\\né]{0,3}".prop_map_into().boxed()),
        some("json", any::<i64>().prop_map(|it| json!({ "b": [it, it.to_string()], "a": 0.5 })).boxed()),
    ];
    leaf.prop_recursive(4, 16, 2, |inner| {
        (inner.clone(), inner, 0..8).prop_map(|((a, some), (b, others), form)| {
            let pairs = || some.iter().zip(&others);
            let named = json!([{ "name": "a", "type": a }, { "name": "b", "type": b }]);
            let word = |key: &Json| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            match form {
                0 => (json!({ "optional": a }), [&some[..], &[Json::Null]].concat()),
                1 => (json!({ "list": a }), vec![json!(some), json!([])]),
                2 => (json!({ "set": a }), vec![json!([&some[..], &some[..]].concat())]),
                3 => (json!({ "array": [a, some.len()] }), vec![json!(some)]),
                4 => (json!({ "tuple": [a, b] }), pairs().map(|pair| json!(pair)).collect()),
                5 => (json!({ "struct": named }), pairs().map(|(a, b)| json!({ "b": b, "a": a })).collect()),
                6 => {
                    let values = vec![json!({ "a": some[0] }), json!("none"), json!({ "none": [] })];
                    (json!({ "enum": [{ "name": "none" }, named[0]] }), values)
                }
                _ if a.is_string() && a != "json" => (
                    json!({ "map": [a, b] }),
                    vec![pairs().map(|(key, item)| (word(key), item.clone())).collect()],
                ),
                _ => (json!({ "map": [a, b] }), vec![pairs().map(|pair| json!(pair)).collect()]),
            }
        })
    })
}

/// What JavaScript makes of it.
fn rounded(json: Json) -> Json {
    match json {
        Json::Number(number) if !number.is_f64() => json!(number.as_f64().unwrap() as i64),
        Json::Array(items) => items.into_iter().map(rounded).collect(),
        Json::Object(members) => members.into_iter().map(|(name, it)| (name, rounded(it))).collect(),
        other => other,
    }
}

proptest! {
    #[test]
    fn text_converts_as_its_tree_does_and_survives_a_client_that_rounds((of, values) in typed(), (_, foreign) in typed()) {
        let layout = layout(&of);
        prop_assume!(layout.is_some());
        let layout = layout.unwrap();
        for value in values.iter().chain(&foreign) {
            let json = json!({ "v": value });
            let read = layout.from_json_text(&format!("{json:#}"), usize::MAX).ok();
            prop_assert_eq!(&read, &layout.from_json(&json).ok(), "{}", json);
            let Some(record) = read else { continue };
            let text = layout.to_json_text(&record, Integers::Number).unwrap();
            prop_assert_eq!(text, layout.to_json(&record).unwrap().to_string());
            let returned = rounded(layout.to_json_text(&record, Integers::String).unwrap().parse().unwrap());
            prop_assert_eq!(layout.from_json_text(&returned.to_string(), record.len()).unwrap(), record);
        }
    }
}

#[test]
fn reading_stops_at_the_limit_before_it_meets_a_later_fault() {
    let numbers: String = (0..200).map(|number| format!("{number},")).collect();
    for of in [json!({ "list": "u8" }), json!({ "set": "u8" }), json!("json")] {
        let read =
            layout(&of).unwrap().from_json_text(&format!(r#"{{"v":[{numbers}{{"a":1,"a":2}}]}}"#), 100);
        assert!(matches!(read, Err(JsonFault::TooLarge)), "{of}: {read:?}");
    }
}
