//! `locks …`

use clap::{Args, Subcommand};

use super::{JsonFlag, ListingArgs, values};

#[derive(Debug, Subcommand)]
pub(crate) enum LocksCommand {
    /// Lists the held locks with their holders and fencing tokens
    List(ListingArgs),
    /// Shows the holder, the lease and the waiters of a lock.
    ///
    /// The exit code is 1 if the lock is free.
    Info {
        /// The name of the lock
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Takes a lock away from its holder.
    ///
    /// Use this command when a holder is stuck. The lock of a dead node passes on by itself when its lease
    /// ends. Without --yes, the command only shows the holder, and exits with 1.
    ///
    /// A break invalidates the holder's fencing token, and grants the lock to the next waiter immediately. It
    /// does not stop the former holder: only writes that carry the token are rejected.
    Break(BreakArgs),
}

#[derive(Debug, Args)]
pub(crate) struct BreakArgs {
    /// The name of the lock
    pub(crate) name: String,
    /// Break the lock only if its holder still has this fencing token.
    ///
    /// `locks info` shows the token. Without this flag, the lock is taken from whoever holds it now.
    #[arg(long, value_name = "NUMBER", value_parser = values::number::<u64>)]
    pub(crate) token: Option<u64>,
    /// Break the lock, instead of only showing its holder
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
