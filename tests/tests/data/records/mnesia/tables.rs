//! Each table arrives with all its records, or is refused with an answer that works.

use std::fs;
use std::process::Command;

use crate::records::mnesia::script::{Backup, escript, outcome_of};
use crate::records::support::{Admin, says};

#[tokio::test(flavor = "multi_thread")]
async fn a_fragmented_table_arrives_as_one_table() {
    let Some(backup) = Backup::after(
        "Fragments = [{frag_properties, [{n_fragments, 4}, {n_disc_copies, 1}]}],
         [table(Name, [k, v], Fragments, [[K, K] || K <- lists:seq(1, 40)] ++ [[0, undefined]]) || Name <- [account, other]],
         [table(list_to_atom([Letter]), [k, v], [], [[1, 1]]) || Letter <- lists:seq($a, $j)]",
    ) else {
        return;
    };

    for (options, records) in
        [("", 92), ("--table account", 41), ("--skip-table other", 51), ("--merge-fragments", 92)]
    {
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

    says(backup.export("").unwrap_err(), &["the key 7 in two fragments", "--skip-table account"]);
    says(&backup.export("--skip-table account").unwrap()[1], &["wrote 0 records"]);
}

#[test]
fn local_content_is_replicated_only_on_request() {
    let Some(backup) = Backup::after(
        "table(identity, [k, v], [{local_content, true}], [[1, 1]]), table(t, [k, v], [], [[1, 1]])",
    ) else {
        return;
    };

    says(backup.export("").unwrap_err(), &["--replicate-local-content", "--skip-table identity"]);
    says(&backup.export("--replicate-local-content").unwrap()[1], &["wrote 2 records"]);
    says(&backup.export("--skip-table identity").unwrap()[1], &["wrote 1 records"]);
}

#[test]
fn one_run_lists_the_refusals_of_a_directory_its_tables_and_its_fields() {
    // The node halts without a stop, so its log and its dets file stay open.
    let Some(backup) = Backup::after(
        "table(team, [k, members, role], [], [[1, [1001], nil]]),
         table(identity, [k, v], [{local_content, true}], []),
         table(gone, [k, v], [], []),
         {atomic, ok} = mnesia:create_table(session, []),
         {atomic, ok} = mnesia:create_table(large, [{disc_only_copies, [node()]}]),
         mnesia:dirty_write({large, 1, 1}), ok = mnesia:sync_log()",
    ) else {
        return;
    };
    fs::remove_file(backup.0.path().join("db/gone.DCD")).unwrap();
    let answers = [
        "--accept-unclean-stop",
        "--skip-table gone",
        "--has-ram-tables",
        "--replicate-local-content",
        "--as-list all",
        "--missing nil",
    ];

    let said = escript(backup.0.path(), "mnesia-export", "db out").unwrap_err();
    says(&said, &["was not stopped cleanly", "table large needs a repair"]);
    says(&said, &answers);
    assert!(!backup.0.path().join("out").try_exists().unwrap());

    let [_, said] =
        escript(backup.0.path(), "mnesia-export", &format!("db out {}", answers.join(" "))).unwrap();
    says(said, &["wrote 2 records"]);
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

    says(backup.export("").unwrap_err(), &["these ram tables: elsewhere, in_ram;"]);
    says(&backup.export("--skip-table elsewhere --skip-table in_ram").unwrap()[1], &["wrote 1 records"]);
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
    let command = guide.lines().find(|line| line.starts_with("escript ")).unwrap();
    let options = command.split_once(".dump ").unwrap().1;

    says(backup.export("").unwrap_err(), &["these ram tables: session;", options]);
    says(&backup.export(options).unwrap()[1], &["table session: 1 records"]);
}
