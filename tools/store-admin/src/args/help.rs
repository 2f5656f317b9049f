//! Fits `--help` into a terminal. Clap prints each paragraph of a doc comment as one line.
//!
//! The first paragraph of a doc comment is the summary that `-h` prints, and has to be short by itself.

const COLUMNS: usize = 80;
/// Clap indents the description of an argument by this much.
const ARGUMENT_INDENT: usize = 10;

/// Wraps the long help of a command, of its arguments, and of all its subcommands.
#[must_use]
pub fn wrap_long_help(mut command: clap::Command) -> clap::Command {
    if let Some(about) = command.get_long_about().map(ToString::to_string) {
        command = command.long_about(wrap(&about, COLUMNS));
    }

    command.mut_args(wrap_argument).mut_subcommands(wrap_long_help)
}

fn wrap_argument(argument: clap::Arg) -> clap::Arg {
    match argument.get_long_help().map(ToString::to_string) {
        Some(help) => argument.long_help(wrap(&help, COLUMNS - ARGUMENT_INDENT)),
        None => argument,
    }
}

fn wrap(text: &str, columns: usize) -> String {
    text.lines().map(|paragraph| wrap_paragraph(paragraph, columns)).collect::<Vec<_>>().join("\n")
}

/// Text in backticks stays on one line, so that a reader can copy it.
fn wrap_paragraph(paragraph: &str, columns: usize) -> String {
    let mut is_in_code = false;
    let words = paragraph.split(|character| {
        is_in_code ^= character == '`';
        character == ' ' && !is_in_code
    });

    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= columns => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::args::{Cli, examples};

    fn with_descendants(command: &clap::Command) -> Vec<&clap::Command> {
        std::iter::once(command).chain(command.get_subcommands().flat_map(with_descendants)).collect()
    }

    #[test]
    fn wrapping_keeps_paragraphs_and_code_whole() {
        assert_eq!(
            wrap("one two three\n\nrun `node drain` now", 14),
            "one two three\n\nrun\n`node drain`\nnow"
        );
    }

    #[test]
    fn every_command_has_a_summary_that_fits_beside_its_name() {
        for parent in with_descendants(&Cli::command()) {
            let widest_name = parent.get_subcommands().map(|command| command.get_name().len()).max();
            for command in parent.get_subcommands() {
                let summary = command.get_about().map(ToString::to_string).unwrap_or_default();
                assert!(!summary.is_empty(), "{}", command.get_name());
                assert!(2 + widest_name.unwrap() + 2 + summary.chars().count() <= COLUMNS, "{summary}");
            }
        }
    }

    #[test]
    fn every_argument_has_a_summary_that_fits_into_one_line() {
        for argument in with_descendants(&Cli::command()).into_iter().flat_map(clap::Command::get_arguments) {
            let summary = argument.get_help().map(ToString::to_string).unwrap_or_default();
            assert!(!summary.is_empty(), "{}", argument.get_id());
            assert!(ARGUMENT_INDENT + summary.chars().count() <= COLUMNS, "{summary}");
        }
    }

    #[test]
    fn every_command_has_an_example() {
        for command in with_descendants(&examples::added_to(Cli::command())) {
            assert!(command.get_after_help().is_some(), "{}", command.get_name());
        }
    }
}
