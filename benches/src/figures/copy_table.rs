//! `copy-table` from a voter to a learner, with records of about 110 bytes.
//!
//! `busy.…`: a disc-only table of 2 M records with two stored indexes, under 1,000 writes a second to random keys.
//! `ram`, `disc`: a set of 1 M records without writes. `disc-only.written`: the target's writes, in sizes of that set.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::remote::{Client, RemoteTable};
use tabularaft_processes::network::reserved_port::ReservedPort;
use tabularaft_processes::{NodeProcess, OwnedChild};
use tokio::task::JoinSet;

use crate::Failure;
use crate::operated::{Programs, stopped};
use crate::report::{figure, median_figure, step};

const BUSY_RECORDS: u64 = 2_000_000;
const CALM_RECORDS: u64 = 1_000_000;
const PAIRS: usize = 7;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "visit", kind = "set", copy = "ram")]
struct Visit {
    #[key]
    id: u64,
    mail: String,
    at: u64,
    text: String,
}

impl Visit {
    fn random(id: u64) -> Self {
        Self {
            id,
            mail: format!("{:016x}@example", rand::random::<u64>()),
            at: rand::random(),
            text: "v".repeat(67),
        }
    }
}

pub(super) async fn take(programs: &Programs) -> Result<(), Failure> {
    without_writes(programs).await?;
    under_writes(&programs.program).await
}

async fn without_writes(programs: &Programs) -> Result<(), Failure> {
    let own = SourceAndTarget::start(&programs.program, "--copy ram", CALM_RECORDS).await?;
    let other = match &programs.against {
        Some(program) => Some(SourceAndTarget::start(program, "--copy ram", CALM_RECORDS).await?),
        None => None,
    };

    for mode in ["ram", "disc"] {
        let pairs: Vec<_> = (0..PAIRS)
            .map(|_| (own.copy_seconds(mode), other.as_ref().map(|other| other.copy_seconds(mode))))
            .collect();
        step(format!("{mode}: {pairs:.2?}"));
        median_figure(format!("copy_table.{mode}"), pairs.iter().map(|(own, _)| *own), "s");
        median_figure(
            format!("copy_table.{mode}.faster"),
            pairs.iter().filter_map(|(own, other)| Some((*other)? / own)),
            "times",
        );
    }

    let before = written_bytes(&own.target)?;
    let result: serde_json::Value = own.source.json(&own.copy_command("disc-only"));
    let table_bytes =
        result.get("bytes").and_then(serde_json::Value::as_f64).ok_or("the result has no size")?;
    figure("copy_table.disc-only.written", (written_bytes(&own.target)? - before) / table_bytes, "times");
    Ok(())
}

async fn under_writes(program: &Path) -> Result<(), Failure> {
    let nodes = SourceAndTarget::start(program, "--copy disc-only --stored-indexes on", BUSY_RECORDS).await?;
    nodes.source.done("index add visit mail");
    nodes.source.done("index add visit at");

    let mut writes = JoinSet::new();
    let mut probes = JoinSet::new();
    let mut ticks = tokio::time::interval(Duration::from_millis(1));
    let began = Instant::now();
    let mut copying = OwnedChild::spawn(&mut nodes.source.command(&nodes.copy_command("disc-only")))?;
    while copying.exit_status().is_none() {
        ticks.tick().await;
        let visits = nodes.visits.clone();
        writes.spawn(async move {
            visits.insert(&Visit::random(rand::random_range(0..BUSY_RECORDS))).await.is_ok()
        });
        if writes.len().is_multiple_of(100) {
            for address in nodes.http.iter().map(ReservedPort::address) {
                probes.spawn_blocking(move || is_ready(address).unwrap_or(false));
            }
        }
    }
    if !copying.await_exit().success() {
        return Err(copying.stderr().into());
    }

    figure("copy_table.busy.took", began.elapsed().as_secs_f64(), "s");
    for (name, outcomes) in [("writes", writes.join_all().await), ("probes", probes.join_all().await)] {
        figure(format!("copy_table.busy.{name}"), outcomes.len() as f64, name);
        figure(
            format!("copy_table.busy.failed_{name}"),
            outcomes.iter().filter(|is_ok| !**is_ok).count() as f64,
            name,
        );
    }
    figure("copy_table.busy.source_memory", nodes.source.process().peak_mib() as f64, "MiB");
    figure("copy_table.busy.target_memory", nodes.target.process().peak_mib() as f64, "MiB");
    Ok(())
}

struct SourceAndTarget {
    source: NodeProcess,
    target: NodeProcess,
    http: [ReservedPort; 2],
    visits: RemoteTable<Visit>,
}

impl SourceAndTarget {
    /// Only the source holds the table. `settings` are flags of `table set`.
    async fn start(program: &Path, settings: &str, records: u64) -> Result<Self, Failure> {
        let http = [ReservedPort::take()?, ReservedPort::take()?];
        let [source_http, target_http] = http.each_ref().map(|port| format!("--http={}", port.address()));
        let mut source = stopped(program, 0)?;
        source.restart(&[&source_http]);
        let mut target = stopped(program, 1)?;
        target.start_with(&[&target_http, "--join", &source.address], "voter = false");
        target.await_line("ready name=");

        let client = Client::connect([&source.address], None).await?;
        client.create_table::<Visit>().await?;
        source.done(&format!("table set visit {settings}"));
        source.done(&format!("del-copy visit --on {}", target.name));
        let visits = client.table::<Visit>().await?;
        visits.insert_many((0..records).map(Visit::random)).await?;
        Ok(Self { source, target, http, visits })
    }

    fn copy_command(&self, mode: &str) -> String {
        format!("copy-table visit --to {} --copy {mode}", self.target.name)
    }

    /// Makes a copy and deletes it again.
    fn copy_seconds(&self, mode: &str) -> f64 {
        let began = Instant::now();
        self.source.done(&self.copy_command(mode));
        let seconds = began.elapsed().as_secs_f64();

        // The compaction ends the removal of the copy, which would otherwise run beside the next measurement.
        self.target.done(&format!("del-copy visit --on {}", self.target.name));
        self.target.done("node compact");
        self.target.until_done("cluster status --require-ready");
        seconds
    }
}

fn written_bytes(node: &NodeProcess) -> Result<f64, Failure> {
    let counters = std::fs::read_to_string(format!("/proc/{}/io", node.process().pid().as_raw_nonzero()))?;
    Ok(counters
        .lines()
        .find_map(|line| line.strip_prefix("wchar: "))
        .ok_or("no count of written bytes")?
        .parse()?)
}

fn is_ready(address: SocketAddr) -> std::io::Result<bool> {
    let mut connection = TcpStream::connect(address)?;
    connection.set_read_timeout(Some(Duration::from_secs(1)))?;
    write!(connection, "GET /readyz HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")?;

    let mut answer = String::new();
    connection.read_to_string(&mut answer)?;
    Ok(answer.starts_with("HTTP/1.1 200"))
}
