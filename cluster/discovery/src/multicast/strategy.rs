//! The sockets that ask and answer.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use super::answer_limit::AnswerLimit;
use super::datagram::{DATAGRAM_BYTES, Kind, decode, encode};
use crate::address::{MAX_ADDRESSES, checked_list, checked_port};
use crate::config::MulticastConfig;
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};
use crate::system;

/// One byte more than a datagram, so that a longer one is not cut to a valid one.
const BUFFER_BYTES: usize = DATAGRAM_BYTES + 1;

pub(crate) struct Multicast {
    config: MulticastConfig,
    responder: Mutex<Option<Responder>>,
}

/// Answers until it is dropped.
struct Responder {
    address: String,
    /// It changes at the end of a rotation of the secret.
    key: [u8; 32],
    task: JoinSet<io::Result<()>>,
}

impl Discovery for Multicast {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            checked_list("multicast", self.ask(node).await.map_err(|error| self.explain(&error))?)
        })
    }

    fn register<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(async {
            checked_port("the node's address", &node.address)?;
            let mut responder = self.responder();
            responder.take_if(|old| {
                old.address != node.address || old.key != node.key || old.task.try_join_next().is_some()
            });
            if responder.is_none() {
                let socket = self.listen(node).map_err(|error| self.explain(&error))?;
                let mut task = JoinSet::new();
                task.spawn(answer(socket, node.clone()));
                *responder = Some(Responder { address: node.address.clone(), key: node.key, task });
            }
            Ok(())
        })
    }

    fn unregister<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(async {
            let responder = self.responder().take();
            if let Some(mut responder) = responder {
                responder.task.shutdown().await;
            }
            Ok(())
        })
    }
}

impl Multicast {
    pub(crate) fn new(config: MulticastConfig) -> Self {
        Self { config, responder: Mutex::default() }
    }

    async fn ask(&self, node: &LocalNode) -> io::Result<BTreeSet<String>> {
        let interface = self.interface(node);
        let socket = UdpSocket::bind((interface, 0)).await?;
        SockRef::from(&socket).set_multicast_if_v4(&interface)?;
        socket.set_multicast_ttl_v4(self.config.ttl.into())?;
        let nonce = rand::random();
        socket.send_to(&encode(Kind::Question, &nonce, node), self.group()).await?;

        let mut addresses = BTreeSet::from([node.address.clone()]);
        let collect = async {
            while addresses.len() <= MAX_ADDRESSES {
                let mut bytes = Vec::with_capacity(BUFFER_BYTES);
                socket.recv_buf_from(&mut bytes).await?;
                let answer = decode(Kind::Answer, &bytes, node).filter(|(echoed, _)| *echoed == nonce);
                addresses.extend(answer.map(|(_, address)| address.to_owned()));
            }
            io::Result::Ok(())
        };
        tokio::time::timeout(Duration::from_millis(self.config.wait_ms), collect).await.unwrap_or(Ok(()))?;
        Ok(addresses)
    }

    fn listen(&self, node: &LocalNode) -> io::Result<UdpSocket> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&system::multicast_binding(self.group()).into())?;
        socket.join_multicast_v4(&self.config.group, &self.interface(node))?;
        UdpSocket::from_std(socket.into())
    }

    fn interface(&self, node: &LocalNode) -> Ipv4Addr {
        let own = node.address.parse::<SocketAddrV4>().ok().map(|address| *address.ip());
        let local = || own.filter(|ip| std::net::UdpSocket::bind((*ip, 0)).is_ok());
        self.config.interface.or_else(local).unwrap_or(Ipv4Addr::UNSPECIFIED)
    }

    fn group(&self) -> SocketAddrV4 {
        SocketAddrV4::new(self.config.group, self.config.port)
    }

    fn responder(&self) -> MutexGuard<'_, Option<Responder>> {
        self.responder.lock()
    }

    fn explain(&self, error: &io::Error) -> DiscoveryError {
        DiscoveryError(format!(
            "multicast on {}: {error}; check discovery.multicast.interface and port",
            self.group()
        ))
    }
}

/// Ends if the socket fails. The next `register` opens another one.
async fn answer(socket: UdpSocket, node: LocalNode) -> io::Result<()> {
    let mut limit = AnswerLimit::default();
    loop {
        let mut bytes = Vec::with_capacity(BUFFER_BYTES);
        let (_, sender) = socket.recv_buf_from(&mut bytes).await?;
        if let Some((nonce, _)) = decode(Kind::Question, &bytes, &node)
            && limit.admits(nonce, Instant::now())
            && let Err(error) = socket.send_to(&encode(Kind::Answer, &nonce, &node), sender).await
        {
            tracing::debug!(%sender, %error, "cannot answer a multicast question");
        }
    }
}
