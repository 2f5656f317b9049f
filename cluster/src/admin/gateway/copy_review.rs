//! Lets `store-admin` judge a command before it sends the command, from the status.

use std::collections::BTreeSet;

use tabularaft_engine::copy_safety::{CopyCommand, CopyContent, CopyRisk, MemberCopy};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeName, TableDef, TableName};

use crate::admin::{ClusterStatus, CopyState, CopyStatus, NodeRole, NodeStatus};
use crate::data::ddl::copies::CopyOrder;

/// The placement of all tables before a command. A *loss* is a sentence about a table that needs the operator's consent.
#[derive(Debug)]
pub struct CopyReview {
    status: ClusterStatus,
}

impl CopyReview {
    /// A review by this status.
    pub fn new(status: ClusterStatus) -> Self {
        Self { status }
    }

    /// The warnings for `copy-table` with the mode of `--copy`, to print once it has succeeded. An error is a refusal.
    pub fn copy(
        &self,
        table: &TableDef,
        to: &NodeName,
        named: Option<CopyMode>,
    ) -> Result<Vec<String>, String> {
        let Some(target) = self.status.node(to) else { return Ok(Vec::new()) };
        let name = &table.name;
        let command = match named {
            Some(mode) => CopyCommand::SetNamedMode(target.id, Some(mode)),
            None => CopyCommand::SetDefaultMode(target.id, table.copy),
        };

        let risk = command.risk(&self.placement_for(table, target));
        // The node itself refuses a named mode while the table waits.
        if named.is_none() && command.is_refused_at(risk) {
            return Err(format!(
                "{to} may have the only copy of table {name} on a disk, and without --copy that copy would become ram; \
                 to do that on purpose, run `store-admin copy-table {name} --to {to} --copy ram`"
            ));
        }

        let changed_mode = changed_mode(name, target, table.copy).filter(|_| named.is_none());
        Ok([changed_mode, self.unlisted(name, to).filter(|_| !table.options.local_content)]
            .into_iter()
            .flatten()
            .collect())
    }

    /// For `move-copy`. The node refuses a move that would cost the last disk.
    pub fn movement(&self, table: &TableName, from: &NodeName, to: &NodeName) -> Vec<String> {
        let moved = self.status.node(from).and_then(|source| copy_of(table, source));
        let changed_mode = moved
            .zip(self.status.node(to))
            .and_then(|(moved, target)| changed_mode(table, target, moved.mode));
        changed_mode.into_iter().chain(self.unlisted(table, to)).collect()
    }

    /// For `--dry-run`: what the table would no longer survive, and whether the copy would last.
    pub fn forecast(&self, order: &CopyOrder, definition: &TableDef) -> Vec<String> {
        let table = order.table();
        let Some(target) = self.status.node(order.target()) else { return Vec::new() };
        let command = match order {
            CopyOrder::Copy { mode, .. } => Some(CopyCommand::SetNamedMode(target.id, Some(*mode))),
            CopyOrder::Move { from, .. } => {
                self.status.node(from).map(|from| CopyCommand::Move { from: from.id, to: target.id })
            }
        };

        let risk =
            command.map_or(CopyRisk::Safe, |command| command.risk(&self.placement_for(definition, target)));
        let leaves_disk = matches!(order, CopyOrder::Copy { mode: CopyMode::Ram, .. })
            && copy_of(table, target).is_some_and(|copy| copy.mode.is_on_disk());
        let loss = match risk {
            CopyRisk::Safe => leaves_disk
                .then(|| format!("table {table} would no longer be on the disk of {}", target.name)),
            CopyRisk::OnFewDisks => {
                Some(format!("table {table} would be on the disks of no majority of the voters"))
            }
            CopyRisk::OnNoDisk | CopyRisk::NoDiskLeft | CopyRisk::LastCopy => Some(format!(
                "table {table} would be on the disk of no running member, and might not survive a restart of all nodes"
            )),
        };
        loss.into_iter()
            .chain(self.unlisted(table, &target.name).filter(|_| !definition.options.local_content))
            .collect()
    }

    /// The loss if this member gets another mode for its copy, or with `None` gives the copy up.
    pub fn loss_by_mode(&self, table: &TableDef, on: &NodeName, mode: Option<CopyMode>) -> Option<String> {
        let node = self.status.node(on)?;
        loss(&table.name, CopyCommand::SetNamedMode(node.id, mode).risk(&self.placement_for(table, node)))
    }

    /// The losses if this member leaves or is removed.
    pub fn losses_by_departure(&self, member: &NodeName) -> Vec<String> {
        self.departure(member).into_iter().filter_map(|(table, risk)| loss(table, risk)).collect()
    }

    /// The warnings for `cluster leave` at the node that gave the status. Afterwards that node knows nothing of the cluster.
    pub fn leave(&self) -> Vec<String> {
        let weakened =
            self.departure(&self.status.node).into_iter().filter(|(_, risk)| *risk == CopyRisk::OnFewDisks);
        let warnings = weakened.map(|(table, _)| {
            format!("table {table} is left on the disks of no majority of the voters; see `store-admin cluster status` at a member")
        });
        warnings.collect()
    }

    fn departure(&self, member: &NodeName) -> Vec<(&TableName, CopyRisk)> {
        let Some(member) = self.status.node(member) else { return Vec::new() };
        let copies = self.status.nodes.iter().flat_map(|node| &node.tables);
        let tables: BTreeSet<_> =
            copies.map(|copy| &copy.table).filter(|it| it.check_not_reserved().is_ok()).lean_collect();

        tables
            .into_iter()
            .map(|table| (table, CopyCommand::Depart(member.id).risk(&self.placement(table))))
            .collect()
    }

    /// No other node has the local content of the target.
    fn placement_for(&self, table: &TableDef, target: &NodeStatus) -> Vec<MemberCopy> {
        let mut placement = self.placement(&table.name);
        placement.retain(|copy| !table.options.local_content || copy.node == target.id);
        placement
    }

    fn placement(&self, table: &TableName) -> Vec<MemberCopy> {
        let at_leader =
            self.status.leader.as_ref().and_then(|leader| copy_of(table, self.status.node(leader)?));
        let waits = at_leader.is_some_and(|copy| copy.state == CopyState::Waiting);

        let copies = self.status.nodes.iter().map(|node| {
            let copy = copy_of(table, node);
            let expected = node.expected_on_disk.contains(table).then_some(CopyMode::Disc);
            MemberCopy {
                node: node.id,
                mode: copy.map(|copy| copy.mode).or(expected),
                has_disk: node.has_disk,
                votes: node.role == NodeRole::Voter,
                content: match copy.map(|copy| copy.state) {
                    _ if node.applied.is_none() => CopyContent::Unknown,
                    Some(state) if state.is_served() && waits => CopyContent::Outdated,
                    Some(state) if state.is_served() => CopyContent::Current,
                    _ => CopyContent::Unloaded,
                },
            }
        });
        copies.collect()
    }

    fn unlisted(&self, table: &TableName, node: &NodeName) -> Option<String> {
        let list = self.status.node(node)?.held_tables.as_ref()?;
        (!list.contains(table)).then(|| {
            format!("the hold-only list of {node} lacks table {table}, so a restart of that node may drop the copy; add the table to the list")
        })
    }
}

fn copy_of<'a>(table: &TableName, node: &'a NodeStatus) -> Option<&'a CopyStatus> {
    node.tables.iter().find(|copy| copy.table == *table)
}

fn changed_mode(table: &TableName, node: &NodeStatus, mode: CopyMode) -> Option<String> {
    let before = copy_of(table, node).map(|copy| copy.mode).filter(|before| *before != mode)?;
    Some(format!("the copy of table {table} on {} has changed from {before} to {mode}", node.name))
}

fn loss(table: &TableName, risk: CopyRisk) -> Option<String> {
    match risk {
        CopyRisk::Safe | CopyRisk::OnFewDisks => None,
        CopyRisk::OnNoDisk | CopyRisk::NoDiskLeft => Some(format!(
            "Table {table} would be on the disk of no running member, and might not survive a restart of all nodes."
        )),
        CopyRisk::LastCopy => Some(format!("Table {table} may lose its last copy, and then starts empty.")),
    }
}
