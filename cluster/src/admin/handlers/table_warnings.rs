//! The warnings of the status about tables.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_schema::{NodeName, TableName};

use crate::membership::roster::details::Reported;

const TABLE_WARNINGS_MAX: usize = 5;

/// The tables that wait or are not as declared, and the first of the tables that are on few disks.
pub(super) fn all(
    reports: &[Reported],
    leader: Option<&NodeName>,
    on_few_disks: &BTreeMap<TableName, String>,
) -> Vec<String> {
    let more = on_few_disks.len().saturating_sub(TABLE_WARNINGS_MAX);
    let rest = (more > 0).then(|| format!("{more} more tables are on too few disks; `--json` lists all"));
    let drift: BTreeSet<&String> = reports.iter().flat_map(|member| &member.drift).collect();

    waiting_tables(reports, leader)
        .into_iter()
        .chain(drift)
        .chain(on_few_disks.values().take(TABLE_WARNINGS_MAX))
        .cloned()
        .chain(rest)
        .collect()
}

/// Why tables wait. The leader holds every table, so a table that waits for a member waits at the leader too.
///
/// Another member may still wait for a table that has been replaced. A member of a release up to 0.1.2 then advises a
/// restore over the table's successor, so such a member is quoted only as the leader.
fn waiting_tables<'a>(reports: &'a [Reported], leader: Option<&NodeName>) -> BTreeSet<&'a String> {
    let shown = reports.iter().flat_map(|member| {
        let is_quoted = match leader {
            Some(leader) => *leader == member.details.name,
            None => member.cluster_level.is_some(),
        };
        member.waiting.iter().filter(move |table| is_quoted || table.lacks_room)
    });

    shown.map(|table| &table.why).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_an_older_release_is_quoted_only_as_the_leader() {
        let reports: Vec<Reported> = serde_json::from_str(
            r#"[{"name": "old@host", "waiting": [{"why": "older wait", "absent": []}]},
                {"name": "new@host", "cluster_level": 3, "waiting": [
                    {"why": "newer wait", "absent": [], "lacks_room": false},
                    {"why": "no room", "absent": [], "lacks_room": true}]}]"#,
        )
        .unwrap();

        for (leader, expected) in [
            (Some("old@host"), ["no room", "older wait"]),
            (Some("new@host"), ["newer wait", "no room"]),
            (None, ["newer wait", "no room"]),
        ] {
            let leader: Option<NodeName> = leader.map(|name| name.parse().unwrap());
            assert_eq!(all(&reports, leader.as_ref(), &BTreeMap::new()), expected, "{leader:?}");
        }
    }
}
