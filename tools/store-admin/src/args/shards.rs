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
    /// Makes this cluster the home of shards, each of which is a running cluster
    Create {
        /// Each shard, with the addresses of some of its members
        #[arg(required = true, value_name = "NAME=HOST:PORT,…", value_parser = shard)]
        shards: Vec<ShardArg>,
    },
    /// Adds a shard without slots; `rebalance` gives it some
    Add(OneShard),
    /// Gives a shard other addresses
    SetSeeds(OneShard),
    /// Creates a sharded table with the definition of an ordinary table of this cluster
    CreateTable {
        /// The sharded table
        table: TableName,
        /// The first fields of its key, which choose the shard
        #[arg(long, required = true, value_name = "FIELDS", value_delimiter = ',')]
        partition_key: Vec<String>,
        /// The ordinary table [default: the one of the same name]
        #[arg(long, value_name = "TABLE")]
        like: Option<TableName>,
    },
    /// Drops a sharded table with all its records
    DropTable {
        /// The sharded table
        table: TableName,
        #[command(flatten)]
        confirmed: YesFlag,
    },
    /// Shows the shards, their tables, and the moves
    Status {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Moves slots until all shards hold equally many
    Rebalance(PlanArgs),
    /// Moves all slots of a shard to the others
    Drain {
        /// The shard
        name: String,
        #[command(flatten)]
        plan: PlanArgs,
    },
    /// Moves some slots to a shard
    Move {
        /// The slots, such as `0-99,512`
        #[arg(required = true, value_delimiter = ',', value_parser = slots)]
        slots: Vec<RangeInclusive<u16>>,
        /// The shard that gets them
        #[arg(long, value_name = "NAME")]
        to: String,
    },
    /// Waits until no move is left
    Wait,
    /// Drops the moves that have not ended, and ends each drain
    Cancel,
    /// Removes a shard that holds no slot
    Remove {
        /// The shard
        name: String,
    },
    /// Checks that each slot has one shard, that no record is on another, and that the copies within each shard are equal
    Verify,
    /// Backs up the sharded tables, each shard at another moment
    Backup {
        /// A new folder
        folder: PathBuf,
    },
    /// Writes the records of such a backup into these shards, and creates the missing tables
    Restore {
        /// The folder of the backup
        folder: PathBuf,
        /// Also into tables that have records, overwriting those under the same key
        #[arg(long)]
        merge: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct OneShard {
    /// The shard, with the addresses of some of its members
    #[arg(value_name = "NAME=HOST:PORT,…", value_parser = shard)]
    pub(crate) shard: ShardArg,
}

#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    /// Show the plan, and move nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// End at once; the home cluster moves the slots in any case
    #[arg(long)]
    pub(crate) no_wait: bool,
    /// Print one JSON document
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
