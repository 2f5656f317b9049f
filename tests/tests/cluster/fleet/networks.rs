//! Nodes with a real name server, a real etcd, multicast, and addresses that change.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;

use serde_json::Value;
use tabularaft::Secret;
use tabularaft::membership::Membership;
use tabularaft_processes::{
    NodeProcess, OwnedChild, QUICK, await_one_cluster, create_table, has_program, on_loopback, poll,
};
use tabularaft_tests::network::namespaces::Machines;
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::{PATIENCE, skipped_without};
use tempfile::TempDir;

/// Each machine has its own ports.
const PORT: u16 = 7100;

/// Nodes on a machine each, and one more machine for a name server.
struct Site {
    nodes: Vec<NodeProcess>,
    machines: Machines,
    _secret_dir: TempDir,
}

impl Site {
    fn new(count: u8) -> Option<Self> {
        let machines =
            Machines::start(count + 1).inspect_err(|_| skipped_without("network namespaces")).ok()?;
        let dir = TempDir::new().unwrap();
        let secret_file = dir.path().join("secret");
        Secret::generate().unwrap().save_new(&secret_file).unwrap();
        let nodes = (0..count).map(|number| {
            let mut node = NodeProcess::new(number.into());
            node.address = format!("{}:{PORT}", Machines::address(number));
            node.runner = machines.runner(number).unwrap();
            node.secret_file = Some(secret_file.clone());
            node
        });
        Some(Self { nodes: nodes.collect(), machines, _secret_dir: dir })
    }

    fn restart_at(&mut self, number: u8, address: Ipv4Addr) {
        self.machines.set_address(number, address).unwrap();
        let node = &mut self.nodes[usize::from(number)];
        node.address = format!("{address}:{PORT}");
        node.start();
    }

    /// Serves the present addresses of the nodes as `db.test`.
    fn name_server(&self) -> OwnedChild {
        let runner = self.machines.runner(self.machines.count() - 1).unwrap();
        let line = "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/";
        let hosts = self.nodes.iter().map(|node| node.address.split_once(':').unwrap().0);
        let records = hosts.map(|host| format!("--host-record=db.test,{host}"));
        OwnedChild::spawn(Command::new(&runner[0]).args(&runner[1..]).args(line.split(' ')).args(records))
            .unwrap()
    }

    /// Checks the identities, writes record number `count`, and finds all records on all nodes.
    fn assert_same_cluster(&self, before: &Membership, count: u8) {
        let identities = |membership: &Membership| {
            let members = membership.members.iter().map(|member| (member.name.clone(), member.id));
            (membership.position.cluster_id(), members.collect::<Vec<_>>())
        };
        assert_eq!(identities(&await_one_cluster(&self.nodes)), identities(before));
        self.nodes[0].done(&format!(r#"put item {{"id":{count}}}"#));
        for node in &self.nodes {
            assert_eq!(node.done("dump item --read linearizable").lines().count(), usize::from(count));
        }
    }
}

/// EK-44, AK-4, DI-3
#[test]
fn nodes_keep_identity_and_data_when_their_addresses_change_one_by_one_and_all_at_once() {
    let Some(mut site) = Site::new(3).filter(|_| has_program("dnsmasq")) else { return };
    let name_server = site.name_server();
    let config = format!("{QUICK}dns.servers = ['{}:53']\ndns.timeout_ms = 1000", Machines::address(3));
    for node in &mut site.nodes {
        node.start_with(&["--discovery=dns:db.test.", "--form=expect(3)"], &config);
    }
    let before = await_one_cluster(&site.nodes);
    create_table(&site.nodes[0]);
    site.assert_same_cluster(&before, 1);

    // A single node that has moved needs no discovery: it knows where the others are.
    drop(name_server);
    for number in 0..3 {
        site.nodes[usize::from(number)].stop();
        site.restart_at(number, Machines::address(10 + number));
        site.assert_same_cluster(&before, 2 + number);
    }

    site.nodes.iter_mut().for_each(NodeProcess::kill);
    for number in 0..3 {
        site.restart_at(number, Machines::address(20 + number));
    }
    let _name_server = site.name_server();
    site.assert_same_cluster(&before, 5);
}

/// EK-43
#[test]
fn two_clusters_form_on_one_multicast_port() {
    let Some(mut site) = Site::new(4) else { return };
    for (node, cluster) in site.nodes.iter_mut().zip(["red", "red", "blue", "blue"]) {
        let config = format!("cluster_name = '{cluster}'\n{QUICK}multicast.wait_ms = 300");
        node.start_with(&["--discovery=multicast", "--form=expect(2)"], &config);
    }
    for cluster in site.nodes.chunks(2) {
        await_one_cluster(cluster);
    }
}

/// EK-32, EK-35, EK-46
#[test]
fn nodes_form_through_etcd_and_a_key_is_gone_after_a_leave_or_a_stop() {
    if !has_program("etcd") {
        return;
    }
    let (port, dir) = (ReservedPort::take().unwrap(), TempDir::new().unwrap());
    let url = format!("http://{}", port.address());
    let mut nodes = on_loopback(3);
    // Only the lock keeps these nodes from forming a cluster each. No key expires during the test.
    let config = format!("{QUICK}etcd.ttl_ms = 600000\netcd.timeout_ms = 25000");
    for node in &mut nodes {
        node.start_with(&[&format!("--discovery=etcd:{url}"), "--form=alone"], &config);
    }
    tabularaft_processes::assert_says(&nodes[0].await_text("cluster status", "lock failed"), &[&url]);
    let line = format!(
        "--listen-client-urls {url} --advertise-client-urls {url} --listen-peer-urls http://127.0.0.1:0 \
         --heartbeat-interval 20 --election-timeout 200"
    );
    let _etcd = OwnedChild::spawn(Command::new("etcd").args(line.split(' ')).current_dir(&dir)).unwrap();
    await_one_cluster(&nodes);
    await_key_count(port.address(), 3);
    nodes[2].done("cluster leave");
    await_key_count(port.address(), 2);
    nodes[1].stop();
    await_key_count(port.address(), 1);
}

fn await_key_count(etcd: SocketAddr, count: usize) {
    let all_keys = r#"{"key":"AA==","range_end":"AA=="}"#;
    poll(&format!("etcd has {count} keys"), || {
        let (mut stream, mut answer) = (TcpStream::connect(etcd).unwrap(), String::new());
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        write!(stream, "POST /v3/kv/range HTTP/1.0\r\ncontent-length: {}\r\n\r\n{all_keys}", all_keys.len())
            .unwrap();
        stream.read_to_string(&mut answer).unwrap();
        let range: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
        if range["kvs"].as_array().map(Vec::len) == Some(count) { Ok(()) } else { Err(answer) }
    });
}
