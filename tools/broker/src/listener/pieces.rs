//! Cuts the binary messages of a WebSocket into small ones as they arrive.
//!
//! The WebSocket library keeps a whole message in memory, and a message may hold any number of packets. MQTT gives its
//! bounds no meaning, so nothing is lost, and `packet_bytes_max` alone limits what a connection buffers.

use std::io::{self, Cursor};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

use crate::byte_stream::ByteStream;

const READ_BYTES: usize = 16 << 10;
/// The header of a longer frame is passed on, and the library refuses it.
const FRAME_BYTES_MAX: u64 = u32::MAX as u64;

pub(super) struct Pieces {
    stream: Box<dyn ByteStream>,
    /// The start of a header.
    input: Vec<u8>,
    output: Bytes,
    /// What is left of the payload of the current frame.
    left: u64,
    /// The header for the pieces of the current frame. Without one the frame is passed on as it is.
    header: Option<FrameHeader>,
    /// A binary message has begun, and its last frame is yet to come.
    is_in_message: bool,
}

impl Pieces {
    pub(super) fn new(stream: Box<dyn ByteStream>) -> Self {
        Self { stream, input: Vec::new(), output: Bytes::new(), left: 0, header: None, is_in_message: false }
    }

    fn convert(&mut self, arrived: &[u8]) -> io::Result<()> {
        let (input, mut output) = ([&self.input, arrived].concat(), Vec::new());
        let mut rest = input.as_slice();
        while !rest.is_empty() {
            if self.left > 0 {
                let (payload, after) = rest.split_at(self.left.min(rest.len() as u64) as usize);
                if let Some(header) = &mut self.header {
                    header.format(payload.len() as u64, &mut output).map_err(malformed)?;
                    header.mask.iter_mut().for_each(|mask| mask.rotate_left(payload.len() % 4));
                }
                output.extend_from_slice(payload);
                (rest, self.left) = (after, self.left - payload.len() as u64);
            } else {
                let mut cursor = Cursor::new(rest);
                let Some((header, length)) = FrameHeader::parse(&mut cursor).map_err(malformed)? else {
                    break;
                };
                let (bytes, after) = rest.split_at(cursor.position() as usize);
                (rest, self.left, self.header) = (after, length, self.header_for_pieces(header, length)?);
                match &self.header {
                    None => output.extend_from_slice(bytes),
                    Some(header) if length == 0 => header.format(0, &mut output).map_err(malformed)?,
                    Some(_) => {}
                }
            }
        }
        (self.input, self.output) = (rest.to_vec(), output.into());
        Ok(())
    }

    fn header_for_pieces(&mut self, header: FrameHeader, length: u64) -> io::Result<Option<FrameHeader>> {
        match (header.opcode, self.is_in_message) {
            _ if length > FRAME_BYTES_MAX => Ok(None),
            (OpCode::Data(Data::Binary), false) | (OpCode::Data(Data::Continue), true) => {
                self.is_in_message = !header.is_final;
                Ok(Some(FrameHeader { is_final: true, opcode: OpCode::Data(Data::Binary), ..header }))
            }
            (OpCode::Data(_), true) => Err(io::ErrorKind::InvalidData.into()),
            _ => Ok(None),
        }
    }
}

fn malformed<E>(_: E) -> io::Error {
    io::ErrorKind::InvalidData.into()
}

impl AsyncRead for Pieces {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.output.is_empty() {
            // An idle connection holds no buffer.
            self.output = Bytes::new();
            let mut space = [MaybeUninit::uninit(); READ_BYTES];
            let mut arrived = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut self.stream).poll_read(context, &mut arrived))?;
            if arrived.filled().is_empty() {
                break;
            }
            self.convert(arrived.filled())?;
        }
        let bytes = self.output.len().min(buffer.remaining());
        buffer.put_slice(&self.output.split_to(bytes));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pieces {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
