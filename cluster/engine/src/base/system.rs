//! All that differs between Linux, macOS and Windows above the store.

use std::fs::Metadata;
use std::io;
use std::time::Duration;

use socket2::SockRef;

/// Installs the handlers of the signals that ask a process to stop. The future resolves at the first signal.
pub fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    #[cfg(unix)]
    let (mut terminate, mut interrupt) = {
        use tokio::signal::unix::{SignalKind, signal};
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?)
    };
    #[cfg(windows)]
    let (mut terminate, mut interrupt) =
        (tokio::signal::windows::ctrl_break()?, tokio::signal::windows::ctrl_c()?);
    Ok(async move {
        super::runtime::unless(terminate.recv(), interrupt.recv()).await;
    })
}

/// The permission bits of a file, on a system that has them.
#[cfg(unix)]
pub(crate) fn mode_of(file: &Metadata) -> Option<u32> {
    Some(std::os::unix::fs::MetadataExt::mode(file) & 0o777)
}

#[cfg(not(unix))]
pub(crate) fn mode_of(_file: &Metadata) -> Option<u32> {
    None
}

/// The number of the user of this process. On Windows it is 0, since each user has a temporary directory there.
pub(crate) fn user_id() -> u32 {
    #[cfg(unix)]
    return rustix::process::geteuid().as_raw();
    #[cfg(not(unix))]
    0
}

/// Whether the file belongs to the user of this process, as far as the system tells.
#[cfg(unix)]
pub(crate) fn is_own(file: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::uid(file) == user_id()
}

#[cfg(not(unix))]
pub(crate) fn is_own(_file: &Metadata) -> bool {
    true
}

/// Lets the kernel end a connection whose sent data is not acknowledged in time.
#[cfg(target_os = "linux")]
pub(crate) fn limit_unacknowledged(socket: &SockRef<'_>, limit: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(limit))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_unacknowledged(_socket: &SockRef<'_>, _limit: Duration) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The descriptor of a socket, and the number below which this process's descriptors must stay. `None` without such a limit.
#[cfg(unix)]
pub(crate) fn descriptor_and_limit(socket: &SockRef<'_>) -> Option<(u64, u64)> {
    let descriptor = u64::try_from(std::os::fd::AsRawFd::as_raw_fd(&**socket)).ok()?;
    Some((descriptor, rustix::process::getrlimit(rustix::process::Resource::Nofile).current?))
}

#[cfg(not(unix))]
pub(crate) fn descriptor_and_limit(_socket: &SockRef<'_>) -> Option<(u64, u64)> {
    None
}

/// The resident memory of this process; `None` without Linux's `/proc`.
pub fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib: u64 = status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}
