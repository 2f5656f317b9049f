//! The byte stream of a client as packets. An idle connection holds no buffer.

use std::future::poll_fn;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::time::Instant;

use crate::byte_stream::ByteStream;
use crate::clock::ExpiryClock;
use crate::metrics::Counters;
use crate::mqtt::decode::Frame;
use crate::mqtt::encode::Encoder;
use crate::mqtt::message::Message;
use crate::mqtt::packet::{Incoming, Outgoing, Version};
use crate::mqtt::reason::Reason;
use crate::trace::Tap;

const READ_BYTES: usize = 16 << 10;
/// With so much unwritten, no further message is taken for the client.
const BACKLOG_BYTES: usize = 64 << 10;
/// The same for a durable session, which waits for a commit each time that it takes messages.
pub(super) const DURABLE_BACKLOG_BYTES: usize = 512 << 10;
/// The input of a round that waits for other nodes.
const ROUND_BYTES: usize = 1 << 20;
/// How long a closing connection waits for its client to read the last packet.
const LINGER: Duration = Duration::from_secs(2);

pub(super) struct Wire<'a> {
    stream: Box<dyn ByteStream>,
    pub(super) encoder: Encoder<'a>,
    pub(super) tap: Tap<'a>,
    counters: &'a Counters,
    packet_bytes_max: u32,
    has_connect: bool,
    pub(super) is_durable: bool,
    input: Vec<u8>,
    parsed: usize,
    /// Why nothing follows `input`. A stream may report its end only once.
    end: Option<Reason>,
    /// `written <= released <= output.len()`; what follows `released` waits for a commit.
    output: Vec<u8>,
    written: usize,
    released: usize,
    /// Since when a packet has been incomplete.
    pub(super) reading_since: Option<Instant>,
    /// Since when the client has read nothing.
    pub(super) writing_since: Option<Instant>,
}

impl<'a> Wire<'a> {
    pub(super) fn new(
        stream: Box<dyn ByteStream>,
        packet_bytes_max: u32,
        counters: &'a Counters,
        clock: &'a ExpiryClock,
    ) -> Self {
        Self {
            stream,
            counters,
            packet_bytes_max,
            encoder: Encoder::new(Version::V3, clock),
            has_connect: false,
            is_durable: false,
            tap: Tap::default(),
            input: Vec::new(),
            parsed: 0,
            end: None,
            output: Vec::new(),
            written: 0,
            released: 0,
            reading_since: None,
            writing_since: None,
        }
    }

    /// The next packet among the bytes that have been read.
    pub(super) fn receive(&mut self) -> Result<Option<Incoming>, Reason> {
        let unparsed = self.input.get(self.parsed..).unwrap_or_default();
        // The version comes before the size, so that a CONNECT that is too large gets its reason code.
        if !self.has_connect
            && let Some(version) = Frame::version(unparsed)?
        {
            self.encoder.version = version;
        }
        let Some(frame) = Frame::first(unparsed, self.packet_bytes_max)? else {
            return Ok(None);
        };
        if std::mem::replace(&mut self.has_connect, true) && frame.is_connect() {
            return Err(Reason::ProtocolError);
        }
        self.parsed += frame.bytes;
        self.reading_since = None;
        frame
            .decode(self.encoder.version, self.encoder.clock)
            .inspect(|packet| self.tap.received(packet))
            .map(Some)
    }

    /// Frees what has been parsed, and starts the clock of an incomplete packet.
    fn compact(&mut self) {
        if self.parsed > 0 {
            self.input = self.input.split_off(std::mem::take(&mut self.parsed));
        }
        if !self.input.is_empty() {
            self.reading_since.get_or_insert_with(Instant::now);
        }
    }

    /// Ends a round: writes what the socket takes without waiting. Returns whether a packet is left to receive.
    pub(super) async fn end_round(&mut self) -> bool {
        poll_fn(|context| {
            self.write(context);
            Poll::Ready(())
        })
        .await;
        let has_packet = self.has_packet();
        if !has_packet {
            self.compact();
        }
        has_packet
    }

    /// The packet is held back until [`Wire::release`].
    pub(super) fn send(&mut self, packet: &Outgoing<'_>) -> Result<(), Reason> {
        let bytes = self.encoder.encode(packet)?;
        if !bytes.is_empty() {
            self.tap.sent(packet);
        }
        if self.output.is_empty() {
            self.output = bytes
        } else {
            self.output.extend_from_slice(&bytes)
        }
        Ok(())
    }

    pub(super) fn release(&mut self) {
        self.released = self.output.len();
    }

    pub(super) fn discard(&mut self) {
        self.output.truncate(self.released);
    }

    /// Whether [`Wire::receive`] would return a packet or an error.
    pub(super) fn has_packet(&self) -> bool {
        !matches!(
            Frame::first(self.input.get(self.parsed..).unwrap_or_default(), self.packet_bytes_max),
            Ok(None)
        )
    }

    pub(super) fn is_backlogged(&self) -> bool {
        self.output.len() >= self.backlog_bytes()
    }

    fn backlog_bytes(&self) -> usize {
        if self.is_durable { DURABLE_BACKLOG_BYTES } else { BACKLOG_BYTES }
    }

    /// Reads what has arrived, up to the size of a round. The next [`Wire::exchange`] reports an end of the stream again.
    pub(super) fn read_available(&mut self, bytes_max: usize) {
        self.input.drain(..std::mem::take(&mut self.parsed));
        while self.input.len() < ROUND_BYTES.min(bytes_max)
            && self.exchange(true).now_or_never() == Some(Ok(()))
        {}
    }

    /// Reads until this many packets have arrived, a round is full, or the stream has ended. Cancel-safe.
    pub(super) async fn until_packets(&mut self, mut count: usize) {
        let mut position = self.parsed;
        while count > 0 && self.input.len() < ROUND_BYTES {
            match Frame::first(self.input.get(position..).unwrap_or_default(), self.packet_bytes_max) {
                Ok(Some(frame)) => {
                    position += frame.bytes;
                    count -= 1;
                }
                Ok(None) => {
                    if self.exchange(true).await.is_err() {
                        return;
                    }
                }
                Err(_) => return,
            }
        }
    }

    /// Writes, and returns when bytes have arrived or a backlog is gone. Cancel-safe.
    pub(super) async fn exchange(&mut self, wants_input: bool) -> Result<(), Reason> {
        poll_fn(|context| {
            let was_backlogged = self.is_backlogged();
            self.write(context);
            // Messages alone never fill this much, so a client that writes before it reads is not blocked.
            let has_room = self.output.len() < 2 * self.backlog_bytes() + self.packet_bytes_max as usize;
            match if wants_input && has_room { self.poll_read(context) } else { Poll::Pending } {
                Poll::Pending if was_backlogged && !self.is_backlogged() => Poll::Ready(Ok(())),
                read => read,
            }
        })
        .await
    }

    /// Returns when the client has closed the connection, unless it has left a packet to be handled. Cancel-safe.
    pub(super) async fn abandoned(&mut self) -> Reason {
        while !self.has_packet() {
            if let Err(reason) = self.exchange(true).await {
                return reason;
            }
        }
        std::future::pending().await
    }

    /// Reads what has arrived, without waiting. Returns why the connection has ended, if it has. A client that has sent more
    /// than the largest packet counts as gone, because its end could hide behind the rest.
    pub(super) fn read_ahead(&mut self) -> Option<Reason> {
        while self.input.len() - self.parsed <= self.packet_bytes_max as usize + BACKLOG_BYTES {
            // A task that has used up its turn would find nothing.
            let read = tokio::task::unconstrained(poll_fn(|context| self.poll_read(context)));
            if let Err(end) = read.now_or_never()? {
                return Some(end);
            }
        }
        Some(Reason::ConnectionLost)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// The messages among the packets that [`Wire::receive`] would return.
    pub(super) fn peek_messages(&self) -> impl Iterator<Item = Message> {
        let mut position = self.parsed;
        std::iter::from_fn(move || {
            let frame = Frame::first(self.input.get(position..)?, self.packet_bytes_max).ok()??;
            position += frame.bytes;
            frame.decode(self.encoder.version, self.encoder.clock).ok()
        })
        .filter_map(|packet| match packet {
            Incoming::Publish { message, .. } => Some(message),
            _ => None,
        })
    }

    /// Drops what was not released, and sends a last packet. It then reads on: closing with unread input resets the
    /// connection, and the client might lose that packet.
    pub(super) async fn close(mut self, last: Option<Outgoing<'_>>) {
        self.discard();
        let _ = last.map(|packet| self.send(&packet));
        self.release();
        // Input may follow a bad frame of a WebSocket.
        self.end = None;
        let linger = async {
            poll_fn(|context| self.poll_flush(context)).await?;
            self.stream.shutdown().await?;
            while poll_fn(|context| self.poll_read(context)).await.is_ok() {
                self.input.clear();
            }
            std::io::Result::Ok(())
        };
        let _ = tokio::time::timeout(LINGER, linger).await;
    }

    /// An error only drops the output. The packets that the client has sent before are still read, and then its end.
    fn write(&mut self, context: &mut Context<'_>) {
        if self.released == 0 {
            return;
        }
        if self.poll_flush(context).is_pending() {
            self.writing_since.get_or_insert_with(Instant::now);
            return;
        }
        self.output = self.output.split_off(self.released);
        (self.written, self.released, self.writing_since) = (0, 0, None);
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        while let Some(unwritten @ [_, ..]) = self.output.get(self.written..self.released) {
            let bytes = ready!(Pin::new(&mut self.stream).poll_write(context, unwritten))?;
            if bytes == 0 {
                return Poll::Ready(Err(std::io::ErrorKind::WriteZero.into()));
            }
            self.counters.bytes_sent.add(bytes);
            self.written += bytes;
            self.writing_since = None;
        }
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Reason>> {
        if let Some(end) = self.end {
            return Poll::Ready(Err(end));
        }

        let mut space = [MaybeUninit::uninit(); READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut space);
        let read = ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer));
        self.input.extend_from_slice(buffer.filled());
        self.counters.bytes_received.add(buffer.filled().len());

        self.end = match read.map_err(|error| error.kind()) {
            Ok(()) if !buffer.filled().is_empty() => None,
            Err(std::io::ErrorKind::InvalidData) => Some(Reason::MalformedPacket),
            Err(std::io::ErrorKind::FileTooLarge) => Some(Reason::PacketTooLarge),
            _ => Some(Reason::ConnectionLost),
        };
        Poll::Ready(self.end.map_or(Ok(()), Err))
    }
}
