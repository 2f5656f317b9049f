//! Reads files and pipes up to a limit.

use std::io;
use std::path::Path;

use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::discovery::DiscoveryError;

const MAX_BYTES: u64 = 1 << 20;

pub(crate) async fn read_all(reader: impl AsyncRead + Unpin) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if reader.take(MAX_BYTES + 1).read_to_end(&mut bytes).await? as u64 > MAX_BYTES {
        return Err(io::Error::other(format!("more than {MAX_BYTES} bytes")));
    }
    Ok(bytes)
}

pub(crate) async fn read_file(path: &Path) -> Result<Vec<u8>, DiscoveryError> {
    let read = async {
        // Opening a named pipe would block a thread for ever.
        if !tokio::fs::metadata(path).await?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        read_all(tokio::fs::File::open(path).await?).await
    };
    read.await.map_err(|error| DiscoveryError(format!("cannot read {}: {error}", path.display())))
}
