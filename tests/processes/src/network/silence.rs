//! Silent connections, as port scans, broken clients and attackers open them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// The pause after a failed attempt to connect.
const PAUSE: Duration = Duration::from_millis(10);

/// Silent connections, each of which is opened again as soon as its listener closes it. Dropping it closes them.
#[derive(Debug)]
pub struct SilentConnections {
    _tasks: JoinSet<()>,
    opened: Arc<AtomicUsize>,
}

impl SilentConnections {
    /// Opens `count` connections, spread over these addresses.
    #[must_use]
    pub fn open(addresses: &[String], count: usize) -> Self {
        let (mut tasks, opened) = (JoinSet::new(), Arc::new(AtomicUsize::new(0)));
        for address in addresses.iter().cycle().take(count) {
            tasks.spawn(renew(address.clone(), Arc::clone(&opened)));
        }
        Self { _tasks: tasks, opened }
    }

    /// How many have been opened so far, renewed ones included.
    #[must_use]
    pub fn opened(&self) -> usize {
        self.opened.load(Ordering::Relaxed)
    }
}

async fn renew(address: String, opened: Arc<AtomicUsize>) {
    loop {
        match TcpStream::connect(&address).await {
            Ok(mut stream) => {
                opened.fetch_add(1, Ordering::Relaxed);
                // The listener sends nothing to a silent peer, so this returns when it closes the connection.
                let _ = stream.read(&mut [0; 16]).await;
            }
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}
