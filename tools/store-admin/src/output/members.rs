//! `cluster members`, `cluster reachability` and `discovery status` as text.

use std::collections::BTreeSet;

use tabularaft::discovery::DiscoveryStatus;
use tabularaft::membership::{Membership, Reachability};

use super::columns::Columns;
use super::status::word;

pub(crate) fn members_text(membership: &Membership) -> String {
    let heading =
        ["NODE", "STATUS", "ID", "INCARNATION", "SINCE-INDEX", "ADDRESS", "ZONE", "ROLES", "VERSION"];
    let mut columns = Columns::new(heading).right(&[2, 3, 4]);
    for member in &membership.members {
        columns.row([
            member.name.to_string(),
            word(&member.status) + if member.draining { ",draining" } else { "" },
            member.id.to_string(),
            member.incarnation.to_string(),
            member.since.0.to_string(),
            member.address.clone(),
            cell(&member.zone),
            cell(&member.roles),
            cell(&member.app_version),
        ]);
    }
    columns.text()
}

/// A row for each observer, and a column for each member.
pub(crate) fn reachability_text(reachability: &Reachability) -> String {
    let Reachability { observers, unreachable, .. } = reachability;
    let members: BTreeSet<_> =
        observers.keys().chain(observers.values().flat_map(|links| links.keys())).collect();
    let mut columns = Columns::new(["OBSERVER"].into_iter().chain(members.iter().map(|name| name.as_str())));
    for (observer, links) in observers {
        let cells = members.iter().map(|member| match links.get(*member) {
            Some(true) => "ok",
            Some(false) => "suspect",
            None => "-",
        });
        columns.row([observer.as_str()].into_iter().chain(cells).map(String::from));
    }
    format!("{}\nunreachable: {}\n", columns.text(), cell(unreachable))
}

pub(crate) fn discovery_text(status: &DiscoveryStatus) -> String {
    let mut lines = Columns::new(["strategy", &status.strategy]);
    lines.row(["form".into(), status.form.clone()]);
    lines.row(["phase".into(), word(&status.phase)]);
    lines.row(["attempts".into(), format!("{}, with {} probes", status.attempts, status.probes)]);
    if let Some(why) = &status.waiting_for {
        lines.row(["waiting".into(), why.clone()]);
    }
    let mut contacts = Columns::new(["ADDRESS", "ANSWER"]);
    for (address, answer) in &status.contacts {
        contacts.row([address.clone(), answer.clone()]);
    }
    if contacts.is_empty() { lines.text() } else { format!("{}\n{}", lines.text(), contacts.text()) }
}

pub(super) fn cell(items: impl IntoIterator<Item = impl ToString>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if items.is_empty() { "-".to_owned() } else { items.join(",") }
}
