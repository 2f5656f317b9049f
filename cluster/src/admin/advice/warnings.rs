//! The warnings of the status, each with its code.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeName, TableName};

use super::member_report::MemberReport;
use super::roll_call::RollCall;
use crate::membership::roster::details::Reported;
use crate::membership::roster::status_advice::StatusWarning;
use crate::membership::rules::advising;
use crate::membership::rules::cluster_facts::ClusterFacts;
use crate::node::shared::NodeShared;

const TABLE_WARNINGS_MAX: usize = 5;

/// Each code has a section in `docs/guide/status.md`.
#[derive(Clone, Copy)]
pub(in crate::admin) enum WarningCode {
    NoQuorum,
    MemberMissing,
    MemberError,
    MissingFiles,
    OldFiles,
    WritesRefused,
    TableWaits,
    CopyLacksRoom,
    FewDisks,
    OtherCluster,
    JoinIgnored,
    LeftCluster,
    ServicesDown,
    ShutdownPrepared,
    TaskFailed,
    FunctionsMissing,
    TableSettings,
    SettingsDiffer,
    ClocksDiffer,
    Backups,
    NeedUnmet,
}

impl WarningCode {
    /// Persistent: add, never change or reuse.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::NoQuorum => "no-quorum",
            Self::MemberMissing => "member-missing",
            Self::MemberError => "member-error",
            Self::MissingFiles => "missing-files",
            Self::OldFiles => "old-files",
            Self::WritesRefused => "writes-refused",
            Self::TableWaits => "table-waits",
            Self::CopyLacksRoom => "copy-lacks-room",
            Self::FewDisks => "few-disks",
            Self::OtherCluster => "other-cluster",
            Self::JoinIgnored => "join-ignored",
            Self::LeftCluster => StatusWarning::LEFT_CLUSTER,
            Self::ServicesDown => "services-down",
            Self::ShutdownPrepared => "shutdown-prepared",
            Self::TaskFailed => "task-failed",
            Self::FunctionsMissing => "functions-missing",
            Self::TableSettings => "table-settings",
            Self::SettingsDiffer => "settings-differ",
            Self::ClocksDiffer => "clocks-differ",
            Self::Backups => "backups",
            Self::NeedUnmet => "need-unmet",
        }
    }
}

#[derive(Default)]
pub(in crate::admin) struct WarningList(pub(in crate::admin) Vec<StatusWarning>);

impl WarningList {
    pub(in crate::admin) fn add(
        &mut self,
        code: WarningCode,
        texts: impl IntoIterator<Item = impl Into<String>>,
    ) {
        self.0.extend(
            texts.into_iter().map(|text| StatusWarning { code: code.as_str().to_owned(), text: text.into() }),
        );
    }

    pub(in crate::admin) fn add_own(&mut self, node: &NodeShared, call: &RollCall<'_>) {
        let down = node.lifecycle.why_down().map(|why| format!("the services of this node are down: {why}"));
        self.add(WarningCode::ServicesDown, down);

        if call.replica.is_shutting_down() {
            self.add(
                WarningCode::ShutdownPrepared,
                ["this node is prepared for a shutdown of the cluster until it restarts"],
            );
        }
        if node.storage.identity().is_some_and(|identity| identity.left) {
            self.add(
                WarningCode::LeftCluster,
                ["this node has left its cluster, and lacks that cluster's data; it fails /readyz until it joins a cluster, or until `store-admin cluster form`"],
            );
        }
        if node.membership.has_ignored_join.load(Ordering::Relaxed) && call.view.system().members.len() <= 1 {
            let text = "this node is the last member of its cluster, so its start has ignored --join; remove that flag";
            self.add(WarningCode::JoinIgnored, [text]);
        }

        for task in node.runtimes().failed.borrow().iter() {
            let text = format!(
                "the task `{task}` of this node has panicked or ended; restart the node, and report its log"
            );
            self.add(WarningCode::TaskFailed, [text]);
        }
        self.add(WarningCode::OtherCluster, node.membership.formation.warnings());
    }

    pub(in crate::admin) fn add_members(&mut self, call: &RollCall<'_>, facts: &ClusterFacts) {
        if advising::lacks_quorum(facts) && call.replica.removal().is_none() {
            let unable = facts.members.iter().filter(|member| facts.votes(member.node) && !member.is_in_raft);
            let names = joined(unable.map(|member| call.replica.name_of(member.node)), ", ");
            let why = if names.is_empty() {
                "its voters answer, but elect no leader".to_owned()
            } else {
                format!("these voters cannot vote: {names}")
            };
            self.add(WarningCode::NoQuorum, [format!("the cluster has no quorum; {why}")]);
        }

        for member in facts
            .members
            .iter()
            .filter(|member| facts.is_stuck(member.node) && call.replica.removal().is_none())
        {
            let name = call.replica.name_of(member.node);
            self.add(
                WarningCode::MemberError,
                call.last_error_with(member.node).map(|why| format!("{name}: {why}")),
            );
        }

        for report in &call.reports {
            let Some(standing) = &report.standing else { continue };
            let code =
                if standing.lacks_files { WarningCode::MissingFiles } else { WarningCode::MemberError };
            self.add(
                code,
                report.details.last_error.iter().map(|why| format!("{}: {why}", report.details.name)),
            );

            if standing.refuses_disc_writes {
                let full = joined(
                    call.reports.iter().filter(|it| it.is_nearly_full).map(|it| &it.details.name),
                    ", ",
                );
                let text = format!(
                    "tables on disk accept only deletions, because the volumes of {full} are nearly full; free some space"
                );
                self.add(WarningCode::WritesRefused, [text]);
            }
        }

        for (node, report) in &call.descriptions {
            if let (MemberReport::OtherCluster(theirs), Some(ours)) =
                (report, call.replica.peers.cluster_id())
            {
                let name = call.replica.name_of(*node);
                let text = format!(
                    "the node at the address of {name} is in cluster {theirs:032x}, and this node in {ours:032x}"
                );
                self.add(WarningCode::OtherCluster, [text]);
            }
        }
    }

    /// The tables that wait or are not as declared, and the first of the tables that are on few disks.
    pub(in crate::admin) fn add_tables(
        &mut self,
        reports: &[Reported],
        leader: Option<&NodeName>,
        on_few_disks: &BTreeMap<TableName, String>,
    ) {
        self.add(WarningCode::TableWaits, waiting_tables(reports, leader));
        self.add(WarningCode::CopyLacksRoom, reports.iter().flat_map(Reported::room_warnings));
        self.add(
            WarningCode::TableSettings,
            BTreeSet::from_iter(reports.iter().flat_map(|member| &member.drift)),
        );

        let more = on_few_disks.len().saturating_sub(TABLE_WARNINGS_MAX);
        self.add(WarningCode::FewDisks, on_few_disks.values().take(TABLE_WARNINGS_MAX));
        if more > 0 {
            self.add(
                WarningCode::FewDisks,
                [format!("{more} more tables are on too few disks; `--json` lists all")],
            );
        }
    }
}

/// Why tables wait. The leader holds every table, so a table that waits for a member waits at the leader too.
///
/// Another member may still wait for a table that has been replaced, so the others are quoted only without a leader.
fn waiting_tables<'a>(reports: &'a [Reported], leader: Option<&NodeName>) -> BTreeSet<&'a String> {
    let shown = reports.iter().flat_map(|member| {
        let is_quoted = leader.is_none_or(|leader| *leader == member.details.name);
        member.waiting.iter().filter(move |table| is_quoted && !table.lacks_room)
    });

    shown.map(|table| &table.why).lean_collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_code_has_a_section_in_the_guide() {
        let guide = include_str!("../../../guide/status.md");
        let arms = include_str!("warnings.rs").lines().filter(|line| line.trim().starts_with("Self::"));
        let codes: BTreeSet<_> =
            arms.filter_map(|line| line.split('"').nth(1)).chain([StatusWarning::LEFT_CLUSTER]).collect();

        assert!(codes.contains(WarningCode::NoQuorum.as_str()));
        assert_eq!(
            guide.lines().filter_map(|line| line.strip_prefix("### ")).collect::<BTreeSet<_>>(),
            codes
        );
    }

    #[test]
    fn only_the_leader_is_quoted_if_there_is_one() {
        let reports: Vec<Reported> = serde_json::from_str(
            r#"[{"name": "n1@host", "waiting": [{"why": "first wait", "absent": []}]},
                {"name": "n2@host", "waiting": [
                    {"why": "second wait", "absent": [], "lacks_room": false},
                    {"why": "no room", "absent": [], "lacks_room": true}]}]"#,
        )
        .unwrap();

        for (leader, expected) in [
            (Some("n1@host"), &["first wait", "no room"][..]),
            (Some("n2@host"), &["second wait", "no room"]),
            (None, &["first wait", "second wait", "no room"]),
        ] {
            let leader: Option<NodeName> = leader.map(|name| name.parse().unwrap());
            let mut warnings = WarningList::default();
            warnings.add_tables(&reports, leader.as_ref(), &BTreeMap::new());
            assert_eq!(
                Vec::from_iter(warnings.0.iter().map(|warning| warning.text.as_str())),
                expected,
                "{leader:?}"
            );
        }
    }
}
