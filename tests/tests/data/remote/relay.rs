//! A port that leads to a node, and can fall silent.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

pub(super) struct Relay {
    pub(super) address: String,
    /// `None`: no byte passes, and no connection ends.
    target: watch::Sender<Option<SocketAddr>>,
    /// Each connection holds a clone.
    open: Arc<()>,
}

impl Relay {
    /// It is silent at first.
    pub(super) async fn bind() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let relay = Self { address, target: watch::Sender::new(None), open: Arc::default() };

        let target = relay.target.subscribe();
        let open = Arc::downgrade(&relay.open);
        tokio::spawn(async move {
            while let Ok((from, _)) = listener.accept().await {
                tokio::spawn(forward(from, target.clone(), open.upgrade()));
            }
        });
        relay
    }

    pub(super) fn lead_to(&self, target: SocketAddr) {
        self.target.send_replace(Some(target));
    }

    /// The present connections stay silent for good.
    pub(super) fn hang(&self) {
        self.target.send_replace(None);
    }

    pub(super) fn connections(&self) -> usize {
        Arc::strong_count(&self.open) - 1
    }
}

/// The address of a load balancer that leads each new connection to the next of these nodes.
pub(super) async fn balance(nodes: impl Iterator<Item = SocketAddr> + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        for node in nodes {
            let (mut from, _) = listener.accept().await.unwrap();
            let mut to = TcpStream::connect(node).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut from, &mut to).await });
        }
    });
    address
}

async fn forward(
    mut from: TcpStream,
    mut target: watch::Receiver<Option<SocketAddr>>,
    _counted: Option<Arc<()>>,
) -> Option<()> {
    let address = (*target.wait_for(Option::is_some).await.ok()?)?;
    let mut to = TcpStream::connect(address).await.ok()?;
    tokio::select! {
        biased;
        _ = target.changed() => {}
        _ = tokio::io::copy_bidirectional(&mut from, &mut to) => return None,
    }
    std::future::pending().await
}
