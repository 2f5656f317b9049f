//! A slow link in front of a node process: a relay that paces and delays the bytes it carries, for kernels that cannot.
//!
//! The node listens at one address and names the relay's to others (`--advertise`), so that all requests to it,
//! and its answers, pass the link. A chaos run needs no relay: the kernel paces the links of its network
//! namespaces.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::network::reserved_port::ReservedPort;

/// What is carried at once.
const PACKET_BYTES: usize = 16 * 1024;
/// How long the queue of the link is: beyond it senders wait, as they do when a router drops their packets.
const QUEUE: Duration = Duration::from_millis(500);
/// Packets of one connection that may be on their way.
const PACKETS_MAX: usize = 4_096;

/// What a link carries, in each direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// All connections share it.
    pub bytes_per_s: u64,
    /// The latency in one direction: half of a round trip.
    pub delay: Duration,
}

impl Pace {
    /// A link that hardly slows anything down.
    pub const FAST: Self = Self { bytes_per_s: 10_000_000_000, delay: Duration::ZERO };

    /// A link with this bandwidth in Mbit/s and this round-trip time.
    #[must_use]
    pub fn of(mbit_per_s: u64, round_trip: Duration) -> Self {
        Self { bytes_per_s: mbit_per_s * 125_000, delay: round_trip / 2 }
    }
}

/// The link of one node. Dropping it breaks all connections.
pub struct Relay {
    address: SocketAddr,
    port: ReservedPort,
    directions: [Arc<Direction>; 2],
    runtime: Option<Runtime>,
}

/// One direction of the link.
struct Direction(Mutex<State>);

struct State {
    pace: Pace,
    /// When the link has sent everything that is queued so far.
    free_at: Instant,
}

impl Relay {
    /// A link to a port that is kept for the node.
    ///
    /// # Errors
    ///
    /// When no port or thread is available.
    pub fn start(pace: Pace) -> io::Result<Self> {
        let port = ReservedPort::take()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        listener.set_nonblocking(true)?;
        let state = || Arc::new(Direction(Mutex::new(State { pace, free_at: Instant::now() })));
        let directions = [state(), state()];
        runtime.spawn(accept(listener, port.address(), directions.clone()));
        Ok(Self { address, port, directions, runtime: Some(runtime) })
    }

    /// Where the node is to listen.
    #[must_use]
    pub fn listen(&self) -> SocketAddr {
        self.port.address()
    }

    /// Where others reach the node.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Changes the pace of what is sent from now on.
    pub fn set(&self, pace: Pace) {
        for direction in &self.directions {
            direction.0.lock().pace = pace;
        }
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Direction {
    /// Queues `bytes` bytes on the link. Returns when they have left, and when they arrive.
    fn carry(&self, bytes: usize) -> (Instant, Instant) {
        let mut state = self.0.lock();
        let takes = Duration::from_secs_f64(bytes as f64 / state.pace.bytes_per_s as f64);
        state.free_at = state.free_at.max(Instant::now()) + takes;
        (state.free_at, state.free_at + state.pace.delay)
    }
}

async fn accept(listener: std::net::TcpListener, target: SocketAddr, directions: [Arc<Direction>; 2]) {
    let listener = TcpListener::from_std(listener).expect("the listener does not block");
    while let Ok((near, _)) = listener.accept().await {
        let [there, back] = directions.clone();
        tokio::spawn(async move {
            // If the node is down, the dialer's connection is closed.
            let Ok(far) = TcpStream::connect(target).await else { return };
            let _ = (near.set_nodelay(true), far.set_nodelay(true));
            let ((near_read, near_write), (far_read, far_write)) = (near.into_split(), far.into_split());
            tokio::join!(carry(near_read, far_write, there), carry(far_read, near_write, back));
        });
    }
}

/// Carries one direction of one connection until either side ends it.
async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, direction: Arc<Direction>) {
    let (sender, mut packets) = mpsc::channel::<(Instant, Vec<u8>)>(PACKETS_MAX);
    let reading = async move {
        let mut bytes = vec![0; PACKET_BYTES];
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            let (left, arrives) = direction.carry(count);
            let packet = bytes.get(..count).unwrap_or_default().to_vec();
            if sender.send((arrives, packet)).await.is_err() {
                return;
            }
            sleep_until(left - QUEUE).await;
        }
    };
    let writing = async move {
        while let Some((arrives, packet)) = packets.recv().await {
            sleep_until(arrives).await;
            if to.write_all(&packet).await.is_err() {
                return;
            }
        }
        let _ = to.shutdown().await;
    };
    tokio::select! {
        // If the receiver is gone, this ends at once; if the sender has closed, the queued packets still arrive.
        () = writing => {}
        () = async { reading.await; std::future::pending().await } => {}
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    #[test]
    fn bytes_arrive_whole_late_and_no_faster_than_the_link_is() {
        let relay = Relay::start(Pace { bytes_per_s: 1_000_000, delay: Duration::from_millis(50) }).unwrap();
        let target = std::net::TcpListener::bind(relay.listen()).unwrap();
        let mut near = std::net::TcpStream::connect(relay.address()).unwrap();
        let (mut far, _) = target.accept().unwrap();
        let sent: Vec<u8> = (0..200_000).map(|i| (i % 251) as u8).collect();
        let began = std::time::Instant::now();
        near.write_all(&sent).unwrap();
        drop(near);
        let mut received = Vec::new();
        far.read_to_end(&mut received).unwrap();
        assert!(received == sent, "{} bytes came of {}", received.len(), sent.len());
        assert!(began.elapsed() >= Duration::from_millis(250), "{:?}", began.elapsed());
    }
}
