//! The commands that show and change members.

use serde_json::{Value, json};
use tabularaft::MemberStatus;
use tabularaft::admin::ClusterStatus;
use tabularaft::membership::Membership;
use tabularaft_processes::{
    NodeProcess, OwnedChild, assert_says, await_one_cluster, create_table, join_cluster, poll, start_cluster,
};

/// AK-17, AK-18
#[test]
fn an_operators_labels_replace_the_configured_ones_over_restarts_until_they_are_reset() {
    let mut nodes = start_cluster(1, "roles = ['web']\nzone = 'east'\napp_version = '1.2'");
    let node = &mut nodes[0];
    let heading = "NODE STATUS ID INCARNATION SINCE-INDEX ADDRESS ZONE ROLES VERSION n0@fleet up";
    assert_says(&node.done("cluster members"), &[heading, "east web 1.2"]);
    for (line, shown) in [
        ("node set-role --none", "east - 1.2"),
        ("node set-role b,a c", "east a,b,c 1.2"),
        ("node set-zone west", "west a,b,c 1.2"),
    ] {
        node.done(line);
        assert_says(&node.done("cluster members"), &[shown]);
    }
    node.stop();
    node.start();
    node.await_line("ready name=");
    assert_says(&node.done("cluster members"), &["west a,b,c 1.2"]);
    node.done("node set-role --reset");
    node.done("node set-zone --reset");
    let member = &node.json::<Value>("cluster members")["members"][0];
    assert_eq!(
        json!([member["zone"], member["roles"], member["app_version"]]),
        json!(["east", ["web"], "1.2"])
    );
}

#[test]
fn a_command_with_bad_input_says_why_and_changes_nothing() {
    let nodes = start_cluster(1, "");
    let (node, before, absent) = (&nodes[0], nodes[0].member(), NodeProcess::new(1));
    // Linux takes no argument over 128 KiB.
    let huge = "x".repeat(100_000);
    for (line, why) in [
        ("node set-role ", "the role has 0 bytes"),
        ("node set-zone ", "the zone has 0 bytes"),
        (&format!("node set-role {huge}"), "1 to 64"),
        (&format!("node set-zone {huge}"), "1 to 64"),
        ("node set-zone a\nb", "no spaces"),
        ("node set-role a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "at most 16"),
        (&format!("node set-address {}", absent.address), &absent.address),
        ("cluster transfer-leader", "no other node can lead"),
        ("cluster transfer-leader n9@fleet", "not a member"),
    ] {
        let error = node.refused(line);
        assert!(error.len() < 400, "{error:.400}");
        assert_says(&error, &[why]);
    }
    for line in ["node set-role", "node set-role a --none", "node set-zone a --reset", "node set-address x"] {
        assert_eq!(node.admin(line).status.code(), Some(2), "{line}");
    }
    assert_eq!(node.member(), before);
}

/// AK-2, AK-4
#[test]
fn a_watch_prints_each_change_of_a_member_in_order() {
    let nodes = start_cluster(2, "");
    let Membership { position, .. } = nodes[0].json("cluster members");
    let watch =
        OwnedChild::spawn(&mut nodes[0].command(&format!("watch --members --from {position}"))).unwrap();
    let (before, address) = (nodes[1].member(), nodes[1].address.replace("127.0.0.1", "localhost"));
    let set_address = format!("node set-address {address}");
    for line in ["node set-zone west", "node drain", "node undrain", &set_address, "cluster leave"] {
        assert_says(&nodes[1].done(line), &[&nodes[1].address]);
    }
    let output = poll("the removal is printed", || {
        let output = watch.output();
        if output.contains("removed") && output.ends_with('\n') { Ok(output) } else { Err(output) }
    });
    let mut changes = output.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    for expected in [
        json!({"change": "labels", "name": "n1@fleet", "zone": "west"}),
        json!({"change": "draining", "draining": true}),
        json!({"change": "draining", "draining": false}),
        json!({"change": "started", "address": address, "node": before.id, "incarnation": before.incarnation + 1}),
        json!({"change": "status", "status": "up"}),
        json!({"change": "status", "status": "leaving"}),
        json!({"change": "status", "status": "exiting"}),
        json!({"change": "removed", "status": "removed", "reason": "left"}),
    ] {
        let matches =
            |change: Value| expected.as_object().unwrap().iter().all(|(key, value)| change[key] == *value);
        assert!(changes.any(matches), "{expected} is missing or out of order in {output}");
    }
}

#[test]
fn a_drained_node_does_not_lead_and_two_of_three_are_not_safe_to_stop() {
    // With these settings a busy machine causes no election.
    let nodes = start_cluster(3, "election_ms = 5000");
    assert_says(&nodes[0].await_text("cluster status", "1 more may fail"), &["voters 3, 1 more may fail"]);
    assert_says(&nodes[2].done("cluster transfer-leader n1@fleet"), &["n1@fleet leads"]);
    nodes[0].done("node drain");
    assert_says(&nodes[0].done("cluster members"), &["n0@fleet up,draining"]);
    assert_says(&nodes[0].await_text("cluster status", "drained"), &["node undrain"]);
    assert_says(&nodes[0].refused("cluster transfer-leader n0@fleet"), &["is not draining"]);
    assert_says(&nodes[0].done("cluster transfer-leader"), &["n2@fleet leads"]);
    nodes[2].done("node drain");
    nodes[2].await_text("cluster status", "n1@fleet *");
    assert_says(&nodes[2].refused("node await-safe-to-stop --timeout 2"), &["not safe", "n0@fleet drains"]);
    nodes[0].done("node undrain");
    assert_says(&nodes[2].done("node await-safe-to-stop"), &["is safe to stop"]);
}

/// AK-14
#[test]
fn after_prepare_shutdown_all_may_be_killed_and_a_majority_starts_with_the_data() {
    let mut nodes = start_cluster(3, "ram_grace_ms = 3600000");
    create_table(&nodes[0]);
    nodes[0].done("table create cache --kind set --copy ram --field id:u64 --key id");
    nodes[0].done(r#"put item {"id":7}"#);
    nodes[0].done(r#"put cache {"id":7}"#);
    assert_says(&nodes[1].done("cluster prepare-shutdown"), &["in any order"]);
    let Membership { members, .. } = nodes[1].json("cluster members");
    assert!(members.iter().all(|member| member.status == MemberStatus::ReadyForShutdown), "{members:?}");
    for node in &mut nodes {
        node.done("node await-safe-to-stop");
        node.kill();
    }
    nodes[1..].iter_mut().for_each(NodeProcess::start);
    nodes[2].await_line("ready name=");
    nodes[2].done("get item 7 --read linearizable");
    nodes[0].start();
    let after = await_one_cluster(&nodes).members;
    assert!(after.iter().map(|member| member.id).eq(members.iter().map(|member| member.id)), "{after:?}");
}

#[test]
fn a_node_with_only_an_owned_table_joins_a_named_peer_and_gets_a_copy_in_the_mode_of_the_table() {
    let first = NodeProcess::launch("n1@fleet", &[]);
    let second = NodeProcess::launch("n2@fleet", &[]);
    first.done("table create word --kind set --copy disc-only --field k:u64 --key k");
    second.done("table create client --kind set --copy ram --field k:u64 --key k --owned");
    assert_says(&second.refused(r#"put client {"k":1}"#), &["owned by nodes"]);

    let refused = second.refused(&format!("cluster join n3@{}", first.address));
    assert_says(&refused, &["is n1@fleet, and not n3"]);
    assert_eq!(second.admin(&format!("cluster join @{}", first.address)).status.code(), Some(2));
    second.done(&format!("cluster join n1@{}", first.address));

    first.done("copy-table word --to n2@fleet --copy ram");
    assert_says(&first.done("copy-table word --to n2@fleet"), &["n2@fleet holds word as disc-only"]);
    assert_says(&first.refused("copy-table nosuch --to n2@fleet"), &["there is no table nosuch"]);
}

#[test]
fn diskless_nodes_get_a_majority_of_the_votes_only_from_an_operator() {
    let disk = join_cluster(1).remove(0);
    let _diskless = ["n2@127.0.0.1", "n3@127.0.0.1"].map(|name| {
        let node = NodeProcess::launch(name, &["--diskless", "--join", &disk.address]);
        node.await_line("ready name=");
        node
    });

    disk.await_text("cluster status", "add a node with a disk");
    assert_eq!(disk.json::<ClusterStatus>("cluster status").may_fail, Some(0));
    disk.done("cluster promote n2@127.0.0.1");
    disk.await_json("cluster status", |status: &ClusterStatus| status.may_fail == Some(1));
}
