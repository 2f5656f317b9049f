//! An operator follows the next step of the status literally, in bad states of real processes.

mod operator;
mod site;

use site::Site;

/// A state's name, its nodes as for [`Site::new`], what happens to them as for [`Site::suffer`], and the tables that must
/// have all their records in the end.
type BadState = (&'static str, &'static str, &'static str, &'static str);

const BAD_STATES: [BadState; 27] = [
    (
        "three of five are lost, and one survivor lags",
        "ddddd",
        "stop 4, write, lose 1 2 3, start 4",
        "disc ram",
    ),
    ("two of three diskless nodes are killed", "mmm", "lose 1 2", "disc ram"),
    ("the founder has a new disk", "ddd", "wipe 1, start 1", "disc ram"),
    ("a node is stopped", "ddd", "stop 3, write", "disc ram"),
    ("a node is lost", "ddd", "lose 1", "disc ram"),
    ("two of five are lost", "ddddd", "lose 2 4", "disc ram"),
    ("two of three are killed", "ddd", "kill 1 2", "disc ram"),
    ("two of three are lost", "ddd", "lose 1 2", "disc ram"),
    ("one of two voters has a new disk", "dd", "wipe 2, start 2", "disc ram"),
    ("a diskless majority is killed", "dmm", "lose 2 3", "disc ram"),
    ("the only disk is lost", "dmm", "lose 1", "disc ram"),
    ("the only voter is lost beside a diskless node", "dm", "lose 1", "disc ram"),
    ("the only voter is lost beside a learner", "dl", "lose 1", "disc ram"),
    ("all lose power, and one stays dead", "ddd", "cut 1 2 3, lose 3, start 1 2", "disc"),
    ("all lose power, and one is late", "ddd", "cut 1 2 3, start 1 2", "disc"),
    ("one is lost, and one loses power", "ddd", "lose 3, cut 2, start 2", "disc ram"),
    ("the log of one node is deleted", "ddd", "unlink 2", "disc ram"),
    ("the logs of all nodes are deleted", "ddd", "unlink 1 2 3", "disc ram"),
    ("the log of a lone node is deleted", "d", "unlink 1", "disc ram"),
    ("a table waits for a stopped disk", "ddd", "ram 1 2, stop 3 2 1, start 1 2", "disc"),
    ("a table waits for a lost disk", "ddd", "ram 1 2, lose 3, stop 2 1, start 1 2", ""),
    ("a diskless survivor is newer than the disk", "ddmdm", "stop 2, write, lose 1 4 5, start 2", "disc ram"),
    ("a learner with one table is newer than the voter", "dddh", "stop 3, write, lose 1 2, start 3", "disc"),
    ("the survivor holds the table only in memory", "ddd", "ram 3, lose 1 2", "disc ram"),
    ("the only disk copy is lost", "ddd", "ram 1 2, lose 3", "disc ram"),
    ("the log of the only disk is deleted", "dmm", "unlink 1", "disc ram"),
    ("a diskless majority has restarted", "dmm", "lose 2 3, start 2 3", "disc ram"),
];

fn check(states: &[BadState]) {
    for (name, nodes, events, whole_tables) in states {
        println!("== {name}");
        let mut site = Site::new(nodes);
        events.split(", ").for_each(|event| site.suffer(event));

        let warned = site.follow_advice();
        site.assert_whole(whole_tables);
        assert!(
            whole_tables.contains("disc") || warned.contains("disc"),
            "{name}: no warning has named the table"
        );
        site.write();
    }
}

#[test]
fn the_advice_saves_the_records_of_the_newest_survivor() {
    check(&BAD_STATES[..1]);
}

#[test]
fn the_advice_rebuilds_a_diskless_cluster_from_its_survivor() {
    check(&BAD_STATES[1..2]);
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_advice_ends_in_writes_after_lost_nodes() {
    check(&BAD_STATES[2..13]);
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_advice_ends_in_writes_after_lost_power_files_and_copies() {
    check(&BAD_STATES[13..]);
}
