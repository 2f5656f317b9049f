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
    // The standing comes first, so that the view of a leader has every entry of the former leaders.
    let standing = AdviserStanding::of(replica);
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
#[derive(Clone, Copy, PartialEq, Eq)]
enum AdviserStanding {
    /// The node leads a majority, and has applied every entry of the former leaders.
    Leading,
    /// The node is the leader, but has committed no entry yet. The outdated member may be needed for the quorum.
    Elected,
    Following,
    Leaderless,
}

impl AdviserStanding {
    fn of(replica: &Replica) -> Self {
        match replica.hearing().leader(replica.node()) {
            None => Self::Leaderless,
            Some(leader) if leader != replica.node() => Self::Following,
            Some(_) if replica.leads_a_majority() => Self::Leading,
            Some(_) => Self::Elected,
        }
    }

    fn explain(self, table: &TableName, Obstacle { cause, absent, silent }: &Obstacle) -> Waiting {
        let why = match cause {
            ObstacleCause::AbsentDisks(first) => {
                let steps = format!("start {first}; if its disk is lost, {}", self.how_to_give_up(first));

                format!(
                    "table {table} waits for its copy on the disk of {}: {}",
                    joined(absent, " or "),
                    sparing_newer_copies(table, silent, steps)
                )
            }
            ObstacleCause::InterruptedJoin(node) => {
                let steps = format!(
                    "start {node}; if it does not rejoin, {}; if that was its first join, or its disk is lost, {}",
                    self.how_to_rescue(node, table.as_str(), table, false),
                    self.how_to_give_up(node)
                );

                format!(
                    "table {table} waits for {node}, whose join was interrupted: {}",
                    sparing_newer_copies(table, silent, steps)
                )
            }
            ObstacleCause::OutdatedCopy { holder, known_as, has_ram_tables } => {
                let rescue = self.how_to_rescue(holder, known_as, table, *has_ram_tables);
                let steps = format!("if {holder} does not catch up, {rescue}");

                format!(
                    "table {table} waits for {holder}, whose copy may lack the newest writes; {}",
                    sparing_newer_copies(table, silent, steps)
                )
            }
            ObstacleCause::NoRoom(why) => why.clone(),
        };

        Waiting { why, absent: absent.clone(), lacks_room: matches!(cause, ObstacleCause::NoRoom(_)) }
    }

    fn how_to_give_up(self, holder: &NodeName) -> String {
        if self == Self::Leaderless {
            "that copy can be given up as soon as the cluster has a leader".to_owned()
        } else {
            format!("`store-admin cluster remove {holder} --force` gives that copy up")
        }
    }

    /// How the cluster gets `table` from `holder`, which knows the table as `known_as`.
    ///
    /// Only the leader advises `--replace`. Another node may have missed that the table was replaced or renamed, or
    /// that the leader has the records. Its advice would then overwrite a healthy table with an outdated copy.
    fn how_to_rescue(
        self,
        holder: &NodeName,
        known_as: &str,
        table: &TableName,
        has_ram_tables: bool,
    ) -> String {
        // The first restore may let the holder take a snapshot, so the first backup must have its ram tables too.
        let selection = if has_ram_tables { String::new() } else { format!(" --table {known_as}") };
        // The node of a newer backup may have reconnected since, and lost its copy, so that no other advice names it.
        let backup = format!(
            "run `store-admin backup FILE{selection} --read local` there (if your backup of another node has this \
             table at a higher log index, use that backup instead of FILE in the next steps, {})",
            naming_in_backup(table)
        );
        let into =
            if known_as == table.as_str() { String::new() } else { format!(" --into {known_as}={table}") };
        // The restore names the table, because FILE may be a backup of other tables.
        let restore = format!("store-admin restore FILE --table {known_as}{into}");

        match self {
            Self::Leading if has_ram_tables => format!(
                "{backup}; if the table then still waits, run `{restore} --replace` at the leader; ram tables of \
                 {holder} may then be empty: once such a table is ready, restore that table from the backup of {holder}, \
                 without `--replace`"
            ),
            Self::Leading => {
                format!("{backup}; if the table then still waits, run `{restore} --replace` at the leader")
            }
            Self::Following => "follow the advice of `store-admin cluster status` at the leader".to_owned(),
            Self::Elected | Self::Leaderless => format!(
                "{backup}, start the other voters, and read `store-admin cluster status` again; only if the other \
                 voters are permanently lost, save the ram tables of each running node with `store-admin backup RAM --read \
                 local`, stop one voter other than {holder}, run `store-admin recover --data-dir DIR --keep NAME` for \
                 that voter, start it, run `{restore}`, and restore the saved ram tables"
            ),
        }
    }
}

/// Adds to `steps` how to save and use the copies of `table` that the `silent` members may have in memory.
///
/// The backup comes first: a member that reconnects too late for the log gets a snapshot, which discards its copies in
/// memory. The restore comes last, because the disk that the table waits for may be newer than the backup.
fn sparing_newer_copies(table: &TableName, silent: &[NodeName], steps: String) -> String {
    if silent.is_empty() {
        return steps;
    }

    format!(
        "a newer copy may be in the memory of {}: (1) on each such node that still runs, first run `store-admin backup \
         NEWER --read local`, before you reconnect or restart that node; (2) {steps}; (3) restore NEWER only if the \
         table then starts empty, or instead of a backup that has a lower log index: take the NEWER that has the table \
         at the highest log index, {}",
        joined(silent, " or "),
        naming_in_backup(table)
    )
}

/// The node of a backup may know `table` by another name, even by a name that another table has now.
fn naming_in_backup(table: &TableName) -> String {
    format!("with `--table OLD --into OLD={table}`, where OLD is the table's name in that backup")
}
