//! A node process whose memory, CPU time and disk traffic are read from `/proc`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use compare_lines::Line;
use compare_lines::process::Process;
use tabularaft_processes::network::reserved_port::ReservedPort;
use tempfile::TempDir;
use tokio::process::Command;

use crate::{Failure, report};

pub(super) const MIB: f64 = (1 << 20) as f64;
/// No operation on the whole table takes longer.
const PATIENCE: Duration = Duration::from_secs(7_200);
const SAMPLE_EVERY: Duration = Duration::from_millis(500);

/// Dropping it kills the process and deletes its data.
pub(super) struct MeasuredNode {
    // Before `data`, so that the process ends first.
    pub(super) process: Process,
    pub(super) name: String,
    arguments: Vec<String>,
    data: TempDir,
    _port: ReservedPort,
}

/// What a process has used since its start.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) cpu_seconds: f64,
    /// Also those that came from the kernel's cache.
    pub(super) read_bytes: f64,
    pub(super) written_bytes: f64,
    /// Since the start, or since the last [`MeasuredNode::measure`] began.
    pub(super) peak_memory_bytes: f64,
}

impl MeasuredNode {
    /// Starts a node without data, in a new folder of `dir`.
    pub(super) async fn start(dir: &Path, number: usize, flags: &[&str]) -> Result<Self, Failure> {
        let data = TempDir::with_prefix_in("tabularaft-bench-", dir)?;
        let port = ReservedPort::take()?;
        let name = format!("n{number}@localhost");
        let address = port.address().to_string();

        let own = ["node", "--name", &name, "--dir", "data", "--listen", &address];
        let arguments: Vec<String> = own.iter().chain(flags).map(|word| (*word).to_owned()).collect();
        let process = spawn(&name, &arguments, data.path()).await?;
        Ok(Self { process, name, arguments, data, _port: port })
    }

    /// Starts the node again after its process has ended, and carries out a command. Returns the seconds of both.
    pub(super) async fn restart(&mut self, command: &Line) -> Result<f64, Failure> {
        let began = Instant::now();
        self.process = spawn(&self.name, &self.arguments, self.data.path()).await?;
        self.process.order(command).await?;
        Ok(began.elapsed().as_secs_f64())
    }

    pub(super) async fn run(&mut self, commands: &[Line]) -> Result<(), Failure> {
        for command in commands {
            self.process.order(command).await?;
        }
        Ok(())
    }

    /// Carries out the commands, and prints `NAME_took`, `NAME_cpu`, `NAME_written`, and the peaks `NAME_memory` and
    /// `NAME_disk`. Returns the peak of the resident memory.
    pub(super) async fn measure(&mut self, name: &str, commands: &[Line]) -> Result<f64, Failure> {
        report::step(name);
        // This lowers the peak that the kernel remembers to the present amount.
        fs::write(self.proc_file("clear_refs")?, "5")?;
        let before = self.usage()?;
        let began = Instant::now();

        let dir = self.data.path().to_owned();
        let mut disk_bytes = 0;
        tokio::select! {
            done = self.run(commands) => done?,
            () = note_peak_on_disk(&dir, &mut disk_bytes) => {}
        }

        let after = self.usage()?;
        report::figure(format!("{name}_took"), began.elapsed().as_secs_f64(), "s");
        report::figure(format!("{name}_cpu"), after.cpu_seconds - before.cpu_seconds, "s");
        report::figure(format!("{name}_written"), (after.written_bytes - before.written_bytes) / MIB, "MiB");
        report::figure(format!("{name}_memory"), after.peak_memory_bytes / MIB, "MiB");
        report::figure(format!("{name}_disk"), disk_bytes.max(bytes_on_disk(&dir)) as f64 / MIB, "MiB");
        Ok(after.peak_memory_bytes)
    }

    pub(super) fn usage(&self) -> Result<Usage, Failure> {
        Ok(Usage {
            cpu_seconds: self.process.cpu_seconds()?,
            read_bytes: self.counter("io", "rchar:")?,
            written_bytes: self.counter("io", "wchar:")?,
            peak_memory_bytes: self.counter("status", "VmHWM:")? * 1024.0,
        })
    }

    fn counter(&self, file: &str, label: &str) -> Result<f64, Failure> {
        let text = fs::read_to_string(self.proc_file(file)?)?;
        let number = text.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next());
        Ok(number.ok_or_else(|| format!("the file {file} of the process has no {label}"))?.parse()?)
    }

    fn proc_file(&self, file: &str) -> Result<PathBuf, Failure> {
        Ok(format!("/proc/{}/{file}", self.process.id()?).into())
    }
}

async fn spawn(name: &str, arguments: &[String], dir: &Path) -> Result<Process, Failure> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments).current_dir(dir);
    Ok(Process::start(name, command).await?.with_patience(PATIENCE))
}

/// Never returns.
async fn note_peak_on_disk(dir: &Path, peak_bytes: &mut u64) {
    loop {
        *peak_bytes = bytes_on_disk(dir).max(*peak_bytes);
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
}

/// Without holes. A file that is removed meanwhile counts as empty.
fn bytes_on_disk(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_on_disk(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.blocks() * 512),
    }
}
