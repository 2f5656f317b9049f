//! Any term arrives in the JSON form of the reference, and Rust can write the text of any key.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Map, Value, json};

use crate::records::mnesia::script::Backup;
use crate::records::support::{Admin, record, says};

record!(Term(table = "term") { #[key] key: String, value: Value });

/// A term in Erlang's syntax, and the JSON form that the reference gives the term.
type Sample = (String, Value);

fn canonical(json: &Value) -> String {
    let mut json = json.clone();
    json.sort_all_objects();
    json.to_string()
}

fn binary(bytes: &[u8]) -> String {
    format!("list_to_binary({bytes:?})")
}

fn atom(name: &str) -> Sample {
    let json = match name {
        "undefined" => Value::Null,
        "true" | "false" => json!(name == "true"),
        _ => json!({"$atom": name}),
    };
    (format!("binary_to_atom({})", binary(name.as_bytes())), json)
}

fn integer(number: i128) -> Sample {
    let small = i64::try_from(number).map(Value::from).or_else(|_| u64::try_from(number).map(Value::from));
    (format!("({number})"), small.unwrap_or_else(|_| json!({"$integer": number.to_string()})))
}

fn text() -> impl Strategy<Value = String> {
    "[$a-cZ\"\\\\/\u{0}-\u{1f}\u{7f}é😀]{0,4}"
}

fn leaf() -> impl Strategy<Value = Sample> {
    // Only for these floats does the reference promise the text of `serde_json`.
    let float = (1_u32..100_000, -5..11, any::<bool>()).prop_map(|(digits, power, is_negative)| {
        let source = format!("({}{digits}.0e{power})", if is_negative { "-" } else { "" });
        let number: f64 = source.trim_matches(['(', ')']).parse().unwrap();
        (source, json!(number))
    });
    let bytes = prop::collection::vec(any::<u8>(), 0..4).prop_map(|bytes| {
        let json = str::from_utf8(&bytes)
            .map_or_else(|_| json!({"$bytes": BASE64_STANDARD.encode(&bytes)}), Value::from);
        (binary(&bytes), json)
    });
    let chars = "[a-cé😀\"]{1,3}".prop_map(|text| {
        (format!("{:?}", Vec::from_iter(text.chars().map(u32::from))), json!({"$chars": text}))
    });

    prop_oneof![
        "undefined|true|false|nil".prop_map(|name| atom(&name)),
        text().prop_map(|name| atom(&name)),
        // A list of larger numbers could be printable.
        (-5_i128..8).prop_map(integer),
        (prop::sample::select(vec![i128::from(i64::MIN), i128::from(u64::MAX)]), -1_i128..2)
            .prop_map(|(edge, step)| integer(edge + step)),
        text().prop_map(|text| (binary(text.as_bytes()), json!(text))),
        float,
        bytes,
        chars,
    ]
}

fn map(pairs: Vec<(Sample, Sample)>) -> Sample {
    let pairs: BTreeMap<_, _> =
        pairs.into_iter().map(|(key, value)| (canonical(&key.1), (key, value))).collect();
    let source =
        Vec::from_iter(pairs.values().map(|(key, value)| format!("{} => {}", key.0, value.0))).join(", ");

    let members = |name_of: fn(&Value) -> Option<&str>| -> Option<Map<_, _>> {
        let member = |(key, value): &(Sample, Sample)| {
            Some((name_of(&key.1).filter(|name| !name.starts_with('$'))?.to_owned(), value.1.clone()))
        };
        pairs.values().map(member).collect()
    };
    let of_atoms = members(|key| match key {
        Value::Null => Some("undefined"),
        Value::Bool(truth) => Some(if *truth { "true" } else { "false" }),
        _ => key.get("$atom")?.as_str(),
    });

    let json = match (of_atoms, members(Value::as_str)) {
        (Some(members), _) => json!(members),
        (_, Some(members)) => json!({"$map": members}),
        _ => json!({"$pairs": Vec::from_iter(pairs.values().map(|(key, value)| [&key.1, &value.1]))}),
    };
    (format!("#{{{source}}}"), json)
}

fn term() -> impl Strategy<Value = Sample> {
    leaf().prop_recursive(3, 12, 3, |inner| {
        let items = || {
            prop::collection::vec(inner.clone(), 0..4).prop_map(|items| {
                let (sources, jsons): (Vec<_>, Vec<_>) = items.into_iter().unzip();
                (sources.join(", "), jsons)
            })
        };
        let keyed_by =
            |key: BoxedStrategy<Sample>| prop::collection::vec((key, inner.clone()), 0..4).prop_map(map);

        prop_oneof![
            items().prop_map(|(source, jsons)| (format!("[{source}]"), json!(jsons))),
            items().prop_map(|(source, jsons)| (format!("{{{source}}}"), json!({"$tuple": jsons}))),
            inner
                .clone()
                .prop_map(|(source, json)| (format!("[{source} | 1]"), json!({"$improper": [json, 1]}))),
            keyed_by(inner.clone()),
            keyed_by(text().prop_map(|name| atom(&name)).boxed()),
            keyed_by(text().prop_map(|text| (binary(text.as_bytes()), json!(text))).boxed()),
        ]
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn random_terms_arrive_in_their_documented_form_and_are_found_by_their_canonical_text() {
    let mut runner = TestRunner::default();
    let samples = Vec::from_iter((0..500).map(|_| term().new_tree(&mut runner).unwrap().current()));
    let sources = Vec::from_iter(samples.iter().map(|(source, _)| source.as_str())).join(",\n");
    let Some(backup) = Backup::after(&format!("table(term, [key, value], [], [[T, T] || T <- [{sources}]])"))
    else {
        return;
    };

    backup.export("--as-text all").unwrap();
    let node = backup.loaded().await;

    let table = node.table::<Term>().unwrap();
    for (source, json) in &samples {
        let found = table.get(canonical(json)).unwrap();
        assert_eq!(found.map(|record| record.value).as_ref(), Some(json), "{source}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rare_terms_arrive_in_one_run() {
    let Some(backup) = Backup::after(
        "table(term, [key, value], [], [[[1.0e16, 1.5e-6, 0.0], self()], [[], make_ref()], [a, fun lists:sort/1], [1, <<1:3>>]]),
         Nested = fun(Levels) -> lists:foldl(fun(_, Inner) -> #{1 => Inner, a => b} end, 1, lists:seq(1, Levels)) end,
         table(deep, [key, json, text, list], [{type, bag}], [[1, Nested(31), Nested(200), [[[[[[[[1]]]]]]]]]]),
         table(indexed, [key, limit], [{index, [limit]}], [[1, 5], [2, infinity]])",
    ) else {
        return;
    };

    let [structs, said] = backup.export("").unwrap();
    says(
        structs,
        &[
            "json: serde_json::Value",
            "text: String",
            "list: serde_json::Value",
            "#[index]\n    limit: String",
        ],
    );
    says(said, &["--skip-field term.value", "field text nests too deeply"]);

    let node = backup.loaded().await;
    let table = node.table::<Term>().unwrap();
    let floats = format!("[{:e},{:e},0.0]", 1e16, 1.5e-6);
    for (key, tag) in
        [(&*floats, "$pid"), ("[]", "$reference"), (r#"{"$atom":"a"}"#, "$function"), ("1", "$bits")]
    {
        let value = table.get(key).unwrap().unwrap().value;
        assert_eq!(BASE64_STANDARD.decode(value[tag].as_str().unwrap()).unwrap()[0], 131, "{value}");
    }
    let deep = Admin::of(&node).line("scan deep");
    assert_eq!(deep.matches("$pairs").count(), 231);
}
