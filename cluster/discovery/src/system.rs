//! All that differs between Unix and Windows in the strategies.

use std::net::{Ipv4Addr, SocketAddrV4};

use tokio::process::Command;

/// The address to which a member of a multicast group binds. Bound to the group, a socket gets no unicast datagrams
/// from other networks, but Windows does not allow that.
pub(crate) fn multicast_binding(group: SocketAddrV4) -> SocketAddrV4 {
    if cfg!(windows) { SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, group.port()) } else { group }
}

/// A line for the system's shell, which [`kill_with_children`] can end.
#[cfg(unix)]
pub(crate) fn shell(line: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).process_group(0);
    shell
}

#[cfg(windows)]
pub(crate) fn shell(line: &str) -> Command {
    let mut shell = Command::new("cmd");
    // With /S, cmd removes the outer quotes and leaves the others as they are.
    shell.args(["/D", "/S", "/C"]).raw_arg(format!("\"{line}\""));
    shell
}

#[cfg(unix)]
pub(crate) fn kill_with_children(shell: u32) {
    use rustix::process::{Pid, Signal, kill_process_group};
    if let Some(leader) = Pid::from_raw(shell.cast_signed()) {
        let _ = kill_process_group(leader, Signal::KILL);
    }
}

#[cfg(windows)]
pub(crate) fn kill_with_children(shell: u32) {
    // It is waited for, since the id may be given to another process once the caller has closed its handle.
    let _ = std::process::Command::new("taskkill").args(["/F", "/T", "/PID", &shell.to_string()]).output();
}
