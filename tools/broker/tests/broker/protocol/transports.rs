//! TLS and WebSocket. The certificates come from openssl, so that no key is in the repository.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::{SinkExt as _, StreamExt as _};
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use super::operation::assert_refused;
use super::peer::{CONNECT_3, CONNECT_5, Peer, bytes};
use crate::harness::{Broker, Client, PATIENCE};

/// `ca` has signed `valid` and `expired`, and not `foreign`. These three have `key`, and name ann and 127.0.0.1.
struct Certificates {
    dir: TempDir,
    issued_at: Instant,
}

impl Certificates {
    fn issue() -> Option<Self> {
        if !tabularaft_processes::has_program("openssl") {
            return None;
        }
        let dir = TempDir::new().unwrap();
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -config /dev/null";
        for arguments in [
            &format!(
                "{request} -subj /CN=ca -keyout ca.key -out ca -addext basicConstraints=critical,CA:TRUE"
            ),
            &format!("{request} -subj /CN=ann -keyout key -out foreign -addext subjectAltName=IP:127.0.0.1"),
            "x509 -in foreign -CA ca -CAkey ca.key -days 1 -out valid",
            "x509 -in foreign -CA ca -CAkey ca.key -days 0 -out expired",
        ] {
            let output =
                Command::new("openssl").args(arguments.split(' ')).current_dir(&dir).output().unwrap();
            assert!(output.status.success(), "{output:?}");
        }
        Some(Self { dir, issued_at: Instant::now() })
    }

    /// `expired` is valid in the second of its issue.
    async fn until_expired(&self) {
        let has_expired = || self.issued_at.elapsed() > Duration::from_secs(1);
        tabularaft_tests::eventually("the certificate has expired", PATIENCE, has_expired).await;
    }

    fn listener(&self, certificate: &str, more: &str) -> String {
        let dir = self.dir.path().display();
        format!(
            "[[listener]]
             address = '127.0.0.1:0'
             tls.certificate_file = '{dir}/{certificate}'
             tls.key_file = '{dir}/key'
             tls.client_ca_file = '{dir}/ca'
             {more}\n"
        )
    }

    async fn open(&self, address: SocketAddr, certificate: Option<&str>) -> Peer {
        let read = |name| CertificateDer::from_pem_file(self.dir.path().join(name)).unwrap();
        let key = PrivateKeyDer::from_pem_file(self.dir.path().join("key")).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(read("ca")).unwrap();
        #[allow(deprecated, reason = "the workspace has only one provider")]
        let builder = ClientConfig::builder().with_root_certificates(roots);
        let config = match certificate {
            Some(name) => builder.with_client_auth_cert(vec![read(name)], key).unwrap(),
            None => builder.with_no_client_auth(),
        };
        let stream = TcpStream::connect(address).await.unwrap();
        let stream = TlsConnector::from(Arc::new(config)).connect(address.ip().into(), stream).await;
        Peer::from(Client::over(stream.unwrap()))
    }
}

#[tokio::test]
async fn only_a_valid_client_certificate_names_a_user() {
    let Some(certificates) = Certificates::issue() else { return };
    let broker = Broker::start(&format!(
        "auth.allow_anonymous = false
         acl = {{ default = 'deny', rule = [{{ permission = 'allow', topics = ['%u'] }}] }}
         {}{}",
        certificates.listener("valid", "tls.require_client_certificate = true"),
        certificates.listener("valid", ""),
    ))
    .await;
    certificates.until_expired().await;
    for (address, without) in [(broker.listener(1), None), (broker.listener(2), Some(0x87))] {
        let mut peer = certificates.open(address, Some("valid")).await;
        assert_eq!(peer.connect("10('MQTT' 05 82 0000 () '' 'bob')").await, Some(0));
        peer.ask("82(0001 () 'ann' 00 'bob' 00)", "90(0001 () 00 87)").await;
        let large = format!("30('ann' () <{}>)", "x".repeat(900_000));
        peer.ask(&large, &large).await;
        for (certificate, code) in [(Some("expired"), None), (Some("foreign"), None), (None, without)] {
            assert_eq!(certificates.open(address, certificate).await.connect(CONNECT_5).await, code);
        }
        assert_eq!(Peer::open(address).await.connect(CONNECT_5).await, None);
    }
    broker.until_metric("connects_refused/certificate", 5).await;
    broker.until_metric("connects_refused/handshake", 2).await;
}

#[tokio::test]
async fn a_broker_does_not_start_with_an_expired_or_unfit_certificate() {
    let Some(certificates) = Certificates::issue() else { return };
    for (certificate, text) in [
        ("ca", "cannot be used with"),
        ("key", "it has no certificate"),
        ("missing", "No such file"),
        ("expired", "the certificate expired at"),
    ] {
        assert_refused(&certificates.listener(certificate, ""), text).await;
    }
}

/// `openssl x509 -req` before version 3.2 writes this without `-extfile`: the first field of a certificate is missing.
fn as_version_1(pem: &Path) -> String {
    let der = CertificateDer::from_pem_file(pem).unwrap();
    assert_eq!(der[8..13], bytes("A0(02(02))"));
    let shorter = |at: usize| (u16::from_be_bytes([der[at], der[at + 1]]) - 5).to_be_bytes();
    let der = [&der[..2], &shorter(2), &der[4..6], &shorter(6), &der[13..]].concat();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", STANDARD.encode(der))
}

#[tokio::test]
async fn a_certificate_of_version_1_is_refused_with_the_way_to_a_new_one() {
    let Some(certificates) = Certificates::issue() else { return };
    let dir = certificates.dir.path();
    std::fs::write(dir.join("first"), as_version_1(&dir.join("valid"))).unwrap();
    assert_refused(&certificates.listener("first", ""), "not X.509 version 3").await;
}

#[tokio::test]
async fn sighup_reloads_the_certificates_unless_they_are_broken() {
    let Some(old) = Certificates::issue() else { return };
    let new = Certificates::issue().unwrap();
    let broker = Broker::start(&old.listener("valid", "")).await;
    let mut connected = old.open(broker.listener(1), Some("valid")).await;
    assert_eq!(connected.connect(CONNECT_5).await, Some(0));
    for (files, logged) in [(&["ca", "key", "valid"][..], "failed=0"), (&["expired"], "failed=1")] {
        new.until_expired().await;
        for file in files {
            let to = old.dir.path().join(file.replace("expired", "valid"));
            std::fs::copy(new.dir.path().join(file), to).unwrap();
        }
        broker.hang_up();
        broker.until_logged(&["are reloaded", logged]).await;
        assert_eq!(new.open(broker.listener(1), Some("valid")).await.connect(CONNECT_5).await, Some(0));
    }
    broker.until_logged(&["cannot be reloaded", "the certificate expired at"]).await;
    connected.hears_nothing().await;
}

async fn upgrade(
    peer: Peer,
    protocol: &str,
) -> Result<WebSocketStream<impl AsyncRead + AsyncWrite + Unpin>, Error> {
    let request =
        ClientRequestBuilder::new("ws://localhost/mqtt".parse().unwrap()).with_sub_protocol(protocol);
    client_async(request, peer.client.stream).await.map(|(socket, _)| socket)
}

#[tokio::test]
async fn packets_span_and_share_the_frames_of_a_websocket_with_and_without_tls() {
    let Some(certificates) = Certificates::issue() else { return };
    let plain = "[[listener]]\naddress = '127.0.0.1:0'\nwebsocket = true\n";
    let broker =
        Broker::start(&format!("{plain}{}", certificates.listener("valid", "websocket = true"))).await;
    for (frame_bytes, payload_bytes) in [(1, 200), (7, 200), (50_000, 999_993), (usize::MAX, 999_993)] {
        let message = format!("30('a' <{}>)", "x".repeat(payload_bytes));
        let said = bytes(&format!("10('MQTT' 04 02 0000 'c') 82(0001 'a' 00) {message}"));
        let expected = bytes(&format!("20(0000) 90(0001 00) {message}"));
        for peer in [Peer::open(broker.listener(1)).await, certificates.open(broker.listener(2), None).await]
        {
            let (mut socket, mut heard) = (upgrade(peer, "mqttv3.1, mqtt").await.unwrap(), Vec::new());
            for part in said.chunks(frame_bytes) {
                for frame in [Message::binary(part.to_vec()), Message::binary(""), Message::Ping("".into())] {
                    socket.send(frame).await.unwrap();
                }
            }
            while heard.len() < expected.len() {
                let frame = tokio::time::timeout(PATIENCE, socket.next()).await.unwrap().unwrap().unwrap();
                assert!(frame.is_binary() || frame.is_pong(), "{frame:?}");
                heard.extend_from_slice(&frame.into_data());
            }
            assert!(heard == expected, "with frames of {frame_bytes} bytes");
        }
    }
}

#[tokio::test]
async fn one_message_of_a_websocket_holds_any_number_of_packets_in_one_frame_or_in_several() {
    let broker = Broker::start(
        "limits.packet_bytes_max = 2000\n[[listener]]\naddress = '127.0.0.1:0'\nwebsocket = true",
    )
    .await;
    let mut subscriber = Peer::new(&broker).await;
    subscriber.subscribe("a", 0).await;
    let payloads: Vec<_> = (0..500).map(|number| format!("{number:01001}")).collect();
    let packets: Vec<_> =
        payloads.iter().flat_map(|payload| bytes(&format!("30('a' <{payload}>)"))).collect();
    let mut socket = upgrade(Peer::open(broker.listener(1)).await, "mqtt").await.unwrap();
    socket.send(Message::binary(bytes(CONNECT_3))).await.unwrap();
    for frame_bytes in [packets.len(), 70_001] {
        let frames = packets.chunks(frame_bytes);
        let last = frames.len() - 1;
        for (number, part) in frames.enumerate() {
            let kind = OpCode::Data(if number == 0 { Data::Binary } else { Data::Continue });
            socket.send(Message::Frame(Frame::message(part.to_vec(), kind, number == last))).await.unwrap();
            socket.send(Message::Ping("".into())).await.unwrap();
        }
        for payload in &payloads {
            subscriber.hears(&format!("30('a' () <{payload}>)")).await;
        }
    }
}

#[tokio::test]
async fn a_websocket_ends_at_a_wrong_subprotocol_or_a_bad_frame() {
    let broker = Broker::start("listener = [{ address = '127.0.0.1:0', websocket = true }]").await;
    let open = || Peer::open(broker.listener(1));
    assert!(
        matches!(upgrade(open().await, "chat").await, Err(Error::Http(response)) if response.status() == 400)
    );
    assert_eq!(open().await.connect(CONNECT_5).await, None);
    broker.until_metric("connects_refused/handshake", 2).await;
    for (frame, reason, count) in [
        ("81 81 00000000 <0>", "malformed_packet", 1), // text
        ("82 02 C000", "malformed_packet", 2),         // without a mask
        ("82 FF 0000010000000000 00000000", "packet_too_large", 1),
        ("88 80 00000000", "connection_lost", 1), // close
    ] {
        let mut peer = Peer::from(Client::over(upgrade(open().await, "mqtt").await.unwrap().into_inner()));
        peer.ask(&format!("82 8E 00000000 {CONNECT_3}"), "82(20(0000))").await;
        peer.say(frame).await.end().await;
        assert_eq!(broker.metric(&format!("disconnects/{reason}")).await, count, "{frame}");
    }
}
