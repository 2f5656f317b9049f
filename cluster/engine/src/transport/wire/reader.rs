//! The reading half of a connection.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::AsyncReadExt;

use super::frame::{FRAME_BYTES_MAX, Frame, FrameDecoder, FrameKind};
use super::record::Opener;
use crate::base::runtime;
use crate::transport::Closed;
use crate::transport::net::links::Gate;
use crate::transport::net::socket::ReadHalf;

/// How much is read with one system call at first, and at most.
const READ_BYTES_MIN: usize = 8 * 1024;
const READ_BYTES_MAX: usize = 128 * 1024;

/// Reads records and returns frames. All state is in `self`, so dropping a read in the middle loses nothing.
pub(crate) struct FrameReader {
    pub(crate) source: ReadHalf,
    /// Holds bytes back when a test disturbs the link.
    gate: Option<Gate>,
    opener: Opener,
    /// Received bytes of records that are not complete yet.
    sealed: BytesMut,
    decoder: FrameDecoder,
    stall_timeout: Duration,
    /// Grows while reads fill it, so that idle connections stay small and busy ones need few system calls.
    read_bytes: usize,
}

impl FrameReader {
    pub(crate) fn new(source: ReadHalf, opener: Opener, stall_timeout: Duration) -> Self {
        Self {
            source,
            gate: None,
            opener,
            sealed: BytesMut::new(),
            decoder: FrameDecoder::new(FRAME_BYTES_MAX),
            stall_timeout,
            read_bytes: READ_BYTES_MIN,
        }
    }

    /// Lets tests disturb the link, once the handshake is over.
    pub(crate) fn open_up(&mut self, gate: Option<Gate>) {
        self.gate = gate;
    }

    /// Gives the socket back, to drain it before it is closed.
    pub(crate) fn into_source(self) -> ReadHalf {
        self.source
    }

    /// The next frame, or how the connection ended.
    ///
    /// # Cancel safety
    ///
    /// Safe: bytes that have arrived stay in the buffer.
    pub(crate) async fn next(&mut self) -> Result<Frame, Closed> {
        loop {
            if let Some(frame) = self.decoder.next()? {
                return if frame.kind == FrameKind::Bye { Err(Closed::ByPeer) } else { Ok(frame) };
            }
            self.fill().await?;
            self.opener.open(&mut self.sealed, self.decoder.arrived())?;
        }
    }

    /// Waits until more bytes have come.
    async fn fill(&mut self) -> Result<(), Closed> {
        let have = self.sealed.len() + self.decoder.unfinished();
        let count = if have == 0 { self.read().await? } else { self.read_or_stall(have).await? };
        if count > 0 {
            return Ok(());
        }
        Err(if have == 0 { Closed::Vanished } else { Closed::MidFrame { have } })
    }

    /// As [`Self::read`], but fails if the peer pauses for too long in the middle of a frame.
    async fn read_or_stall(&mut self, have: usize) -> Result<usize, Closed> {
        loop {
            if let Some(result) = runtime::within(self.stall_timeout, self.read()).await {
                return Ok(result?);
            }
            // Bytes that a test holds back have been sent, so the peer has not stalled.
            if !self.gate.as_ref().is_some_and(Gate::holds_back) {
                return Err(Closed::Stalled { after: self.stall_timeout, have });
            }
        }
    }

    async fn read(&mut self) -> io::Result<usize> {
        self.sealed.reserve(self.read_bytes);
        let count = match &mut self.gate {
            None => self.source.read_buf(&mut self.sealed).await?,
            Some(gate) => gate.read(&mut self.source, &mut self.sealed).await?,
        };
        if count >= self.read_bytes {
            self.read_bytes = (self.read_bytes * 2).min(READ_BYTES_MAX);
        }
        Ok(count)
    }
}
