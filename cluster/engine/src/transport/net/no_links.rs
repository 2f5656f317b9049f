//! Replaces `links` without the feature `test-hooks`: no link is disturbed.

use std::io;

use bytes::BytesMut;
use tokio::io::AsyncRead;

use crate::transport::{PeerIdentity, TransportConfig};

/// There is none.
pub(crate) enum Gate {}

impl Gate {
    pub(crate) fn new(_: &TransportConfig, _: &PeerIdentity, _: &PeerIdentity, _: bool) -> Option<Self> {
        None
    }

    pub(crate) fn holds_back(&self) -> bool {
        match *self {}
    }

    pub(crate) async fn read(
        &mut self,
        _: &mut (impl AsyncRead + Unpin),
        _: &mut BytesMut,
    ) -> io::Result<usize> {
        match *self {}
    }
}

pub(crate) async fn passable(_: &TransportConfig, _: &PeerIdentity, _: &str) -> io::Result<()> {
    Ok(())
}
