//! The flags, variables and commands for nodes in pods.

use tabularaft::membership::Membership;
use tabularaft_processes::{NodeProcess, QUICK, assert_says, await_ready, on_loopback, static_seeds};

#[test]
fn a_flag_overrides_a_variable_and_a_variable_that_is_not_empty_overrides_the_file() {
    let mut node = NodeProcess::new(0);
    let file = "zone = 'of-file'\nroles = ['of-file']";
    for (variables, flags, zone, roles) in [
        (["", ""], &[][..], "of-file", &["of-file"][..]),
        (["east", "api, worker"], &[], "east", &["api", "worker"]),
        (["east", "api"], &["--zone=west", "--role=cache"], "west", &["cache"]),
    ] {
        let [zones, role_list] = variables;
        node.variables = vec![("STORE_NODE_ZONE", zones.into()), ("STORE_NODE_ROLES", role_list.into())];
        node.start_with(flags, file);
        node.await_line("ready name=");

        let has_settings = |all: &Membership| {
            let own = all.members.first();
            own.is_some_and(|own| own.zone.as_deref() == Some(zone) && own.roles.iter().eq(roles))
        };
        node.await_json("cluster members", has_settings);
        node.stop();
    }
}

#[test]
fn a_node_without_a_choice_of_storage_is_refused() {
    let output = NodeProcess::new(0).admin("node run --name n1@h --listen 127.0.0.1:0");

    assert_eq!(output.status.code(), Some(2));
    assert_says(&String::from_utf8_lossy(&output.stderr), &["--data-dir", "--diskless", "--disposable"]);
}

#[test]
fn a_disposable_node_refuses_a_data_directory() {
    let mut node = NodeProcess::new(0);
    node.start_with(&[], "disposable = true");

    assert_says(&node.await_exit(2), &["keeps nothing on disk", "--data-dir"]);
    assert!(!node.data_dir.try_exists().unwrap());

    for (variable, file) in [("false", "disposable = true"), ("", "")] {
        node.variables = vec![("STORE_NODE_DISPOSABLE", variable.into())];
        node.start_with(&[], file);
        node.await_line("ready name=");
        node.stop();
    }
}

#[test]
fn a_disposable_member_gets_no_vote_and_is_removed_after_a_stop_or_a_kill() {
    let config = format!("membership.down_after_ms = 6000\n{QUICK}");
    let mut nodes = on_loopback(3);
    let seeds = static_seeds(&nodes);
    nodes[0].start_with(&["--form=alone"], &config);
    nodes[1..].iter_mut().for_each(|node| node.start_with(&[&seeds, "--disposable"], &config));
    await_ready(&nodes);

    assert_says(&nodes[0].refused("cluster promote n1@fleet"), &["disposable"]);

    nodes[1].done("node prepare-stop --serve-for 0");
    assert_says(&nodes[1].done("cluster status"), &["n1@fleet: it is drained"]);
    nodes[1].stop();
    nodes[2].kill();
    nodes[0].await_json("cluster members", |all: &Membership| all.members.len() == 1);
}
