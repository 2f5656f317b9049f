//! DNS against dnsmasq.

use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::process::Stdio;

use tabularaft_processes::has_program;

use crate::harness::{Process, assert_fails, command, discover, free_address, open, wait_until};

async fn dnsmasq(address: SocketAddr, records: &str) -> Process {
    let line = format!(
        "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --bind-interfaces --local=/db.test/ \
         --local-ttl=30 --listen-address={} --port={} {records}",
        address.ip(),
        address.port()
    );
    let process = Process(command(&line).stderr(Stdio::null()).spawn().unwrap());
    wait_until("dnsmasq listens", async || TcpStream::connect(address).is_ok()).await;
    process
}

/// EK-44
#[tokio::test]
async fn address_records_are_seen_at_once_after_nxdomain() {
    if !has_program("dnsmasq") {
        return;
    }
    let address = free_address();
    let settings = format!("dns.servers = ['{address}']");
    let dns = open("dns:all.db.test.", &settings);
    let server = dnsmasq(address, "").await;
    assert_fails(discover(&dns).await, "NXDOMAIN");
    drop(server);
    let server = dnsmasq(address, "--host-record=all.db.test,10.0.0.1").await;
    assert_eq!(discover(&dns).await.unwrap(), ["10.0.0.1:7000"]);
    drop(server);
    let _server =
        dnsmasq(address, "--host-record=all.db.test,10.0.0.2,fd00::2 --host-record=all.db.test,10.0.0.3")
            .await;
    assert_eq!(discover(&dns).await.unwrap(), ["10.0.0.2:7000", "10.0.0.3:7000"]);
    let only_v6 = open("dns:all.db.test:5", &format!("{settings}\ndns.records = 'aaaa'"));
    assert_eq!(discover(&only_v6).await.unwrap(), ["[fd00::2]:5"]);
}

/// EK-44
#[tokio::test]
async fn srv_records_give_ports_and_keep_hosts_that_do_not_resolve() {
    if !has_program("dnsmasq") {
        return;
    }
    let address = free_address();
    // These do not fit into a datagram, so the answer comes over TCP.
    let many: String = (1..=60).map(|port| format!("--srv-host=_n._tcp.db.test,a.db.test,{port} ")).collect();
    let records = many + "--host-record=a.db.test,10.0.0.1 --srv-host=_n._tcp.db.test,gone.db.test,9";
    let _server = dnsmasq(address, &records).await;
    let list =
        discover(&open("dns-srv:_n._tcp.db.test.", &format!("dns.servers = ['{address}']"))).await.unwrap();
    assert_eq!((list.len(), &*list[0], &*list[60]), (61, "10.0.0.1:1", "gone.db.test.:9"));
}

#[tokio::test]
async fn a_silent_name_server_is_an_error() {
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let settings = format!("dns = {{servers = ['{}'], timeout_ms = 50}}", silent.local_addr().unwrap());
    assert_fails(discover(&open("dns:a.db.test.", &settings)).await, "in 50 ms");
}

#[tokio::test]
async fn name_servers_are_asked_in_their_order_and_a_name_may_have_an_underscore() {
    if !has_program("dnsmasq") {
        return;
    }
    let (silent, site, public) = (UdpSocket::bind("127.0.0.1:0").unwrap(), free_address(), free_address());
    let _site = dnsmasq(site, "--host-record=tasks.shop_store.db.test,10.0.0.1").await;
    let _public = dnsmasq(public, "").await;
    let asking = |servers: &[SocketAddr]| {
        let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
        open("dns:tasks.shop_store.db.test.", &format!("dns.servers = {servers:?}"))
    };
    for servers in [&[site, public][..], &[silent.local_addr().unwrap(), site]] {
        assert_eq!(discover(&asking(servers)).await.unwrap(), ["10.0.0.1:7000"]);
    }
    assert_fails(discover(&asking(&[public, site])).await, "NXDOMAIN");
}

#[tokio::test]
async fn without_servers_a_name_resolves_as_the_system_resolves_it() {
    assert_eq!(discover(&open("dns:localhost", "")).await.unwrap(), ["127.0.0.1:7000"]);
}
