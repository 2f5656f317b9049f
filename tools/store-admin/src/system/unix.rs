//! Linux and macOS.

use std::fs::{Metadata, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::process::{ExitCode, Stdio};

use rustix::process::{Pid, Resource, Rlimit, getrlimit, kill_process, setrlimit};
use tokio::process::{Child, Command};
pub(crate) use tokio::signal::unix::Signal as Hangups;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::failure::{Context as _, Outcome};

/// How the demo kills a node, and how the demo stops its nodes.
pub(crate) const KILLED_BY: &str = "SIGKILL";
pub(crate) const STOPPED_BY: &str = "SIGTERM";
/// What makes the nodes read their secret again.
pub(crate) const RELOAD_NODES: &str = "send each SIGHUP";
/// The variable that names the folder for temporary files.
pub(crate) const TEMPORARY_FOLDER_VARIABLE: &str = "TMPDIR";
/// A single quote inside single quotes, for the shell.
pub(crate) const QUOTED_QUOTE: &str = r#"'"'"'"#;

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    main()
}

/// Refuses `migrate` on a system for which the old program does not build.
pub(crate) fn check_old_program_runs() -> Outcome {
    Ok(())
}

/// The signals that stop a node, and a watch.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    pub(crate) fn new() -> Outcome<Self> {
        let of = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self { terminate: of(SignalKind::terminate())?, interrupt: of(SignalKind::interrupt())? })
    }

    /// Waits for the next signal. Cancel-safe: a signal that is not received here is received by the next call.
    pub(crate) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// Catches SIGHUP from now on.
pub(crate) fn hangups() -> Outcome<Hangups> {
    signal(SignalKind::hangup()).context("cannot listen for signals")
}

/// Ends the process as Ctrl-C does without a handler.
pub(crate) fn end_as_interrupted() {
    let _ = signal_hook::low_level::emulate_default_handler(signal_hook::consts::SIGINT);
}

/// Each client takes a file descriptor, and the usual soft limit is 1,024. If the system refuses, the node serves fewer clients.
pub(crate) fn raise_open_files_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
}

/// Sends a state of sd_notify(3), such as `READY=1`. It does nothing without systemd.
pub(crate) fn tell_systemd(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let address = match socket.as_encoded_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name),
        _ => SocketAddr::from_pathname(&socket),
    };

    let line = format!("{state}\n");
    if let Err(error) =
        address.and_then(|address| UnixDatagram::unbound()?.send_to_addr(line.as_bytes(), &address))
    {
        tracing::warn!(%error, "systemd cannot be notified");
    }
}

/// Keeps Ctrl-C from the child, which [`ask_to_stop`] stops instead.
pub(crate) fn detach(child: &mut Command) {
    child.stdin(Stdio::null()).process_group(0);
}

/// Asks a node that was started with [`detach`] for a clean stop.
pub(crate) async fn ask_to_stop(child: &mut Child) -> io::Result<()> {
    let Some(pid) = child.id().and_then(|id| Pid::from_raw(id.cast_signed())) else { return Ok(()) };
    Ok(kill_process(pid, rustix::process::Signal::TERM)?)
}

/// The shell's line that sets a variable.
pub(crate) fn line_to_export(variable: &str, value: &str) -> String {
    format!("export {variable}={value}")
}

/// The shell's line that ends the processes and deletes the folder.
pub(crate) fn line_to_clean_up(pids: &[String], folder: &str) -> String {
    format!("kill {}; rm -r {folder}", pids.join(" "))
}

/// Refuses a device or a named pipe on a system where the commands cannot use them.
pub(crate) fn check_usable(_path: &Path) -> Outcome {
    Ok(())
}

pub(crate) fn is_named_pipe(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| it.file_type().is_fifo())
}

/// Makes the temporary folder accessible to its owner only.
pub(crate) fn make_private(folder: &mut tempfile::Builder<'_, '_>) {
    folder.permissions(Permissions::from_mode(0o700));
}

/// Gives the file the owner and the mode of another file.
pub(crate) fn copy_access(from: &Metadata, to: &Path) -> io::Result<()> {
    chown(to, Some(from.uid()), Some(from.gid()))?;
    std::fs::set_permissions(to, from.permissions())
}
