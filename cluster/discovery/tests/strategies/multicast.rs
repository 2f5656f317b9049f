//! Multicast on loopback and between network namespaces.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tabularaft_discovery::LocalNode;
use tabularaft_processes::skipped_without;
use tokio::net::UdpSocket;

use crate::harness::{Process, command, discover, free_address, node, open, wait_for_list};

const SETTINGS: &str = "multicast.wait_ms = 200";

fn free_group() -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(239, 254, rand::random(), rand::random()), free_address().port())
}

fn socket(address: SocketAddrV4) -> UdpSocket {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    socket.set_reuse_address(address.port() != 0).unwrap();
    socket.set_nonblocking(true).unwrap();
    socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    socket.bind(&address.into()).unwrap();
    UdpSocket::from_std(socket.into()).unwrap()
}

async fn receive(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut bytes = Vec::with_capacity(2000);
    let received = tokio::time::timeout(Duration::from_secs(60), socket.recv_buf_from(&mut bytes)).await;
    (bytes, received.unwrap().unwrap().1)
}

/// EK-43
#[tokio::test]
async fn a_node_answers_with_its_newest_address_while_it_is_registered() {
    let flag = format!("multicast:{}", free_group());
    let (asking, other) = (open(&flag, SETTINGS), open(&flag, SETTINGS));
    for address in ["127.0.0.1:1", "127.0.0.1:2"] {
        other.register(&node("red", address)).await.unwrap();
        wait_for_list(&asking, &[address, "127.0.0.1:7000"]).await;
    }
    other.unregister(&node("red", "127.0.0.1:2")).await.unwrap();
    assert_eq!(discover(&asking).await.unwrap(), ["127.0.0.1:7000"]);
}

/// EK-43
#[tokio::test]
async fn forged_replayed_and_oversized_datagrams_are_ignored() {
    let (group, red) = (free_group(), node("red", "127.0.0.1:1"));
    let multicast = open(&format!("multicast:{group}"), SETTINGS);
    let listen = || {
        let listener = socket(group);
        listener.join_multicast_v4(*group.ip(), Ipv4Addr::LOCALHOST).unwrap();
        listener
    };
    let capture = async |node: &LocalNode| {
        let listener = listen();
        multicast.discover(node).await.unwrap();
        receive(&listener).await.0
    };
    let (first, last) = (capture(&red).await, capture(&red).await);
    let oversized = [capture(&red).await, vec![0]].concat();
    let forged = capture(&LocalNode { key: [8; 32], ..red.clone() }).await;
    let foreign = capture(&node("blue", "127.0.0.1:1")).await;

    multicast.register(&red).await.unwrap();
    let attacker = socket(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0));
    for datagram in [&first, &first, &oversized, &forged, &foreign, &vec![], &vec![0; 65_507], &last] {
        attacker.send_to(datagram, group).await.unwrap();
    }
    // Answers come in order, so nothing between the first and the last question got one.
    let answers = [receive(&attacker).await.0, receive(&attacker).await.0];
    for (answer, question) in answers.iter().zip([&first, &last]) {
        assert_eq!((answer.len(), &answer[5..21]), (question.len(), &question[5..21]), "size and nonce");
    }

    multicast.unregister(&red).await.unwrap();
    let listener = listen();
    let replay = async { attacker.send_to(&answers[0], receive(&listener).await.1).await.unwrap() };
    assert_eq!(tokio::join!(discover(&multicast), replay).0.unwrap(), ["127.0.0.1:7000"]);
}

struct Namespace(String);

impl Namespace {
    fn create() -> Option<Self> {
        let name = format!("discovery-{:x}", rand::random::<u32>());
        ip(&format!("netns add {name}")).then(|| Self(name))
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        ip(&format!("netns delete {}", self.0));
    }
}

fn ip(arguments: &str) -> bool {
    command(&format!("ip {arguments}")).status().is_ok_and(|status| status.success())
}

/// EK-43
#[test]
fn two_clusters_share_a_port_between_network_namespaces() {
    let (Some(left), Some(right)) = (Namespace::create(), Namespace::create()) else {
        return skipped_without("network namespaces");
    };
    assert!(ip(&format!("-n {} link add wire type veth peer name wire netns {}", left.0, right.0)));
    let mut nodes = Vec::new();
    for (Namespace(name), host) in [(&left, "10.9.0.1"), (&right, "10.9.0.2")] {
        for step in [&format!("address add {host}/24 dev wire"), "link set wire up", "link set lo up"] {
            assert!(ip(&format!("-n {name} {step}")));
        }
        for (cluster, port) in [("red", 1), ("blue", 2)] {
            let arguments = ["multicast", SETTINGS, cluster, &format!("{host}:{port}")];
            nodes.push((Process::node(&format!("ip netns exec {name}"), arguments), port));
        }
    }
    for (node, port) in &mut nodes {
        node.wait_for_list(&[&format!("10.9.0.1:{port}"), &format!("10.9.0.2:{port}")]);
    }
}
