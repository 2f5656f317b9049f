//! As little of MQTT 3.1.1 as the workloads need, so that the clients cost less than the broker that they measure.

use std::net::SocketAddr;
use std::time::Duration;

use compare_lines::Failure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const CONNECT: u8 = 0x10;
const CONNACK: u8 = 0x20;
pub(super) const PUBLISH: u8 = 0x30;
pub(super) const PUBACK: u8 = 0x40;
const SUBSCRIBE: u8 = 0x82;
const SUBACK: u8 = 0x90;
const UNSUBSCRIBE: u8 = 0xa2;
const UNSUBACK: u8 = 0xb0;
const DISCONNECT: u8 = 0xe0;

/// Longer than any measurement, so no client has to ping.
const KEEP_ALIVE_S: u16 = 600;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
const INPUT_BYTES: usize = 16 << 10;

pub(crate) struct Client {
    stream: TcpStream,
    input: Vec<u8>,
    pub(super) output: Output,
}

/// Packets that have not been written yet.
#[derive(Default)]
pub(super) struct Output(Vec<u8>);

impl Output {
    pub(super) fn push(&mut self, kind: u8, parts: &[&[u8]]) {
        let mut bytes: usize = parts.iter().map(|part| part.len()).sum();
        self.0.push(kind);
        while bytes >= 128 {
            self.0.push(bytes as u8 | 128);
            bytes >>= 7;
        }
        self.0.push(bytes as u8);
        parts.iter().for_each(|part| self.0.extend_from_slice(part));
    }
}

/// A string as it stands in a packet.
pub(super) fn text(text: &str) -> Vec<u8> {
    [&(text.len() as u16).to_be_bytes(), text.as_bytes()].concat()
}

/// The body behind its length, and what follows. No packet from a broker has 16 KiB here.
fn split_body(input: &[u8]) -> Option<(&[u8], &[u8])> {
    match input {
        [bytes @ ..128, rest @ ..] => rest.split_at_checked(usize::from(*bytes)),
        [low, high, rest @ ..] => rest.split_at_checked(usize::from(low & 127) + 128 * usize::from(*high)),
        _ => None,
    }
}

impl Client {
    pub(super) async fn connect(address: SocketAddr, id: &str, is_durable: bool) -> Result<Self, Failure> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let mut client = Self { stream, input: Vec::new(), output: Output::default() };
        let flags = u8::from(!is_durable) << 1;
        client.output.push(CONNECT, &[&text("MQTT"), &[4, flags], &KEEP_ALIVE_S.to_be_bytes(), &text(id)]);
        client.ask([CONNACK, 2, 0, 0]).await?;
        Ok(client)
    }

    pub(crate) async fn subscribe(&mut self, filter: &str, qos: u8) -> Result<(), Failure> {
        self.output.push(SUBSCRIBE, &[&[0, 1], &text(filter), &[qos]]);
        self.ask([SUBACK, 3, 0, 1, qos]).await
    }

    /// Does not wait for the SUBACK.
    pub(crate) async fn begin_subscribing(
        &mut self,
        filters: impl Iterator<Item = String>,
    ) -> Result<(), Failure> {
        let requests: Vec<u8> = filters.flat_map(|filter| text(&filter).into_iter().chain([0])).collect();
        self.output.push(SUBSCRIBE, &[&[0, 1], &requests]);
        self.flush().await
    }

    pub(crate) async fn unsubscribe(&mut self, filter: &str) -> Result<(), Failure> {
        self.output.push(UNSUBSCRIBE, &[&[0, 1], &text(filter)]);
        self.ask([UNSUBACK, 2, 0, 1]).await
    }

    /// Lets the broker close first, so that this side's port is free at once.
    pub(crate) async fn disconnect(mut self) -> Result<(), Failure> {
        self.output.push(DISCONNECT, &[]);
        self.flush().await?;
        tokio::time::timeout(ANSWER_TIMEOUT, self.stream.read_to_end(&mut self.input)).await??;
        Ok(())
    }

    pub(super) async fn flush(&mut self) -> Result<(), Failure> {
        self.stream.write_all(&self.output.0).await?;
        self.output.0.clear();
        Ok(())
    }

    /// Reads once, and passes on the first byte and the body of each complete packet. Cancel-safe.
    pub(super) async fn receive(
        &mut self,
        mut handle: impl FnMut(u8, &[u8], &mut Output) -> Option<()>,
    ) -> Result<(), Failure> {
        self.input.reserve(INPUT_BYTES - self.input.len());
        if self.stream.read_buf(&mut self.input).await? == 0 {
            return Err("the broker has closed a connection".into());
        }
        let mut unread = self.input.as_slice();
        while let [kind, rest @ ..] = unread
            && let Some((body, rest)) = split_body(rest)
        {
            handle(*kind, body, &mut self.output)
                .ok_or_else(|| format!("unexpected packet {kind:x} {body:x?}"))?;
            unread = rest;
        }
        self.input.drain(..self.input.len() - unread.len());
        Ok(())
    }

    async fn ask<const BYTES: usize>(&mut self, expected: [u8; BYTES]) -> Result<(), Failure> {
        self.flush().await?;
        let mut answer = [0; BYTES];
        tokio::time::timeout(ANSWER_TIMEOUT, self.stream.read_exact(&mut answer)).await??;
        if answer == expected {
            Ok(())
        } else {
            Err(format!("expected {expected:x?}, got {answer:x?}").into())
        }
    }
}
