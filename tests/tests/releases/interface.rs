//! Every command, flag, variable, setting and JSON field of the previous release's programs still exists.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tabularaft_tests::releases::{InterfaceList, assert_kept, program};

use crate::every_command::Session;
use crate::upgrade::mixed::{cluster_of, released, todays};

struct Tool {
    name: &'static str,
    /// Names the release's program.
    variable: &'static str,
    todays: fn() -> PathBuf,
    /// The arguments that make the program read `probe.toml` and fail.
    probe: &'static str,
}

const STORE_ADMIN: Tool = Tool {
    name: "store-admin",
    variable: "RELEASE_STORE_ADMIN",
    todays,
    probe: "node run --name n@h --listen 127.0.0.1:0 --diskless --config probe.toml --secret-file absent",
};
const BROKER: Tool = Tool {
    name: "broker",
    variable: "RELEASE_BROKER",
    todays: || todays().with_file_name("broker"),
    probe: "run --config probe.toml",
};

impl Tool {
    fn released_commands(&self) -> BTreeSet<String> {
        InterfaceList::named(&format!("{}-commands", self.name))
            .stored_or(|| commands(&program(self.variable), ""))
    }

    fn released_settings(&self) -> BTreeSet<String> {
        let list = InterfaceList::named(&format!("{}-settings", self.name));
        list.stored_or(|| all_settings(&program(self.variable), self.probe))
    }
}

/// Each command below these words, and each of its flags, variables, named values and required arguments.
fn commands(program: &Path, words: &str) -> BTreeSet<String> {
    let help = Command::new(program).args(words.split_whitespace()).arg("-h").env_clear().output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let mut found = BTreeSet::from([format!("command{words}")]);
    let mut section = "";
    for line in help.lines().map(str::trim_start) {
        let first = line.split([' ', ',']).next().unwrap();
        if let Some(usage) = line.strip_prefix("Usage: ") {
            let required = usage
                .split(' ')
                .filter(|word| word.starts_with("--") || word.starts_with('<') && !word.contains('|'));
            let required: Vec<_> =
                required.map(|word| if word.starts_with("--") { word } else { "_" }).collect();
            found.insert(format!("required{words}: {}", required.join(" ")));
        } else if line.ends_with(':') {
            section = line;
        } else if section == "Commands:" && !first.is_empty() && first != "help" {
            // This one passes its arguments to `store-admin`.
            if first != "store" {
                found.extend(commands(program, &format!("{words} {first}")));
            }
            found.insert(format!("command{words} {first}"));
        } else if line.starts_with(['-', '<', '[']) {
            let (flag, about) = line.split_once("  ").unwrap_or((line, ""));
            let (names, value) = flag.split_once(" <").map_or((flag, ""), |(names, _)| (names, " VALUE"));
            let name = if line.starts_with('-') { names } else { "argument" };
            found.extend(name.split(", ").map(|name| format!("flag{words} {name}{value}")));
            for label in ["[env: ", "[possible values: "] {
                let listed = about.split_once(label).and_then(|(_, rest)| rest.split_once(']'));
                found.extend(
                    listed
                        .iter()
                        .flat_map(|(list, _)| list.split(", "))
                        .map(|item| format!("flag{words} {name} {label}{item}]")),
                );
            }
        }
    }
    found
}

/// The keys and named values below a key of the settings, which a program lists when it refuses an unknown one.
/// `wrap` makes the file in which that key has a value.
fn settings(refusal: &dyn Fn(&str) -> String, path: &str, wrap: &dyn Fn(&str) -> String) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (open, close) in [("{ ", " }"), ("[{ ", " }]")] {
        let inside = |pair: &str| wrap(&format!("{open}{pair}{close}"));
        for key in expected(&refusal(&inside("unknown = 1"))) {
            let path = format!("{path}.{key}");
            found.extend(settings(refusal, &path, &|value| inside(&format!("{key} = {value}"))));
            found.insert(path);
        }
        if !found.is_empty() {
            return found;
        }
    }
    expected(&refusal(&wrap("'unknown'"))).into_iter().map(|value| format!("{path} = {value}")).collect()
}

fn expected(refusal: &str) -> Vec<String> {
    let names = refusal.split_once("`unknown`, expected").map_or("", |(_, names)| names);
    names.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn all_settings(program: &Path, line: &str) -> BTreeSet<String> {
    let folder = tempfile::tempdir().unwrap();
    let refusal = |text: &str| {
        fs::write(folder.path().join("probe.toml"), text).unwrap();
        let output = Command::new(program).args(line.split(' ')).current_dir(&folder).output().unwrap();
        String::from_utf8(output.stderr).unwrap()
    };
    let keys = expected(&refusal("unknown = 1"));
    let below = keys.iter().flat_map(|key| settings(&refusal, key, &|value| format!("{key} = {value}")));
    below.chain(keys.iter().cloned()).collect()
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn every_command_flag_and_variable_is_kept() {
    for tool in [STORE_ADMIN, BROKER] {
        let (old_required, old_rest) = split_off_required(tool.released_commands());
        let (new_required, new_rest) = split_off_required(commands(&(tool.todays)(), ""));
        assert_kept("commands, flags and variables", &old_rest, &new_rest);
        for (command, mut before) in old_required {
            for argument in &new_required[&command] {
                let place = before.iter().position(|known| known == argument);
                before.remove(place.unwrap_or_else(|| panic!("{command}: {argument} is newly required")));
            }
        }
    }
}

/// The required arguments of each command, and the other facts. An argument may become optional.
fn split_off_required(facts: BTreeSet<String>) -> (BTreeMap<String, Vec<String>>, BTreeSet<String>) {
    let (required, rest): (BTreeSet<_>, _) = facts.into_iter().partition(|fact| fact.starts_with("required"));
    let required = required.iter().map(|fact| {
        let (command, arguments) = fact.split_once(':').unwrap();
        (command.to_owned(), arguments.split_whitespace().map(str::to_owned).collect())
    });
    (required.collect(), rest)
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn every_setting_is_kept() {
    for tool in [STORE_ADMIN, BROKER] {
        assert_kept("settings", &tool.released_settings(), &all_settings(&(tool.todays)(), tool.probe));
    }
}

fn session_of(store_admin: &Path, application: &Path) -> Session {
    let mut session = Session::default();
    session.run_with_shards(store_admin);
    session.run_with_lost_shards(store_admin);
    session.run_copy_reports(&cluster_of(store_admin)[0]);
    session.run_with_absent_seed(store_admin);
    session.run(&cluster_of(store_admin)[0], application);
    session
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn every_json_field_of_store_admin_is_kept() {
    let all = STORE_ADMIN.released_commands();
    let old_fields = InterfaceList::named("store-admin-fields")
        .stored_or(|| session_of(&released(), &program("RELEASE_APPLICATION")).fields);
    let new = session_of(&todays(), &program("TODAYS_APPLICATION"));
    assert_kept("JSON fields", &old_fields, &new.fields);

    // These have tests of their own: one needs the data of an older build, the other a program with a changed record type.
    let all = all
        .iter()
        .filter_map(|line| line.strip_prefix("command "))
        .filter(|command| !["migrate", "table contract"].contains(command));
    let is_used =
        |command: &&str| new.lines.iter().any(|line| format!("{line} ").starts_with(&format!("{command} ")));
    assert_eq!(
        all.filter(|command| !is_used(command)).collect::<Vec<_>>(),
        ["demo", "node run"],
        "the session lacks commands"
    );
}
