//! `docs/guide/tutorial.md` works as it is printed, and prints what it shows.
//!
//! | a block | means |
//! |---|---|
//! | `rs` | a whole file, whose path ends the paragraph above the block |
//! | `sh` | commands; all blocks are typed into one shell, from top to bottom |
//! | `text`, directly below `sh` | all that these commands print; other commands must print nothing |
//!
//! Three things differ from a reader's session. The ports are free ports. `cargo install` is left to `.ci/run`, and the
//! `store-admin` under test takes the place of the installed one. `cargo build` uses the libraries that are built already.

pub(crate) mod libraries;
mod output;
mod terminal;

use std::time::{Duration, Instant};
use std::{env, fs};

use tabularaft_processes::has_program;
use tabularaft_tests::{PATIENCE, skipped_without};

use crate::blocks::{Block, blocks};
use libraries::Libraries;
use output::stable_part;
use terminal::Terminal;

pub(crate) const PAGE: &str = "docs/guide/tutorial.md";

/// Names a file with the JSON messages of the cargo build that has made this test. `cargo xtask trials` sets it.
pub(crate) const BUILD_MESSAGES: &str = "TABULARAFT_BUILD_MESSAGES";

/// Commands that change nothing, and report what other nodes may learn a moment later.
const REPORTS: [&str; 4] = ["cluster status", "table list", "table info", "verify"];

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_tutorial_works_as_printed_and_prints_what_it_shows() {
    run(PAGE);
}

/// Runs today's page, or the page of a release. The outputs are for people, so only today's must match.
pub(crate) fn run(page: &str) {
    let Some(messages) = env::var_os(BUILD_MESSAGES) else {
        return skipped_without(&format!("{BUILD_MESSAGES}; run `cargo xtask trials tutorial`"));
    };
    if !has_program("curl") {
        return;
    }
    let libraries = Libraries::from_messages(&fs::read_to_string(messages).unwrap());
    let mut terminal = Terminal::open();

    let mut blocks = blocks(page).into_iter().skip_while(|block| block.kind == "text").peekable();
    while let Some(block) = blocks.next() {
        match block.kind.as_str() {
            "rs" => fs::write(terminal.folder().join(file_name(&block)), &block.text).unwrap(),
            "sh" => {
                let shown = blocks.next_if(|next| next.kind == "text" && next.last_line_above.is_empty());
                let commands = run_cargo(&block.text, &libraries, &terminal);
                let shown = shown.map(|shown| shown.text).unwrap_or_default();
                let printed = await_output(&mut terminal, commands, &shown);
                assert!(
                    page != PAGE || stable_part(&printed) == stable_part(&shown),
                    "{PAGE}:\n{commands}\nprints:\n{printed}\nbut the page shows:\n{shown}"
                );
            }
            _ => panic!("this block is no file, no command and no output of a command:\n{}", block.text),
        }
    }

    terminal.assert_cleaned_up();
}

fn file_name(block: &Block) -> &str {
    let name = block.last_line_above.strip_suffix("`:").and_then(|rest| rest.rsplit('`').next());
    name.unwrap_or_else(|| panic!("the line above a file ends with its `path`: {}", block.last_line_above))
}

/// Stands in for a first line that would build all dependencies, and returns the commands that remain.
fn run_cargo<'a>(commands: &'a str, libraries: &Libraries, terminal: &Terminal) -> &'a str {
    let (first, rest) = commands.split_once('\n').unwrap();
    let remaining = if first == "cargo build" {
        libraries.build(terminal.folder());
        rest
    } else if first.starts_with("cargo install ") {
        rest
    } else {
        commands
    };

    let builds = remaining.lines().any(|line| line.starts_with("cargo ") && !line.starts_with("cargo new "));
    assert!(!builds, "`cargo build` and `cargo install` must begin their block:\n{commands}");
    remaining
}

/// Returns what the commands print. Reports are repeated until they print what the page shows.
fn await_output(terminal: &mut Terminal, commands: &str, shown: &str) -> String {
    let is_report =
        |line: &str| line.starts_with("store-admin ") && REPORTS.iter().any(|it| line.contains(it));
    let may_repeat = commands.lines().all(is_report);

    let began = Instant::now();
    let mut printed = terminal.run(commands);
    while stable_part(&printed) != stable_part(shown) && may_repeat && began.elapsed() < PATIENCE {
        std::thread::sleep(Duration::from_millis(200));
        printed = terminal.run(commands);
    }
    printed
}
