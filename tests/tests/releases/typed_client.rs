//! The release's typed client with today's nodes, and today's typed client with the release's nodes.

use std::process::Command;
use std::thread::JoinHandle;

use tabularaft::RemoteError;
use tabularaft_processes::{NodeProcess, OwnedChild, await_one_cluster, leader_of, poll};
use tabularaft_tests::releases::program;

use crate::client_program;
use crate::mixed::{cluster_of, make_leader, released, start_as, todays, version_of};

/// The two builds of `client_program.rs`.
#[derive(Debug, Clone, Copy)]
enum ClientBuild {
    Released,
    Todays,
}

const BUILDS: [ClientBuild; 2] = [ClientBuild::Released, ClientBuild::Todays];

enum RunningClient {
    Process(OwnedChild),
    Thread(JoinHandle<String>),
}

impl ClientBuild {
    fn start(self, nodes: &[NodeProcess], step: &str, argument: &str) -> RunningClient {
        let seeds: Vec<&str> = nodes.iter().map(|node| node.address.as_str()).collect();
        let arguments = [seeds.join(","), step.to_owned(), argument.to_owned()];
        match self {
            Self::Released => RunningClient::Process(
                OwnedChild::spawn(Command::new(program("RELEASE_CLIENT")).args(arguments)).unwrap(),
            ),
            Self::Todays => {
                RunningClient::Thread(std::thread::spawn(move || client_program::run(&arguments)))
            }
        }
    }

    /// The beginning of the names of this build's tables in a phase of a test.
    fn prefix(self, phase: &str) -> String {
        format!("{self:?}_{phase}").to_lowercase()
    }
}

impl RunningClient {
    /// Waits until the client has succeeded, and returns its output.
    fn finish(self) -> String {
        match self {
            Self::Process(mut process) => {
                assert!(process.await_exit().success(), "{}", process.output());
                process.stdout()
            }
            Self::Thread(thread) => thread.join().unwrap(),
        }
    }
}

fn use_everything(nodes: &[NodeProcess], phase: &str) {
    let clients = BUILDS.map(|build| build.start(nodes, "use-everything", &build.prefix(phase)));
    for client in clients {
        client.finish();
    }
}

/// Waits until each of the clients that write and follow has received the change of a further write.
fn await_progress(node: &NodeProcess) {
    for build in BUILDS {
        let dump = format!("dump {}_counter --read linearizable", build.prefix("load"));
        let mut first_count = None;
        poll(&format!("the client {build:?} continues"), || {
            let output = node.admin(&dump);
            let count = String::from_utf8_lossy(&output.stdout).lines().count();
            let has_continued = output.status.success() && count > *first_count.get_or_insert(count) + 2;
            has_continued.then_some(()).ok_or_else(|| format!("{count} records, {}", output.status))
        });
    }
}

/// Kills a node while it leads, and starts it with today's program.
fn fail_over_and_upgrade(nodes: &mut [NodeProcess], victim: usize) {
    make_leader(nodes, victim);
    await_progress(&nodes[victim]);
    nodes[victim].kill();
    await_progress(&nodes[(victim + 1) % nodes.len()]);
    start_as(&mut nodes[victim], &todays());
    await_one_cluster(nodes);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn the_clients_of_both_versions_work_and_fail_over_in_each_phase_of_an_upgrade() {
    let mut nodes = cluster_of(&released(), "");
    use_everything(&nodes, "old");
    let followers = BUILDS.map(|build| build.start(&nodes, "write-and-follow", &build.prefix("load")));

    fail_over_and_upgrade(&mut nodes, 0);
    make_leader(&nodes, 0);
    use_everything(&nodes, "mixed");
    fail_over_and_upgrade(&mut nodes, 1);
    fail_over_and_upgrade(&mut nodes, 2);

    for node in &mut nodes {
        node.operator = todays();
    }
    leader_of(&nodes).until_done("cluster upgrade");
    use_everything(&nodes, "new");
    fail_over_and_upgrade(&mut nodes, 0);

    for (build, follower) in BUILDS.into_iter().zip(followers) {
        nodes[1].done(&format!(r#"put {}_counter {{"id":0}}"#, build.prefix("load")));
        follower.finish();
    }
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_cursor_of_either_version_continues_at_a_node_of_the_other() {
    let mut nodes = [NodeProcess::new(1)];
    start_as(&mut nodes[0], &released());
    for (writer, next_node) in [(ClientBuild::Released, todays()), (ClientBuild::Todays, released())] {
        let cursors = writer.start(&nodes, "print-cursors", "").finish();
        nodes[0].stop();
        start_as(&mut nodes[0], &next_node);
        for reader in BUILDS {
            reader.start(&nodes, "resume-cursors", &cursors).finish();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn a_client_with_a_token_names_a_release_that_is_too_old_for_it() {
    let mut node = NodeProcess::new(1);
    node.program = released();
    node.restart(&["--http", "0", "--http-require-token"]);
    let line = node.first_line();
    let url = line.rsplit_once("http=").unwrap().1;
    let token = node.done("token create shop --role write");

    let connected = tabularaft_http::connect(url, Some(token.trim())).await;
    if version_of(&node) != "0.1.2" {
        connected.expect("releases from 0.1.3 on serve a client with a token");
        return;
    }

    let refusal = connected.unwrap_err();
    assert!(matches!(&refusal, RemoteError::OlderRelease(named) if named.starts_with(url)), "{refusal}");
}
