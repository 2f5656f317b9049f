//! The table and the aims, in Markdown. Figures are medians of the rounds, ratios are medians of the rounds' ratios.

use std::collections::BTreeSet;

use compare_lines::Figures;

pub const SMALL: usize = 100;
pub const LARGE: usize = 1 << 20;
const OURS: &str = "tabularaft";

/// One workload, with the samples of all peers in the order of the rounds.
pub struct Case {
    pub is_local: bool,
    pub bytes: usize,
    pub callers: usize,
    pub samples: Vec<Sample>,
}

/// One round of one peer.
pub struct Sample {
    pub peer: String,
    pub figures: Figures,
    /// Of both processes, for one call.
    pub cpu_micros: f64,
}

type Figure = fn(&Sample) -> f64;
const RATE: Figure = |sample| sample.figures.per_second;
const P50: Figure = |sample| sample.figures.p50_micros;
const P99: Figure = |sample| sample.figures.p99_micros;
const CPU: Figure = |sample| sample.cpu_micros;

/// Prints to standard output.
pub fn print(cases: &[Case]) {
    println!("| case | peer | calls/s | p50 µs | p99 µs | CPU µs per call | our rate to theirs (range) |");
    println!("|---|---|--:|--:|--:|--:|--:|");
    cases.iter().for_each(Case::print_rows);
    println!("\nerpc is not encrypted. Between two nodes all others are.\n");
    for case in cases {
        if case.bytes == LARGE || case.callers > 1 {
            let least = if case.bytes == LARGE { 0.8 } else { 1.0 };
            case.print_aim(&format!("rate at least {least}×"), RATE, |ratio| ratio >= least);
        }
        if case.callers == 1 {
            case.print_aim("p50 at most 1×", P50, |ratio| ratio <= 1.0);
        }
    }
}

impl Case {
    fn print_rows(&self) {
        let mut label = self.label();
        let peers: BTreeSet<_> =
            self.samples.iter().map(|sample| (sample.peer != OURS, &sample.peer)).collect();
        for (is_other, peer) in peers {
            let [rate, p50, p99, cpu] = [RATE, P50, P99, CPU]
                .map(|figure| spread(self.of(peer).map(figure)).map_or(0.0, |(median, _)| median));
            let (_, ratio) = self.ratio(peer, RATE).filter(|_| is_other).unwrap_or_default();
            println!("| {label} | {peer} | {rate:.0} | {p50:.1} | {p99:.1} | {cpu:.1} | {ratio} |");
            label.clear();
        }
    }

    fn print_aim(&self, aim: &str, figure: Figure, is_met: impl Fn(f64) -> bool) {
        if let Some((ratio, text)) = self.ratio("tonic", figure) {
            let verdict = if is_met(ratio) { "met" } else { "**not met**" };
            println!("* {}, {aim} tonic's: {text}, {verdict}", self.label());
        }
    }

    fn label(&self) -> String {
        let nodes = if self.is_local { "one node" } else { "two nodes" };
        let size = if self.bytes == LARGE { "1 MiB" } else { "100 B" };
        format!("{nodes}, {size}, {} caller{}", self.callers, if self.callers == 1 { "" } else { "s" })
    }

    fn of(&self, peer: &str) -> impl Iterator<Item = &Sample> {
        self.samples.iter().filter(move |sample| sample.peer == peer)
    }

    fn ratio(&self, peer: &str, figure: Figure) -> Option<(f64, String)> {
        spread(self.of(OURS).zip(self.of(peer)).map(|(ours, theirs)| figure(ours) / figure(theirs)))
    }
}

/// The median, and a text with it and the range.
fn spread(values: impl Iterator<Item = f64>) -> Option<(f64, String)> {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    let median = *values.get(values.len() / 2)?;
    Some((median, format!("{median:.2}× ({:.2}–{:.2})", values.first()?, values.last()?)))
}
