//! Which commands need the operator's consent.
//!
//! The rule: a command that deletes the records of more than one key, drops a field, or gives up a table's last copy on
//! disk needs `--yes` or an answer. No `match` here has a wildcard, so a new command does not compile until it is listed.
#![deny(clippy::wildcard_enum_match_arm)]

use clap::Args;

use super::{
    ClusterCommand, Command, ConfigCommand, DiscoveryCommand, IndexCommand, LocksCommand, NodeCommand,
    SecretCommand, ServicesCommand, ShardsCommand, SingletonsCommand, SupportCommand, TableCommand,
    TokenCommand,
};

/// The flag of the commands that may lose data.
#[derive(Clone, Copy, Debug, Args)]
pub struct YesFlag {
    /// Accept the loss of data without a question.
    ///
    /// Without this flag, the command asks before it deletes the records of more than one key, drops a field, or
    /// gives up a table's last copy on disk. Without a terminal, as in a script, the command fails instead.
    #[arg(long)]
    yes: bool,
}

/// How the rule applies to one command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consent {
    /// The command loses nothing that the rule names.
    NotNeeded,
    /// The command loses data only with a flag that names the loss, such as `--replace`, and is refused without that flag.
    ByOwnFlag,
    /// The command asks before a loss.
    ToAsk,
    Given,
}

impl From<YesFlag> for Consent {
    fn from(flag: YesFlag) -> Self {
        if flag.yes { Self::Given } else { Self::ToAsk }
    }
}

impl Command {
    pub(crate) fn consent(&self) -> Consent {
        match self {
            Self::Cluster(command) => command.consent(),
            Self::Shards(command) => command.consent(),
            Self::Table(command) => command.consent(),
            Self::Delete(args) => args.confirmed.into(),
            Self::CopyTable(args) => args.confirmed.into(),
            Self::DelCopy(args) => args.confirmed.into(),
            Self::Load(_) | Self::Restore(_) | Self::Import(_) | Self::Recover(_) => Consent::ByOwnFlag,
            Self::Node(
                NodeCommand::Run(_)
                | NodeCommand::SetRole { .. }
                | NodeCommand::SetZone { .. }
                | NodeCommand::SetAddress { .. }
                | NodeCommand::Compact
                | NodeCommand::Drain
                | NodeCommand::Undrain
                | NodeCommand::AwaitSafeToStop
                | NodeCommand::PrepareStop { .. },
            )
            | Self::Config(ConfigCommand::Check { .. } | ConfigCommand::Show { .. })
            | Self::Secret(
                SecretCommand::New { .. }
                | SecretCommand::BeginRotation { .. }
                | SecretCommand::EndRotation { .. },
            )
            | Self::Token(
                TokenCommand::Create { .. } | TokenCommand::List(_) | TokenCommand::Revoke { .. },
            )
            | Self::Discovery(
                DiscoveryCommand::Status { .. } | DiscoveryCommand::Pause | DiscoveryCommand::Resume,
            )
            | Self::Services(
                ServicesCommand::List(_)
                | ServicesCommand::Info { .. }
                | ServicesCommand::Call(_)
                | ServicesCommand::Watch { .. },
            )
            | Self::Locks(LocksCommand::List(_) | LocksCommand::Info { .. } | LocksCommand::Break(_))
            | Self::Singletons(
                SingletonsCommand::List(_) | SingletonsCommand::Move { .. } | SingletonsCommand::Reset { .. },
            )
            | Self::Index(IndexCommand::Add(_) | IndexCommand::Drop { .. } | IndexCommand::List { .. })
            | Self::Support(SupportCommand::Gather { .. })
            | Self::Demo(_)
            | Self::Needs(_)
            | Self::MoveCopy(_)
            | Self::Put(_)
            | Self::Get(_)
            | Self::Scan(_)
            | Self::Dump(_)
            | Self::Watch(_)
            | Self::Verify(_)
            | Self::Backup(_)
            | Self::BackupInfo(_)
            | Self::BackupList(_)
            | Self::Migrate(_)
            | Self::Completion { .. } => Consent::NotNeeded,
        }
    }
}

impl ClusterCommand {
    pub(crate) fn consent(&self) -> Consent {
        match self {
            Self::Leave(confirmed) => (*confirmed).into(),
            Self::Remove(args) if args.force => Consent::Given,
            Self::Remove(args) => args.confirmed.into(),
            Self::Join(_) => Consent::ByOwnFlag,
            Self::Status(_)
            | Self::Promote(_)
            | Self::Demote(_)
            | Self::Members { .. }
            | Self::Events { .. }
            | Self::Reachability { .. }
            | Self::Form(_)
            | Self::TransferLeader { .. }
            | Self::PrepareShutdown
            | Self::Upgrade => Consent::NotNeeded,
        }
    }
}

impl TableCommand {
    fn consent(&self) -> Consent {
        match self {
            Self::Drop(args) | Self::Clear(args) => args.confirmed.into(),
            Self::Set(args) => args.confirmed.into(),
            Self::Transform(args) => args.confirmed.into(),
            Self::Contract(args) => args.confirmed.into(),
            Self::List(_) | Self::Info { .. } | Self::Create(_) | Self::Rename { .. } => Consent::NotNeeded,
        }
    }
}

impl ShardsCommand {
    /// A reconciliation saves the records that it deletes.
    fn consent(&self) -> Consent {
        match self {
            Self::DropTable { confirmed, .. }
            | Self::Remove { confirmed, .. }
            | Self::Assign { confirmed, .. } => (*confirmed).into(),
            Self::Create { .. }
            | Self::Add(_)
            | Self::SetSeeds(_)
            | Self::CreateTable { .. }
            | Self::Status { .. }
            | Self::Rebalance(_)
            | Self::Drain { .. }
            | Self::Move { .. }
            | Self::Wait
            | Self::Cancel
            | Self::Reconcile { .. }
            | Self::Rebuild { .. }
            | Self::Verify
            | Self::Backup { .. }
            | Self::Restore(_)
            | Self::Refill(_) => Consent::NotNeeded,
        }
    }
}
