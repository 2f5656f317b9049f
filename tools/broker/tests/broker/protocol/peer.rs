//! A client that can send any bytes. It has no codec, so the tests state the bytes of the specifications.
//!
//! The notation: `C0FF` is bytes, `'text'` a string after its length, `<text>` the bare text, and `( )` its content
//! after a variable-length count. So `32('a' 0001 () <x>)` publishes x to a with QoS 1, id 1 and no properties.
//! The broker chooses its packet ids freely, so `~1` stands for the first one that a peer has heard, up to `~9`.

use std::net::SocketAddr;
use std::str::Chars;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;

use crate::harness::{Broker, Client, PATIENCE};

pub(super) const CONNECT_3: &str = "10('MQTT' 04 02 0000 '')";
pub(super) const CONNECT_5: &str = "10('MQTT' 05 02 0000 () '')";

pub(super) fn bytes(notation: &str) -> Vec<u8> {
    group(&mut notation.chars(), &[])
}

fn group(chars: &mut Chars<'_>, ids: &[[u8; 2]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some(first) = chars.next().filter(|first| *first != ')') {
        let mut until = |end| {
            let (text, rest) = chars.as_str().split_once(end).unwrap();
            *chars = rest.chars();
            text.as_bytes()
        };
        match first {
            ' ' => {}
            '<' => bytes.extend_from_slice(until('>')),
            '\'' => {
                let text = until('\'');
                bytes.extend(u16::try_from(text.len()).unwrap().to_be_bytes());
                bytes.extend(text);
            }
            '~' => bytes.extend(ids.get(chars.next().unwrap() as usize - '1' as usize).unwrap_or(&[0; 2])),
            '(' => {
                let mut content = group(chars, ids);
                let mut length = content.len();
                while length >= 0x80 {
                    bytes.push(length as u8 | 0x80);
                    length >>= 7;
                }
                bytes.push(length as u8);
                bytes.append(&mut content);
            }
            _ => bytes.push(u8::from_str_radix(&format!("{first}{}", chars.next().unwrap()), 16).unwrap()),
        }
    }
    bytes
}

pub(super) fn contains(packet: &[u8], notation: &str) -> bool {
    let part = bytes(notation);
    packet.windows(part.len()).any(|window| window == part)
}

/// The reason code of a CONNACK or a DISCONNECT.
fn code(packet: &[u8]) -> Option<u8> {
    match packet {
        [0x20, _, _, code, ..] | [0xE0, _, code, ..] => Some(*code),
        _ => None,
    }
}

pub(super) struct Peer {
    pub(super) client: Client,
    pub(super) patience: Duration,
    ids: Vec<[u8; 2]>,
}

impl From<Client> for Peer {
    fn from(client: Client) -> Self {
        Self { client, patience: PATIENCE, ids: Vec::new() }
    }
}

impl Peer {
    pub(super) async fn open(address: SocketAddr) -> Self {
        Client::open(address).await.into()
    }

    /// Connected with MQTT 5.
    pub(super) async fn new(broker: &Broker) -> Self {
        Self::with(broker, CONNECT_5).await
    }

    pub(super) async fn with(broker: &Broker, connect: &str) -> Self {
        let mut peer = Self::open(broker.mqtt).await;
        assert_eq!(peer.connect(connect).await, Some(0), "{connect:.200}");
        peer
    }

    /// The code of the CONNACK.
    pub(super) async fn connect(&mut self, connect: &str) -> Option<u8> {
        code(&self.say(connect).await.next().await?)
    }

    pub(super) async fn say(&mut self, notation: &str) -> &mut Self {
        self.client.send_bytes(&group(&mut notation.chars(), &self.ids)).await;
        self
    }

    /// `None` at the end of the connection.
    pub(super) async fn next(&mut self) -> Option<Vec<u8>> {
        let stream = &mut self.client.stream;
        let read = async {
            let mut packet = vec![stream.read_u8().await?, stream.read_u8().await?];
            while packet[packet.len() - 1] >= 0x80 {
                packet.push(stream.read_u8().await?);
            }
            let length = packet[1..].iter().rfold(0, |length, byte| length << 7 | usize::from(byte & 0x7F));
            let mut body = vec![0; length];
            stream.read_exact(&mut body).await?;
            if packet[0] >> 4 == 3 && packet[0] & 6 != 0 {
                let at = 2 + usize::from(u16::from_be_bytes([body[0], body[1]]));
                self.ids.push([body[at], body[at + 1]]);
            }
            std::io::Result::Ok([packet, body].concat())
        };
        tokio::time::timeout(self.patience, read).await.expect("a packet or the end comes").ok()
    }

    /// These packets must come next.
    pub(super) async fn hears(&mut self, notation: &str) {
        let mut heard = Vec::new();
        loop {
            let expected = group(&mut notation.chars(), &self.ids);
            assert!(
                expected.starts_with(&heard),
                "{:02X?} is not {notation:.200}",
                &heard[..heard.len().min(100)]
            );
            if heard.len() == expected.len() {
                return;
            }
            heard.extend(self.next().await.unwrap_or_else(|| panic!("the end came before {notation:.200}")));
        }
    }

    pub(super) async fn ask(&mut self, request: &str, answer: &str) {
        self.say(request).await.hears(answer).await;
    }

    /// No message is due. One ping would not show it, since its answer may come before the messages of its round.
    pub(super) async fn hears_nothing(&mut self) {
        self.ask("C0()", "D0()").await;
        self.ask("C0()", "D0()").await;
    }

    pub(super) async fn subscribe(&mut self, filter: &str, options: u8) {
        self.ask(&format!("82(0001 () '{filter}' {options:02X})"), &format!("90(0001 () 0{})", options & 3))
            .await;
    }

    /// With QoS 1, so the subscribers' mailboxes have the message afterwards.
    pub(super) async fn publish(&mut self, topic: &str, payload: &str) {
        self.ask(&format!("32('{topic}' 0001 () <{payload}>)"), "40(0001)").await;
    }

    /// Reads to the end of the connection. Returns the reason code of the last packet.
    pub(super) async fn end(&mut self) -> Option<u8> {
        let mut last = Vec::new();
        while let Some(packet) = self.next().await {
            last = packet;
        }
        code(&last)
    }
}
