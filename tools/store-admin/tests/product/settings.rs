//! The flags and the tables of `--config` that concern the membership.

use tabularaft_processes::{
    NodeProcess, QUICK, assert_says, await_one_cluster, on_loopback, start_cluster, static_seeds,
};

#[test]
fn a_node_with_a_bad_flag_does_not_start_and_says_why() {
    for (flags, code, why) in [
        ("--form=sometimes", 2, "first-seed"),
        ("--form=expect(0)", 2, "from 1 to 256"),
        ("--form=alone --join=h:1", 2, "cannot be used with"),
        ("--form=expect(3)", 1, "needs a discovery"),
        ("--discovery=", 2, "dns-srv"),
        ("--discovery=consul:x", 2, "dns-srv"),
        ("--discovery=manual:x", 2, "no argument"),
        ("--discovery=multicast:x", 2, "GROUP:PORT"),
        ("--discovery=static", 1, "HOST:PORT"),
        ("--discovery=static:nowhere", 1, "nowhere"),
        ("--discovery=etcd:h:1", 1, "http[s]://"),
        ("--discovery=kubernetes", 1, "service"),
        ("--discovery=dns:db.test --form=first-seed", 1, "has no order"),
    ] {
        let mut node = NodeProcess::new(0);
        node.start_with(&flags.split(' ').collect::<Vec<_>>(), "");
        assert_says(&node.await_exit(code), &[why]);
    }
}

#[test]
fn a_node_with_a_bad_setting_does_not_start_and_says_why() {
    let huge = "x".repeat(1_000_000);
    for (config, why) in [
        ("zone = ''", "the zone has 0 bytes"),
        ("roles = ['']", "the role has 0 bytes"),
        (&format!("zone = '{huge}'"), "1 to 64"),
        (&format!("roles = ['{huge}']"), "1 to 64"),
        ("[discovery]\nseed = []", "`seeds`"),
        ("[discovery]\nform = 'expect'", "expect(N)"),
        ("[discovery]\nstrategy = 'static'", "seeds"),
        ("[downing]\nstrategy = 'keep-all'", "keep-majority"),
        ("[downing]\nstrategy.static-quorum.size = 0", "at least 1"),
        ("[downing]\nstrategy = 'lease-majority'", "lease-majority needs etcd"),
        ("[failure_detector]\ninterval_ms = 0", "failure_detector.interval_ms"),
        ("[membership]\nautoclean_ms = 1", "membership.autoclean_ms"),
    ] {
        let mut node = NodeProcess::new(0);
        node.start_with(&[], config);
        let error = node.await_exit(1);
        assert!(error.len() < 400, "{error:.400}");
        assert_says(&error, &[why]);
    }
}

/// AK-7, AK-13
#[test]
fn a_joiner_needs_the_clusters_downing_strategy_and_completes_the_minimum_of_members() {
    let config = format!("membership.members_min = 2\n{QUICK}form = 'never'\n");
    let mut nodes = on_loopback(2);
    let seeds = static_seeds(&nodes);
    nodes[0].start_with(&["--form=alone"], &config);
    nodes[1].start_with(&[&seeds], &format!("{config}[downing]\nstrategy.static-quorum.size = 2"));
    assert_says(&nodes[1].await_text("discovery status", "static-quorum(2)"), &["keep-majority"]);
    nodes[0].await_text("cluster members", "weakly-up");
    nodes[1].stop();
    nodes[1].start_with(&[&seeds], &config);
    await_one_cluster(&nodes);
}

/// AK-10, AK-15, SB-1
#[test]
fn a_majority_shows_who_is_unreachable_and_a_minority_exits_if_so_set() {
    let config = "[failure_detector]\nmethod = 'phi-accrual'\ninterval_ms = 200\n\
                  [downing]\nstable_after_ms = 1000\non_down = 'exit'";
    let mut nodes = start_cluster(3, config);
    nodes[2].kill();
    let matrix = nodes[0].await_text("cluster reachability", "unreachable: n2@fleet");
    assert_says(&matrix, &["OBSERVER n0@fleet n1@fleet n2@fleet", "n0@fleet - ok suspect"]);
    nodes[0].await_text("cluster status", "none may fail");
    nodes[1].kill();
    assert_says(&nodes[0].await_exit(1), &["error: the node is down", "keep-majority"]);
}
