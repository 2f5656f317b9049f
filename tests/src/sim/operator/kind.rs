//! The kinds of administrative requests that change something.

#![deny(clippy::wildcard_enum_match_arm)]

use tabularaft::admin::protocol::ControlRequest;
use tabularaft::internal::wire::{
    AdminRequest, CoordinationRequest, CopyOrder, LayoutRequest, RestoreRequest, TableChange, TokenRequest,
};

macro_rules! kinds {
    ($(#[$doc:meta])* $name:ident: $($kind:ident)*) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum $name { $($kind),* }

        impl $name {
            pub(super) const ALL: &[Self] = &[$(Self::$kind),*];

            /// Its line in the report.
            pub(super) fn accepted(self) -> &'static str {
                match self { $(Self::$kind => concat!("accepted: ", stringify!($kind))),* }
            }
        }
    };
}

kinds! {
    /// About members and nodes.
    NodeKind: Join Leave Remove Promote Demote TransferLeader PrepareShutdown SetLabel SetAddress Drain Undrain
    Upgrade Compact Verify CreateToken RevokeToken PrepareWatch BreakLock MoveSingleton ResetJob
}

kinds! {
    /// About a table.
    TableKind: Create CreateWithLayout Drop Clear Rename SetOption SetCopyMode CopyTable MoveCopy DeleteCopy AddIndex
    DropIndex Transform TransformLayout Contract Put PutVersioned Delete DeleteMany DeleteRecords Backup
    CreateHidden Restore
}

/// The line of a request in the report, or why it is not among the random ones.
///
/// A new request does not compile until it is listed here, and a new kind until `requests.rs` generates it.
pub(super) fn classify(request: &AdminRequest) -> Result<&'static str, &'static str> {
    use AdminRequest as Ask;
    Ok(match request {
        Ask::Join { .. } => NodeKind::Join.accepted(),
        Ask::Leave => NodeKind::Leave.accepted(),
        Ask::Remove { .. } => NodeKind::Remove.accepted(),
        Ask::MayVote { may_vote: true, .. } => NodeKind::Promote.accepted(),
        Ask::MayVote { may_vote: false, .. } => NodeKind::Demote.accepted(),
        Ask::Verify { .. } => NodeKind::Verify.accepted(),
        Ask::Tokens(TokenRequest::Create { .. }) => NodeKind::CreateToken.accepted(),
        Ask::Tokens(TokenRequest::Revoke(_)) => NodeKind::RevokeToken.accepted(),
        Ask::Control(request) => of_control(request)?.accepted(),
        Ask::Coordination(request) => of_coordination(request)?.accepted(),
        Ask::Layouts(request) => of_layouts(request)?.accepted(),
        Ask::TableCreate { .. } => TableKind::Create.accepted(),
        Ask::TableDrop { .. } => TableKind::Drop.accepted(),
        Ask::TableClear { .. } => TableKind::Clear.accepted(),
        Ask::TableRename { .. } => TableKind::Rename.accepted(),
        Ask::TableCopyMode { .. } => TableKind::SetCopyMode.accepted(),
        Ask::MakeCopy(CopyOrder::Copy { .. }) => TableKind::CopyTable.accepted(),
        Ask::MakeCopy(_) => TableKind::MoveCopy.accepted(),
        Ask::DeleteCopy { .. } => TableKind::DeleteCopy.accepted(),
        Ask::IndexAdd { .. } => TableKind::AddIndex.accepted(),
        Ask::IndexDrop { .. } => TableKind::DropIndex.accepted(),
        Ask::BackupBegin { .. } => TableKind::Backup.accepted(),
        Ask::Restore(RestoreRequest::Swap { .. }) => TableKind::Restore.accepted(),
        Ask::Restore(_) => return Err("it is a step of each restore"),

        Ask::BackupRead { .. } | Ask::BackupEnd { .. } => return Err("it is a step of each backup"),
        Ask::Status
        | Ask::TableList
        | Ask::TableInfo { .. }
        | Ask::Get { .. }
        | Ask::Progress { .. }
        | Ask::ContentDigest { .. }
        | Ask::Watch(_)
        | Ask::FormerShapes { .. }
        | Ask::IndexList { .. }
        | Ask::Membership
        | Ask::Reachability
        | Ask::DiscoveryStatus
        | Ask::Tokens(TokenRequest::List)
        | Ask::Events
        | Ask::PlanCopy(_)
        | Ask::Reports => return Err(READS),
    })
}

const READS: &str = "it changes nothing";

fn of_control(request: &ControlRequest) -> Result<NodeKind, &'static str> {
    use ControlRequest as Ask;
    Ok(match request {
        Ask::TransferLeader(_) => NodeKind::TransferLeader,
        Ask::PrepareShutdown => NodeKind::PrepareShutdown,
        Ask::SetLabel(_) => NodeKind::SetLabel,
        Ask::SetAddress(_) => NodeKind::SetAddress,
        Ask::Drain => NodeKind::Drain,
        Ask::Undrain => NodeKind::Undrain,
        Ask::UpgradeCluster => NodeKind::Upgrade,
        Ask::Compact => NodeKind::Compact,
        Ask::FormCluster | Ask::PauseDiscovery | Ask::ResumeDiscovery => {
            return Err("it needs a discovery, which only the nodes of `fleet/` have");
        }
        Ask::FormClusterFrom(_) => {
            return Err("it needs a node that is in no cluster");
        }
        Ask::PrepareStop { .. } => return Err("it is a drain and a wait; the trial `pods` runs it"),
        Ask::AwaitSafeToStop(_) => return Err(READS),
    })
}

fn of_coordination(request: &CoordinationRequest) -> Result<NodeKind, &'static str> {
    use CoordinationRequest as Ask;
    Ok(match request {
        Ask::PrepareWatch(_) => NodeKind::PrepareWatch,
        Ask::BreakLock(..) => NodeKind::BreakLock,
        Ask::MoveSingleton(..) => NodeKind::MoveSingleton,
        Ask::ResetJob(_) => NodeKind::ResetJob,
        Ask::Call(..) => return Err("only the application's handler changes something"),
        Ask::Services(_)
        | Ask::Service(..)
        | Ask::Needs(_)
        | Ask::Locks(_)
        | Ask::Lock(_)
        | Ask::Singletons(_)
        | Ask::Singleton(_) => return Err(READS),
    })
}

fn of_layouts(request: &LayoutRequest) -> Result<TableKind, &'static str> {
    use LayoutRequest as Ask;
    Ok(match request {
        Ask::Create { restores: true, .. } => TableKind::CreateHidden,
        Ask::Create { .. } => TableKind::CreateWithLayout,
        Ask::Put { stored_version: None, .. } => TableKind::Put,
        Ask::Put { .. } => TableKind::PutVersioned,
        Ask::Delete { keys, .. } if keys.len() == 1 => TableKind::Delete,
        Ask::Delete { .. } => TableKind::DeleteMany,
        Ask::DeleteRecords { .. } => TableKind::DeleteRecords,
        Ask::Change { change: TableChange::Contract(_), .. } => TableKind::Contract,
        Ask::Change { change: TableChange::Reshape { .. }, .. } => TableKind::Transform,
        Ask::Change { change: TableChange::Transform { .. }, .. } => TableKind::TransformLayout,
        Ask::Change { .. } => TableKind::SetOption,
        Ask::Layout(_)
        | Ask::Check(..)
        | Ask::Versions(_)
        | Ask::Scan(..)
        | Ask::Count(..)
        | Ask::Slice(..)
        | Ask::Explain(..) => return Err(READS),
    })
}
