//! Runs the workloads of Mnesia's users on Tabularaft, Mnesia, etcd and hiqlite, in one run and in turns, and prints
//! how many times better Tabularaft is.
//!
//! ```console
//! $ benches/compare/run                                  # everything
//! $ benches/compare/run --results benches/RESULTS.md     # the same, and its summary into that page
//! $ benches/compare/run --only writes --peers mnesia     # some of it, to standard output
//! ```
//!
//! All stores run as processes on loopback. Callers of a store that is embedded are inside its nodes' processes, on
//! the leader unless a workload says otherwise; etcd's are in a process beside its servers.
//!
//! ```text
//! plan -> compare -> process == lines over pipes ==> a node of any peer, with its callers
//!            |
//!            +-> report, summary
//! ```

mod attempts;
mod checkpoints;
mod compare;
mod figures;
mod load;
mod peers;
mod plan;
mod report;
mod summary;
mod workload;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use compare_lines::Failure;

use crate::attempts::repeat_if_a_peer_fails;
use crate::compare::{SceneResult, Settings};
use crate::peers::Peer;
use crate::plan::Sizes;
use crate::workload::Group;

const LEGEND: &str =
    "Ratios are in parentheses. A ratio that stands alone refers to the peer's figure above it.";
const OTHER_BUILD_LEGEND: &str = " Ratios in brackets compare with the build of `--against`.";

/// Compares Tabularaft with Mnesia, etcd and hiqlite.
///
/// Progress goes to standard error. At the end, standard output gets every figure, with its promise, its percentiles and
/// the spread of the rounds. A scene in which only a peer fails has three attempts. The exit code is 1 if a contender failed
/// in the last attempt.
#[derive(Parser)]
#[command(bin_name = "benches/compare/run")]
struct Args {
    /// Takes these parts only; may be given several times.
    #[arg(long, value_enum)]
    only: Vec<Group>,
    /// Takes only the workloads whose `SCENE: WORKLOAD` contains this text; may be given several times. For example,
    /// "three nodes, ram: write, 64".
    #[arg(long)]
    matching: Vec<String>,
    /// Against these peers only; Tabularaft always takes part.
    #[arg(long, value_enum, value_delimiter = ',')]
    peers: Vec<Peer>,
    /// Pairs each of Tabularaft's contenders with another build of `tabularaft-node`, such as that of a release. The part
    /// `checkpoints` leaves that build out.
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
    /// How long one run lasts; in the part `checkpoints`, at least 10 seconds.
    #[arg(long, default_value_t = 1.0)]
    seconds: f64,
    /// Puts this many milliseconds of a round trip between the nodes. Only Tabularaft and etcd take part then, and the part
    /// `load` has no delay.
    #[arg(long, default_value_t = 0, value_name = "MS", conflicts_with = "results", value_parser = clap::value_parser!(u64).range(..=200))]
    round_trip_ms: u64,
    /// How many rounds; ratios are medians of them.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Records of the tables that are read or copied. The tables that are written to have a tenth as many.
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    /// Where the nodes keep their data; it should be on a real disk. Default: the directory for temporary files.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Writes a summary of this run into the file, in the place of all that is between its lines
    /// `<!-- compare: begin -->` and `<!-- compare: end -->`.
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
}

impl Args {
    fn settings(&self) -> Settings {
        let wanted = |peer: &Peer| peer.is_ours() || self.peers.is_empty() || self.peers.contains(peer);
        Settings {
            rounds: self.rounds.max(1),
            seconds: self.seconds.max(0.05),
            peers: Peer::value_variants()
                .iter()
                .copied()
                .filter(wanted)
                .filter(|peer| self.round_trip_ms == 0 || peer.can_be_distant())
                .collect(),
            dir: self.dir.clone().unwrap_or_else(std::env::temp_dir),
            against: self.against.clone(),
            round_trip: Duration::from_millis(self.round_trip_ms),
        }
    }

    fn takes(&self, group: Group, title: &str) -> bool {
        let matches = self.matching.is_empty() || self.matching.iter().any(|text| title.contains(text));
        matches && (self.only.is_empty() || self.only.contains(&group))
    }

    fn sizes(&self) -> Sizes {
        let read = self.records.max(10_000);
        Sizes { read, written: (read / 10).max(10_000) }
    }
}

#[tokio::main]
async fn main() -> ExitCode {
    let args = Args::parse();
    let done = tokio::select! {
        done = measure(&args) => done,
        _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("compare: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn measure(args: &Args) -> Result<(), Failure> {
    // Before the run, which is long.
    if let Some(file) = &args.results {
        report::around_marks(file)?;
    }
    if let Some(program) = args.against.as_ref().filter(|program| !program.is_file()) {
        return Err(format!("--against: {} is no file", program.display()).into());
    }

    let settings = args.settings();
    let results = run_scenes(args, &settings).await;
    if results.is_empty() {
        return Err("no workload matches --only and --matching".into());
    }

    let method = method(&settings).await;
    print!("{method}\n\n{}", report::page(&results));
    if let Some(file) = &args.results {
        let legend = if args.against.is_some() { OTHER_BUILD_LEGEND } else { "" };
        report::paste(&format!("{method}\n{LEGEND}{legend}\n\n{}", summary::page(&results)), file)?;
    }
    failures(&results)
}

async fn run_scenes(args: &Args, settings: &Settings) -> Vec<SceneResult> {
    let mut results = Vec::new();
    for mut scene in plan::scenes(args.sizes()) {
        let title = scene.title();
        scene.workloads.retain(|workload| args.takes(scene.group, &format!("{title}: {}", workload.title)));
        if args.against.is_some() {
            scene.add_other_build();
        }
        if !scene.workloads.is_empty() {
            results.push(repeat_if_a_peer_fails(async || compare::run(&scene, settings).await).await);
        }
    }
    for copy in ["ram", "disc"] {
        if args.takes(Group::Load, &format!("{}, {copy}", load::TITLE)) {
            let records = args.sizes().read;
            results.push(repeat_if_a_peer_fails(async || load::run(copy, records, settings).await).await);
        }
    }
    results
}

/// The rounds and the peers' versions.
async fn method(settings: &Settings) -> String {
    let peers =
        [Peer::Mnesia, Peer::Etcd, Peer::Hiqlite].into_iter().filter(|peer| settings.peers.contains(peer));
    let versions = futures::future::join_all(peers.map(Peer::version)).await;
    let beside =
        if versions.is_empty() { String::new() } else { format!(", beside {}", versions.join(", ")) };
    let distance = match settings.round_trip {
        Duration::ZERO => String::new(),
        trip => format!(", with a round trip of {trip:?} between the nodes"),
    };
    format!("Medians of {} rounds of {} s{beside}{distance}.", settings.rounds, settings.seconds)
}

/// What failed is in the page too; the exit code must report it.
fn failures(results: &[SceneResult]) -> Result<(), Failure> {
    let failures = results.iter().flat_map(SceneResult::failures);
    let failed: Vec<_> = failures.map(|(contender, why)| format!("{}: {why}", contender.label())).collect();
    if failed.is_empty() { Ok(()) } else { Err(failed.join("\n").into()) }
}
