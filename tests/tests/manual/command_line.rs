//! `docs/reference/command-line.md` ends with what `--help` says about every command of `store-admin`.
//!
//! With `TABULARAFT_WRITE_PAGES` set, the test writes that part of the page.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use tabularaft_tests::binary::store_admin;

/// The generated part begins after the line that ends like this.
const MARKER: &str = " -->\n";

/// Clap indents a description that has lines of its own by this much, and a name by less.
const DESCRIPTION_INDENT: &str = "          ";

/// A shorter description is repeated, because a link to it would save the reader nothing.
const LINKED_BYTES_MIN: usize = 50;

/// A subcommand, an argument or a flag.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Entry {
    name: String,
    description: String,
}

#[derive(Default)]
struct Help {
    about: String,
    usage: String,
    commands: Vec<Entry>,
    arguments: Vec<Entry>,
    examples: String,
}

impl Help {
    fn of(command: &[&str]) -> Self {
        // Help shows the name by which the program was started, and the values of its environment variables.
        let mut program = Command::new(store_admin());
        let output = program.arg0("store-admin").env_clear().args(command).arg("--help").output().unwrap();
        assert!(output.status.success(), "{command:?}: {output:?}");
        Self::parse(&String::from_utf8(output.stdout).unwrap())
    }

    fn parse(text: &str) -> Self {
        let (about, rest) = text.split_once("Usage: ").unwrap();
        let (rest, examples) = rest.split_once("Examples:\n").unwrap_or((rest, ""));
        let examples = examples.lines().map(|line| format!("{}\n", line.trim())).collect();
        let (usage, lists) = rest.split_once("\n\n").unwrap();
        let usage = usage.lines().map(str::trim).collect::<Vec<_>>().join("\n");
        let mut help = Self { about: about.trim().to_owned(), usage, examples, ..Self::default() };
        let mut heading = "";
        for line in lists.lines().filter(|line| !line.trim().is_empty()) {
            let entries = if heading == "Commands:" { &mut help.commands } else { &mut help.arguments };
            if line.starts_with(DESCRIPTION_INDENT) {
                write!(entries.last_mut().unwrap().description, " {line}").unwrap();
            } else if line.starts_with(' ') {
                let (name, description) = line.trim().split_once("  ").unwrap_or((line.trim(), ""));
                entries.push(Entry { name: name.to_owned(), description: description.to_owned() });
            } else {
                assert!(line.ends_with(':'), "text after the lists would be missing on the page: {line}");
                heading = line;
            }
        }
        help.commands.retain(|entry| entry.name != "help");
        help.arguments.retain(|entry| !["-h, --help", "-V, --version"].contains(&entry.name.as_str()));
        for entry in &mut help.arguments {
            entry.description = entry.description.split_whitespace().collect::<Vec<_>>().join(" ");
        }
        help
    }
}

/// Escapes what Markdown would take for an HTML tag. Code spans need no escape.
fn markdown(text: &str) -> String {
    let escape = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "\\<"),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(escape).collect::<Vec<_>>().join("`")
}

/// A description as a table cell, in which each possible value has a line of its own.
fn cell(description: &str) -> String {
    let text = markdown(description).replace('|', "\\|");
    let (meaning, values) = text.split_once(" Possible values:").unwrap_or((text.as_str(), ""));
    format!("{meaning}{}", values.replace(" - ", "<br>- "))
}

/// The flags that an earlier section explains, each with the name of that section's command.
type Explained = HashMap<Entry, String>;

/// Appends a table of the arguments. A flag that an earlier section explains in the same words gets a link.
fn render_arguments(command: &str, arguments: &[&Entry], explained: &mut Explained, page: &mut String) {
    let mut rows = String::new();
    let mut repeated: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for &entry in arguments {
        if let Some(earlier) = explained.get(entry) {
            repeated.entry(earlier.clone()).or_default().push(format!("`{}`", entry.name));
            continue;
        }
        let meaning = cell(&entry.description);
        writeln!(rows, "| `{}` | {meaning} |", entry.name.replace('|', "\\|")).unwrap();
        if entry.name.starts_with('-') && meaning.len() >= LINKED_BYTES_MIN {
            explained.insert(entry.clone(), command.to_owned());
        }
    }
    if !rows.is_empty() {
        write!(page, "\n| argument | meaning |\n|---|---|\n{rows}").unwrap();
    }
    if !repeated.is_empty() {
        page.push('\n');
    }
    for (earlier, flags) in repeated {
        let (flags, anchor) = (flags.join(", "), earlier.replace(' ', "-"));
        writeln!(page, "* {flags}: see [`{earlier}`](#store-admin-{anchor}).").unwrap();
    }
}

/// Appends the section of a command, without the `global` flags, and then the sections of its subcommands.
fn render(command: &[&str], global: &[Entry], explained: &mut Explained, page: &mut String) {
    let help = Help::of(command);
    let title = format!("store-admin {}", command.join(" "));
    writeln!(page, "\n### `{}`\n\n{}", title.trim_end(), markdown(&help.about)).unwrap();
    writeln!(page, "\n```text\n{}\n```", help.usage).unwrap();
    let own: Vec<&Entry> = help.arguments.iter().filter(|entry| !global.contains(entry)).collect();
    render_arguments(&command.join(" "), &own, explained, page);
    if help.commands.is_empty() && !help.examples.is_empty() {
        writeln!(page, "\n```text\n{}```", help.examples).unwrap();
    }
    let global = if command.is_empty() { help.arguments.as_slice() } else { global };
    for subcommand in &help.commands {
        let mut words = command.to_vec();
        words.push(subcommand.name.as_str());
        render(&words, global, explained, page);
    }
}

#[test]
fn the_page_has_the_help_of_every_command() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/command-line.md");
    let page = fs::read_to_string(&path).unwrap();
    let (introduction, _) = page.split_once(MARKER).unwrap();
    let mut expected = format!("{introduction}{MARKER}");
    render(&[], &[], &mut Explained::new(), &mut expected);
    assert!(expected.contains("### `store-admin node run`"), "the walk reaches nested commands");
    if std::env::var_os("TABULARAFT_WRITE_PAGES").is_some() {
        fs::write(&path, &expected).unwrap();
        return;
    }
    let difference = page.lines().zip(expected.lines()).find(|(written, wanted)| written != wanted);
    assert!(page == expected, "the page is outdated, run with TABULARAFT_WRITE_PAGES=1: {difference:?}");
}
