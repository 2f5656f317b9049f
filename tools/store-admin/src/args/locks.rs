//! `locks …`

use clap::{Args, Subcommand};

use super::{JsonFlag, ListingArgs, values};

#[derive(Debug, Subcommand)]
pub(crate) enum LocksCommand {
    /// Lists the locks that are held
    List(ListingArgs),
    /// Shows who holds a lock, and who waits for it
    Info {
        /// The lock
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Takes a lock from its holder, whose token becomes invalid. Without --yes, only shows the holder
    Break(BreakArgs),
}

#[derive(Debug, Args)]
pub(crate) struct BreakArgs {
    /// The lock
    pub(crate) name: String,
    /// Only if the holder still has this token
    #[arg(long, value_name = "NUMBER", value_parser = values::number::<u64>)]
    pub(crate) token: Option<u64>,
    /// Make the change, instead of only showing it
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
