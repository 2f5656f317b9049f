//! One run: rounds of clients and faults on one cluster. After each round everything is healed, read and checked.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::clients::{KEYS, Round};
use super::faults::Faults;
use super::fleet::{Fleet, PATIENCE};
use super::gaps::{self, GAP_MAX, Gap};
use super::load::MachineLoad;
use super::node::Weakness;
use super::protocol::{Answer, Ask};
use crate::checker::{self, Outcome};
use crate::history::History;
use crate::sim::client_log::{ClientLog, Reply, What};
use crate::sim::history::History as Records;
use crate::sim::oracle::{self, Holdings};

/// How long a round is: long enough for some dozens of faults, short enough for its history to be checked at once.
const ROUND: Duration = Duration::from_secs(60);
const CLIENTS_PER_NODE: u64 = 6;
/// Rounds per cluster; the next cluster has another number of nodes.
const ROUNDS_PER_CLUSTER: u64 = 5;
/// How many nodes found a cluster, in turn; odd seeds begin with the second number. Only with five can a
/// star-shaped cut leave the leader without a majority while another node reaches one.
const CORES: [usize; 2] = [3, 5];
/// A round with fewer successful operations proves nothing.
const OPERATIONS_MIN: usize = 200;
/// The beginning of the error for a round in which clients received impossible outcomes.
pub const UNTRUE: &str = "clients got impossible replies: ";
const WORDS: [&str; 4] = ["disc_word", "ram_word", "disc_only_word", "large_word"];
const COUNTERS: [&str; 2] = ["disc_count", "ram_count"];
const SETS: [&str; 2] = ["disc_event", "ram_event"];

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Determines the faults and the clients' requests, but not the timing, which depends on the machine.
    pub seed: u64,
    /// How long faults happen, in all rounds.
    pub length: Duration,
    /// The folder for histories; `None`: they are not kept.
    pub history: Option<PathBuf>,
    /// The deliberate bug of the nodes.
    pub weakness: Weakness,
    /// Whether faults are injected.
    pub faults: bool,
    /// Only faults whose names contain one of these words, at least one; all if it is empty.
    pub only: Vec<String>,
}

/// The report of a run that passed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// Rounds, each of them checked.
    pub rounds: u64,
    /// Faults of all rounds.
    pub faults: usize,
    /// What was done to the nodes, as lines.
    pub trace: Vec<String>,
    /// Operations on records, and how many of them certainly took effect.
    pub operations: usize,
    /// See `operations`.
    pub done: usize,
    /// Transactions on lists that were committed.
    pub transactions: usize,
    /// Operations and transactions with an unknown outcome.
    pub unknown: usize,
    /// Acknowledged additions to counters and sets, all of which were found.
    pub adds: usize,
    /// The longest time in milliseconds without an acknowledged write while a majority was alive, for each fault
    /// that began in it or was active.
    pub gaps_ms: BTreeMap<&'static str, u64>,
    /// The highest share of the CPU time that other programs used in one of these gaps, in percent.
    pub others_percent: u64,
    /// The slowest fsync of a few bytes, in milliseconds.
    pub slowest_sync_ms: u64,
}

/// A run that failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("round {round} of seed {seed}: {why}")]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The round.
    pub round: u64,
    /// What is wrong.
    pub why: String,
    /// What was done until then.
    pub trace: Vec<String>,
    /// Data and logs of the nodes.
    pub dir: PathBuf,
}

impl Plan {
    /// Runs it.
    ///
    /// # Errors
    ///
    /// What went wrong. The folder of the nodes is kept then.
    pub async fn run(&self) -> Result<Report, Failure> {
        let mut report = Report::default();
        let mut faults = Faults::new(self.seed, &self.only);
        let began = Instant::now();
        for core in CORES.into_iter().cycle().skip(self.seed as usize % CORES.len()) {
            let failure = |round, why, trace, dir| Failure { seed: self.seed, round, why, trace, dir };
            let dir = match tempfile::Builder::new().prefix("tabularaft-chaos-").tempdir() {
                Ok(dir) => dir,
                Err(error) => return Err(failure(0, error.to_string(), Vec::new(), PathBuf::new())),
            };
            let mut fleet = match Fleet::start(dir.path().to_owned(), core, self.weakness).await {
                Ok(fleet) => fleet,
                Err(why) => return Err(failure(report.rounds, why, Vec::new(), dir.keep())),
            };
            for _ in 0..ROUNDS_PER_CLUSTER {
                let length = self.length.saturating_sub(began.elapsed()).min(ROUND);
                report.rounds += 1;
                if let Err(why) = self.round(&mut fleet, &mut faults, dir.path(), &mut report, length).await {
                    return Err(failure(report.rounds, why, fleet.trace.clone(), dir.keep()));
                }
                if began.elapsed() >= self.length {
                    break;
                }
            }
            report.faults += fleet.faults;
            report.trace.append(&mut fleet.trace);
            if began.elapsed() >= self.length {
                break;
            }
        }
        Ok(report)
    }

    async fn round(
        &self,
        fleet: &mut Fleet,
        faults: &mut Faults,
        dir: &Path,
        report: &mut Report,
        length: Duration,
    ) -> Result<(), String> {
        let number = report.rounds;
        fleet.note(&format!("round {number}"));
        fleet.link(0)?.order(Ask::Deposit, PATIENCE).await?;
        let lists = History::begin_in(self.history.clone(), &format!("lists-{number}"));
        let load = MachineLoad::watch(dir);
        let began = Instant::now();
        fleet.periods.clear();
        fleet.period("no fault", &[]);
        let ledger = ClientLog::new(move || began.elapsed().as_micros() as u64);
        let round = Round::new(number, ledger, lists, fleet.client_links());
        let clients = round.start(fleet.count(), CLIENTS_PER_NODE, self.seed);

        while began.elapsed() < length {
            if self.faults {
                faults.happen(fleet).await?;
            } else {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
        fleet.heal().await?;
        let healed = Instant::now();
        // On a busy machine the clients get less done in the same time.
        while round.ledger.successes() < OPERATIONS_MIN && healed.elapsed() < PATIENCE {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        round.stop();
        for client in clients {
            client.await.map_err(|error| error.to_string())?;
        }
        fleet.note("healed");
        let holdings = final_reads(fleet, &round).await?;
        same_digests(fleet).await?;

        let operations = round.ledger.operations();
        let txns = round.history.finish();
        let records = Records { operations };
        if let Some(folder) = &self.history {
            let file = folder.join(format!("records-{number}.jsonl"));
            records.write(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        }
        let operations = records.operations;
        oracle::check(&operations, 0, &holdings).map_err(|why| format!("{UNTRUE}{why}"))?;
        checker::check(&txns).map_err(|anomaly| format!("{UNTRUE}{anomaly}"))?;

        let done = operations.iter().filter(|operation| operation.is_done());
        let is_add = |what: &What| matches!(what, What::Add(_) | What::Count);
        report.adds += done.clone().filter(|operation| is_add(&operation.what)).count();
        let done = done.count();
        if done < OPERATIONS_MIN {
            return Err(format!("{done} operations were done, which proves nothing"));
        }
        report.done += done;
        report.operations += operations.len();
        report.transactions += round.transactions() as usize;
        report.unknown += operations.iter().filter(|op| !op.is_done() && !op.is_refused()).count();
        report.unknown += txns.iter().filter(|txn| txn.outcome == Outcome::Info).count();
        let writes =
            operations.iter().filter(|operation| operation.is_done() && operation.what != What::Read);
        let ends = writes.filter_map(|operation| operation.end.as_ref());
        let ends = ends.map(|end| began + Duration::from_micros(end.at_us)).filter(|end| *end < healed);
        let mut moments: Vec<Instant> = ends.chain([began, healed]).collect();
        moments.sort_unstable();
        report.add_gaps(&gaps::longest_by_fault(&moments, &fleet.periods), &load)
    }
}

impl Report {
    /// Adds the gaps of a round. One that is too long is a failure; the limit grows with the load of other programs.
    fn add_gaps(&mut self, gaps: &BTreeMap<&'static str, Gap>, load: &MachineLoad) -> Result<(), String> {
        for (fault, gap) in gaps {
            let until = gap.from + gap.length;
            let longest = self.gaps_ms.entry(fault).or_default();
            *longest = (*longest).max(gap.length.as_millis() as u64);
            let others_percent = (load.others(gap.from, until) * 100.0) as u64;
            let sync = load.slowest_sync(gap.from, until);
            self.others_percent = self.others_percent.max(others_percent);
            self.slowest_sync_ms = self.slowest_sync_ms.max(sync.as_millis() as u64);
            let limit = GAP_MAX.mul_f64(load.stretch(gap.from, until));
            if gap.length > limit {
                return Err(format!(
                    "{fault}: nothing was written for {:.1?} while a majority lived; {limit:.1?} are allowed, since other \
                     programs used {others_percent} % of the processors; the slowest fsync took {sync:.1?}",
                    gap.length
                ));
            }
        }
        Ok(())
    }
}

/// Reads everything of the round on every member; they must hold the same.
async fn final_reads(fleet: &Fleet, round: &Round) -> Result<Holdings, String> {
    let mut first: Option<Holdings> = None;
    for number in fleet.members() {
        let link = fleet.link(number)?;
        let reader = round.next();
        for (table, key) in WORDS.iter().flat_map(|table| (0..KEYS).map(move |key| (*table, key))) {
            let reply = round.operate(&link, reader, table, &round.key(key), What::Read).await;
            if let Reply::No(why) = reply {
                return Err(format!("node {number} cannot read {table}: {why}"));
            }
        }
        if round.transact(&link, reader, round.all_lists()).await != Outcome::Ok {
            return Err(format!("node {number} cannot read the lists"));
        }
        let holdings = holdings(&link, round).await.map_err(|why| format!("node {number}: {why}"))?;
        let expected = first.get_or_insert_with(|| holdings.clone());
        if *expected != holdings {
            return Err(format!("node {number} holds {holdings:?}, the first one {expected:?}"));
        }
    }
    first.ok_or_else(|| "there is no member".to_owned())
}

async fn holdings(link: &super::process::Link, round: &Round) -> Result<Holdings, String> {
    let mut holdings = Holdings::default();
    for (table, key) in COUNTERS.iter().flat_map(|table| (0..KEYS).map(move |key| (*table, key))) {
        let key = round.key(key);
        let ask = Ask::Counter { table: table.to_owned(), key: key.clone() };
        if let Answer::Number(value) = link.order(ask, PATIENCE).await? {
            holdings.counters.insert((table, key), value);
        }
    }
    for table in SETS {
        let ask = Ask::Elements { table: table.to_owned(), key: round.set() };
        if let Answer::Numbers(elements) = link.order(ask, PATIENCE).await? {
            holdings.sets.insert(table, elements);
        }
    }
    if let Answer::Numbers(balances) = link.order(Ask::Balances, PATIENCE).await? {
        holdings.balances = (0..).zip(balances).collect();
    }
    Ok(holdings)
}

/// Waits until all members have applied the same index; then their tables must be equal.
async fn same_digests(fleet: &Fleet) -> Result<(), String> {
    let began = Instant::now();
    let mut last = "no member answered".to_owned();
    while began.elapsed() < PATIENCE {
        let mut seen: BTreeMap<u64, Vec<(usize, Vec<String>)>> = BTreeMap::new();
        for number in fleet.members() {
            match fleet.link(number)?.order(Ask::Digests, PATIENCE).await {
                Ok(Answer::Digests { applied, tables }) => {
                    seen.entry(applied).or_default().push((number, tables))
                }
                Ok(other) => last = format!("{other:?}"),
                Err(why) => last = why,
            }
        }
        let all = fleet.members().len();
        match seen.into_values().find(|alike| alike.len() == all) {
            Some(alike) => {
                let (_, expected) = alike.first().ok_or("there is no member")?;
                return match alike.iter().find(|(_, tables)| tables != expected) {
                    None => Ok(()),
                    Some((number, tables)) => {
                        Err(format!("node {number} holds {tables:?}, others {expected:?}"))
                    }
                };
            }
            None => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    Err(format!("the members do not come to the same index; {last}"))
}
