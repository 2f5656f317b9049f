//! Clusters that were killed at a low feature level open whole, and raise their level by themselves.
//! `tests/fixtures/releases/README.md` describes the archives.

use std::fs;

use serde_json::Value;
use tabularaft::internal::store::{DataDir, Identity, current_boot_id};
use tabularaft_processes::{NodeProcess, QUICK, poll, static_seeds};
use tabularaft_tests::releases::{archive, unpacked};
use tempfile::TempDir;

use crate::samples::{SERVED_LEVEL, await_served_level, rows};

const LEVELS: [u8; 3] = [1, 3, 5];
const TABLES: [&str; 6] = ["archive", "cache", "item", "note", "person", "pet"];
const LEARNERS_TABLE: &str = "person";

/// The former leader. No other voter has the end of its log.
const AHEAD: usize = 0;
/// It has all committed entries.
const FOLLOWER: usize = 1;
const LAGGING: usize = 2;
const LEARNER: usize = 3;

/// The folders with the expected records: if the former leader's uncommitted entries are dropped, and if they count.
const COMMITTED: &str = "committed";
const WITH_TAIL: &str = "with-tail";

struct Killed {
    nodes: Vec<NodeProcess>,
    folder: TempDir,
}

impl Killed {
    /// The nodes find that their machines have booted since.
    fn by_power_loss(level: u8) -> Self {
        println!("the cluster of level {level}");
        let folder = unpacked(&archive("b22b1ec", &format!("level-{level}")));
        let mut nodes: Vec<NodeProcess> = (1..=4).map(NodeProcess::new).collect();
        // The nodes have other ports than those that are stored.
        let seeds = static_seeds(&nodes);
        for (node, number) in nodes.iter_mut().zip(1..) {
            node.name = format!("n{number}@127.0.0.1");
            node.data_dir = folder.path().join(format!("n{number}"));
            node.flags = vec![seeds.clone(), "--form=never".to_owned()];
            QUICK.clone_into(&mut node.config);
            assert_eq!(Identity::load(&node.data_dir).unwrap().unwrap().feature_level, level);
        }
        nodes[LEARNER].flags.push(format!("--hold-only={LEARNERS_TABLE}"));
        Self { nodes, folder }
    }

    /// Only the processes have died, so a majority does not wait for the other voters.
    fn by_signal(level: u8) -> Self {
        let cluster = Self::by_power_loss(level);
        for node in &cluster.nodes {
            let dir = DataDir::open(&node.data_dir).unwrap();
            let mut identity = Identity::load_held(&dir).unwrap().unwrap();
            identity.change(&dir, |identity| identity.boot_id = current_boot_id()).unwrap();
        }
        cluster
    }

    fn spawn(&mut self, places: &[usize]) {
        places.iter().for_each(|at| self.nodes[*at].start());
    }

    /// Compares the records of the first of these nodes, a voter.
    fn check(&self, places: &[usize], outcome: &str) {
        places.iter().for_each(|at| await_served_level(&self.nodes[*at]));
        let node = &self.nodes[places[0]];
        assert_eq!(node.json::<Value>("cluster status")["feature_level"], SERVED_LEVEL);
        TABLES.into_iter().for_each(|table| self.check_table(node, table, outcome));
        if places.contains(&LEARNER) {
            self.check_table(&self.nodes[LEARNER], LEARNERS_TABLE, outcome);
        }
    }

    fn check_table(&self, node: &NodeProcess, table: &str, outcome: &str) {
        let records = poll("the table is loaded", || {
            let output = node.admin(&format!("dump {table} --read linearizable"));
            let records = String::from_utf8_lossy(&output.stdout);
            output.status.success().then(|| rows(&records)).ok_or(format!("{output:?}"))
        });
        let expected =
            fs::read_to_string(self.folder.path().join(format!("expected/{outcome}/{table}.ndjson")));
        assert_eq!(records, rows(&expected.unwrap()), "{table} on {}", node.name);
    }

    /// All four nodes run. `verify` fails if a copy differs, or if a member does not answer.
    fn check_as_a_whole(&self) {
        let (voter, learner) = (&self.nodes[LAGGING], &self.nodes[LEARNER]);
        voter.done(r#"put item {"id":1000,"g":0,"text":"new"}"#);
        voter.until_done("verify");
        let needs_level_7 = voter.refused("index add item pair --on id,g --unique --nulls-distinct");
        assert!(needs_level_7.contains("cluster upgrade"), "{needs_level_7}");
        voter.await_json("cluster status", |status: &Value| {
            let nodes = status["nodes"].as_array().unwrap();
            let member = nodes.iter().find(|member| member["name"] == learner.name).unwrap();
            member["role"] == "learner" && member["held_tables"] == Value::from([LEARNERS_TABLE])
        });
    }
}

/// Starts all nodes but one, which starts once the others serve.
fn open_without(absent: usize, outcome: &str) {
    for level in LEVELS {
        let mut cluster = Killed::by_signal(level);
        let present: Vec<usize> = (0..4).filter(|at| *at != absent).collect();
        cluster.spawn(&present);
        cluster.check(&present, outcome);

        cluster.spawn(&[absent]);
        await_served_level(&cluster.nodes[absent]);
        cluster.check_as_a_whole();
    }
}

#[test]
fn they_open_without_the_former_leader_which_then_drops_its_uncommitted_entries() {
    open_without(AHEAD, COMMITTED);
}

#[test]
fn they_open_without_the_lagging_member_which_then_catches_up() {
    open_without(LAGGING, WITH_TAIL);
}

#[test]
fn they_open_after_a_power_loss_of_all_machines() {
    for level in LEVELS {
        let mut cluster = Killed::by_power_loss(level);
        cluster.spawn(&[AHEAD, FOLLOWER, LAGGING, LEARNER]);
        cluster.check(&[LAGGING, AHEAD, FOLLOWER, LEARNER], WITH_TAIL);
        cluster.check_as_a_whole();
    }
}

#[test]
fn they_open_although_the_leader_dies_during_the_raise() {
    for level in LEVELS {
        let mut cluster = Killed::by_signal(level);
        // Of these two, only the node with the longer log can lead. It commits its tail before it proposes the raise.
        cluster.nodes[AHEAD].variables.push(("TABULARAFT_DIE_IN_RAISE", "1".to_owned()));
        cluster.spawn(&[AHEAD, LAGGING]);
        cluster.nodes[AHEAD].await_exit(86);

        cluster.spawn(&[FOLLOWER, LEARNER]);
        cluster.check(&[FOLLOWER, LAGGING, LEARNER], WITH_TAIL);
        cluster.nodes[AHEAD].variables.clear();
        cluster.spawn(&[AHEAD]);
        await_served_level(&cluster.nodes[AHEAD]);
        cluster.check_as_a_whole();
    }
}

#[test]
fn they_open_through_the_recovery_of_one_voter() {
    for level in LEVELS {
        for (survivor, outcome) in [(AHEAD, WITH_TAIL), (FOLLOWER, COMMITTED)] {
            let mut cluster = Killed::by_signal(level);
            let node = &mut cluster.nodes[survivor];
            node.done(&format!("recover --data-dir {} --keep {} --yes", node.data_dir.display(), node.name));
            node.start_with(&[], "");
            cluster.check(&[survivor], outcome);
            cluster.nodes[survivor].done(r#"put item {"id":1000,"g":0,"text":"new"}"#);
        }
    }
}
