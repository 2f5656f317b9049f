//! Tells the operator why a table is not being loaded. `membership::rules::advising` decides the way out.

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{NodeName, TableId, TableName};
use tabularaft_store::TableView;

use super::Replica;
use super::awaited_holder::AwaitedHolder;
use super::progress::{Obstacle, ObstacleCause};
use crate::base::text::joined;

/// A table that this node cannot load. It travels as JSON.
#[derive(Serialize, Deserialize)]
pub struct Waiting {
    /// For the operator: what the table waits for.
    pub why: String,
    /// The members that hold the table on disk, and do not answer.
    pub absent: Vec<NodeName>,
    /// Whether the table waits for space on this node. Otherwise the table waits for another member.
    #[serde(default)]
    pub lacks_room: bool,
}

/// The tables that wait now, by name.
pub fn tables(replica: &Replica) -> Vec<(TableName, Waiting)> {
    let mut waiting = Vec::new();
    each_obstacle(replica, &mut |copy, obstacle| {
        waiting.push((copy.def().name.clone(), explain(&copy.def().name, obstacle)))
    });
    waiting.lean_sort_by(|(first, _), (second, _)| first.cmp(second));
    waiting
}

/// The tables that wait for a member now.
pub fn awaited_holders(replica: &Replica) -> LiteMap<TableId, AwaitedHolder<NodeName>> {
    let mut holders = LiteMap::new();
    each_obstacle(replica, &mut |copy, obstacle| {
        if let ObstacleCause::Holder(holder) = &obstacle.cause {
            holders.insert(copy.id(), holder.clone());
        }
    });
    holders
}

/// The tables that wait for space on this node now.
pub fn without_room(replica: &Replica) -> Vec<TableId> {
    let mut tables = Vec::new();
    each_obstacle(replica, &mut |copy, obstacle| {
        if matches!(obstacle.cause, ObstacleCause::NoRoom(_)) {
            tables.push(copy.id());
        }
    });
    tables
}

/// An obstacle can outlive its table, because the loader may be busy with a long copy.
fn each_obstacle(replica: &Replica, visit: &mut dyn FnMut(&TableView, &Obstacle)) {
    let view = replica.store.view();
    for (id, obstacle) in replica.loading.obstacles.lock().iter() {
        if let Some(copy) = view.table(*id).filter(|copy| !copy.is_ready()) {
            visit(copy, obstacle);
        }
    }
}

fn explain(table: &TableName, Obstacle { cause, absent }: &Obstacle) -> Waiting {
    let awaited = match cause {
        ObstacleCause::NoRoom(why) => {
            return Waiting { why: why.clone(), absent: Vec::new(), lacks_room: true };
        }
        ObstacleCause::Holder(AwaitedHolder::Absent(_)) => {
            format!("its copy on the disk of {}", joined(absent, " or "))
        }
        ObstacleCause::Holder(AwaitedHolder::HalfJoined(node)) => {
            format!("{node}, whose join was interrupted")
        }
        ObstacleCause::Holder(AwaitedHolder::Outdated(node)) => {
            format!("{node}, whose copy may lack the newest writes")
        }
    };
    let why = format!("table {table} waits for {awaited}; `store-admin cluster status` names the next step");
    Waiting { why, absent: absent.clone(), lacks_room: false }
}
