//! The socket calls of simulated processes.

use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};

use super::{End, Host, Listener, Stage, WINDOW_BYTES, Wires};
use crate::sim::packet::What;

impl Wires {
    pub fn dial(&mut self, host: Host, target: SocketAddr) -> u64 {
        self.last_connection += 1;
        let id = self.last_connection;
        let own = self.addresses.iter().find(|(_, of)| **of == host).map_or(target, |(address, _)| *address);
        let to = self.addresses.get(&target).copied().unwrap_or(usize::MAX);
        self.connections.insert(id, [End::new(host, own), End::new(to, target)]);
        self.send(id, 1, What::Dial);
        id
    }

    pub fn poll_dialed(&mut self, id: u64, context: &Context<'_>) -> Poll<io::Result<()>> {
        let Some(end) = self.end(id, 0) else { return Poll::Ready(Err(broken())) };
        match end.stage {
            Stage::Dialing => {
                end.reader = Some(context.waker().clone());
                Poll::Pending
            }
            Stage::Open | Stage::Ended => Poll::Ready(Ok(())),
            Stage::Refused => Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into())),
            Stage::Broken | Stage::Gone => Poll::Ready(Err(broken())),
        }
    }

    pub fn listen(&mut self, address: SocketAddr) -> io::Result<()> {
        if self.listeners.contains_key(&address) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        self.listeners.insert(address, Listener::default());
        Ok(())
    }

    pub fn stop_listening_at(&mut self, address: SocketAddr) {
        let backlog = self.listeners.remove(&address).map(|listener| listener.backlog).unwrap_or_default();
        for id in backlog {
            self.leave(id, 1);
        }
    }

    /// The next connection at an address, and where it comes from.
    pub fn poll_accept(
        &mut self,
        address: SocketAddr,
        context: &Context<'_>,
    ) -> Poll<io::Result<(u64, SocketAddr)>> {
        let Some(listener) = self.listeners.get_mut(&address) else {
            return Poll::Ready(Err(io::Error::other("nobody listens there")));
        };
        let Some(id) = listener.backlog.pop_front() else {
            listener.waker = Some(context.waker().clone());
            return Poll::Pending;
        };
        let from = self.end(id, 0).map_or(address, |dialer| dialer.address);
        Poll::Ready(Ok((id, from)))
    }

    /// Reads up to `most` bytes; none at the end.
    pub fn poll_read(
        &mut self,
        id: u64,
        number: usize,
        most: usize,
        context: &Context<'_>,
    ) -> Poll<io::Result<Vec<u8>>> {
        let Some(end) = self.end(id, number) else { return Poll::Ready(Err(broken())) };
        if end.stage == Stage::Broken {
            return Poll::Ready(Err(broken()));
        }
        if end.inbox.is_empty() {
            if end.stage == Stage::Ended {
                return Poll::Ready(Ok(Vec::new()));
            }
            end.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        let count = end.inbox.len().min(most);
        let bytes = end.inbox.drain(..count).collect();
        end.unread -= count;
        if let Some(waker) = self.end(id, 1 - number).and_then(|other| other.writer.take()) {
            waker.wake();
        }
        Poll::Ready(Ok(bytes))
    }

    pub fn poll_write(
        &mut self,
        id: u64,
        number: usize,
        bytes: &[u8],
        context: &Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let Some(ends) = self.connections.get_mut(&id) else { return Poll::Ready(Err(broken())) };
        let [first, second] = ends;
        let (end, other) = if number == 0 { (first, second) } else { (second, first) };
        if end.stage == Stage::Broken || end.has_shut_down {
            return Poll::Ready(Err(broken()));
        }
        let count = bytes.len().min(WINDOW_BYTES.saturating_sub(other.unread));
        if count == 0 {
            end.writer = Some(context.waker().clone());
            return Poll::Pending;
        }
        other.unread += count;
        self.send(id, 1 - number, What::Bytes(bytes.get(..count).unwrap_or_default().to_vec()));
        Poll::Ready(Ok(count))
    }

    /// Whether all that this end has sent was due at the other machine by now.
    pub fn has_delivered(&mut self, id: u64, number: usize) -> bool {
        let now_ms = self.now_ms;
        self.end(id, 1 - number).is_none_or(|other| other.not_before_ms <= now_ms)
    }

    /// Sends no more.
    pub fn shut_down(&mut self, id: u64, number: usize) {
        let Some(end) = self.end(id, number) else { return };
        if !std::mem::replace(&mut end.has_shut_down, true) {
            self.send(id, 1 - number, What::End);
        }
    }

    /// Closes one end. The other one sees the end of the stream, or a break if something was not read.
    pub fn leave(&mut self, id: u64, number: usize) {
        let Some(end) = self.end(id, number).filter(|end| end.stage != Stage::Gone) else { return };
        let was = std::mem::replace(&mut end.stage, Stage::Gone);
        let unread = !end.inbox.is_empty();
        match was {
            Stage::Broken | Stage::Refused | Stage::Gone => {}
            _ if unread => self.send(id, 1 - number, What::Break),
            _ => self.shut_down(id, number),
        }
    }
}

fn broken() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the connection broke (simulated)")
}
