//! The `store-admin` of the old build, and nodes that it runs.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::RECORD_BYTES_MAX;
use crate::failure::{Context, Failure, Outcome};

/// How long the old program waits for each answer of its node, in seconds.
const TIMEOUT_S: &str = "600";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct OldProgram {
    path: PathBuf,
    work: PathBuf,
}

/// A node of the old program, which is killed when this is dropped.
pub(super) struct OldNode<'a> {
    program: &'a OldProgram,
    address: String,
    _process: Child,
}

impl OldProgram {
    /// Checks that this is the old program, and makes the secret in `work`.
    pub(super) async fn new(path: &Path, work: &Path) -> Outcome<Self> {
        let program = Self { path: path.to_owned(), work: work.to_owned() };
        // Release 0.1.0 has the same version number, and has added this command.
        let help = program.output(&["--help".as_ref()]).await?;
        let help = String::from_utf8_lossy(&help.stdout);
        if !help.contains("backup-info") || help.contains("singletons") {
            return Err(Failure::new(format_args!(
                "{} is not the store-admin of commit bfaa1c0: `cargo install --locked --git URL --rev bfaa1c0 --root old \
                 store-admin` builds it",
                path.display()
            )));
        }
        program.run(&["secret".as_ref(), "new".as_ref(), program.secret_file().as_ref()]).await?;
        Ok(program)
    }

    pub(super) fn secret_file(&self) -> PathBuf {
        self.work.join("secret")
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command
            .env("STORE_SECRET_FILE", self.secret_file())
            .env("STORE_TIMEOUT", TIMEOUT_S)
            .env_remove("STORE_NODE");
        command.env("TMPDIR", &self.work).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    pub(super) async fn output(&self, arguments: &[&OsStr]) -> Outcome<Output> {
        self.command()
            .args(arguments)
            .output()
            .await
            .context(format_args!("cannot run {}", self.path.display()))
    }

    /// The output of a command that must succeed.
    pub(super) async fn run(&self, arguments: &[&OsStr]) -> Outcome<Vec<u8>> {
        let Output { status, stdout, stderr } = self.output(arguments).await?;
        if status.success() { Ok(stdout) } else { Err(failed(&stderr)) }
    }

    /// Starts a node, and waits until it serves all its tables.
    pub(super) async fn start(&self, name: &str, cluster: &str, data_dir: &Path) -> Outcome<OldNode<'_>> {
        let (config, log) = (data_dir.with_extension("toml"), data_dir.with_extension("stderr"));
        let cluster = serde_json::Value::from(cluster);
        let settings = format!("cluster_name = {cluster}\nrecord_bytes_max = {RECORD_BYTES_MAX}\n");
        fs::write(&config, settings).context(config.display())?;
        let mut command = self.command();
        command.args(["node", "run", "--name", name, "--listen", "127.0.0.1:0", "--data-dir"]).arg(data_dir);
        command.arg("--config").arg(&config).stdout(Stdio::piped());
        command.stderr(File::create(&log).context(log.display())?);
        let mut process = command.spawn().context(format_args!("cannot run {}", self.path.display()))?;
        let stdout = process.stdout.as_mut().ok_or("its stdout is not connected").context(name)?;
        let line = BufReader::new(stdout).lines().next_line().await.context(name)?.unwrap_or_default();
        let Some(address) = line.split(' ').find_map(|word| word.strip_prefix("listen=")) else {
            let _ = process.wait().await;
            return Err(failed(&fs::read(&log).unwrap_or_default()));
        };
        let node = OldNode { program: self, address: address.to_owned(), _process: process };
        while node.json::<serde_json::Value>(&["cluster", "status"]).await?.get("ready") != Some(&true.into())
        {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(node)
    }

    /// Writes all tables of a backup as text.
    pub(super) async fn dump_backup(&self, backup: &Path, dump: &Path) -> Outcome {
        let info = self.run(&["backup-info".as_ref(), backup.as_ref(), "--json".as_ref()]).await?;
        let info: serde_json::Value =
            serde_json::from_slice(&info).context("the old program's backup-info")?;
        let text = |key: &str| {
            info.get(key).and_then(|value| value.as_str()).ok_or(key).context("backup-info lacks")
        };
        let node = self.start(text("node")?, text("cluster")?, &self.work.join("old")).await?;
        node.run(&["restore".as_ref(), backup.as_ref()]).await?;
        node.dump("--all", dump).await
    }
}

impl OldNode<'_> {
    async fn run(&self, arguments: &[&OsStr]) -> Outcome<Vec<u8>> {
        self.program.run(&[arguments, &["--node".as_ref(), self.address.as_ref()]].concat()).await
    }

    /// The document that a command prints with `--json`.
    pub(super) async fn json<T: DeserializeOwned>(&self, words: &[&str]) -> Outcome<T> {
        let arguments: Vec<&OsStr> = words.iter().chain(&["--json"]).map(OsStr::new).collect();
        let document = serde_json::from_slice(&self.run(&arguments).await?);
        document.context(format_args!("the old program's `{}`", words.join(" ")))
    }

    /// `what` is a table, or `--all`.
    pub(super) async fn dump(&self, what: &str, file: &Path) -> Outcome {
        let arguments =
            ["dump".as_ref(), what.as_ref(), file.as_ref(), "--read".as_ref(), "linearizable".as_ref()];
        self.run(&arguments).await.map(drop)
    }
}

/// The last line that the old program has written to stderr.
pub(super) fn failed(stderr: &[u8]) -> Failure {
    let stderr = String::from_utf8_lossy(stderr);
    let line = stderr.lines().next_back().unwrap_or("it gave no reason");
    Failure::new(format_args!("the old program has failed: {}", line.trim_start_matches("error: ")))
}
