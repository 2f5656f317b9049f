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

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// The file to write, on this machine, or `-` for stdout; it appears under this name only when it is complete
    pub(crate) file: PathBuf,
    /// Replace the file if there is one
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// A table to back up; repeat for several tables [default: all tables]
    #[arg(long = "table", value_name = "T")]
    pub(crate) tables: Vec<TableName>,
    /// How fresh the backup must be
    #[arg(long = "read", value_enum, default_value_t = ReadChoice::Linearizable)]
    pub(crate) read: ReadChoice,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

/// Which backup is read.
#[derive(Debug, Args)]
pub(crate) struct SourceArgs {
    /// A backup on this machine, `-` for stdin, or a folder or `s3://BUCKET/PREFIX` with scheduled backups; all of the backup
    /// is checked first
    pub(crate) file: PathBuf,
    /// Of scheduled backups, those of this cluster: its name, or the beginning of its id
    #[arg(long, value_name = "NAME|ID")]
    pub(crate) cluster: Option<String>,
    /// Of scheduled backups, the newest up to this time or day, such as `2026-03-01T12:00:00Z` [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = until)]
    pub(crate) at: Option<u64>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
}

#[derive(Debug, Args)]
pub(crate) struct CredentialsFlag {
    /// For S3, use the credentials of the machine or the pod if the variables `AWS_*` have none
    #[arg(long)]
    pub(crate) instance_credentials: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BackupListArgs {
    /// A folder, or `s3://BUCKET/PREFIX`
    pub(crate) location: String,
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
    /// A table to restore; repeat for several tables [default: all tables]
    #[arg(long = "table", value_name = "T")]
    pub(crate) tables: Vec<TableName>,
    /// Restore table T of the backup under the name NEW; repeat for several tables
    #[arg(long = "into", value_name = "T=NEW")]
    pub(crate) into: Vec<IntoArg>,
    #[command(flatten)]
    pub(crate) existing: ExistingFlags,
    #[command(flatten)]
    pub(crate) restoring: RestoreFlags,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    pub(crate) table: TableName,
    /// A node of the other cluster
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) from: String,
    /// The other cluster's secret; not needed on loopback
    #[arg(long, value_name = "FILE")]
    pub(crate) from_secret_file: Option<PathBuf>,
    /// The name the table gets here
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
    /// Replace an existing table with the restored one
    #[arg(long)]
    pub(crate) replace: bool,
    /// Add the records to a table that exists, overwriting those under the same key; a bag gets the union
    #[arg(long, conflicts_with = "replace")]
    pub(crate) merge: bool,
}

/// The flags that `restore`, `import` and `load --all` share.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct RestoreFlags {
    /// Say what would be done, and do nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Take the backup's ttl and expiring field even if they have been removed since, which can delete the restored records;
    /// also restore a table whose records a running program cannot migrate
    #[arg(long)]
    pub(crate) exact_definition: bool,
    #[command(flatten)]
    pub(crate) numbers: NumberFlags,
}

/// How far ids and record versions rise.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct NumberFlags {
    /// Let each sequence of the backup skip N ids, to cover those that were handed out after the backup
    #[arg(long, value_name = "N")]
    pub(crate) skip_ids: Option<u64>,
    /// Raise the cluster's epoch to at least N, which should be above every epoch of the lost cluster [default: above the backup's]
    #[arg(long, value_name = "N")]
    pub(crate) epoch: Option<u16>,
}

impl RestoreFlags {
    pub(super) fn settings(self, options: RestoreOptions) -> RestoreSettings {
        let mut settings = self.numbers.settings(options);
        settings.dry_run = self.dry_run;
        settings.exact_definition = self.exact_definition;
        settings
    }
}

impl NumberFlags {
    pub(crate) fn settings(self, options: RestoreOptions) -> RestoreSettings {
        let mut settings = RestoreSettings::from(options);
        settings.skip_ids = self.skip_ids.unwrap_or(0);
        settings.epoch = self.epoch;
        settings
    }
}

impl ExistingFlags {
    pub(super) fn choice(self) -> OnExisting {
        match self {
            Self { replace: true, .. } => OnExisting::Replace,
            Self { merge: true, .. } => OnExisting::Merge,
            _ => OnExisting::Refuse,
        }
    }
}

impl RestoreArgs {
    pub(crate) fn settings(&self) -> RestoreSettings {
        let (into, on_existing) = (names(&self.into), self.existing.choice());
        self.restoring.settings(RestoreOptions { tables: self.tables.clone(), into, on_existing })
    }
}

/// The new names by those in the file.
pub(super) fn names(into: &[IntoArg]) -> BTreeMap<TableName, TableName> {
    into.iter().map(|into| (into.table.clone(), into.new.clone())).collect()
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
