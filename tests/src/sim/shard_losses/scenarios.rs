//! Courses that random events seldom take.

use super::inspection::tables_in_directory;
use super::operator::Operator;
use super::records::declare_sessions;
use super::site::{Site, machines_of};
use crate::sim::driver::Simulation as _;
use crate::sim::fault::Fault;

fn lacks_sessions(site: &Site) -> bool {
    !tables_in_directory(&site.view("b").unwrap()).contains(&"session".to_owned())
}

/// The home reads its catalog, waits for a silent shard, and then gives the catalog to the shards.
#[test]
fn a_delayed_copy_of_the_catalog_replaces_no_newer_copy() {
    for created_after_ms in (2_000..6_000).step_by(500) {
        let mut operator = Operator::new(Site::new(1, "home"));
        operator.begin(None).unwrap();
        operator.site.world.apply(&Fault::Part(machines_of("home").start, machines_of("a").start));
        operator.site.pass(created_after_ms).unwrap();

        operator.insist("create the sessions", declare_sessions).unwrap();
        let has_forgotten = operator.site.wait_up_to(2_000, lacks_sessions).unwrap();
        assert!(!has_forgotten, "shard b has forgotten a table that was created after {created_after_ms} ms");
    }
}
