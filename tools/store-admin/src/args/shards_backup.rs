//! `shards restore`, `shards refill`

use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::Args;

use super::backup::{CredentialsFlag, NoExpiryFlag};
use super::shards::slots;
use super::values::until;

/// Which backup of all shards is read.
#[derive(Debug, Args)]
pub(crate) struct ShardsSourceArgs {
    /// The backup of all shards: a folder, or a location.
    ///
    /// Give a folder that `shards backup` has written, or the home's location of scheduled backups.
    /// That location is a folder on this machine or `s3://BUCKET/PREFIX`, as given to `node run --backup-to`.
    /// The command takes the newest verified backup of all shards there, unless --at chooses an earlier one.
    pub(crate) folder: PathBuf,
    /// Choose among the scheduled backups of this home cluster.
    ///
    /// Give the cluster's name, or the beginning of the id that the home had at the backup. The flag is
    /// needed if `backup-list LOCATION --shards` shows several clusters. Without the flag, `shards refill`
    /// takes the present home's backups if there are any.
    #[arg(long, value_name = "NAME|ID")]
    pub(crate) cluster: Option<String>,
    /// Choose the newest scheduled backup up to this time.
    ///
    /// Give a time such as `2026-03-01T12:00:00Z`, or a day such as `2026-03-01`. The default is the newest
    /// backup.
    #[arg(long, value_name = "TIME", value_parser = until)]
    pub(crate) at: Option<u64>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
}

#[derive(Debug, Args)]
pub(crate) struct ShardsRestoreArgs {
    #[command(flatten)]
    pub(crate) source: ShardsSourceArgs,
    /// Restore only this sharded table; repeat for several [default: all]
    #[arg(long = "table", value_name = "T")]
    pub(crate) tables: Vec<String>,
    /// Also restore into tables that have records.
    ///
    /// A restored record overwrites the present record with the same key, even if the present record is
    /// newer.
    #[arg(long)]
    pub(crate) merge: bool,
    /// Add only the records whose keys a table lacks.
    ///
    /// No present record is overwritten. Records that were deleted on purpose since the backup return too. A
    /// bag is merged, so all its records are written and counted.
    #[arg(long)]
    pub(crate) only_absent: bool,
    /// Print what would be restored, with all warnings, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Also restore into a table that was contracted or has lost a field.
    ///
    /// Fields are matched by their names, as in `shards refill --convert`. No migration runs.
    #[arg(long)]
    pub(crate) convert: bool,
    /// Create a dropped table with all expiry rules of the backup.
    ///
    /// By default, the backup's time to live and its expiry field each return only if the table still had that
    /// rule at its drop.
    #[arg(long)]
    pub(crate) exact_definition: bool,
    #[command(flatten)]
    pub(crate) expiry: NoExpiryFlag,
    /// Advance each sequence of the home by N ids.
    ///
    /// The flag works as for `restore`. It is required if the backup has a sequence and is of another home.
    #[arg(long, value_name = "N")]
    pub(crate) skip_ids: Option<u64>,
}

#[derive(Debug, Args)]
pub(crate) struct RefillArgs {
    #[command(flatten)]
    pub(crate) source: ShardsSourceArgs,
    /// The shard that gets the slots
    #[arg(long, value_name = "NAME")]
    pub(crate) to: String,
    /// Refill only these slots, such as `0-99,512`.
    ///
    /// The default is all slots that no shard holds. Use this flag to divide the lost slots among several shards. A slot that has a shard stays as it is.
    #[arg(long, value_name = "SLOTS", value_delimiter = ',', value_parser = slots)]
    pub(crate) slots: Vec<RangeInclusive<u16>>,
    /// Leave this table empty in the refilled slots; repeat for several.
    ///
    /// Use this flag for a table that was cleared, or dropped and created again, since the backup. A later
    /// refill cannot add the table's records.
    #[arg(long = "skip-table", value_name = "T")]
    pub(crate) skipped_tables: Vec<String>,
    /// Also refill a table that was contracted or has lost a field since.
    ///
    /// Fields are matched by their names: a new field gets its default, and the values of a removed field are
    /// dropped. No migration runs, so do not give this flag if a program has migrated the table since.
    #[arg(long)]
    pub(crate) convert: bool,
}
