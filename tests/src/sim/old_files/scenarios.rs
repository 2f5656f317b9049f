//! When a founder on files from its time as the only voter rejoins by itself, and when it waits for an operator.

use tabularaft::store::feature_level::{EPOCHS, NEWEST};

use super::site::Site;
use super::trial::{FOUNDER, MEETING_MS};
use crate::tables::DiscWord;

/// A cluster of three at `level`, whose founder has restarted twice and now runs on its first files, out of its peers' reach.
fn restored_founder(level: u8) -> Site {
    let mut site = Site::new(1, level);
    site.start(FOUNDER, None).unwrap();
    site.members.insert(FOUNDER);
    site.run(FOUNDER, |node| async move { Ok(node.create_table::<DiscWord>().await?) }).unwrap();
    let snapshot = site.world.machine(FOUNDER).disk.copy();

    for host in [1, 2] {
        site.members.insert(host);
        site.start(host, Some(FOUNDER)).unwrap();
    }
    site.write_everywhere();

    // A restart upgrades the program, and leaves the cluster's feature level as it is.
    site.level = NEWEST;
    for host in [FOUNDER, 1, 2, FOUNDER] {
        site.start(host, None).unwrap();
        site.audit().unwrap();
    }

    site.world.machine(FOUNDER).kill();
    site.world.machine(FOUNDER).disk.put_back(&snapshot);
    site.world.partition(&[FOUNDER]);
    site.start(FOUNDER, None).unwrap();
    site
}

fn meet_peers(site: &mut Site) {
    site.world.network.wires().heal();
    site.pass(MEETING_MS);
}

#[test]
fn a_founder_that_has_acknowledged_no_write_rejoins_by_itself() {
    let mut site = restored_founder(NEWEST);
    meet_peers(&mut site);

    assert!(site.is_ready(FOUNDER), "{}", site.why_not_ready(FOUNDER));
    site.audit().unwrap();
}

#[test]
fn a_restart_does_not_hide_a_write_that_was_acknowledged_on_old_files() {
    for level in [EPOCHS, NEWEST] {
        let mut site = restored_founder(level);
        site.write(FOUNDER).expect("a sole voter acknowledges writes");
        site.start(FOUNDER, None).unwrap();
        meet_peers(&mut site);

        let why = site.why_not_ready(FOUNDER);
        assert!(why.contains("may have acknowledged writes"), "at feature level {level}: {why}");
    }
}
