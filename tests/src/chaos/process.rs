//! A node process, as its driver sees it.

use std::collections::HashMap;
use std::fs::OpenOptions;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft_processes::{OwnedChild, command_on};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::{mpsc, oneshot};

use super::node::NodeArgs;
use super::protocol::{Answer, Ask, Request, Response};
use crate::binary;

/// Lines that may wait to be written to a process that does not read.
const LINES_MAX: usize = 1_024;
/// How long a node may take to start: it may have to copy tables, and the machine may be busy.
const START: Duration = Duration::from_secs(60);

/// A running process; dropping it kills it.
pub(super) struct Process {
    pub(super) child: OwnedChild,
    link: Link,
}

/// Sends requests to a process; clones share the process.
#[derive(Clone)]
pub(super) struct Link {
    lines: mpsc::Sender<String>,
    pending: Arc<Pending>,
}

/// Why there is no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lost {
    /// The process is gone. It may have carried out the request.
    Gone,
    /// It did not answer in time, and may still carry out the request.
    Late,
}

#[derive(Default)]
struct Pending {
    last: AtomicU64,
    /// `None` once the process has ended.
    answers: Mutex<Option<HashMap<u64, oneshot::Sender<Answer>>>>,
}

impl Pending {
    fn with<T>(&self, then: impl FnOnce(&mut Option<HashMap<u64, oneshot::Sender<Answer>>>) -> T) -> T {
        then(&mut self.answers.lock())
    }
}

impl Process {
    /// Starts a node and waits until it runs. Its log is appended to a file.
    pub(super) async fn start(runner: &[String], args: &NodeArgs, log: &Path) -> Result<Self, String> {
        let (child, stdin, stdout) =
            spawn(runner, args, log).map_err(|error| format!("{}: {error}", args.name))?;
        let pending =
            Arc::new(Pending { last: AtomicU64::new(0), answers: Mutex::new(Some(HashMap::new())) });
        let (started, running) = oneshot::channel();
        pending.with(|answers| answers.as_mut().map(|answers| answers.insert(0, started)));
        let (lines, waiting) = mpsc::channel(LINES_MAX);
        tokio::spawn(write(stdin, waiting));
        tokio::spawn(read(stdout, Arc::clone(&pending)));
        match tokio::time::timeout(START, running).await {
            Ok(Ok(Answer::Started)) => Ok(Self { child, link: Link { lines, pending } }),
            Ok(_) => Err(format!("{} ended before it ran; its log says why", args.name)),
            Err(_) => Err(format!("{} did not run within {START:?}", args.name)),
        }
    }

    pub(super) fn link(&self) -> Link {
        self.link.clone()
    }
}

impl Link {
    /// Sends a request and waits for the answer.
    pub(super) async fn ask(&self, ask: Ask, patience: Duration) -> Result<Answer, Lost> {
        let id = self.pending.last.fetch_add(1, Ordering::Relaxed) + 1;
        let (sender, answer) = oneshot::channel();
        let waits = self.pending.with(|answers| answers.as_mut().map(|answers| answers.insert(id, sender)));
        waits.ok_or(Lost::Gone)?;
        let exchange = async {
            let line = serde_json::to_string(&Request { id, ask }).expect("a request is JSON");
            self.lines.send(line + "\n").await.map_err(|_| Lost::Gone)?;
            answer.await.map_err(|_| Lost::Gone)
        };
        let answered = tokio::time::timeout(patience, exchange).await;
        self.pending.with(|answers| answers.as_mut().map(|answers| answers.remove(&id)));
        answered.unwrap_or(Err(Lost::Late))
    }

    /// As [`Link::ask`], for a request that has to succeed.
    pub(super) async fn order(&self, ask: Ask, patience: Duration) -> Result<Answer, String> {
        match self.ask(ask.clone(), patience).await {
            Ok(Answer::Failed(why)) => Err(format!("{ask:?}: {why}")),
            Ok(answer) => Ok(answer),
            Err(lost) => Err(format!("{ask:?}: {lost:?}")),
        }
    }

    /// Whether the process has ended.
    pub(super) fn is_gone(&self) -> bool {
        self.pending.with(|answers| answers.is_none())
    }

    /// The number of unanswered requests.
    pub(super) fn unanswered(&self) -> usize {
        self.pending.with(|answers| answers.as_ref().map_or(0, HashMap::len))
    }
}

fn spawn(
    runner: &[String],
    args: &NodeArgs,
    log: &Path,
) -> io::Result<(OwnedChild, pipe::Sender, pipe::Receiver)> {
    let log = OpenOptions::new().create(true).append(true).open(log)?;
    let (input, requests) = io::pipe()?;
    let (responses, output) = io::pipe()?;
    let mut command = command_on(runner, &binary::program("trial"));
    command.args(["chaos", "node"]).args(args.words());
    let child =
        OwnedChild::redirected(&mut command, |command| command.stdin(input).stdout(output).stderr(log))?;
    Ok((
        child,
        pipe::Sender::from_owned_fd(requests.into())?,
        pipe::Receiver::from_owned_fd(responses.into())?,
    ))
}

async fn write(mut stdin: pipe::Sender, mut lines: mpsc::Receiver<String>) {
    while let Some(line) = lines.recv().await {
        if stdin.write_all(line.as_bytes()).await.is_err() {
            return;
        }
    }
}

async fn read(stdout: pipe::Receiver, pending: Arc<Pending>) {
    let mut lines = BufReader::new(stdout).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let Ok(Response { id, answer }) = serde_json::from_str(&line) else { break };
        let waiting = pending.with(|answers| answers.as_mut().and_then(|answers| answers.remove(&id)));
        if let Some(waiting) = waiting {
            // The caller may have stopped waiting.
            let _ = waiting.send(answer);
        }
    }
    pending.with(|answers| *answers = None);
}
