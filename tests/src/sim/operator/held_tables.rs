//! A learner with a `hold_only` list, and the check that it never has a copy of an unlisted table.
//!
//! The list has one name of the first family, so renames cross it in both directions, and no name of the second family.

use tabularaft::internal::store::{RESTORING_PREFIX, View};
use tabularaft::schema::Table;
use tabularaft::{NodeName, TableName};

use super::badges;
use super::deployments;
use super::records::{FAMILIES, family_of};
use crate::sim::fleet_state::FleetState;

const LISTED: &str = "first_0";

/// The workloads use their tables at every node.
const OF_WORKLOADS: [&str; 15] = [
    "ram_event",
    "ram_count",
    "ram_word",
    "disc_event",
    "disc_count",
    "disc_word",
    "disc_only_word",
    "disc_lease",
    "disc_ticket",
    "disc_account",
    "disc_draft",
    "disc_tome_count",
    "disc_filler",
    badges::TABLE,
    deployments::TABLE,
];

pub(in crate::sim) fn hold_only_list() -> Vec<TableName> {
    OF_WORKLOADS.into_iter().chain([LISTED]).map(|name| name.parse().expect("it is a name")).collect()
}

/// The machines that start with a list. The operator makes no copies on them.
pub(in crate::sim) fn with_list(stage: &FleetState) -> Vec<NodeName> {
    stage.world.hold_only.keys().map(|host| stage.name(*host)).collect()
}

fn has_own_modes(table: &Table) -> bool {
    table.def.name.contains(FAMILIES[0]) && table.copies.values().any(Option::is_some)
}

#[derive(Default)]
pub(super) struct HeldTablesCheck {
    /// Whether a node has held a table of the first family in a mode of its own. From then on a learner may keep a
    /// renamed table, as possibly the last copy on a disk.
    has_seen_own_modes: bool,
    /// Whether a machine has no disk. A learner then keeps a renamed table whenever that machine is the only voter.
    has_diskless_machine: bool,
    /// Whether a learner was allowed to vote, or has started without its list.
    is_over: bool,
}

impl HeldTablesCheck {
    /// Returns how many unlisted tables the learners are without.
    pub(super) fn look(&mut self, stage: &FleetState) -> Result<u64, String> {
        self.has_seen_own_modes |= stage.known.tables.iter().any(|table| has_own_modes(table));
        self.has_diskless_machine |= stage.world.machines().iter().any(|machine| machine.is_diskless);

        let mut checked = 0;
        for host in stage.world.hold_only.keys() {
            self.is_over |= !stage.world.learners.contains(host);
            let node = stage.world.machines().get(*host).and_then(|machine| machine.any_node());
            let Some(view) = node.and_then(|node| node.store_view()) else { continue };

            if view.system().cluster.as_ref().is_some_and(|cluster| cluster.id == stage.cluster) {
                checked += self.check(&stage.name(*host), &view)?;
            }
        }
        Ok(checked)
    }

    fn check(&mut self, learner: &NodeName, view: &View) -> Result<u64, String> {
        // A node that was removed still applies the entry that forgets its copies.
        let Some((_, member)) = view.system().member_named(learner) else { return Ok(0) };
        self.has_seen_own_modes |= view.schema().tables().any(|table| has_own_modes(table));
        self.is_over |= member.may_vote;

        let mut checked = 0;
        for table in view.schema().tables().filter(|_| !self.is_over) {
            let name = table.def.name.as_str();
            let final_name = name.strip_prefix(RESTORING_PREFIX).unwrap_or(name);
            let Some(family) = family_of(final_name).filter(|_| final_name != LISTED) else { continue };

            match view.table(table.id) {
                None => checked += 1,
                Some(_)
                    if family == FAMILIES[0] && (self.has_seen_own_modes || self.has_diskless_machine) => {}
                Some(copy) => {
                    return Err(format!(
                        "{learner} holds the unlisted table {name}, with {} records",
                        copy.len()
                    ));
                }
            }
        }
        Ok(checked)
    }
}
