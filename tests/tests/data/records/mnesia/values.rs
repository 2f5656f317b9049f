//! No value changes: a value with one meaning arrives without an option, and a value with two meanings is refused.

use serde_json::{Value, json};

use crate::records::mnesia::script::{Backup, for_table, values_of};
use crate::records::support::{Admin, says};

#[tokio::test(flavor = "multi_thread")]
async fn values_with_one_meaning_arrive_without_an_option() {
    let atom = |name| json!({"$atom": name});
    let cases = [
        ("admin, none", json!(["admin", "none"])),
        (r#""a\tb\n", """#, json!(["a\tb\n", ""])),
        ("[1001, 1002], [1]", json!([[1001, 1002], [1]])),
        (r#"{"a", [1001]}, {"b", [1]}"#, json!([["a", [1001]], ["b", [1]]])),
        ("#{null => 1}", json!([{"null": 1}])),
        (r#"none, <<"none">>"#, json!([atom("none"), "none"])),
        (r#""a", <<"a">>"#, json!([{"$chars": "a"}, "a"])),
        ("[], <<>>", json!([[], ""])),
        ("true, pending", json!([true, atom("pending")])),
        ("1, 1.5", json!([1, 1.5])),
        ("[1, 1.0]", json!([[1, 1.0]])),
        (r#"{a}, {<<"a">>}"#, json!([{"$tuple": [atom("a")]}, {"$tuple": ["a"]}])),
        ("#{k => 1}, #{k => 0.5}", json!([{"k": 1}, {"k": 0.5}])),
        (r#"<<"ann">>, nil"#, json!(["ann", atom("nil")])),
    ];
    let Some(backup) = Backup::of_fields(cases.iter().map(|case| case.0)) else { return };

    backup.export("").unwrap();
    let node = backup.loaded().await;
    for (number, (values, wanted)) in cases.iter().enumerate() {
        assert_eq!(values_of(&node, number), *wanted, "{values}");
    }
}

/// The values of a field, an answer that the refusal names, and the values that then arrive.
fn doubts() -> Vec<(&'static str, &'static str, Value)> {
    vec![
        ("[1001, 1002], [1003]", "--as-list T.v", json!([[1001, 1002], [1003]])),
        ("[9, 10, 11]", "--as-list T.v", json!([[9, 10, 11]])),
        ("#{[1001] => 1}", "--as-text T.v", json!([{"ϩ": 1}])),
        (r#""Łódź", "Zug""#, "--as-text T.v", json!(["Łódź", "Zug"])),
        (r#""Łódź", 1"#, "--as-text T.v", json!([{"$chars": "Łódź"}, 1])),
        (r#"[90, 195, 188], "Bern""#, "--as-utf8 T.v", json!(["Zü", "Bern"])),
        (r#""a", [195, 159]"#, "--as-utf8 T.v", json!(["a", "ß"])),
        ("{[195, 188], [1]}", "--as-utf8 T.v", json!([["ü", [1]]])),
        ("[195, 188], 1", "--as-utf8 T.v", json!([{"$utf8": "ü"}, 1])),
        ("admin, nil", "--missing T.v=nil", json!(["admin", null])),
        ("admin, nil", "--missing T.v=undefined", json!(["admin", "nil"])),
        ("[null]", "--missing T.v=null", json!([[null]])),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn one_run_refuses_each_value_with_two_meanings_and_the_answers_work() {
    let doubts = doubts();
    let Some(backup) = Backup::of_fields(doubts.iter().map(|doubt| doubt.0)) else { return };
    let answers = Vec::from_iter(doubts.iter().enumerate().map(|(number, doubt)| for_table(doubt.1, number)));

    says(backup.export("").unwrap_err(), &Vec::from_iter(answers.iter().map(String::as_str)));

    backup.export(&answers.join(" ")).unwrap();
    let node = backup.loaded().await;
    for (number, (values, _, wanted)) in doubts.iter().enumerate() {
        assert_eq!(values_of(&node, number), *wanted, "{values}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_for_all_fields_leaves_ascii_and_the_answers_of_single_fields_alone() {
    let fields = [r#"{"Zug", [195, 188]}"#, r#""Bern""#, r#""Łódź""#];
    let Some(backup) = Backup::of_fields(fields.into_iter()) else { return };

    for (answer, wanted) in
        [("--as-list", json!([195, 188])), ("--as-utf8", json!("ü")), ("--as-text", json!("Ã¼"))]
    {
        backup.export(&format!("{answer} all --type t2.v=string")).unwrap();

        let node = backup.loaded().await;
        assert_eq!(
            [0, 1, 2].map(|number| values_of(&node, number)),
            [json!([["Zug", wanted]]), json!(["Bern"]), json!(["Łódź"])]
        );
    }
}

#[test]
fn a_type_does_not_answer_for_utf8_for_nil_or_for_the_json_form() {
    let Some(backup) = Backup::after(
        "table(t, [key, name, role, any], [], [[[1001], [195, 188], nil, [1001]], [[1], [], admin, 1]])",
    ) else {
        return;
    };

    let said = backup.export("--type t.name=string --type t.role=string? --type t.any=json").unwrap_err();
    says(said, &["--as-list t.key", "--as-utf8 t.name", "--missing t.role=nil", "--as-list t.any"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nil_is_the_missing_value_of_a_table_with_the_name_of_an_elixir_module() {
    let Some(backup) = Backup::after(
        "table('Elixir.User', [id, nick, admin], [], [[1, <<\"ann\">>, true], [2, nil, nil]]),
         table(library, [id, owner], [], [[1, 7], [2, undefined]])",
    ) else {
        return;
    };

    let [structs, said] = backup.export("").unwrap();
    says(structs, &["nick: Option<String>", "admin: Option<bool>", "owner: Option<i64>"]);
    assert!(!said.contains("warning"), "{said}");

    let users = Admin::of(&backup.loaded().await).records(&["scan", "Elixir.User"]);
    assert!(users.contains(&json!({"id": 2, "nick": null, "admin": null})), "{users:?}");
}

#[test]
fn each_field_can_have_its_own_missing_atom() {
    let Some(backup) = Backup::after("table(t, [k, a, b], [], [[1, nil, undefined], [2, 1, true]])") else {
        return;
    };

    says(
        backup.export("--missing undefined --missing nil").unwrap_err(),
        &["give --missing TABLE.FIELD=ATOM"],
    );

    let [structs, said] = backup.export("--missing nil --missing t.b=undefined").unwrap();
    says(structs, &["a: Option<i64>", "b: Option<bool>"]);
    assert!(!said.contains("warning"), "{said}");
}

#[test]
fn a_chosen_type_merges_kinds_of_terms_except_in_a_key_or_a_bag() {
    let Some(backup) = Backup::after(
        r#"table(t, [k, n, s], [], [[true, 1, a], [b, 0.5, <<"a">>]]), table(b, [k, n], [{type, bag}], [[1, 1], [1, 1.0]])"#,
    ) else {
        return;
    };

    let [structs, _] = backup.export("--type t.k=string --type t.n=f64 --type t.s=string").unwrap();
    says(structs, &["k: String", "n: f64", "s: String"]);
    says(backup.export("--type b.n=f64").unwrap_err(), &["field n does not fit f64"]);
}

#[test]
fn one_run_lists_all_mistakes_in_the_options() {
    let Some(backup) =
        Backup::after("table(a, [k, v, w], [], [[1, 1, undefined]]), table(b, [k, v], [], [[7, -1]])")
    else {
        return;
    };

    let said =
        backup.export("--table c --as-list a.x --type a.v=u8 --type b.v=i64 --as-bytes b.v").unwrap_err();
    says(said, &["no table c", "a.x names no field", "a.v=u8 names no type", "b.v has both"]);

    let said = backup.export("--type a.v=string --type a.w=i64 --type b.v=u64").unwrap_err();
    says(said, &["field v does not fit string", "it needs i64?", "does not fit u64, because with the key 7"]);
    assert!(!backup.0.path().join("out").try_exists().unwrap());
}
