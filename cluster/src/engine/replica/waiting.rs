//! Tells the operator why a table is not being loaded, and the way out.

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeName, TableName};

use super::Replica;
use super::progress::{Obstacle, ObstacleCause};
use crate::base::text::joined;

/// A table that this node cannot load. It travels as JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct Waiting {
    /// For the operator: what the table waits for, and the way out.
    pub(crate) why: String,
    /// The members that hold the table on disk, and do not answer.
    pub(crate) absent: Vec<NodeName>,
    /// Whether the table waits for space on this node. Otherwise the table waits for another member.
    #[serde(default)]
    pub(crate) lacks_room: bool,
}

/// The tables that wait now, by name. An obstacle can outlive its table, because the loader may be busy with a long copy.
pub(crate) fn tables(replica: &Replica) -> Vec<(TableName, Waiting)> {
    // Before the view is taken: a leader has then applied every entry of the former leaders.
    let leads = replica.leads_a_majority();
    let standing = AdviserStanding { leads, has_leader: replica.hearing().leader(replica.node()).is_some() };
    let view = replica.store.view();

    let obstacles = replica.loading.obstacles.lock();
    let current = obstacles.iter().filter_map(|(id, obstacle)| {
        let name = &view.table(*id).filter(|copy| !copy.is_ready())?.def().name;
        Some((name.clone(), standing.explain(name, obstacle)))
    });

    let mut waiting: Vec<_> = current.collect();
    waiting.sort_by(|(first, _), (second, _)| first.cmp(second));
    waiting
}

/// What decides which way out a node may advise.
struct AdviserStanding {
    leads: bool,
    has_leader: bool,
}

impl AdviserStanding {
    fn explain(&self, table: &TableName, Obstacle { cause, absent }: &Obstacle) -> Waiting {
        let why = match cause {
            ObstacleCause::AbsentDisks(first) => format!(
                "table {table} waits for its copy on the disk of {}: start that node; if its disk is lost, {}",
                joined(absent, " or "),
                self.how_to_give_up(first)
            ),
            ObstacleCause::InterruptedJoin(node) => format!(
                "table {table} waits for {node}, whose join was interrupted: start that node; if it does not \
                 rejoin, {}; if its disk is lost, {}",
                self.how_to_rescue(table.as_str(), table),
                self.how_to_give_up(node)
            ),
            ObstacleCause::OutdatedCopy { holder, known_as } => format!(
                "table {table} waits for {holder}, whose copy may lack the newest writes; if that node does not \
                 catch up, {}",
                self.how_to_rescue(known_as, table)
            ),
            ObstacleCause::NoRoom(why) => why.clone(),
        };

        Waiting { why, absent: absent.clone(), lacks_room: matches!(cause, ObstacleCause::NoRoom(_)) }
    }

    fn how_to_give_up(&self, holder: &NodeName) -> String {
        if self.has_leader {
            format!("`store-admin cluster remove {holder} --force` gives that copy up")
        } else {
            "that copy can be given up as soon as the cluster has a leader".to_owned()
        }
    }

    /// How the cluster gets `table` from a node that knows the table as `known_as`.
    ///
    /// Only the leader advises the restore. Another node may have missed that the table was replaced or renamed, or
    /// that the leader has the records. Its advice would then overwrite a healthy table with an outdated copy.
    fn how_to_rescue(&self, known_as: &str, table: &TableName) -> String {
        let backup = format!("run `store-admin backup FILE --table {known_as} --read local` there");
        if !self.leads {
            return format!("{backup}, and read the next step in `store-admin cluster status` at the leader");
        }

        let into =
            if known_as == table.as_str() { String::new() } else { format!(" --into {known_as}={table}") };
        format!("{backup}, and `store-admin restore FILE --replace{into}` at the leader")
    }
}
