//! The export warns of each guess and each difference, and the option in a warning is a way out.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::records::mnesia::script::{Backup, outcome_of};
use crate::records::support::{Admin, says};

/// The values of a field, a part of the warning, the option that the user then gives, and the values that arrive.
fn guesses() -> Vec<(&'static str, &'static str, &'static str, Value)> {
    let utf8 = "--as-utf8 T.v";
    vec![
        ("[], []", "--type 'T.v=list<string>' with the right type", "--type T.v=list<i64>", json!([[], []])),
        ("undefined", "--type 'T.v=string?'", "--type T.v=tuple<u64,map<i64,f64>>?", json!([null])),
        ("#{}", "--type 'T.v=map<string>'", "--type T.v=map<bool>", json!([{}])),
        ("\"AB\"", "--as-list T.v", "--as-list T.v", json!([[65, 66]])),
        ("\"AB\", [0, 65]", "--type T.v=string", "--type T.v=string", json!(["AB", "\0A"])),
        ("\"A\", [0], undefined", "--type 'T.v=string?'", "--type T.v=string?", json!(["A", "\0", null])),
        ("[\"A\"], [[1]]", "--type T.v=json", "--type T.v=json", json!([[{"$chars": "A"}], [[1]]])),
        ("[<<0>>]", "--type 'T.v=list<bytes>'", "--type T.v=list<bytes>", json!([["AA=="]])),
        ("{[195, 188], [1]}", utf8, utf8, json!([["ü", [1]]])),
        ("[195, 188]", utf8, utf8, json!(["ü"])),
        ("\"a\", [195, 159]", utf8, utf8, json!(["a", "ß"])),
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
    let tables = guesses.iter().enumerate().map(|(number, (values, ..))| {
        format!("table(t{number}, [k, v], [{{type, ordered_set}}], [[K, V] || {{K, V}} <- lists:enumerate([{values}])])")
    });
    let Some(backup) = Backup::after(&Vec::from_iter(tables).join(", ")) else { return };
    let for_table = |text: &str, number: usize| text.replace("T.v", &format!("t{number}.v"));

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
            let records = Admin::of(&node).records(&["scan", &format!("t{number}")]);
            assert_eq!(
                Value::from_iter(records.iter().map(|record| record["v"].clone())),
                *wanted,
                "{values}"
            );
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
fn each_field_can_have_its_own_missing_atom() {
    let Some(backup) = Backup::after("table(t, [k, a, b], [], [[1, nil, undefined], [2, 1, true]])") else {
        return;
    };

    let [_, said] = backup.export("--missing undefined --missing nil --type t.b=string").unwrap();
    says(said, &["only the last --missing", "give --missing t.b=undefined"]);

    let [structs, said] = backup.export("--missing nil --missing t.b=undefined").unwrap();
    says(structs, &["a: Option<i64>", "b: Option<bool>"]);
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

#[test]
fn one_run_lists_all_that_needs_a_choice() {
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

#[tokio::test(flavor = "multi_thread")]
async fn a_fragmented_table_arrives_whole_or_with_a_warning() {
    let Some(backup) = Backup::after(
        "Fragments = [{frag_properties, [{n_fragments, 4}, {n_disc_copies, 1}]}],
         [table(Name, [k, v], Fragments, [[K, K] || K <- lists:seq(1, 40)] ++ [[0, undefined]]) || Name <- [account, other]],
         [table(list_to_atom([Letter]), [k, v], [], [[1, 1]]) || Letter <- lists:seq($a, $j)]",
    ) else {
        return;
    };

    let [_, said] = backup.export("--table account").unwrap();
    says(said, &["one of the 4 fragments", "--merge-fragments"]);

    for (options, records) in [("--merge-fragments --table account", 41), ("--merge-fragments", 92)] {
        let [_, said] = backup.export(options).unwrap();
        says(&said, &[&format!("wrote {records} records")]);
        assert!(!said.contains("warning"), "{said}");

        assert_eq!(Admin::of(&backup.loaded().await).line("scan account --count"), "41\n");
    }
}

#[test]
fn a_key_in_two_fragments_is_refused() {
    let Some(backup) = Backup::after(
        "table(account, [k, v], [{frag_properties, [{n_fragments, 2}, {n_disc_copies, 1}]}], []),
         [mnesia:dirty_write(Fragment, {account, 7, Fragment}) || Fragment <- [account, account_frag2]]",
    ) else {
        return;
    };

    says(backup.export("--merge-fragments").unwrap_err(), &["the key 7 in two fragments"]);
    says(&backup.export("").unwrap()[1], &["wrote 2 records"]);
}

#[test]
fn a_table_counts_by_its_copy_on_the_node_that_wrote_the_backup() {
    let Some(backup) =
        Backup::after("[table(Name, [k, v], [], [[1, 1]]) || Name <- [in_ram, on_disc, elsewhere]]")
    else {
        return;
    };
    // The schema then says what the schema of a cluster of three nodes says.
    let rewrite = r#"#!/usr/bin/env escript
main(_) ->
    Holders = #{in_ram => {[node()], [b@host]}, on_disc => {[b@host], [node()]}, elsewhere => {[c@host], [b@host]}},
    {ok, _} = mnesia:traverse_backup("one.bup", "db.bup", fun
        ({schema, Name, Def}, _) when is_map_key(Name, Holders) ->
            {Ram, Disc} = map_get(Name, Holders),
            {[{schema, Name, [{ram_copies, Ram}, {disc_copies, Disc} | Def]}], ok};
        (Item, _) -> {[Item], ok}
    end, ok).
"#;
    fs::rename(backup.0.path().join("db.bup"), backup.0.path().join("one.bup")).unwrap();
    fs::write(backup.0.path().join("rewrite.escript"), rewrite).unwrap();
    outcome_of(Command::new("escript").arg("rewrite.escript").current_dir(&backup.0)).unwrap();

    let [_, said] = backup.export("").unwrap();
    says(
        said,
        &[
            "the source held these tables only in ram",
            ": elsewhere, in_ram
",
        ],
    );
}

#[test]
fn the_guides_backup_has_the_ram_tables_and_leaves_no_checkpoint_even_if_it_fails() {
    let guide = include_str!("../../../../../docs/guide/coming-from-mnesia.md");
    let recipe = guide.split("```").find(|block| block.contains("mnesia:activate_checkpoint(")).unwrap();
    let recipe = recipe.trim_start_matches("text").trim().trim_end_matches('.');
    let printed_path = recipe.split('"').nth(1).unwrap();
    let [succeeds, fails] = ["live.bup", "no/folder.bup"].map(|path| recipe.replace(printed_path, path));

    let Some(backup) = Backup::after(&format!(
        "{{atomic, ok}} = mnesia:create_table(session, []), mnesia:dirty_write({{session, 1, 1}}),
         ok = {succeeds}, {{error, _}} = {fails}, [] = mnesia:system_info(checkpoints)"
    )) else {
        return;
    };

    fs::rename(backup.0.path().join("live.bup"), backup.0.path().join("db.bup")).unwrap();
    says(&backup.export("").unwrap()[1], &["table session: 1 records"]);
}
