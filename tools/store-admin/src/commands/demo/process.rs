//! One node of the demo: a child process of this same program.

use std::ffi::OsStr;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::failure::{Context, Failure, Outcome};
use crate::system;

/// How long a node may take to serve or to stop.
const PATIENCE: Duration = Duration::from_secs(30);

/// Lines of a log that are shown when something failed.
const TAIL_LINES: usize = 12;

/// A running node. It is killed when this is dropped, unless it is kept.
pub struct NodeProcess {
    child: Child,
    kept: bool,
}

/// The content of the line `ready name=… listen=… incarnation=…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ready {
    pub(super) listen: String,
    pub(super) incarnation: String,
    pub(super) http: Option<String>,
}

/// How a node of the demo is started.
pub(super) struct Start<'a> {
    pub(super) name: &'a str,
    pub(super) listen: &'a str,
    pub(super) data_dir: &'a Path,
    pub(super) log: &'a Path,
    pub(super) join: Option<&'a str>,
}

impl NodeProcess {
    /// Starts `node run` and waits until it is ready.
    pub(super) async fn start(start: &Start<'_>) -> Outcome<(Self, Ready)> {
        let words =
            ["node", "run", "--name", start.name, "--listen", start.listen, "--http", "0", "--data-dir"];
        let mut arguments = Vec::from(words.map(OsStr::new));
        arguments.push(start.data_dir.as_os_str());
        arguments.extend(start.join.into_iter().flat_map(|peer| ["--join", peer]).map(OsStr::new));
        let mut process = Self::spawn(&arguments, start.log)?;
        // Without a boot id, as on Windows, a killed node waits while it rejoins under a new id.
        let ready = process.first_parsed(start.name, parse_ready).await?;
        Ok((process, ready))
    }

    /// Starts this program, and appends its stderr to `log`.
    pub fn spawn(arguments: &[&OsStr], log: &Path) -> Outcome<Self> {
        Ok(Self { child: command(arguments, log)?.spawn().context("cannot start a node")?, kept: false })
    }

    /// Waits for the line that a node prints when it serves.
    ///
    /// # Cancel safety
    /// The line is lost.
    pub async fn first_line(&mut self, name: &str) -> Outcome<String> {
        self.first_parsed(name, |line| Some(line.to_owned())).await
    }

    /// Skips the lines that `parse` rejects.
    async fn first_parsed<T>(&mut self, name: &str, parse: fn(&str) -> Option<T>) -> Outcome<T> {
        let stdout = self.child.stdout.take().ok_or("its stdout is not connected").context(name)?;
        let mut lines = BufReader::new(stdout).lines();
        let wanted = async {
            while let Some(line) = lines.next_line().await? {
                if let Some(parsed) = parse(&line) {
                    return Ok(Some(parsed));
                }
            }
            std::io::Result::Ok(None)
        };

        let line = tokio::time::timeout(PATIENCE, wanted).await;
        let late = |_| Failure::new(format_args!("{name} did not serve within {} s", PATIENCE.as_secs()));
        line.map_err(late)?.context(name)?.ok_or("it ended before it served").context(name)
    }

    /// SIGKILL: the process has no chance to do anything more.
    ///
    /// # Cancel safety
    /// Safe: it may be called again.
    pub async fn kill(&mut self) -> Outcome {
        self.child.kill().await.context("cannot kill a node")
    }

    /// Asks for a clean stop, and waits for the end.
    pub(super) async fn stop(&mut self) -> Outcome<ExitStatus> {
        system::ask_to_stop(&mut self.child).await.context("cannot stop a node")?;
        let ended = tokio::time::timeout(PATIENCE, self.child.wait()).await;
        ended.context("a node does not stop")?.context("cannot wait for a node")
    }

    /// Leaves the process running when this is dropped.
    pub(super) fn keep(&mut self) {
        self.kept = true;
    }

    /// The process id, while the process runs.
    pub fn id(&self) -> Option<u32> {
        self.child.id()
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if !self.kept {
            // It may have ended already.
            let _ = self.child.start_kill();
        }
    }
}

/// A process group of its own, so that Ctrl-C reaches the demo and not its nodes: the demo decides whether to stop
/// them.
fn command(arguments: &[&OsStr], path: &Path) -> Outcome<Command> {
    // Read once: after a rebuild or an upgrade, Linux answers with the name of the deleted file.
    static PROGRAM: LazyLock<std::io::Result<PathBuf>> = LazyLock::new(std::env::current_exe);
    let program = PROGRAM.as_ref().context("cannot find this program")?;
    let log = File::options().create(true).append(true).open(path);
    let log = log.context(format_args!("cannot write {}", path.display()))?;
    let mut command = Command::new(program);
    command.args(arguments);
    for variable in ["STORE_NODE", "STORE_SECRET", "STORE_SECRET_FILE", "STORE_TIMEOUT"] {
        command.env_remove(variable);
    }
    system::detach(command.stdout(Stdio::piped()).stderr(log));
    Ok(command)
}

fn parse_ready(line: &str) -> Option<Ready> {
    if !line.starts_with("ready ") {
        return None;
    }

    let words: Vec<&str> = line.split_whitespace().collect();
    let value =
        |key: &str| words.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('=')).map(String::from);
    Some(Ready { listen: value("listen")?, incarnation: value("incarnation")?, http: value("http") })
}

/// The last lines of a node's log.
pub fn log_tail(name: &str, log: &Path) -> String {
    let bytes = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    let tail = lines.get(lines.len().saturating_sub(TAIL_LINES)..).unwrap_or_default();
    let mut shown = format!("--- {name}, last lines of its log:\n");
    for line in tail {
        shown.push_str(&format!("  {line}\n"));
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ready_line_tells_address_and_incarnation() {
        let ready = parse_ready("ready name=n1@h listen=127.0.0.1:7100 incarnation=1.4\n").unwrap();
        assert_eq!(ready, Ready { listen: "127.0.0.1:7100".into(), incarnation: "1.4".into(), http: None });
        assert_eq!(parse_ready("error: no\n"), None);
        assert_eq!(parse_ready("ready name=n1@h\n"), None);
        let waiting = parse_ready(
            "waiting for a leader: none is heard name=n1@h listen=127.0.0.1:7100 incarnation=1.4\n",
        );
        assert_eq!(waiting, None);
    }

    #[test]
    fn the_tail_of_a_log_is_its_last_lines() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("n1.log");
        let text: String = (0..30).map(|line| format!("line {line}\n")).collect();
        std::fs::write(&log, text).unwrap();
        let tail = log_tail("n1", &log);
        assert!(
            tail.contains("  line 18\n") && tail.ends_with("  line 29\n") && !tail.contains("line 17"),
            "{tail}"
        );
        assert!(log_tail("n1", &dir.path().join("none")).starts_with("--- n1"));
    }
}
