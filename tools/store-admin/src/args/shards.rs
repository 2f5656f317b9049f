//! `shards`

use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use tabularaft::TableName;
use tabularaft_shards::SLOTS;

use super::values::address;
use super::{RefillArgs, ShardsRestoreArgs, YesFlag};

/// A shard's name, and its seeds.
pub(crate) type ShardArg = (String, Vec<String>);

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
    ///
    /// A cluster that has been this shard before, such as a shard that was given up and has returned, is
    /// adopted as by `shards reconcile`. That shard keeps the slots that no other shard has got since.
    Add(OneShard),
    /// Changes the addresses at which a shard is reached.
    ///
    /// Use this command after the shard's nodes were replaced all at once. Otherwise the addresses follow the
    /// shard's voters by themselves.
    ///
    /// If the shard or the home was restored or recovered, the command also does what `shards reconcile` does.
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
    /// Only a backup can bring the table back.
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
        /// Exit with 1 if the status shows a fault.
        ///
        /// The faults are an unreachable shard, sealed slots, a stuck move, slots with no holder or with two,
        /// a cluster that must be reconciled, and a home cluster without a quorum. A move that is making
        /// progress is no fault.
        #[arg(long)]
        require_ready: bool,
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
    /// Removes a shard that has no slots, or gives up a lost shard.
    ///
    /// Run `shards drain` first. The shard's cluster keeps running until you stop its nodes.
    Remove {
        /// The shard to remove
        name: String,
        /// Give up a shard that is lost for good, with its records.
        ///
        /// This also ends a move to or from the shard, and drops all other moves. The shard's slots have no
        /// holder afterwards, until `shards refill` or `shards assign`. The command is refused while the shard
        /// answers. If the shard returns later, the home cluster seals its slots.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        export: ExportFlag,
        #[command(flatten)]
        confirmed: YesFlag,
    },
    /// Settles who holds each slot after a restore or a recovery.
    ///
    /// A shard or a home that was restored or recovered serves no slot and moves no slot until you run this
    /// command. If several shards claim a slot, the shard that got the slot last keeps it. The other shards
    /// export their records of that slot to a file, and then delete the records. All moves are dropped.
    ///
    /// A slot is withheld while a shard that may hold the slot does not answer. Run the command again when that
    /// shard answers, or give the shard up with `shards remove --force`.
    ///
    /// The command is refused while a replaced shard or the former home still answers. In a restore drill,
    /// name a restored copy of every shard; the live clusters then stay as they are.
    Reconcile {
        /// Each shard that has new addresses, with some of those addresses
        #[arg(value_name = "NAME=HOST:PORT,…", value_parser = shard)]
        shards: Vec<ShardArg>,
        #[command(flatten)]
        args: ReconcileArgs,
    },
    /// Makes this cluster the home of shards whose home is lost.
    ///
    /// Each shard has a copy of the list of shards and tables, so one shard is enough. Shards that were last
    /// used with release 0.1.2 have no such copy: name all of them. The command then does what `shards
    /// reconcile` does, and is refused while the former home still answers.
    Rebuild {
        /// One or more shards, each with the addresses of some of its members
        #[arg(required = true, value_name = "NAME=HOST:PORT,…", value_parser = shard)]
        shards: Vec<ShardArg>,
        #[command(flatten)]
        args: ReconcileArgs,
    },
    /// Gives slots without a holder to a shard, as empty slots.
    ///
    /// Slots have no holder after `shards remove --force`, or after a shard was restored from a backup that is
    /// older than a move to that shard. Their reads and writes fail until you assign them. To get their
    /// records back from a backup, use `shards refill` instead.
    Assign {
        /// Slots and ranges of slots, such as `0-99,512`.
        ///
        /// The default is all slots without a holder.
        #[arg(value_delimiter = ',', value_parser = slots)]
        slots: Vec<RangeInclusive<u16>>,
        /// The shard that gets the slots
        #[arg(long, value_name = "NAME")]
        to: String,
        #[command(flatten)]
        confirmed: YesFlag,
    },
    /// Checks that the shards are consistent.
    ///
    /// The command checks that each slot belongs to exactly one shard, that each record is on the shard of
    /// its slot, that all shards define each table alike, that the home cluster knows each table, and that the
    /// copies within each shard are equal. The exit code is 1 if a check fails.
    Verify,
    /// Backs up all sharded tables to a new folder.
    ///
    /// The folder gets one file for each shard, and a manifest. Each shard is backed up at a different moment,
    /// so the backup is not one snapshot across shards. Writes and moves continue meanwhile. The command fails
    /// if a shard does not answer. Ordinary tables need `store-admin backup`.
    ///
    /// A home cluster with `node run --backup-to` takes such backups on its schedule.
    Backup {
        /// The folder to create on this machine, which must not exist yet
        folder: PathBuf,
    },
    /// Restores sharded tables from a backup of all shards.
    ///
    /// The command creates the missing tables, and writes each record to its present shard, so the number of
    /// shards may differ from the backup's. By default the command is refused if a table already has records.
    /// After the loss of only some shards, use `shards refill`.
    ///
    /// The restore is not atomic. After a failure, run the command again with --merge.
    Restore(ShardsRestoreArgs),
    /// Fills the slots of a lost shard from a backup of all shards.
    ///
    /// First give the lost shard up with `shards remove --force`. The command writes the backup's records of
    /// the slots that no shard holds, and then gives those slots to the chosen shard. Until then the slots
    /// take no reads and no writes. No record of another slot changes.
    ///
    /// Slots may have moved since the backup. After a failure, run the same command again.
    Refill(RefillArgs),
}

#[derive(Debug, Args)]
pub(crate) struct OneShard {
    /// The shard's name, with the addresses of some of its members
    #[arg(value_name = "NAME=HOST:PORT,…", value_parser = shard)]
    pub(crate) shard: ShardArg,
    #[command(flatten)]
    pub(crate) export: ExportFlag,
}

#[derive(Debug, Args)]
pub(crate) struct ReconcileArgs {
    /// A table's partition key, such as `order=customer`.
    ///
    /// Shards of release 0.1.2 note no partition keys. The command finds a key from the records where it can,
    /// and otherwise asks for this flag. Repeat the flag for several tables.
    #[arg(long, value_name = "TABLE=FIELDS", value_parser = partition_key)]
    pub(crate) partition_key: Vec<(String, Vec<String>)>,
    #[command(flatten)]
    pub(crate) export: ExportFlag,
}

#[derive(Debug, Args)]
pub(crate) struct ExportFlag {
    /// The folder on this machine where deleted records are saved.
    ///
    /// A reconciliation deletes a shard's records of slots that the shard does not hold, and first writes them
    /// to a backup file. To read the records of table `user`,
    /// run `store-admin restore FILE --into user.part=user_old`.
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    pub(crate) export_to: PathBuf,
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

fn partition_key(text: &str) -> Result<(String, Vec<String>), String> {
    let (table, fields) =
        text.split_once('=').ok_or("write the table's name, `=`, and the fields with commas between them")?;
    Ok((table.to_owned(), fields.split(',').map(|field| field.trim().to_owned()).collect()))
}

pub(super) fn slots(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let both =
        first.parse().ok().zip(last.parse().ok()).filter(|(first, last)| first <= last && *last < SLOTS);
    both.map(|(first, last)| first..=last)
        .ok_or_else(|| format!("write a slot from 0 to {}, or a range such as 0-99", SLOTS - 1))
}
