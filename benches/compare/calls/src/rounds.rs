//! Starts the peers, and runs each case on them in turns.

use compare_lines::process::Process;
use compare_lines::{Failure, Figures, Line};
use tokio::process::Command;

use crate::report::{self, Case, LARGE, SMALL, Sample};

/// As for Mnesia, schedulers do not spin. The buffer between nodes holds all requests.
const EMULATOR: &str = "+sbwt none +sbwtdcpu none +sbwtdio none +zdbbl 131072 -noshell -setcookie compare \
    -kernel inet_dist_use_interface {127,0,0,1} -s compare_node main";

/// Measures, and prints the table and the aims.
pub async fn run(args: &Line) -> Result<(), Failure> {
    let mut pairs = Vec::new();
    for peer in args.text("peers").unwrap_or("tabularaft,tonic,erpc,ping-pong").split(',') {
        let server = start(peer, None).await?;
        pairs.push(Pair { client: start(peer, Some(&server.address)).await?, server });
    }
    let mut cases = Vec::new();
    for is_local in [false, true] {
        for (bytes, callers) in [(SMALL, 1), (SMALL, 64), (LARGE, 1), (LARGE, 64)] {
            cases.push(Case { is_local, bytes, callers, samples: Vec::new() });
        }
    }
    for _ in 0..args.number_or("rounds", 5)? {
        for case in &mut cases {
            for pair in &mut pairs {
                if !case.is_local || ["tabularaft", "erpc"].contains(&pair.server.name.as_str()) {
                    case.samples.push(pair.measure(case, args.number_or("seconds", 1.5)?).await?);
                }
            }
        }
        pairs.rotate_left(1);
    }
    report::print(&cases);
    Ok(())
}

async fn start(peer: &str, server: Option<&str>) -> Result<Process, Failure> {
    let mut program = Command::new(if peer == "erpc" { "erl".into() } else { std::env::current_exe()? });
    if peer == "erpc" {
        let name = format!("{}{}@127.0.0.1", server.map_or("server", |_| "client"), std::process::id());
        program.args(EMULATOR.split(' ')).args(["-name", &name]);
    } else {
        program.arg(peer).args(server.map(|address| format!("join={address}")));
    }
    Process::start(peer, program).await
}

struct Pair {
    client: Process,
    server: Process,
}

impl Pair {
    async fn measure(&mut self, case: &Case, seconds: f64) -> Result<Sample, Failure> {
        let command = Line::new("echo").with("peer", &self.server.address).with("seconds", seconds);
        let command = command.with("bytes", case.bytes).with("callers", case.callers);
        let (began, before) = (std::time::Instant::now(), self.cpu_seconds()?);
        let process = if case.is_local { &mut self.server } else { &mut self.client };
        let figures = Figures::from_line(&process.ask(&command).await?)?;
        let cores = (self.cpu_seconds()? - before) / began.elapsed().as_secs_f64();
        Ok(Sample { peer: self.server.name.clone(), figures, cpu_micros: cores * 1e6 / figures.per_second })
    }

    fn cpu_seconds(&self) -> Result<f64, Failure> {
        Ok(self.client.cpu_seconds()? + self.server.cpu_seconds()?)
    }
}
