//! Windows, for development. Printed command lines are for PowerShell.

use std::fs::Metadata;
use std::io::{self, Read as _};
use std::path::Path;
use std::process::{ExitCode, Stdio};

use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};
use tokio::sync::mpsc;

use crate::failure::{Context as _, Failure, Outcome};

pub(crate) const KILLED_BY: &str = "TerminateProcess";
pub(crate) const STOPPED_BY: &str = "a request on their stdin";
pub(crate) const RELOAD_NODES: &str = "restart the nodes one at a time";
pub(crate) const TEMPORARY_FOLDER_VARIABLE: &str = "TMP";
pub(crate) const QUOTED_QUOTE: &str = "''";

/// As on Linux. Windows gives the main thread 1 MiB, and the commands' frames are large without optimisation.
const MAIN_STACK_BYTES: usize = 8 << 20;
/// The exit code of a process that Ctrl-C has ended.
const STATUS_CONTROL_C_EXIT: u32 = 0xC000_013A;
const CREATE_NEW_PROCESS_GROUP: u32 = 0x0000_0200;

/// Windows has no SIGTERM, and its console events need a console. So the demo sets this variable for its nodes, which then
/// stop at the first byte on stdin. The end of stdin stops no node, because `demo --keep` ends before its nodes do.
const STOP_AT_INPUT: &str = "STORE_DEMO_STOP_AT_INPUT";

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    // Without this call, an older console prints the codes for colours as text.
    let _ = anstyle_query::windows::enable_ansi_colors();

    match std::thread::Builder::new().stack_size(MAIN_STACK_BYTES).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(error) => crate::failure::exit_code(Err(error).context("cannot start a thread")),
    }
}

pub(crate) fn check_old_program_runs() -> Outcome {
    Err(Failure::new(
        "`migrate` does not work on Windows, because the old program does not build there; run `migrate` on Linux, \
         for example in WSL",
    ))
}

/// The events that stop a node, and a watch.
pub(crate) struct Signals {
    ctrl_c: CtrlC,
    ctrl_break: CtrlBreak,
    /// Windows ends the process about five seconds after this event.
    console_closed: CtrlClose,
    demo_requests: mpsc::UnboundedReceiver<()>,
}

impl Signals {
    pub(crate) fn new() -> Outcome<Self> {
        let listen = || -> io::Result<Self> {
            Ok(Self {
                ctrl_c: ctrl_c()?,
                ctrl_break: ctrl_break()?,
                console_closed: ctrl_close()?,
                demo_requests: demo_requests()?,
            })
        };
        listen().context("cannot listen for signals")
    }

    /// Waits for the next event. Cancel-safe: an event that is not received here is received by the next call.
    pub(crate) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.ctrl_c.recv() => "Ctrl-C",
            _ = self.ctrl_break.recv() => "Ctrl-Break",
            _ = self.console_closed.recv() => "the console's closing",
            Some(()) = self.demo_requests.recv() => "the demo's request",
        }
    }
}

/// Yields at most one request, and none outside the demo.
fn demo_requests() -> io::Result<mpsc::UnboundedReceiver<()>> {
    let (request, requests) = mpsc::unbounded_channel();
    if std::env::var_os(STOP_AT_INPUT).is_some() {
        // The runtime would wait for a blocking task at its end, and so for input.
        std::thread::Builder::new()
            .spawn(move || io::stdin().read_exact(&mut [0]).map(|()| request.send(())))?;
    }
    Ok(requests)
}

/// Windows has no SIGHUP, so none arrives.
pub struct Hangups;

impl Hangups {
    pub(crate) async fn recv(&mut self) -> Option<()> {
        std::future::pending().await
    }
}

pub(crate) fn hangups() -> Outcome<Hangups> {
    Ok(Hangups)
}

pub(crate) fn end_as_interrupted() {
    std::process::exit(STATUS_CONTROL_C_EXIT.cast_signed());
}

/// Windows has no such limit.
pub(crate) fn raise_open_files_limit() {}

pub(crate) fn tell_systemd(_state: &str) {}

pub(crate) fn detach(child: &mut Command) {
    child.env(STOP_AT_INPUT, "1").stdin(Stdio::piped()).creation_flags(CREATE_NEW_PROCESS_GROUP);
}

pub(crate) async fn ask_to_stop(child: &mut Child) -> io::Result<()> {
    let Some(mut stdin) = child.stdin.take() else { return Ok(()) };
    stdin.write_all(b"\n").await?;
    stdin.flush().await
}

pub(crate) fn line_to_export(variable: &str, value: &str) -> String {
    format!("$env:{variable} = '{value}'")
}

/// The files of a process can be deleted only after its end.
pub(crate) fn line_to_clean_up(pids: &[String], folder: &str) -> String {
    let folder = folder.replace('\'', QUOTED_QUOTE);
    format!("Stop-Process -Id {} -PassThru | Wait-Process; Remove-Item -Recurse '{folder}'", pids.join(","))
}

/// Devices and named pipes have no metadata here. Their absolute paths tell them apart: that of `NUL` is `\\.\NUL`.
pub(crate) fn check_usable(path: &Path) -> Outcome {
    if std::path::absolute(path).is_ok_and(|full| full.to_string_lossy().starts_with(r"\\.\")) {
        return Err(Failure::new(format_args!(
            "{} is a device or a named pipe, which does not work on Windows: name a file instead",
            path.display()
        )));
    }
    Ok(())
}

/// [`check_usable`] refuses a named pipe.
pub(crate) fn is_named_pipe(_path: &Path) -> bool {
    false
}

/// The folder inherits the rights of the user's folder for temporary files.
pub(crate) fn make_private(_folder: &mut tempfile::Builder<'_, '_>) {}

/// A file inherits the rights of its folder.
pub(crate) fn copy_access(_from: &Metadata, _to: &Path) -> io::Result<()> {
    Ok(())
}
