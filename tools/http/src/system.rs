//! All that differs between Linux and other systems: the figures of the process, and a socket option.

use std::io;
use std::time::Duration;

use tokio::net::TcpStream;

/// The figures of this process. Each is `None` without Linux's `/proc`.
#[derive(Default)]
pub(crate) struct ProcessFigures {
    pub(crate) resident_bytes: Option<f64>,
    pub(crate) cpu_seconds: Option<f64>,
    pub(crate) files_max: Option<f64>,
}

#[cfg(target_os = "linux")]
pub(crate) fn process_figures() -> ProcessFigures {
    use rustix::param::{clock_ticks_per_second, page_size};
    use rustix::process::{Resource, getrlimit};
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let pages: Option<f64> = read("/proc/self/statm").split(' ').nth(1).and_then(|pages| pages.parse().ok());
    // The name of the program, in brackets, may hold spaces. The user time is the twelfth field after it.
    let ticks: Option<f64> = read("/proc/self/stat").rsplit_once(") ").and_then(|(_, fields)| {
        fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<f64>().ok()).sum()
    });
    ProcessFigures {
        resident_bytes: pages.map(|pages| pages * page_size() as f64),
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
