//! The samples of all rounds as tables in Markdown.

use std::collections::BTreeMap;

use super::job::Job;
use super::plan::{Plan, Store};
use super::sample::Sample;
use crate::report::median;

type Measure = fn(&Sample) -> f64;

const TIMES: [Measure; 3] = [|it| it.answered, |it| it.checkpointed, |it| it.cpu];
const ALONE_COLUMNS: [&str; 4] = ["until the answer", "with the checkpoint", "CPU time", "peak memory"];
const PEER_COLUMNS: [&str; 6] =
    ["until the answer", "ratio", "with the checkpoint", "ratio", "CPU time", "ratio"];
const GROWTH_COLUMNS: [&str; 4] = ["CPU time", "growth", "the node's peak memory", "growth"];

/// For each job of each store, one sample per round.
#[derive(Default)]
pub(super) struct Samples(BTreeMap<(Job, Store), Vec<Sample>>);

impl Samples {
    pub(super) fn add(&mut self, store: Store, job: Job, sample: Sample) {
        self.0.entry((job, store)).or_default().push(sample);
    }

    /// `peers` has the version of each peer.
    pub(super) fn tables(&self, plan: &Plan, peers: &[(Store, String)]) -> String {
        let (records, rounds) = (plan.records, plan.rounds);
        let mut text = String::new();
        if peers.is_empty() {
            let rows = self.rows(|_, _, own| Some(alone_cells(own)));
            text += &table(&format!("{records} records, {rounds} rounds"), &ALONE_COLUMNS, &rows);
        }

        for (peer, version) in peers {
            let title = format!("{records} records beside {peer} {version}, {rounds} rounds");
            let rows = self.rows(|job, store, own| {
                let is_compared = match store {
                    Store::Embedded(_) => *peer == Store::Mnesia && job == Job::Filter,
                    _ => matches!(store, Store::Operated(_)),
                };
                Some(peer_cells(own, self.0.get(&(job, *peer)).filter(|_| is_compared)?))
            });
            text += &table(&title, &PEER_COLUMNS, &rows);
        }

        let rows = self.rows(|job, store, large| {
            let Store::Operated(mode) = store else { return None };
            Some(growth_cells(self.0.get(&(job, Store::Tenth(mode)))?, large))
        });
        text + &table(&format!("{} records, and ten times as many", records / 10), &GROWTH_COLUMNS, &rows)
    }

    /// One row for each job and store that has cells.
    fn rows(&self, cells: impl Fn(Job, Store, &[Sample]) -> Option<String>) -> String {
        let row = |(&(job, store), samples): (_, &Vec<Sample>)| {
            Some(format!("| {job} | {store} | {} |\n", cells(job, store, samples)?))
        };
        self.0.iter().filter_map(row).collect()
    }
}

fn table(title: &str, columns: &[&str], rows: &str) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let (names, lines) = (columns.join(" | "), "--:|".repeat(columns.len()));
    format!("\n### {title}\n\n| job | copy mode | {names} |\n|---|---|{lines}\n{rows}")
}

fn alone_cells(own: &[Sample]) -> String {
    let times = TIMES.map(|measure| time(own, measure));
    format!("{} | {}", times.join(" | "), memory(own))
}

fn peer_cells(own: &[Sample], peer: &[Sample]) -> String {
    let cells =
        |measure| format!("{}, {} | {}", time(own, measure), time(peer, measure), ratio(peer, own, measure));
    TIMES.map(cells).join(" | ")
}

fn growth_cells(small: &[Sample], large: &[Sample]) -> String {
    let (cpu, peak): (Measure, Measure) = (|it| it.cpu, |it| it.peak_mib);
    let cpu_cells = format!("{}, {} | {}", time(small, cpu), time(large, cpu), ratio(large, small, cpu));
    format!("{cpu_cells} | {}, {} | {}", memory(small), memory(large), ratio(large, small, peak))
}

fn time(samples: &[Sample], measure: Measure) -> String {
    match median(samples.iter().map(measure)).unwrap_or(f64::NAN) {
        seconds @ 1.0.. => format!("{} s", rounded(seconds)),
        seconds => format!("{:.0} ms", seconds * 1e3),
    }
}

fn memory(samples: &[Sample]) -> String {
    format!("{:.0} MiB", median(samples.iter().map(|it| it.peak_mib)).unwrap_or(f64::NAN))
}

/// The median and the range of the rounds' ratios.
fn ratio(above: &[Sample], below: &[Sample], measure: Measure) -> String {
    let ratios = || above.iter().zip(below).map(|(above, below)| measure(above) / measure(below));
    let middle = rounded(median(ratios()).unwrap_or(f64::NAN));
    if above.len() == 1 {
        return format!("**{middle}×**");
    }

    let (lowest, highest) = (ratios().fold(f64::INFINITY, f64::min), ratios().fold(0.0, f64::max));
    format!("**{middle}×** ({} to {})", rounded(lowest), rounded(highest))
}

fn rounded(value: f64) -> String {
    let decimals = usize::from(value < 100.0) + usize::from(value < 10.0);
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rounds(seconds: [f64; 3]) -> [Sample; 3] {
        seconds.map(|it| Sample { answered: it, checkpointed: it, cpu: it, peak_mib: 100.0 })
    }

    #[test]
    fn a_ratio_is_the_median_of_the_rounds_and_above_one_if_we_are_faster() {
        let cells = peer_cells(&rounds([0.5, 1.0, 0.25]), &rounds([1.0, 3.0, 2.0]));
        assert!(cells.starts_with("500 ms, 2.00 s | **3.00×** (2.00 to 8.00) | "), "{cells}");
    }

    #[test]
    fn growth_is_the_large_table_against_the_small_table() {
        assert_eq!(
            growth_cells(&rounds([0.5; 3]), &rounds([6.0; 3])),
            "500 ms, 6.00 s | **12.0×** (12.0 to 12.0) | 100 MiB, 100 MiB | **1.00×** (1.00 to 1.00)"
        );
    }
}
