//! `backup`, `backup-info`, `backup-list`, `restore`, `import`

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use tabularaft::schema::TableName;
use tabularaft::{OnExisting, RestoreOptions, RestoreSettings};

use super::JsonFlag;
use super::records::ReadChoice;
use super::values::{address, until};
use crate::failure::{Failure, Outcome};

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// The file to write on this machine, or `-` for stdout.
    ///
    /// The file gets this name only when the backup is complete, so a failed backup leaves no partial file.
    pub(crate) file: PathBuf,
    /// Replace the file if it exists
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Back up only this table; repeat for several [default: all tables]
    #[arg(long = "table", value_name = "T")]
    pub(crate) tables: Vec<TableName>,
    /// The read consistency of the backup.
    ///
    /// Use `local` to back up a node whose cluster has lost its quorum.
    #[arg(long = "read", value_enum, default_value_t = ReadChoice::Linearizable)]
    pub(crate) read: ReadChoice,
    /// Read the data directory of a stopped node, instead of asking a node.
    ///
    /// The directory is not changed. It may belong to a removed node, lack its log, or be a folder
    /// `retired-N` or `discarded-TIME`. Ram tables are on no disk, and the command says what else the
    /// backup may lack.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) extent: ExtentFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

/// The flag of the commands that save all tables.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct ExtentFlag {
    /// At a home or a shard, save all tables of this cluster alone.
    ///
    /// The file then lacks the records of the other shards. `shards backup` saves those.
    #[arg(long)]
    pub(crate) this_cluster_only: bool,
}

/// Which backup is read.
#[derive(Debug, Args)]
pub(crate) struct SourceArgs {
    /// The backup: a file, `-` for stdin, a folder or `s3://BUCKET/PREFIX`.
    ///
    /// A file or a folder is on this machine. From a folder or a bucket of scheduled backups, the command
    /// takes the newest verified backup, unless --at chooses an earlier one. A backup from stdin or from S3
    /// is first copied to `TMPDIR`, which needs room for it.
    pub(crate) file: PathBuf,
    /// Choose among the scheduled backups of this cluster.
    ///
    /// Give the cluster's name, or the beginning of its id. The flag is needed if the location has backups of
    /// several clusters.
    #[arg(long, value_name = "NAME|ID")]
    pub(crate) cluster: Option<String>,
    /// Choose the newest scheduled backup up to this time.
    ///
    /// Give a time such as `2026-03-01T12:00:00Z`, or a day such as `2026-03-01`. To undo a mistake, give a
    /// time before the mistake. The default is the newest backup.
    #[arg(long, value_name = "TIME", value_parser = until)]
    pub(crate) at: Option<u64>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
}

#[derive(Debug, Args)]
pub(crate) struct CredentialsFlag {
    /// For S3, fall back to the credentials of the machine or the pod.
    ///
    /// By default, credentials come only from `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    #[arg(long)]
    pub(crate) instance_credentials: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BackupListArgs {
    /// The folder or `s3://BUCKET/PREFIX` with the scheduled backups
    pub(crate) location: String,
    /// List the backups of all shards instead of the home's own backups
    #[arg(long)]
    pub(crate) shards: bool,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct BackupInfoArgs {
    #[command(flatten)]
    pub(crate) source: SourceArgs,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    pub(crate) source: SourceArgs,
    /// Restore only this table; repeat for several [default: all tables]
    #[arg(long = "table", value_name = "T")]
    pub(crate) tables: Vec<TableName>,
    /// Restore table T under the name NEW; repeat for several tables.
    ///
    /// The command then restores only the tables that --into and --table name. A copy beside its table gets no
    /// expiry rule, unless you give --exact-definition.
    #[arg(long = "into", value_name = "T=NEW")]
    pub(crate) into: Vec<IntoArg>,
    #[command(flatten)]
    pub(crate) existing: ExistingFlags,
    /// With --only-absent: leave out each table that has kept its records.
    ///
    /// A table is restored if it is empty, or if a running member has seen it restart empty since the backup.
    /// The status advises this flag for a ram table that may or may not survive a lost quorum.
    #[arg(long, requires = "only_absent", conflicts_with = "replace")]
    pub(crate) if_restarted: bool,
    #[command(flatten)]
    pub(crate) restoring: RestoreFlags,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// The table's name in the other cluster
    pub(crate) table: TableName,
    /// The address of a node of the other cluster that holds the table
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) from: String,
    /// The file with the other cluster's secret.
    ///
    /// Without a file, the secret is read from `STORE_SECRET`. Without both, your default secret is used.
    #[arg(long, value_name = "FILE")]
    pub(crate) from_secret_file: Option<PathBuf>,
    /// The table's name in this cluster [default: the same name]
    #[arg(long, value_name = "NEW")]
    pub(crate) into: Option<TableName>,
    #[command(flatten)]
    pub(crate) existing: ExistingFlags,
    #[command(flatten)]
    pub(crate) restoring: RestoreFlags,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

/// What happens to tables that exist and hold records; without a flag the command is refused.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct ExistingFlags {
    /// Replace an existing table, with its definition, atomically.
    ///
    /// All present records of that table are lost, including the writes since the backup was taken.
    #[arg(long)]
    pub(crate) replace: bool,
    /// Add the records to an existing table.
    ///
    /// A restored record overwrites the present record with the same key, and the other records stay. A bag
    /// gets the union of both. A merge is not atomic: if it fails, some records have been written.
    #[arg(long, conflicts_with = "replace")]
    pub(crate) merge: bool,
    /// Add only the records whose keys an existing table lacks.
    ///
    /// No present record is overwritten, even under concurrent writes. Records that were deleted on purpose
    /// since the backup return too. A bag gets each record that it lacks. If the command fails, repeat it.
    #[arg(long, conflicts_with = "replace")]
    pub(crate) only_absent: bool,
}

/// The flags that `restore`, `import` and `load --all` share.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct RestoreFlags {
    /// Print what would be restored, with all warnings, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Restore the table's definition exactly, with its expiry rules.
    ///
    /// By default, a time to live or an expiry field that you have removed or relaxed since the backup does
    /// not return; `restore --help` has the rule for a dropped table. With this flag all rules of the backup
    /// return, and can delete the restored records. The flag also restores a table whose records a running
    /// program cannot migrate.
    #[arg(long)]
    pub(crate) exact_definition: bool,
    #[command(flatten)]
    pub(crate) expiry: NoExpiryFlag,
    #[command(flatten)]
    pub(crate) numbers: NumberFlags,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct NoExpiryFlag {
    /// Restore the tables without a time to live and without an expiry field.
    ///
    /// Use this flag to fetch records whose time has passed. A merge into a table with an expiry rule is
    /// refused, because a merge changes no definition.
    #[arg(long)]
    pub(crate) no_expiry: bool,
}

/// How far ids and versions rise.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct NumberFlags {
    /// Advance each sequence of the backup by N ids.
    ///
    /// Ids that were handed out after the backup would otherwise be handed out again. Choose more than the
    /// application can have used: with `--skip-ids 100000`, a sequence that was at 500 continues after
    /// 100,500. If the backup has a sequence and is of another cluster, the flag is required, and 0 is allowed.
    #[arg(long, value_name = "N")]
    pub(crate) skip_ids: Option<u64>,
    /// Raise the cluster's epoch to at least N.
    ///
    /// The epoch keeps versions and fencing tokens from repeating. By default, a backup of another
    /// cluster raises the epoch above the backup's epoch. Give this flag if the lost cluster went through a
    /// recovery or a restore after the backup: if it had reached epoch 2, give `--epoch 3`.
    #[arg(long, value_name = "N")]
    pub(crate) epoch: Option<u16>,
}

impl RestoreFlags {
    pub(super) fn settings(self, options: RestoreOptions) -> RestoreSettings {
        let mut settings = self.numbers.settings(options);
        settings.dry_run = self.dry_run;
        settings.no_expiry = self.expiry.no_expiry;
        settings.exact_definition = self.exact_definition;
        settings
    }
}

impl NumberFlags {
    pub(crate) fn settings(self, options: RestoreOptions) -> RestoreSettings {
        let mut settings = RestoreSettings::from(options);
        settings.skip_ids = self.skip_ids.unwrap_or(settings.skip_ids);
        settings.epoch = self.epoch;
        settings
    }
}

impl ExistingFlags {
    pub(super) fn choice(self) -> OnExisting {
        match self {
            Self { replace: true, .. } => OnExisting::Replace,
            Self { only_absent: true, .. } => OnExisting::OnlyAbsent,
            Self { merge: true, .. } => OnExisting::Merge,
            _ => OnExisting::Refuse,
        }
    }
}

impl RestoreArgs {
    pub(crate) fn settings(&self) -> Outcome<RestoreSettings> {
        let (into, on_existing) = (names(&self.into)?, self.existing.choice());
        let mut settings =
            self.restoring.settings(RestoreOptions { tables: self.tables.clone(), into, on_existing });
        settings.if_restarted = self.if_restarted;
        Ok(settings)
    }
}

/// The new names by those in the file.
pub(super) fn names(into: &[IntoArg]) -> Outcome<BTreeMap<TableName, TableName>> {
    let mut names = BTreeMap::new();
    for IntoArg { table, new } in into {
        if names.insert(table.clone(), new.clone()).is_some() {
            return Err(Failure::usage(format_args!(
                "--into names table {table} twice; run the command once for each copy"
            )));
        }
    }
    Ok(names)
}

impl ImportArgs {
    pub(crate) fn settings(&self) -> RestoreSettings {
        let into = self.into.iter().map(|new| (self.table.clone(), new.clone())).collect();
        self.restoring.settings(RestoreOptions {
            tables: Vec::new(),
            into,
            on_existing: self.existing.choice(),
        })
    }
}

/// `T=NEW`
#[derive(Clone, Debug)]
pub(crate) struct IntoArg {
    pub(crate) table: TableName,
    pub(crate) new: TableName,
}

impl FromStr for IntoArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (table, new) = text
            .split_once('=')
            .ok_or_else(|| format!("{text} is not T=NEW, the name in the backup and the new one"))?;
        let name = |text: &str| text.parse::<TableName>().map_err(|error| error.to_string());
        Ok(Self { table: name(table)?, new: name(new)? })
    }
}
