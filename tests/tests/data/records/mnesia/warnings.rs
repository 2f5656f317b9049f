//! The export warns of each unproven type and each lost order, and the option in a warning is a way out.

use serde_json::{Value, json};

use crate::records::mnesia::script::{Backup, for_table, values_of};
use crate::records::support::says;

/// The values of a field, a part of the warning, the option that the user then gives, and the values that arrive.
fn guesses() -> Vec<(&'static str, &'static str, &'static str, Value)> {
    vec![
        ("[], []", "--type 'T.v=list<string>' with the right type", "--type T.v=list<i64>", json!([[], []])),
        ("undefined", "--type 'T.v=string?'", "--type T.v=tuple<u64,map<i64,f64>>?", json!([null])),
        ("#{}", "--type 'T.v=map<string>'", "--type T.v=map<bool>", json!([{}])),
        ("\"AB\"", "--as-list T.v", "--as-list T.v", json!([[65, 66]])),
        ("\"AB\", [0, 65]", "--type T.v=string", "--type T.v=string", json!(["AB", "\0A"])),
        ("\"A\", [0], undefined", "--type 'T.v=string?'", "--type T.v=string?", json!(["A", "\0", null])),
        ("[\"A\"], [[1]]", "--type T.v=json", "--type T.v=json", json!([[{"$chars": "A"}], [[1]]])),
        ("[<<0>>]", "--type 'T.v=list<bytes>'", "--type T.v=list<bytes>", json!([["AA=="]])),
        ("a, <<\"a\">>", "--type T.v=json", "--type T.v=json", json!([{"$atom": "a"}, "a"])),
        ("true, pending", "--type T.v=json", "--type T.v=json", json!([true, {"$atom": "pending"}])),
        ("1, 1.5", "--type T.v=json", "--type T.v=json", json!([1, 1.5])),
        ("5, infinity", "--type T.v=json", "--type T.v=json", json!([5, {"$atom": "infinity"}])),
        ("{n, {n, 1}}", "is a tree", "--type T.v=tuple<string,tuple<string,i64>>", json!([["n", ["n", 1]]])),
        ("<<0, 1>>", "--type T.v=bytes", "--type T.v=bytes", json!(["AAE="])),
        ("true, nil", "--missing nil", "--missing nil", json!([true, null])),
        ("5, nil", "--missing nil", "--missing nil", json!([5, null])),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_guess_gets_a_warning_whose_option_ends_the_guess() {
    let guesses = guesses();
    let Some(backup) = Backup::of_fields(guesses.iter().map(|guess| guess.0)) else { return };

    let [_, said] = backup.export("").unwrap();
    for (number, (_, warning, ..)) in guesses.iter().enumerate() {
        let own = said.lines().filter(|line| line.starts_with(&format!("warning: table t{number}:")));
        says(String::from_iter(own), &[&for_table(warning, number)]);
    }

    // Only one atom can be the missing value, so the tables with `nil` and with `undefined` need an export each.
    for skipped in ["nil", "undefined"] {
        let cases =
            Vec::from_iter(guesses.iter().enumerate().filter(|(_, guess)| !guess.0.contains(skipped)));
        let options =
            cases.iter().map(|(number, guess)| format!("--table t{number} {}", for_table(guess.2, *number)));
        let [_, said] = backup.export(&Vec::from_iter(options).join(" ")).unwrap();
        assert!(!said.contains("warning"), "{said}");

        let node = backup.loaded().await;
        for (number, (values, _, _, wanted)) in cases {
            assert_eq!(values_of(&node, number), *wanted, "{values}");
        }
    }
}

#[test]
fn what_the_records_prove_gets_no_warning() {
    let Some(backup) = Backup::after(
        r#"table(plain, [id, name, role, tags, home], [{type, ordered_set}],
               [[{1, a}, <<"Zoë\n"/utf8>>, admin, [1], {1.5, true}], [{2, b}, <<>>, guest, [], undefined]]),
           table(single, [id, step], [{type, bag}], [[1, a], [2, a]])"#,
    ) else {
        return;
    };

    let [_, said] = backup.export("").unwrap();
    assert!(!said.contains("warning"), "{said}");
}

#[test]
fn the_internal_form_of_a_dict_gets_a_warning() {
    let Some(backup) = Backup::after("table(t, [k, v], [], [[1, dict:from_list([{a, 1}])]])") else { return };

    says(&backup.export("").unwrap()[1], &["has a dict of the standard library"]);
}

#[test]
fn an_empty_table_gets_a_warning_until_each_field_has_a_type() {
    let Some(backup) = Backup::after("table(empty, [k, v], [], [])") else { return };

    says(&backup.export("--type empty.k=i64").unwrap()[1], &["have no records", "--type", ": empty\n"]);

    let [structs, said] = backup.export("--type empty.k=i64 --type empty.v=bool?").unwrap();
    says(structs, &["k: i64", "v: Option<bool>"]);
    assert!(!said.contains("warning"), "{said}");
}

#[test]
fn a_lost_order_gets_a_warning() {
    let Some(backup) = Backup::after(
        "table(history, [id, step], [{type, bag}], [[1, ordered], [1, cancelled]]),
         table(paths, [path, v], [{type, ordered_set}], [[[1], 1], [[2], 1]]),
         table(slots, [slot, v], [{type, ordered_set}], [[1, 1], [undefined, 1]])",
    ) else {
        return;
    };

    let [_, said] = backup.export("").unwrap();
    says(
        said,
        &[
            "history: the records of a key lose the order",
            "paths: the key path sorts",
            "slots: the key slot sorts",
        ],
    );
}
