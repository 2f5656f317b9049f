//! Tips in the errors for a wrong command line, where clap's own guess by spelling does not help.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};

use super::values;

/// Adds tips for an unknown command or flag. `root` has parsed the `arguments`, which has caused the error.
pub(super) fn add_tips(error: &mut Error, root: &Command, arguments: &[OsString]) {
    let words: Vec<_> = arguments.iter().skip(1).filter_map(|word| word.to_str()).collect();
    match error.kind() {
        ErrorKind::InvalidSubcommand => point_to_commands(error, root, &words),
        ErrorKind::UnknownArgument => point_to_flag(error, root, &words),
        _ => {}
    }
}

/// Adds a line that clap prints after `tip:`.
pub(crate) fn add_tip(error: &mut Error, tip: String) {
    let mut tips = match error.remove(ContextKind::Suggested) {
        Some(ContextValue::StyledStrs(tips)) => tips,
        _ => Vec::new(),
    };
    tips.push(StyledStr::from(tip));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
}

/// Names the commands that have the unknown name in another group, as `cluster status` for `status`, or that have the
/// same words in another order, as `table create` for `create-table`.
fn point_to_commands(error: &mut Error, root: &Command, words: &[&str]) {
    let Some(unknown) = context_text(error, ContextKind::InvalidSubcommand) else { return };
    let before: Vec<_> = words.iter().copied().take_while(|word| *word != unknown).collect();
    let group = chosen_commands(root, &before).into_iter().map(Command::get_name);
    let typed = group.chain([unknown.as_str()]).collect::<Vec<_>>().join(" ");

    // `list tables` has its second word after the unknown one.
    let next = words.get(before.len() + 1).copied().unwrap_or_default();
    let with_next = format!("{typed} {next}");

    // Clap suggests a group, such as `table` for `tables`, by itself.
    let mut all = descendants(root, "");
    all.retain(|(_, command)| !command.has_subcommands());

    let with_words = |typed: &str| -> Vec<_> {
        all.iter().filter(|(path, _)| word_set(path) == word_set(typed)).collect()
    };
    let with_name = all.iter().filter(|(_, command)| command.get_name() == unknown).collect();
    let candidates = [with_words(&with_next), with_words(&typed), with_name];

    for (path, command) in candidates.into_iter().find(|found| !found.is_empty()).unwrap_or_default() {
        let summary = command.get_about().map(ToString::to_string).unwrap_or_default();
        add_tip(error, format!("`{} {path}`: {summary}", root.get_name()));
    }
}

/// Names the flag whose value is called as the unknown flag, as `--copy <MODE>` for `--mode`. Otherwise takes back a
/// suggestion of `--node` if the given value is no address.
fn point_to_flag(error: &mut Error, root: &Command, words: &[&str]) {
    let Some(unknown) = context_text(error, ContextKind::InvalidArg) else { return };
    let Some(name) = unknown.strip_prefix("--") else { return };
    let Some(command) = chosen_commands(root, words).pop() else { return };

    let has_value_name = |flag: &&clap::Arg| {
        flag.get_value_names().unwrap_or_default().iter().any(|value| value.eq_ignore_ascii_case(name))
    };
    let flags = command.get_arguments().filter(|flag| !flag.is_global_set() && flag.get_long().is_some());
    let meant: Vec<_> = flags.filter(has_value_name).collect();

    let suggests_node = context_text(error, ContextKind::SuggestedArg).is_some_and(|flag| flag == "--node");
    let is_address = value_of(&unknown, words).is_some_and(|value| values::address_or_url(value).is_ok());
    if meant.is_empty() && (!suggests_node || is_address) {
        return;
    }

    // Clap has put its guess into the usage too.
    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::Suggested);
    error.insert(ContextKind::Usage, ContextValue::StyledStr(command.clone().render_usage()));
    for flag in meant {
        let summary = flag.get_help().map(ToString::to_string).unwrap_or_default();
        add_tip(error, format!("`{flag}`: {summary}"));
    }
}

fn context_text(error: &Error, kind: ContextKind) -> Option<String> {
    error.get(kind).map(ToString::to_string)
}

/// The value of `--flag VALUE` or of `--flag=VALUE`.
fn value_of<'a>(flag: &str, words: &[&'a str]) -> Option<&'a str> {
    let attached = words.iter().find_map(|word| word.strip_prefix(flag)?.strip_prefix('='));
    attached.or_else(|| words.iter().copied().skip_while(|word| *word != flag).nth(1))
}

/// The group and the command that the words name.
fn chosen_commands<'a>(root: &'a Command, words: &[&str]) -> Vec<&'a Command> {
    let mut chosen: Vec<&Command> = Vec::new();
    for word in words {
        let parent = chosen.last().copied().unwrap_or(root);
        chosen.extend(parent.find_subcommand(word).filter(|command| command.get_name() != "help"));
    }
    chosen
}

/// The commands below `parent`, each with its path, such as `cluster status`.
fn descendants<'a>(parent: &'a Command, prefix: &str) -> Vec<(String, &'a Command)> {
    let mut all = Vec::new();
    for command in parent.get_subcommands().filter(|command| command.get_name() != "help") {
        let path = format!("{prefix}{}", command.get_name());
        let below = descendants(command, &format!("{path} "));
        all.push((path, command));
        all.extend(below);
    }
    all
}

/// The words of a path, regardless of their order, of hyphens, and of the plural.
fn word_set(path: &str) -> BTreeSet<&str> {
    path.split([' ', '-']).filter(|word| !word.is_empty()).map(|word| word.trim_end_matches('s')).collect()
}
