//! A restore through a learner that does not hold the table, and so asks the leader for the table's digest.

use tabularaft::Record;
use tabularaft::admin::protocol::TableRef;
use tabularaft::internal::wire::{AdminRequest, LayoutRequest};
use tabularaft::schema::{Layout, TableDef};

use super::basics::fast;
use super::dropped_calls::in_time;
use super::last_copies::{cluster, name};
use crate::sim::network::Host;
use crate::tables::RamWord;

const LEARNER: Host = 3;

#[test]
fn the_comparison_ends_when_the_learner_has_no_leader() {
    let mut world = cluster(4, fast());
    let request = in_time(&mut world, LEARNER, |node| async move {
        let def = TableDef { name: "tabularaft_restoring.ram_word".parse().unwrap(), ..RamWord::table_def() };
        let layout = Layout::of_shape(&def.shape).into();
        let create = LayoutRequest::Create { def: Box::new(def.clone()), layout, restores: true };
        node.administer(&AdminRequest::Layouts(create)).await.unwrap();
        node.delete_copy(&def.name, &name(LEARNER)).await.unwrap();

        let id = node.store_view().unwrap().schema().table(def.name.as_str()).unwrap().id;
        let request = AdminRequest::ContentDigest { table: TableRef { name: def.name, id } };
        node.administer(&request).await.unwrap();
        request
    });

    for voter in 0..LEARNER {
        world.machine(voter).kill();
    }
    let answer = in_time(&mut world, LEARNER, |node| async move { node.administer(&request).await });

    let refusal = answer.unwrap_err().to_string();
    assert!(refusal.contains("no leader"), "{refusal}");
}
