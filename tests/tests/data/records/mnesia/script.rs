//! Makes Mnesia backups, and runs the scripts of `tools/mnesia`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tabularaft::Node;
use tabularaft_processes::has_program;
use tempfile::TempDir;

use crate::records::support::{Admin, node};

/// The stdout and stderr of a script that succeeds, or the stderr of a script that fails.
pub(super) fn escript(dir: &Path, script: &str, words: &str) -> Result<[String; 2], String> {
    outcome_of(&mut escript_command(dir, script, words))
}

pub(super) fn escript_command(dir: &Path, script: &str, words: &str) -> Command {
    let mut command = Command::new("escript");
    command.arg(format!("{}/../tools/mnesia/{script}.escript", env!("CARGO_MANIFEST_DIR")));
    command.args(words.split(' ')).current_dir(dir);
    command
}

pub(super) fn outcome_of(command: &mut Command) -> Result<[String; 2], String> {
    let output = command.output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() { Ok([stdout, stderr]) } else { Err(stderr) }
}

/// A folder with the backup `db.bup`.
pub(super) struct Backup(pub(super) TempDir);

impl Backup {
    /// Runs Erlang expressions in a new database. They can call `table(Name, Attributes, Options, Records)`, whose
    /// records are lists of values.
    pub(super) fn after(expressions: &str) -> Option<Self> {
        let dir = has_program("escript").then(|| tempfile::tempdir().unwrap())?;
        let program = format!(
            "#!/usr/bin/env escript
%%! -mnesia dir db
-mode(compile).
-export([table/4]).
main(_) -> ok = mnesia:create_schema([node()]), ok = mnesia:start(),
    {expressions},
    ok = mnesia:backup(\"db.bup\").
table(Name, Attributes, Options, Records) ->
    Copies = [{{disc_copies, [node()]}} || not lists:keymember(frag_properties, 1, Options)],
    {{atomic, ok}} = mnesia:create_table(Name, [{{attributes, Attributes}} | Copies ++ Options]),
    Write = fun() -> [mnesia:write(list_to_tuple([Name | Record])) || Record <- Records] end,
    mnesia:activity(transaction, Write, [], mnesia_frag).
"
        );

        fs::write(dir.path().join("fill.escript"), program).unwrap();
        let filled = Command::new("escript").arg("fill.escript").current_dir(&dir).output().unwrap();
        assert!(filled.status.success(), "{filled:?}");
        Some(Self(dir))
    }

    /// The tables `t0`, `t1` and so on. Each text has the values of one table's field `v`, in Erlang's syntax.
    pub(super) fn of_fields<'a>(fields: impl Iterator<Item = &'a str>) -> Option<Self> {
        let tables = fields.enumerate().map(|(number, values)| {
            format!("table(t{number}, [k, v], [{{type, ordered_set}}], [[K, V] || {{K, V}} <- lists:enumerate([{values}])])")
        });
        Self::after(&Vec::from_iter(tables).join(", "))
    }

    /// The structs and the messages of an export to `out`, or the messages of its refusal.
    pub(super) fn export(&self, options: &str) -> Result<[String; 2], String> {
        drop(fs::remove_file(self.0.path().join("out")));
        escript(self.0.path(), "mnesia-export", format!("db.bup out {options}").trim_end())
    }

    /// A new node with the tables of the last export.
    pub(super) async fn loaded(&self) -> Node {
        let node = node().await;
        Admin::of(&node).done(&["load", "--all", self.0.path().join("out").to_str().unwrap()]);
        node
    }
}

/// Replaces `T.v` by the field of one table of [`Backup::of_fields`].
pub(super) fn for_table(text: &str, number: usize) -> String {
    text.replace("T.v", &format!("t{number}.v"))
}

/// The loaded values of one table of [`Backup::of_fields`].
pub(super) fn values_of(node: &Node, number: usize) -> Value {
    let records = Admin::of(node).records(&["scan", &format!("t{number}")]);
    records.iter().map(|record| record["v"].clone()).collect()
}

#[test]
fn the_script_that_users_copy_consists_of_its_parts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/mnesia");
    let parts: BTreeSet<_> =
        fs::read_dir(folder.join("parts")).unwrap().map(|part| part.unwrap().path()).collect();
    let joined: String = parts.iter().map(|part| fs::read_to_string(part).unwrap()).collect();

    assert!(
        joined == fs::read_to_string(folder.join("mnesia-export.escript")).unwrap(),
        "edit the parts, and run `cat parts/*.erl >mnesia-export.escript` in tools/mnesia"
    );
}
