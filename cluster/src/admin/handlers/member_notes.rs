//! What the status says about a member's vote or its absence. It names only commands that can work.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, NodeId, NodeName, Table};
use tabularaft_store::{Member, MemberStatus, SystemState};

use crate::base::text::joined;
use crate::engine::replica::Replica;
use crate::membership::changes::{Candidate, why_no_vote};
use crate::membership::roster::details::Reported;
use crate::membership::roster::placement;

pub(super) struct MemberNotes<'a> {
    replica: &'a Replica,
    system: Arc<SystemState>,
    reports: &'a [Reported],
    voters: &'a BTreeSet<NodeId>,
    /// The members whose processes answer, and have their data.
    running: BTreeSet<NodeId>,
    /// The members at whose addresses nodes run without their data.
    without_data: BTreeSet<NodeId>,
}

impl<'a> MemberNotes<'a> {
    /// `answering`: the members at whose addresses any node of their name answers.
    pub(super) fn new(
        replica: &'a Replica,
        reports: &'a [Reported],
        voters: &'a BTreeSet<NodeId>,
        answering: BTreeSet<NodeId>,
    ) -> Self {
        let system = Arc::clone(replica.store.view().system());
        let reporting = reports.iter().filter_map(|report| Some(report.of?.node)).collect();
        let without_data = &replica.electorate().gone - &reporting;
        let is_damaged =
            |member: &Member| reports.iter().any(|it| it.is_damaged && it.details.name == member.name);
        let mut running = &answering - &without_data;
        running.retain(|node| !system.members.get(node).is_some_and(is_damaged));

        Self { replica, system, reports, voters, running, without_data }
    }

    /// Why a member has no vote, or what to do about its absence.
    pub(super) fn of(&self, node: NodeId, member: &Member, answers: bool) -> Option<String> {
        if !(answers && self.running.contains(&node))
            && let Some(note) = self.of_absent(node, member)
        {
            return Some(note);
        }
        if member.draining && answers {
            return Some("it is drained; `store-admin node undrain` on that node ends the drain".to_owned());
        }
        let can_copy = member.may_vote && answers && self.has_majority();
        if can_copy && let Some(why) = placement::why_incomplete(&self.replica.store.view(), node) {
            return Some(why);
        }
        (!self.voters.contains(&node)).then(|| self.why_no_vote(node, member, answers))
    }

    fn of_absent(&self, node: NodeId, member: &Member) -> Option<String> {
        // A node that is no member can change nothing in its former cluster.
        if self.replica.removal().is_some() {
            return None;
        }
        let votes = self.voters.contains(&node);
        if votes && self.without_data.contains(&node) {
            let next = match self.has_majority() {
                true => "it joins again by itself".to_owned(),
                false => {
                    format!("without a majority of the voters it cannot join again; {}", self.recovery())
                }
            };
            return Some(format!("it runs without the data of this member; {next}"));
        }
        if !self.running.contains(&node) && !self.has_majority() {
            let saving = self.saving_cut_off_copies(&member.name);
            if votes {
                return Some(format!(
                    "no majority of the voters answers; {}start this member on an intact data directory, if it has one; {}",
                    saving.map(|steps| steps + "; if this member has stopped, ").unwrap_or_default(),
                    self.recovery()
                ));
            }
            if saving.is_some() {
                return saving;
            }
        }
        (member.status == MemberStatus::Down).then(|| self.of_down(&member.name))
    }

    /// The step before an absent member is restarted, if that member may have records that this node lacks. A node that
    /// has had no leader since its start reports no waiting table, so no warning names this step.
    fn saving_cut_off_copies(&self, member: &NodeName) -> Option<String> {
        let view = self.replica.store.view();
        let lacking = view.schema().tables().find(|table| {
            let is_loading = view.table(table.id).is_some_and(|copy| !copy.is_ready());
            is_loading && is_worth_saving(table) && table.mode_on(member) == Some(CopyMode::Ram)
        })?;

        Some(format!(
            "if this member still runs, it may have the last copy of tables such as {} in memory, so run `store-admin \
             backup NEWER --read local` there, reconnect this member without a restart, and restore from NEWER, with \
             `--table`, each table that then starts empty; of several backups that have a table, take the backup with the \
             highest log index",
            lacking.def.name
        ))
    }

    fn of_down(&self, name: &NodeName) -> String {
        let mut waiting = self.reports.iter().flat_map(|report| &report.waiting);
        if waiting.any(|table| table.absent.contains(name)) {
            return "it is down, and a table waits for its disk".to_owned();
        }
        match self.has_majority() {
            true => format!("it is down; if it will not return, run `store-admin cluster remove {name}`"),
            false => "it is down".to_owned(),
        }
    }

    /// The way out of a lost majority. The missing voters may only be cut off from this node, and still serve.
    fn recovery(&self) -> String {
        let mut kept: Vec<_> = self
            .system
            .members
            .iter()
            .filter(|(node, _)| self.running.contains(node) && self.has_disk(**node) != Some(false))
            .collect();
        kept.sort_by_key(|(node, _)| !self.voters.contains(node));

        let way_out = match kept.first() {
            Some((_, first)) => format!(
                "{}stop {} and run `store-admin recover --data-dir DIR --keep {}` there",
                self.saving_ram_tables(&first.name).unwrap_or_default(),
                first.name,
                joined(kept.iter().map(|(_, member)| &member.name), " ")
            ),
            None => {
                "run `store-admin backup FILE --read local` and restore the backup into a new cluster, because \
                 no node with a data directory is left; that backup lacks the writes that have not reached this node"
                    .to_owned()
            }
        };
        format!("only if the missing voters are permanently lost, {way_out}")
    }

    /// The step before a survivor is stopped, if the stop may lose records.
    fn saving_ram_tables(&self, survivor: &NodeName) -> Option<String> {
        let view = self.replica.store.view();
        let has_ram_tables = view.schema().tables().any(|table| {
            let is_ram = table.def.copy == CopyMode::Ram
                || table.copies.iter().any(|(_, mode)| *mode == Some(CopyMode::Ram));
            is_ram && is_worth_saving(table)
        });

        // Another survivor may have ram tables that this node has not loaded, or whose creation this node has missed.
        let has_others = self.running.iter().any(|node| *node != self.replica.node());
        let others = if has_others { " and, with another FILE, at each other running node" } else { "" };
        (has_ram_tables || has_others).then(|| {
            format!(
                "first run `store-admin backup FILE --read local` at {survivor}{others}, because a stop empties a node's \
                 ram tables, and restore these tables after the recovery; then "
            )
        })
    }

    fn why_no_vote(&self, node: NodeId, member: &Member, answers: bool) -> String {
        if member.may_vote && !self.has_majority() {
            return "no member gets a vote until a majority of the voters answers".to_owned();
        }

        let candidate = Candidate {
            node,
            may_vote: member.may_vote,
            votes: false,
            is_able: answers,
            leads: false,
            has_disk: self.has_disk(node),
        };
        let voters_have_disks: Vec<_> = self.voters.iter().map(|voter| self.has_disk(*voter)).collect();
        // A member that does not answer gets no vote, so it does not help another member to one.
        let counts = |(node, member): &(&NodeId, &Member)| {
            member.may_vote && (self.voters.contains(node) || self.running.contains(node))
        };
        let may_vote = self.system.members.iter().filter(counts).count();
        why_no_vote(&candidate, &voters_have_disks, may_vote, self.replica.config.voters_max as usize)
    }

    fn has_majority(&self) -> bool {
        self.voters.intersection(&self.running).count() > self.voters.len() / 2
    }

    /// `None`: the member has not reported.
    fn has_disk(&self, node: NodeId) -> Option<bool> {
        let report = self.reports.iter().find(|report| report.of.is_some_and(|of| of.node == node))?;
        Some(!report.is_diskless)
    }
}

/// The records of other tables belong to one process or one node.
fn is_worth_saving(table: &Table) -> bool {
    !table.def.options.owned && !table.def.options.local_content
}
