//! A command line that clap has refused.

use std::any::TypeId;
use std::error::Error as _;
use std::ffi::OsString;

use clap::error::ContextKind;
use clap::{Command, CommandFactory as _, FromArgMatches as _};
use tabularaft::NodeName;

use super::values::NoMemberName;
use super::{Cli, GlobalArgs, hints, negatives_are_values};

/// The error for a command line, or the answer to `--help` or `--version`.
pub(crate) struct WrongUsage {
    pub(crate) error: clap::Error,
    /// The text that stands in the place of a member's name, and the flags that lead to the cluster.
    pub(crate) member: Option<(String, GlobalArgs)>,
}

impl WrongUsage {
    /// `command` has parsed the `arguments`, which has caused the error.
    pub(super) fn new(mut error: clap::Error, command: &Command, arguments: &[OsString]) -> Self {
        hints::add_tips(&mut error, command, arguments);

        let is_about_member = error.source().is_some_and(|cause| cause.is::<NoMemberName>());
        let typed = error.get(ContextKind::InvalidValue).filter(|_| is_about_member);
        let member = typed.and_then(|typed| Some((typed.to_string(), global_flags(arguments)?)));
        Self { error, member }
    }
}

/// Clap stops at the wrong name, and --node may follow that name. So the whole line is parsed again.
fn global_flags(arguments: &[OsString]) -> Option<GlobalArgs> {
    let matches = any_node_name(negatives_are_values(Cli::command())).try_get_matches_from(arguments).ok()?;
    GlobalArgs::from_arg_matches(&matches).ok()
}

fn any_node_name(command: Command) -> Command {
    let command =
        command.mut_args(|arg| match arg.get_value_parser().type_id() == TypeId::of::<NodeName>() {
            true => arg.value_parser(clap::value_parser!(String)),
            false => arg,
        });
    command.mut_subcommands(any_node_name)
}
