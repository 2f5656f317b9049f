//! `shards`

use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use tabularaft::TableName;
use tabularaft_shards::SLOTS;

use super::YesFlag;
use super::values::address;

/// A shard's name, and its seeds.
type ShardArg = (String, Vec<String>);

#[derive(Debug, Subcommand)]
pub(crate) enum ShardsCommand {
    /// Sets up sharding, with this cluster as the home cluster.
    ///
    /// Each shard must already run as a cluster of its own. The command divides the slots evenly among the
    /// shards. Then create tables with `shards create-table`.
    Create {
        /// A name for each shard, with the addresses of some of its members
        #[arg(required = true, value_name = "NAME=HOST:PORT,…", value_parser = shard)]
        shards: Vec<ShardArg>,
    },
    /// Adds a running cluster as a new, empty shard.
    ///
    /// The new shard has no slots, and gets no records until you run `shards rebalance`.
    Add(OneShard),
    /// Changes the addresses at which a shard is reached.
    ///
    /// Use this command after the shard's nodes were replaced, or after the shard was restored into a new
    /// cluster. No records are moved.
    SetSeeds(OneShard),
    /// Creates a sharded table on every shard.
    ///
    /// First create an ordinary table in the home cluster with `table create`. The sharded table gets the
    /// definition of that table, but not its records.
    ///
    /// `get`, `put`, `delete`, `scan`, `load` and `dump` take a sharded table by its name. While an ordinary
    /// table has the same name, write the sharded table as `NAME.sharded`.
    CreateTable {
        /// The name of the new sharded table
        table: TableName,
        /// The fields that choose a record's shard, separated by commas.
        ///
        /// The partition key must be the first field or fields of the table's key. All records with the same
        /// partition key stay on one shard.
        #[arg(long, required = true, value_name = "FIELDS", value_delimiter = ',')]
        partition_key: Vec<String>,
        /// The ordinary table whose definition is copied.
        ///
        /// The default is the ordinary table with the same name.
        #[arg(long, value_name = "TABLE")]
        like: Option<TableName>,
    },
    /// Deletes a sharded table and its records, on every shard.
    ///
    /// Only a backup can bring the table back. On a terminal, the command asks for confirmation.
    DropTable {
        /// The sharded table to delete
        table: TableName,
        #[command(flatten)]
        confirmed: YesFlag,
    },
    /// Shows the shards, their tables, and the running moves
    Status {
        /// Print the result as one JSON document, for scripts
        #[arg(long)]
        json: bool,
    },
    /// Spreads the slots evenly over the shards (resharding).
    ///
    /// Run this command after `shards add`; nothing rebalances by itself. The command prints its plan, and
    /// waits until the slots have moved. It balances the number of slots, not the number of records.
    ///
    /// Reads and writes continue, except that requests for a moving slot wait briefly at the end of its move.
    /// The home cluster makes the moves, so they continue if you interrupt the command. `shards cancel` stops
    /// them.
    Rebalance(PlanArgs),
    /// Moves all slots of a shard to the other shards.
    ///
    /// Run this command before `shards remove`. The slots move as with `shards rebalance`, and a later
    /// rebalance gives the drained shard no slots.
    Drain {
        /// The shard to empty
        name: String,
        #[command(flatten)]
        plan: PlanArgs,
    },
    /// Moves chosen slots to a shard.
    ///
    /// Use this command to relieve a hot shard by hand. The command waits until the slots have moved.
    Move {
        /// Slots from 0 to 1023, and ranges of slots, such as `0-99,512`
        #[arg(required = true, value_delimiter = ',', value_parser = slots)]
        slots: Vec<RangeInclusive<u16>>,
        /// The shard that gets the slots
        #[arg(long, value_name = "NAME")]
        to: String,
    },
    /// Waits until all moves of slots have ended.
    ///
    /// The command shows the progress, and warns of each problem that holds up a move.
    Wait,
    /// Cancels the remaining moves, and ends all drains.
    ///
    /// Slots that have already moved stay on their new shard. The running move is undone, unless its slots
    /// have arrived.
    Cancel,
    /// Removes a shard that has no slots.
    ///
    /// Run `shards drain` first. The shard's cluster keeps running until you stop its nodes.
    Remove {
        /// The shard to remove
        name: String,
    },
    /// Checks that the shards are consistent.
    ///
    /// The command checks that each slot belongs to exactly one shard, that each record is on the shard of
    /// its slot, that all shards define each table alike, and that the copies within each shard are equal.
    /// The exit code is 1 if a check fails.
    Verify,
    /// Backs up all sharded tables to a new folder.
    ///
    /// The folder gets one file for each shard. Each shard is backed up at a different moment, so the backup
    /// is not one snapshot across shards. The command fails if slots move meanwhile. Ordinary tables need
    /// `store-admin backup`.
    Backup {
        /// The folder to create on this machine, which must not exist yet
        folder: PathBuf,
    },
    /// Restores sharded tables from a `shards backup` folder.
    ///
    /// The command creates the missing tables, and writes each record to its present shard, so the number of
    /// shards may differ from the backup's. By default the command is refused if a table already has records.
    ///
    /// The restore is not atomic. After a failure, run the command again with --merge.
    Restore {
        /// The folder that `shards backup` has written
        folder: PathBuf,
        /// Also restore into tables that have records.
        ///
        /// A restored record overwrites the present record with the same key, even if the present record is
        /// newer.
        #[arg(long)]
        merge: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct OneShard {
    /// The shard's name, with the addresses of some of its members
    #[arg(value_name = "NAME=HOST:PORT,…", value_parser = shard)]
    pub(crate) shard: ShardArg,
}

#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    /// Print the planned moves, and move nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Start the moves and return immediately; see `shards wait`
    #[arg(long)]
    pub(crate) no_wait: bool,
    /// Print the plan as one JSON document, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}

fn shard(text: &str) -> Result<ShardArg, String> {
    let (name, seeds) = text
        .split_once('=')
        .ok_or("write the shard's name, `=`, and its addresses with commas between them")?;
    Ok((name.to_owned(), seeds.split(',').map(|seed| address(seed.trim())).collect::<Result<_, _>>()?))
}

fn slots(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let both =
        first.parse().ok().zip(last.parse().ok()).filter(|(first, last)| first <= last && *last < SLOTS);
    both.map(|(first, last)| first..=last)
        .ok_or_else(|| format!("write a slot from 0 to {}, or a range such as 0-99", SLOTS - 1))
}
