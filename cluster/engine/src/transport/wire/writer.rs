//! The writing half of a connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::frame::{Frame, FrameKind};
use super::outbox::Outbox;
use super::record::Sealer;
use crate::base::runtime;
use crate::transport::Closed;
use crate::transport::net::socket::WriteHalf;

/// Sealed bytes are written from this size on, even if more frames wait: it bounds the buffer of a connection.
const WRITE_BYTES: usize = 128 * 1024;

/// Unused bytes before the plain ones. On some AMD processors a copy takes 19 times as long if its target is 1 to 31
/// bytes further into a page than its source. Without this gap the header and the record length would cause that.
const GAP_BYTES: usize = 512;

/// Seals frames into records and writes them, all that wait with one system call.
pub(crate) struct FrameWriter {
    pub(crate) sink: WriteHalf,
    sealer: Sealer,
    /// The gap, and the frame bytes of the record that is being filled.
    plain: Vec<u8>,
    /// Finished records that are not written yet.
    sealed: Vec<u8>,
}

impl FrameWriter {
    pub(crate) fn new(sink: WriteHalf, sealer: Sealer) -> Self {
        Self { sink, sealer, plain: vec![0; GAP_BYTES], sealed: Vec::new() }
    }

    /// Writes one frame at once.
    pub(crate) async fn send(&mut self, frame: &Frame) -> io::Result<()> {
        self.add(frame).await?;
        self.flush().await
    }

    /// Closes the sending direction of the socket.
    pub(crate) async fn shutdown(&mut self) -> io::Result<()> {
        self.sink.shutdown().await
    }

    /// Writes the messages in `outbox` until the connection ends; records the end there.
    pub(crate) async fn run(mut self, outbox: Arc<Outbox>, side: Side, close_timeout: Duration) {
        let overdue = async {
            outbox.finishing().await;
            runtime::sleep(close_timeout).await;
        };
        // Both arms may be dropped at any point: the connection is over then, whatever was half written.
        let why = tokio::select! {
            biased;
            result = self.pump(&outbox, side) => result.map_or_else(Closed::from, |()| Closed::Here),
            why = outbox.closed() => why,
            () = overdue => Closed::Here,
        };
        outbox.close(why);
    }

    async fn pump(&mut self, outbox: &Outbox, side: Side) -> io::Result<()> {
        let mut batch = Vec::new();
        while outbox.take(&mut batch).await {
            let replies = batch.iter().filter(|frame| frame.kind.is_reply()).count();
            for frame in batch.drain(..) {
                self.add(&frame).await?;
            }
            self.flush().await?;
            if side == Side::Server {
                // Only written replies make room, so that a client which does not read them cannot pile them up here.
                outbox.answered(replies);
            }
        }
        self.send(&Frame::control(FrameKind::Bye, Vec::new())).await?;
        self.shutdown().await
    }

    async fn add(&mut self, frame: &Frame) -> io::Result<()> {
        self.add_bytes(&frame.header()).await?;
        self.add_bytes(&frame.payload).await
    }

    async fn add_bytes(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let room = GAP_BYTES + self.sealer.capacity() - self.plain.len();
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.plain.extend_from_slice(now);
            bytes = later;
            if now.len() == room {
                self.seal();
                if self.sealed.len() >= WRITE_BYTES {
                    self.write().await?;
                }
            }
        }
        Ok(())
    }

    async fn flush(&mut self) -> io::Result<()> {
        if self.plain.len() > GAP_BYTES {
            self.seal();
        }
        self.write().await
    }

    fn seal(&mut self) {
        self.sealer.seal(self.plain.split_at(GAP_BYTES).1, &mut self.sealed);
        self.plain.truncate(GAP_BYTES);
    }

    async fn write(&mut self) -> io::Result<()> {
        self.sink.write_all(&self.sealed).await?;
        self.sealed.clear();
        Ok(())
    }
}

/// Which side of the connection a writer works for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// It writes requests.
    Client,
    /// It writes replies.
    Server,
}
