//! `copy-table`, `move-copy`, `del-copy`, `verify`

use clap::Args;
use tabularaft::schema::{CopyMode, NodeName, TableName};

use super::{JsonFlag, YesFlag, values};

#[derive(Debug, Args)]
pub(crate) struct CopyTableArgs {
    /// The table to copy
    pub(crate) table: TableName,
    /// The node that gets the copy
    #[arg(long, value_name = "NAME@HOST", value_parser = values::member)]
    pub(crate) to: NodeName,
    /// The preferred source [default: any node that has a copy]
    #[arg(long, value_name = "NAME@HOST", value_parser = values::member)]
    pub(crate) from: Option<NodeName>,
    /// The copy mode on that node: ram, disc or disc-only.
    ///
    /// `ram` keeps the records only in memory, `disc` in memory and on disk, and `disc-only` only on disk.
    /// The default is the copy mode in the table's definition.
    #[arg(long, value_name = "MODE")]
    pub(crate) copy: Option<CopyMode>,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
    #[command(flatten)]
    pub(crate) flags: CopyFlags,
}

#[derive(Debug, Args)]
pub(crate) struct CopyFlags {
    /// Print what the copy needs and risks, and change nothing.
    ///
    /// The plan has the table's size, the memory and the disk space that the target needs and has, and any
    /// loss of durability. The exit code is 1 if the copy would be refused.
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct DelCopyArgs {
    /// The table whose copy is deleted
    pub(crate) table: TableName,
    /// The learner that loses its copy
    #[arg(long, value_name = "NAME@HOST", value_parser = values::member)]
    pub(crate) on: NodeName,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct MoveCopyArgs {
    /// The table whose copy is moved
    pub(crate) table: TableName,
    /// The learner that loses its copy
    #[arg(long, value_name = "NAME@HOST", value_parser = values::member)]
    pub(crate) from: NodeName,
    /// The node that gets the copy, in the same copy mode
    #[arg(long, value_name = "NAME@HOST", value_parser = values::member)]
    pub(crate) to: NodeName,
    #[command(flatten)]
    pub(crate) flags: CopyFlags,
}

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// Compare only the records' content, without their versions.
    ///
    /// These digests can be compared with the digests of another cluster, or with the output of
    /// `backup-info`.
    #[arg(long)]
    pub(crate) content: bool,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
