//! Random definitions with random values: what is accepted reads back equal by every path.

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Map, Value, json};

use crate::records::support::Admin;

/// A type as text, with three of its values in JSON.
type Typed = (String, [Value; 3]);

fn of<T: serde::Serialize + std::fmt::Debug + 'static>(
    name: &'static str,
    value: impl Strategy<Value = T> + 'static,
) -> BoxedStrategy<Typed> {
    prop::array::uniform3(value)
        .prop_map(move |values| (name.to_owned(), values.map(|value| json!(value))))
        .boxed()
}

/// The types that can be keys.
fn ordered() -> impl Strategy<Value = Typed> {
    let time = (0..250_000_000_000_i64, 0..1_000_u32)
        .prop_map(|(seconds, millis)| chrono::DateTime::from_timestamp(seconds, millis * 1_000_000).unwrap());
    prop_oneof![
        of("bool", any::<bool>()),
        of("u8", any::<u8>()),
        of("i16", any::<i16>()),
        of("u64", any::<u64>()),
        of("i128", any::<i128>().prop_map(|number| number.to_string())),
        of("f32", any::<i16>().prop_map(|number| f64::from(number) / 4.0)),
        of("char", prop::char::range('\u{1}', '\u{2ff}')),
        of("string", "null|[=' ,;\"\né\\[a]{0,4}"),
        of("uuid", any::<u128>().prop_map(uuid::Uuid::from_u128)),
        of("timestamp", time),
        of("duration", any::<u32>().prop_map(|seconds| format!("{seconds}.5s"))),
        of("ip", any::<std::net::IpAddr>()),
        of("enum<a,b,null>", "a|b|null"),
    ]
}

fn any_type() -> impl Strategy<Value = Typed> {
    let leaf =
        prop_oneof![8 => ordered(), 1 => of("json", any::<(bool, u8)>()), 1 => of("bytes", "[+a]AA[+/]|")];
    leaf.prop_recursive(3, 8, 2, |inner| {
        (inner.clone(), inner, 0..6).prop_map(|((first, [a, b, c]), (second, [x, y, z]), kind)| match kind {
            0 if !first.ends_with('?') => (format!("{first}?"), [a, Value::Null, c]),
            1 => (format!("map<u8,{first}>"), [json!({"1": a, "20": b}), json!({}), json!({"3": c})]),
            2 => (format!("tuple<{first},{second}>"), [json!([a, x]), json!([b, y]), json!([c, z])]),
            3 => (
                format!("struct<p:{first},q:{second}>"),
                [json!({"p": a, "q": x}), json!({"p": b, "q": y}), json!({"p": c, "q": z})],
            ),
            4 => (
                format!("enum<p:{first},none,q:{second}>"),
                [json!({"p": a}), json!("none"), json!({"q": z})],
            ),
            _ => (format!("list<{first}>"), [json!([a, b]), json!([]), json!([c])]),
        })
    })
}

fn sorted(mut records: Vec<Value>) -> Vec<Value> {
    records.sort_by_key(|record| record["n"].as_u64());
    records
}

fn check(node: &tabularaft::Node, (key, indexed, others): &(Typed, Typed, Vec<Typed>), options: &str) {
    let (admin, dir) = (Admin::of(node), tempfile::tempdir().unwrap());
    let file = |name: &str| dir.path().join(name).display().to_string();
    let fields: Vec<&Typed> = [key, indexed].into_iter().chain(others).collect();
    let declared: String = (0..).zip(&fields).map(|(at, (of, _))| format!(" --field f{at}:{of}")).collect();
    admin.run(&["table", "drop", "t", "--yes"]);
    admin.line(&format!("table create t {options}{declared} --field n:u8 --key f0 --key n --index f1"));
    let record = |n: usize| {
        let values = (0..).zip(&fields).map(|(at, (_, values))| (format!("f{at}"), values[n].clone()));
        Value::Object(values.chain([("n".to_owned(), json!(n))]).collect::<Map<_, _>>())
    };
    let mut records: Vec<Value> = (0..3).map(record).collect();
    let (_, mut feed) = node.subscribe().unwrap();
    for record in &records {
        admin.done(&["put", "t", &record.to_string()]);
    }
    let fed = std::iter::from_fn(|| feed.try_next().unwrap()).filter_map(|change| change.new);
    assert_eq!(fed.map(|record| record.to_json().unwrap()).collect::<Vec<_>>(), records, "feed");

    for stage in ["written", "transformed"] {
        let scan = || sorted(admin.records(&["scan", "t"]));
        assert_eq!(scan(), records, "{stage}: scan");
        assert_eq!(
            admin.records(&["get", "t", &json!([key.1[0], 0]).to_string()]),
            records[..1],
            "{stage}: get"
        );
        let wanted = &indexed.1[0];
        let condition = format!("f1={wanted}");
        let equal: Vec<Value> = records.iter().filter(|record| record["f1"] == *wanted).cloned().collect();
        assert_eq!(sorted(admin.records(&["scan", "t", "--where", &condition])), equal, "{stage}: index");
        for format in ["ndjson", "csv"] {
            admin.done(&["dump", "t", &file("t"), "--overwrite", "--format", format]);
            admin.line("table clear t --yes");
            admin.done(&["load", "t", &file("t")]);
            assert_eq!(scan(), records, "{stage}: {format}");
        }
        for (save, read) in [(&["backup"][..], &["restore"][..]), (&["dump", "--all"], &["load", "--all"])] {
            admin.done(&[save, &[&file("all"), "--overwrite"]].concat());
            admin.line("table drop t --yes");
            admin.done(&[read, &[&file("all")]].concat());
            assert_eq!(scan(), records, "{stage}: {save:?}");
        }
        if stage == "written" {
            admin.line("table transform t --drop f2 --add late:uuid? --yes");
            for record in records.iter_mut().map(|record| record.as_object_mut().unwrap()) {
                record.shift_remove("f2");
                record.insert("late".into(), Value::Null);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn what_a_random_table_accepts_reads_back_equal_by_every_path() {
    let dir = tempfile::tempdir().unwrap();
    let node = tabularaft::Node::builder("n1@localhost")
        .data_dir(dir.path())
        .listen("127.0.0.1:0")
        .start()
        .await
        .unwrap();
    let fields = (ordered(), ordered(), prop::collection::vec(any_type(), 4..8));
    // Each case runs fifty commands. `PROPTEST_CASES` in the environment overrides the number.
    let config = proptest::test_runner::contextualize_config(Config {
        cases: 8,
        max_shrink_iters: 20,
        failure_persistence: None,
        ..Config::default()
    });
    let outcome = TestRunner::new(config).run(
        &(fields, "--kind (set|ordered-set|bag) --copy (ram|disc|disc-only)"),
        |(fields, options)| {
            check(&node, &fields, &options);
            Ok(())
        },
    );
    outcome.unwrap();
}
