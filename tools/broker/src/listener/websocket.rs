//! The binary frames of a WebSocket as a byte stream. A packet may span frames, and a frame may hold several.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http::header::SEC_WEBSOCKET_PROTOCOL;
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::pieces::Pieces;
use crate::byte_stream::ByteStream;
use crate::mqtt::reason::Reason;

/// The largest frame that is sent, and the largest that arrives as a whole.
const FRAME_BYTES: usize = 64 << 10;
const READ_BYTES: usize = 4 << 10;

struct WebSocket {
    frames: WebSocketStream<Pieces>,
    unread: Bytes,
}

pub(super) async fn accept(stream: Box<dyn ByteStream>) -> Result<Box<dyn ByteStream>, Reason> {
    let bytes_max = Some(FRAME_BYTES);
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(4 * FRAME_BYTES)
        .max_frame_size(bytes_max)
        .max_message_size(bytes_max);
    let upgraded =
        tokio_tungstenite::accept_hdr_async_with_config(stream, choose_subprotocol, Some(config)).await;
    // The handshake fails if anything follows the request, so no frame has been read yet.
    let stream = Pieces::new(upgraded.map_err(|_| Reason::Handshake)?.into_inner());
    let frames = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
    Ok(Box::new(WebSocket { frames, unread: Bytes::new() }))
}

fn choose_subprotocol(request: &Request, mut response: Response) -> Result<Response, ErrorResponse> {
    let lists =
        request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|list| list.to_str().ok());
    if !lists.flat_map(|list| list.split(',')).any(|name| name.trim() == "mqtt") {
        let mut refusal = ErrorResponse::new(Some("the subprotocol must be mqtt".to_owned()));
        *refusal.status_mut() = StatusCode::BAD_REQUEST;
        return Err(refusal);
    }
    response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("mqtt"));
    Ok(response)
}

impl AsyncRead for WebSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.unread.is_empty() {
            match ready!(self.frames.poll_next_unpin(context)).transpose().map_err(as_io)? {
                Some(Message::Binary(bytes)) => self.unread = bytes,
                Some(Message::Text(_)) => return Poll::Ready(Err(io::ErrorKind::InvalidData.into())),
                Some(Message::Close(_)) | None => break,
                Some(_) => {}
            }
        }
        let bytes = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(bytes));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WebSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.as_mut().poll_flush(context))?;
        let frame = bytes.get(..FRAME_BYTES).unwrap_or(bytes);
        self.frames.start_send_unpin(Message::Binary(Bytes::copy_from_slice(frame))).map_err(as_io)?;
        Poll::Ready(Ok(frame.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.frames.poll_flush_unpin(context).map_err(as_io)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.frames.poll_close_unpin(context).map_err(as_io)
    }
}

fn as_io(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        Error::Capacity(_) => io::ErrorKind::FileTooLarge.into(),
        Error::Protocol(ProtocolError::ResetWithoutClosingHandshake)
        | Error::ConnectionClosed
        | Error::AlreadyClosed => io::ErrorKind::ConnectionReset.into(),
        _ => io::ErrorKind::InvalidData.into(),
    }
}
