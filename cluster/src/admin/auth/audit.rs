//! Which role each request needs, and the audit event of each administrative change.

use tabularaft_engine::base::text::joined;
use tabularaft_schema::TableName;

use crate::admin::protocol::{
    AdminRequest, ControlRequest, CoordinationRequest, CopyOrder, LayoutRequest, RestoreRequest, TableRef,
    TokenRequest, TokenScope, WatchScope,
};

/// What a request does.
pub(super) enum Action<'a> {
    /// The records of a table, or without one the state of the cluster.
    Reads(Option<&'a TableRef>),
    /// The definition of a table.
    Describes(&'a TableName),
    /// The answer has only the caller's tables.
    ListsTables,
    /// Writes of records are the application's traffic, and have no audit event.
    Writes(Option<&'a TableRef>),
    /// Only for administrators, but it changes nothing.
    Inspects,
    /// With the text of its audit event.
    Changes(String),
}

/// No arm is a wildcard, so that a new request cannot be added without a role.
pub(super) fn action(request: &AdminRequest) -> Action<'_> {
    use AdminRequest as Ask;
    Action::Changes(match request {
        Ask::Status
        | Ask::Membership
        | Ask::Reachability
        | Ask::DiscoveryStatus
        | Ask::Events
        | Ask::Progress { .. } => return Action::Reads(None),
        Ask::TableList => return Action::ListsTables,
        Ask::TableInfo { table } | Ask::FormerShapes { table } | Ask::IndexList { table } => {
            return Action::Describes(table);
        }
        Ask::Get { table, .. } | Ask::ContentDigest { table } => return Action::Reads(Some(table)),
        Ask::Watch(watch) => match &watch.scope {
            WatchScope::Table { table, .. } => return Action::Reads(Some(table)),
            WatchScope::Members => return Action::Reads(None),
        },
        Ask::Verify { .. }
        | Ask::Reports
        | Ask::PlanCopy(_)
        | Ask::BackupRead { .. }
        | Ask::BackupEnd { .. }
        | Ask::Tokens(TokenRequest::List) => {
            return Action::Inspects;
        }
        Ask::Restore(RestoreRequest::PutAbsent { table, .. }) => return Action::Writes(Some(table)),
        Ask::Restore(request) => return request.audit_text().map_or(Action::Inspects, Action::Changes),
        Ask::Layouts(request) => return of_layouts(request),
        Ask::Coordination(request) => return of_coordination(request),
        Ask::Control(request) => return of_control(request),
        Ask::BackupBegin { tables, .. } => format!("backup {}", joined(tables, " ")).trim_end().to_owned(),
        Ask::Tokens(TokenRequest::Create { name, role, scope }) if *scope == TokenScope::default() => {
            format!("token create {name} --role {role}")
        }
        Ask::Tokens(TokenRequest::Create { name, role, scope }) => {
            format!("token create {name} --role {role} {}", serde_json::json!(scope))
        }
        Ask::Tokens(TokenRequest::Revoke(name)) => format!("token revoke {name}"),
        Ask::Join { peer, .. } => format!("cluster join {peer}"),
        Ask::Leave => "cluster leave".to_owned(),
        Ask::Remove { name, force, .. } => {
            format!("cluster remove {name}{}", if *force { " --force" } else { "" })
        }
        Ask::MayVote { name, may_vote: true } => format!("cluster promote {name}"),
        Ask::MayVote { name, may_vote: false } => format!("cluster demote {name}"),
        Ask::TableCreate { def } => format!("table create {}", def.name),
        Ask::TableDrop { table } => format!("table drop {table}"),
        Ask::TableClear { table } => format!("table clear {table}"),
        Ask::TableRename { table, to } => format!("table rename {table} {to}"),
        Ask::TableCopyMode { table, mode } => format!("table set {table} --copy {mode}"),
        Ask::MakeCopy(CopyOrder::Copy { table, to, mode, .. }) => {
            format!("copy-table {table} --to {to} --copy {mode}")
        }
        Ask::MakeCopy(CopyOrder::Move { table, from, to }) => {
            format!("move-copy {table} --from {from} --to {to}")
        }
        Ask::DeleteCopy { table, on } => format!("del-copy {table} --on {on}"),
        Ask::IndexAdd { table, index } => format!("index add {table} {}", index.name),
        Ask::IndexDrop { table, index } => format!("index drop {table} {index}"),
    })
}

fn of_layouts(request: &LayoutRequest) -> Action<'_> {
    Action::Changes(match request {
        LayoutRequest::Layout(table) | LayoutRequest::Check(table, _) | LayoutRequest::Versions(table) => {
            return Action::Describes(table);
        }
        LayoutRequest::Scan(scan, _)
        | LayoutRequest::Explain(scan, _)
        | LayoutRequest::Count(scan, _)
        | LayoutRequest::Slice(scan, _) => {
            return Action::Reads(Some(&scan.table));
        }
        LayoutRequest::Put { table, .. }
        | LayoutRequest::Delete { table, .. }
        | LayoutRequest::DeleteRecords { table, .. } => {
            return Action::Writes(Some(table));
        }
        LayoutRequest::Create { def, .. } => format!("table create {}", def.name),
        LayoutRequest::Change { table, change, .. } => change.command(table),
    })
}

fn of_coordination(request: &CoordinationRequest) -> Action<'_> {
    use CoordinationRequest as Ask;
    Action::Changes(match request {
        Ask::Services(_)
        | Ask::Service(..)
        | Ask::Needs(_)
        | Ask::Locks(_)
        | Ask::Lock(_)
        | Ask::Singletons(_)
        | Ask::Singleton(_) => {
            return Action::Reads(None);
        }
        // It may create a table.
        Ask::PrepareWatch(_) => return Action::Writes(None),
        Ask::Call(call, _) => format!("services call {} {}", call.service, call.method),
        Ask::BreakLock(name, token) => format!("locks break {name} --token {token}"),
        Ask::MoveSingleton(name, Some(to)) => format!("singletons move {name} --to {to}"),
        Ask::MoveSingleton(name, None) => format!("singletons move {name} --unpin"),
        Ask::ResetJob(name) => format!("singletons reset {name}"),
    })
}

fn of_control(request: &ControlRequest) -> Action<'_> {
    Action::Changes(match request {
        ControlRequest::AwaitSafeToStop(_) => return Action::Inspects,
        ControlRequest::FormCluster => "cluster form".to_owned(),
        ControlRequest::FormClusterFrom(options) if options.no_expiry => {
            format!("cluster form --from {:?} --no-expiry", options.location)
        }
        ControlRequest::FormClusterFrom(options) => format!("cluster form --from {:?}", options.location),
        ControlRequest::TransferLeader(to) => {
            format!("cluster transfer-leader {}", joined(to, "")).trim_end().to_owned()
        }
        ControlRequest::PrepareShutdown => "cluster prepare-shutdown".to_owned(),
        ControlRequest::UpgradeCluster => "cluster upgrade".to_owned(),
        ControlRequest::PauseDiscovery => "discovery pause".to_owned(),
        ControlRequest::ResumeDiscovery => "discovery resume".to_owned(),
        ControlRequest::SetLabel(label) => format!("node set {}", serde_json::json!(label)),
        ControlRequest::SetAddress(address) => format!("node set-address {address}"),
        ControlRequest::Drain => "node drain".to_owned(),
        ControlRequest::PrepareStop { .. } => "node prepare-stop".to_owned(),
        ControlRequest::Undrain => "node undrain".to_owned(),
        ControlRequest::Compact => "node compact".to_owned(),
    })
}
