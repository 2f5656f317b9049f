//! Spells out the steps of the advice as texts and commands.

use std::collections::BTreeMap;

use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, Record, TableId, TableName};

use super::member_report::MemberReport;
use super::roll_call::RollCall;
use super::warnings::WarningCode;
use crate::data::ddl::sequence::Counter;
use crate::membership::roster::status_advice::{AdvisedAction, NextStep};
use crate::membership::rules::advice_steps::{Advice, LiveRecords, Situation, Step};
use crate::membership::rules::advising::advice;
use crate::membership::rules::cluster_facts::{ClusterFacts, MemberFault};

impl RollCall<'_> {
    pub(in crate::admin) fn next_step(&self, facts: &ClusterFacts) -> Option<NextStep> {
        // A node that is no member can change nothing in its former cluster, and a cluster that shuts down misses nobody.
        let is_member = self.replica.removal().is_none() && !self.replica.is_shutting_down();
        let advice = advice(facts).filter(|_| is_member || facts.is_on_old_files)?;
        let code = match advice.situation {
            Situation::MemberFault(MemberFault::MissingFiles) => WarningCode::MissingFiles,
            Situation::MemberFault(_) => WarningCode::MemberError,
            Situation::NoQuorum => WarningCode::NoQuorum,
            Situation::OldFiles => WarningCode::OldFiles,
            Situation::TableWaits => WarningCode::TableWaits,
            Situation::LacksRoom => WarningCode::CopyLacksRoom,
            Situation::MemberMissing => WarningCode::MemberMissing,
        };

        Some(NextStep {
            code: code.as_str().to_owned(),
            members: advice
                .members
                .iter()
                .filter_map(|node| Some(self.member(*node)?.name.clone()))
                .collect(),
            actions: self.actions(&advice.steps),
            last_resort: self.actions(&advice.last_resort),
            last_resort_if: (!advice.last_resort.is_empty()).then(|| self.condition(&advice)),
            tables_at_risk: advice.tables_at_risk.iter().filter_map(|id| self.table_name(*id)).collect(),
        })
    }

    fn condition(&self, advice: &Advice) -> String {
        let names = joined(advice.members.iter().map(|node| self.replica.name_of(*node)), ", ");
        let awaits_catch_up = advice.situation == Situation::TableWaits
            && advice.last_resort.iter().any(|step| matches!(step, Step::Restore { .. }));

        match advice.members.as_slice() {
            [] => "there is still no leader after a minute".to_owned(),
            [member] if self.has_old_files(*member) => {
                format!("the newest files of {names} are permanently lost")
            }
            [member] if awaits_catch_up || self.description(*member).is_some() => {
                "the tables still wait after a minute".to_owned()
            }
            members
                if members.iter().any(|node| self.replica.member_disks.has_disk(*node) == Some(false)) =>
            {
                format!(
                    "the data of {names} is permanently lost; a diskless node loses its data when it stops"
                )
            }
            _ => format!("the data of {names} is permanently lost"),
        }
    }

    /// A recovery, and a restore into a new cluster, need a gap in the sequences, which only the operator can choose.
    fn actions(&self, steps: &[Step]) -> Vec<AdvisedAction> {
        let has_sequences = self.view.schema().table(Counter::TABLE).is_some();
        let founds = steps.iter().any(|step| matches!(step, Step::Found(_)));
        let actions = steps.iter().filter_map(|step| {
            let mut action = self.action(step)?;
            if has_sequences
                && (matches!(step, Step::Recover(_)) || (founds && matches!(step, Step::Restore { .. })))
            {
                action.text.push_str("; for N, choose more ids than a sequence can have handed out unseen");
                action.command.extend(words(&["--skip-ids", "N"]));
            }
            Some(action)
        });
        actions.collect()
    }

    fn action(&self, step: &Step) -> Option<AdvisedAction> {
        let node = self.member(step.node())?.name.clone();
        let (code, text) = self.text(step, node.as_str());
        let tables = self.tables(step);
        let command = self.command(step, &tables);

        // Without a table, the command would take all tables.
        let is_void = tables.is_empty()
            && match step {
                Step::Restore { .. } => true,
                Step::BackUp(node) => !self.has_all_tables(*node),
                _ => false,
            };
        (!is_void).then(|| AdvisedAction { code: code.to_owned(), node, tables, text, command })
    }

    /// Persistent: the codes.
    fn text(&self, step: &Step, name: &str) -> (&'static str, String) {
        match step {
            Step::AskAt(_) => ("read-status", format!("read the status at {name}, which knows more")),
            Step::RemoveCause(node) if self.standing(*node).is_some_and(|it| it.lacks_files) => (
                "replace-node",
                format!(
                    "keep {name} running, let a node with a new data directory join, and then let {name} leave"
                ),
            ),
            Step::RemoveCause(node) => ("remove-cause", self.cause_text(*node, name)),
            Step::AdoptSettings(_) => ("remove-cause", self.settings_text(name)),
            Step::FreeSpace(node) => ("remove-cause", self.room_text(*node, name)),
            Step::StopClients(_) => (
                "stop-clients",
                "stop the clients, and keep the application from writing, also in the nodes that you start: \
                 a restore below discards such writes"
                    .to_owned(),
            ),
            Step::StartClients(_) => {
                ("start-clients", "let the clients and the application write again".to_owned())
            }
            Step::BackUp(_) => ("back-up", format!("save the tables of {name}, unless you have this file")),
            Step::BackUpIfRunning(_) => (
                "back-up-if-running",
                format!(
                    "if {name} still runs, save its tables from its own machine, before you reconnect or restart it"
                ),
            ),
            Step::Start(node) => ("start", self.start_text(*node, name)),
            Step::Stop(_) => ("stop", format!("stop {name}")),
            Step::Recover(node) => ("recover", self.recover_text(*node, name)),
            Step::Found(node) => ("found", self.found_text(*node, name)),
            Step::Restore { only_if_empty, live_records, .. } => {
                restore_text(name, *only_if_empty, *live_records)
            }
            Step::Rebuild { .. } => (
                "rebuild",
                format!("on the machine of {name}, rebuild the node, with its --config if it has one"),
            ),
            Step::StartJoining { peer, .. } => {
                ("start-joining", format!("start {name} with --join {}", self.address(*peer)))
            }
            Step::PutOnDisk { .. } => ("copy-table", format!("put a table on the disk of {name}")),
            Step::Join { .. } => (
                "join",
                format!(
                    "let {name} join this cluster again; if it has records by now, add --on-local-data export"
                ),
            ),
            Step::JoinFromOldFiles { .. } => ("join", old_files_text(name)),
            Step::Remove { force: false, .. } => ("remove", format!("remove {name}")),
            Step::Remove { force: true, .. } => {
                ("force-remove", format!("if the tables still wait, give up the copies of {name}"))
            }
            Step::AddDisk(_) => (
                "add-disk",
                format!("join or promote a node with a data directory, because {name} has the last disk"),
            ),
        }
    }

    fn cause_text(&self, node: NodeId, name: &str) -> String {
        match self.last_error_with(node) {
            Some(error) if self.has_other_protocol(node) => {
                format!("finish or undo the upgrade, since {name} runs another release: {error}")
            }
            Some(error) if self.is_incompatible(node) => {
                format!("give {name} the same settings as the other members, and restart it: {error}")
            }
            Some(error)
                if self.description(node).is_none()
                    && self.report(node).is_none_or(|it| it.details.last_error.is_none()) =>
            {
                format!(
                    "wait until {name} has started; if its log shows no progress, remove the cause that the log names: {error}"
                )
            }
            Some(error) => {
                format!("remove the cause of the error at {name}, which then resumes by itself: {error}")
            }
            None => format!(
                "check that {name} and the other voters all reach each other; the status at each voter has its errors"
            ),
        }
    }

    fn settings_text(&self, name: &str) -> String {
        let refusal =
            self.errors.iter().find(|(node, _)| self.is_incompatible(**node)).map(|(_, error)| error);
        format!(
            "if the status at another voter shows a leader, give {name} the settings of that voter, restart only {name}, and skip \
             the further steps: {}",
            joined(refusal, "")
        )
    }

    fn room_text(&self, node: NodeId, name: &str) -> String {
        let first = self.report(node).and_then(|report| report.room_warnings().next());
        format!("free space on the volume of {name}, which then continues by itself: {}", joined(first, ""))
    }

    fn found_text(&self, node: NodeId, name: &str) -> String {
        let start = match self.replica.is_disposable(node) {
            true => format!(
                "start {name} with a new data directory, and without --join and the setting `disposable`"
            ),
            false => format!(
                "move the data directory of {name} aside if it has one, and start {name} without --join"
            ),
        };
        format!(
            "{start}; if {name} has a discovery or a backup schedule, then run `store-admin cluster form` there; the new cluster has no access \
             tokens, and no records in tables with local content"
        )
    }

    fn recover_text(&self, node: NodeId, name: &str) -> String {
        let recovery = format!("on the machine of {name}, recover the cluster");

        match self.report(node).is_some_and(|report| report.declines_vote) {
            true => {
                format!("{recovery}; {name} becomes a voter, so remove `voter = false` from its settings")
            }
            false => recovery,
        }
    }

    fn start_text(&self, node: NodeId, name: &str) -> String {
        match self.descriptions.get(&node) {
            _ if self.has_old_files(node) => {
                format!("restart {name} on its newest files, if you still have them")
            }
            // An earlier step stops this member.
            Some(MemberReport::Description(_)) => format!("start {name} as before"),
            Some(MemberReport::Nothing | MemberReport::OtherCluster(_)) => {
                format!("restart {name} on an intact data directory of this cluster, if it has one")
            }
            _ => format!(
                "start or reconnect {name}{}; if it runs, check its --advertise, and if it finds no peer, restart it with \
                 --join {}",
                joined(self.last_error_with(node).map(|error| format!(" ({error})")), ""),
                self.replica.advertise
            ),
        }
    }

    fn command(&self, step: &Step, tables: &BTreeMap<TableName, TableName>) -> Vec<String> {
        let node = step.node();
        let name = &self.replica.name_of(node);
        let address = &self.address(node);
        let data_dir = self.standing(node).and_then(|standing| standing.data_dir.as_deref()).unwrap_or("DIR");
        // The log index keeps the file of an earlier incident from being taken for this one.
        let index =
            self.backup_source(node).map_or(self.view.applied_index(), |description| description.applied);
        let file = &format!("{name}-{index}.backup");
        let selection = tables.keys().flat_map(|table| words(&["--table", table.as_str()]));

        match *step {
            Step::AskAt(_) => words(&["cluster", "status", "--node", address]),
            Step::BackUp(_) | Step::BackUpIfRunning(_) => {
                let mut command = words(&["backup", file, "--read", "local", "--node", address]);
                command.extend(selection.filter(|_| !self.has_all_tables(node)));
                command
            }
            Step::Restore { at, live_records, only_if_empty, .. } => {
                let renamed = tables.iter().filter(|(saved, live)| saved != live);
                let mut command = words(&["restore", file, "--node", &self.address(at)]);
                command.extend(selection);
                command
                    .extend(renamed.flat_map(|(saved, live)| words(&["--into", &format!("{saved}={live}")])));
                command.extend(words(match live_records {
                    LiveRecords::Kept if only_if_empty => &["--only-absent", "--if-restarted"],
                    LiveRecords::Kept => &["--only-absent"],
                    LiveRecords::Replaced => &["--replace"],
                    LiveRecords::Refused => &[],
                }));
                command
            }
            Step::PutOnDisk { table, mode, .. } => {
                let table = joined(self.table_name(table), "");
                words(&["copy-table", &table, "--to", name, "--copy", &mode.to_string(), "--node", address])
            }
            Step::Recover(_) => words(&["recover", "--data-dir", data_dir, "--keep", name, "--yes"]),
            Step::Rebuild { peer, .. } => {
                let mut command =
                    words(&["recover", "--data-dir", data_dir, "--from-cluster", &self.address(peer)]);
                command.extend(self.rebuild_flags(node));
                command
            }
            Step::Join { peer, .. } => words(&["cluster", "join", &self.address(peer), "--node", address]),
            Step::JoinFromOldFiles { peer, .. } => {
                let peer =
                    peer.map(|peer| self.address(peer)).or_else(|| Some(self.other_history()?.address));
                words(&[
                    "cluster",
                    "join",
                    &peer.unwrap_or_default(),
                    "--on-local-data",
                    "export",
                    "--node",
                    address,
                ])
            }
            Step::Remove { force, .. } => {
                let mut command = words(&["cluster", "remove", name, "--node", &self.replica.advertise]);
                command.extend(force.then(|| "--force".to_owned()));
                command.extend(self.description(node).map(|_| "--live".to_owned()));
                command
            }
            _ => Vec::new(),
        }
    }

    /// A recovered cluster has forgotten the member's list, and the member's identity may be the missing file.
    fn rebuild_flags(&self, node: NodeId) -> Vec<String> {
        let address = self.address(node);
        let standing = self.standing(node);
        let mut flags = Vec::new();

        if let Some(standing) = standing.filter(|it| it.lacks_files || it.listen != address) {
            flags = words(&[
                "--name",
                &self.replica.name_of(node),
                "--listen",
                &standing.listen,
                "--advertise",
                &address,
            ]);
        }
        if let Some(list) = self.view.system().hold_only(node) {
            flags.push("--hold-only".to_owned());
            flags.extend((!list.is_empty()).then(|| joined(list, ",")));
        }
        flags
    }

    /// The tables of a backup or a restore, by their names at the saved member, which may have missed a renaming.
    fn tables(&self, step: &Step) -> BTreeMap<TableName, TableName> {
        let mut saved = self.saved_tables(step.node());
        match step {
            Step::BackUp(_) | Step::BackUpIfRunning(_) => {}
            Step::Restore { tables, .. } => saved.retain(|id, _| tables.contains(id)),
            _ => saved.clear(),
        }
        saved.into_iter().filter_map(|(id, name)| Some((name, self.table_name(id)?))).lean_collect()
    }

    /// What a backup at this member can have.
    fn saved_tables(&self, node: NodeId) -> BTreeMap<TableId, TableName> {
        let mut saved: BTreeMap<_, _> = match (self.backup_source(node), self.member(node)) {
            (Some(description), _) => {
                let loaded = description.tables.iter().filter(|held| !held.loading);
                loaded.filter_map(|held| Some((held.id, TableName::new(&held.name).ok()?))).lean_collect()
            }
            (None, member) => {
                let held = self
                    .view
                    .schema()
                    .tables()
                    .filter(|table| member.is_some_and(|it| table.mode_on(&it.name).is_some()));
                held.map(|table| (table.id, table.def.name.clone())).lean_collect()
            }
        };
        saved.retain(|_, name| name.check_not_reserved().is_ok());
        saved
    }

    /// A backup of all tables is refused at a member that lacks a table.
    fn has_all_tables(&self, node: NodeId) -> bool {
        let saved = self.saved_tables(node);
        let is_loading = self
            .backup_source(node)
            .is_some_and(|description| description.tables.iter().any(|held| held.loading));
        !is_loading
            && self.view.schema().tables().all(|table| table.def.is_system() || saved.contains_key(&table.id))
    }

    fn table_name(&self, id: TableId) -> Option<TableName> {
        self.view.schema().table_by_id(id).map(|table| table.def.name.clone())
    }

    fn address(&self, node: NodeId) -> String {
        if node == self.replica.node() {
            return self.replica.advertise.clone();
        }
        self.replica
            .peers
            .address_of(node)
            .or_else(|| Some(self.member(node)?.address.clone()))
            .unwrap_or_default()
    }
}

fn old_files_text(name: &str) -> String {
    format!(
        "let {name} join the cluster's history; if the peer in this command has no quorum, first follow the next step of \
         its status; {name} keeps its old files, and exports their records; without a data directory, or to keep the history of {name}, follow its error"
    )
}

/// Persistent: the codes.
fn restore_text(name: &str, only_if_empty: bool, live_records: LiveRecords) -> (&'static str, String) {
    const DELETIONS: &str = "records that were deleted since the backup return";

    match (only_if_empty, live_records) {
        (true, LiveRecords::Kept) => (
            "restore-if-empty",
            format!(
                "restore the tables that have restarted empty by then; the command leaves the other tables as they are; in a \
                 restored table, {DELETIONS}; if {name} is not ready then, run the command at a voter that is ready"
            ),
        ),
        (true, _) => ("restore-if-empty", "if these tables then start empty, restore them".to_owned()),
        (false, LiveRecords::Kept) => (
            "restore",
            format!(
                "these tables have restarted empty: restore the records that they lack from the backup of {name}; {DELETIONS}"
            ),
        ),
        (false, _) => (
            "restore",
            format!("restore from the backup of {name}, or from your backup of a higher log index"),
        ),
    }
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}
