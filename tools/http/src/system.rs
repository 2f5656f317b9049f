//! All that differs between Linux and other systems: the figures of the process, and socket options.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// The figures of this process. Each is `None` without Linux's `/proc`.
#[derive(Default)]
pub(crate) struct ProcessFigures {
    pub(crate) cpu_seconds: Option<f64>,
    pub(crate) files_max: Option<f64>,
}

#[cfg(target_os = "linux")]
pub(crate) fn process_figures() -> ProcessFigures {
    use rustix::param::clock_ticks_per_second;
    use rustix::process::{Resource, getrlimit};
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The name of the program, in brackets, may hold spaces. The user time is the twelfth field after it.
    let ticks: Option<f64> = stat.rsplit_once(") ").and_then(|(_, fields)| {
        fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<f64>().ok()).sum()
    });
    ProcessFigures {
        cpu_seconds: ticks.map(|ticks| ticks / clock_ticks_per_second() as f64),
        files_max: getrlimit(Resource::Nofile).current.map(|limit| limit as f64),
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn process_figures() -> ProcessFigures {
    ProcessFigures::default()
}

/// Apart from the other figures, since it takes long with many connections.
pub(crate) fn open_files() -> Option<f64> {
    Some(std::fs::read_dir("/proc/self/fd").ok()?.count() as f64)
}

/// Lets the kernel end a connection whose client has read nothing for this long.
#[cfg(target_os = "linux")]
pub(crate) fn limit_stall(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(limit))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_stall(_stream: &TcpStream, _limit: Duration) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// As [`TcpListener::bind`], with a backlog in which a burst of clients leaves room for a probe.
pub(crate) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // On Windows it would let another program take the port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(4_096)
}

/// Ends the listening of a socket, also for the copies of its descriptor in other processes.
#[cfg(target_os = "linux")]
pub(crate) fn stop_listening(socket: &TcpListener) -> io::Result<()> {
    socket2::SockRef::from(socket).shutdown(std::net::Shutdown::Read)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn stop_listening(_socket: &TcpListener) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
