//! The load of other programs on the machine: a write gap says little about nodes that got no CPU time or no disk.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::task::JoinHandle;

const SAMPLE_EVERY: Duration = Duration::from_millis(500);
/// However busy other programs were, the limit is never extended by more than this factor.
const STRETCH_MAX: f64 = 8.0;

/// Takes samples until it is dropped.
#[derive(Debug)]
pub(super) struct MachineLoad {
    samples: Arc<Mutex<Vec<Sample>>>,
    sampling: JoinHandle<()>,
}

/// Ticks of the processors since the machine started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Ticks {
    all: u64,
    idle: u64,
    /// Of this program and the nodes.
    own: u64,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    at: Instant,
    ticks: Ticks,
    /// How long a write of a few bytes took until it was on disk.
    sync: Duration,
}

impl MachineLoad {
    /// Samples the processors, and the disk that holds this folder.
    pub(super) fn watch(dir: &Path) -> Self {
        let samples = Arc::new(Mutex::new(Vec::new()));
        let (into, file) = (Arc::clone(&samples), dir.join("sync-probe"));
        let sampling = tokio::spawn(async move {
            loop {
                let file = file.clone();
                if let Ok(sample) = tokio::task::spawn_blocking(move || Sample::take(file)).await {
                    into.lock().push(sample);
                }
                tokio::time::sleep(SAMPLE_EVERY).await;
            }
        });
        Self { samples, sampling }
    }

    fn samples(&self) -> MutexGuard<'_, Vec<Sample>> {
        self.samples.lock()
    }

    /// The share of the CPU time that other programs used between two moments, from 0 to 1.
    pub(super) fn others(&self, from: Instant, to: Instant) -> f64 {
        let samples = self.samples();
        let before = samples.iter().rfind(|sample| sample.at <= from).or(samples.first());
        let after = samples.iter().find(|sample| sample.at >= to).or(samples.last());
        before.zip(after).map_or(0.0, |(before, after)| share_of_others(before.ticks, after.ticks))
    }

    /// By which factor other programs may have slowed the nodes down.
    pub(super) fn stretch(&self, from: Instant, to: Instant) -> f64 {
        (1.0 / (1.0 - self.others(from, to)).max(f64::EPSILON)).min(STRETCH_MAX)
    }

    /// The slowest write of a few bytes to the disk between two moments.
    pub(super) fn slowest_sync(&self, from: Instant, to: Instant) -> Duration {
        let samples = self.samples();
        let within = samples.iter().filter(|sample| sample.at >= from && sample.at - sample.sync <= to);
        within.map(|sample| sample.sync).max().unwrap_or_default()
    }
}

impl Drop for MachineLoad {
    fn drop(&mut self) {
        self.sampling.abort();
    }
}

impl Sample {
    fn take(file: PathBuf) -> Self {
        let began = Instant::now();
        // A disk that fails is reported by the nodes.
        let _ =
            File::create(file).and_then(|mut file| file.write_all(b"probe").and_then(|()| file.sync_all()));
        let sync = began.elapsed();
        Self { at: Instant::now(), ticks: Ticks::now().unwrap_or_default(), sync }
    }
}

impl Ticks {
    /// `None` if the system does not report them.
    fn now() -> Option<Self> {
        let all = processors(&fs::read_to_string("/proc/stat").ok()?)?;
        let group = process(&fs::read_to_string("/proc/self/stat").ok()?)?.0;
        let entries = fs::read_dir("/proc").ok()?.flatten();
        let processes = entries.filter_map(|entry| fs::read_to_string(entry.path().join("stat")).ok());
        let own = processes.filter_map(|stat| process(&stat)).filter(|(of, _)| *of == group);
        Some(Self { own: own.map(|(_, ticks)| ticks).sum(), ..all })
    }
}

/// The total of all processors in `/proc/stat`.
fn processors(stat: &str) -> Option<Ticks> {
    let line = stat.lines().next()?.strip_prefix("cpu ")?;
    // user, nice, system, idle, iowait, irq, softirq, steal; what follows is part of the first two.
    let ticks: Vec<u64> = line.split_whitespace().take(8).map_while(|word| word.parse().ok()).collect();
    let idle = ticks.get(3)? + ticks.get(4)?;
    Some(Ticks { all: ticks.iter().sum(), idle, own: 0 })
}

/// The process group, and the ticks of the process and of its children that have ended, as `/proc/PID/stat` says.
fn process(stat: &str) -> Option<(u64, u64)> {
    // The name of the program, in parentheses, may hold anything.
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split_whitespace().collect();
    let field = |number: usize| fields.get(number).and_then(|word| word.parse::<u64>().ok());
    Some((field(2)?, (11..15).filter_map(field).sum()))
}

fn share_of_others(before: Ticks, after: Ticks) -> f64 {
    let since = |of: fn(&Ticks) -> u64| of(&after).saturating_sub(of(&before));
    let (all, own) = (since(|ticks| ticks.all), since(|ticks| ticks.own));
    let busy = all.saturating_sub(since(|ticks| ticks.idle));
    if all == 0 { 0.0 } else { busy.saturating_sub(own) as f64 / all as f64 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_others_use_is_neither_idle_nor_our_own() {
        let before = processors("cpu  10 0 10 100 0 0 0 0 0 0\ncpu0 1").unwrap();
        let after = processors("cpu  40 0 30 150 0 0 0 0 0 0\ncpu0 1").unwrap();
        assert_eq!(share_of_others(before, Ticks { own: 25, ..after }), 0.25);
        assert_eq!(share_of_others(before, before), 0.0);
    }

    #[test]
    fn a_process_counts_with_its_group_whatever_its_name() {
        let stat = "7 (a) b (c) S 1 42 7 0 -1 4194560 100 0 0 0 5 6 7 8 20 0 1";
        assert_eq!(process(stat), Some((42, 26)));
    }
}
