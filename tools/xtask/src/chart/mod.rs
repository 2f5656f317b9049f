//! `cargo xtask chart`: draws the README's chart from the tables of the comparison.

mod ratios;
mod svg;

use crate::files::RESULTS_PAGE;
use crate::{files, step};

const CHART: &str = "benches/comparison.svg";

/// The chart has these workloads, and every workload in which a peer leads.
const MAIN_WORKLOADS: [&str; 11] = [
    "one of 1.00 M records, 1 thread",
    "index: 10 records of a value",
    "bag: 10 records of a key",
    "ram: write, 1 caller",
    "ram: write, 64 callers",
    "disc, synced: write, 1 caller",
    "disc, synced: write, 64 callers",
    "TPC-B, three nodes: 30 callers, 3,000 branches, ram",
    "Telecom, three nodes: 16 callers each, ram",
    "copy of 1.00 M records to another node, ram",
    "copy of 1.00 M records to another node, disc",
];

/// A row with one of these words shows no speed of Tabularaft.
const NO_SPEEDS: [&str; 2] = ["memory per record", "as the floor"];

pub(crate) fn run() -> Result<(), String> {
    files::write(&step::root().join(CHART), chart()?)
}

fn chart() -> Result<String, String> {
    let mut rows = ratios::read(&files::read(&step::root().join(RESULTS_PAGE))?);
    if let Some(missing) = MAIN_WORKLOADS.iter().find(|main| rows.iter().all(|row| row.workload != **main)) {
        return Err(format!(
            "{RESULTS_PAGE} has no ratio for `{missing}`; run `cargo xtask results compare`"
        ));
    }

    rows.retain(|row| NO_SPEEDS.iter().all(|word| !row.workload.contains(word)));
    let ahead = rows.iter().filter(|row| row.ratio > 1.0).count();
    let caption = format!(
        "Tabularaft leads in {ahead} of all {} workloads. The chart leaves out no workload in which a peer leads.",
        rows.len()
    );

    rows.retain(|row| row.ratio < 1.0 || MAIN_WORKLOADS.contains(&row.workload.as_str()));
    Ok(svg::draw(&rows, &caption))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_shows_the_present_results() {
        let stored = files::read(&step::root().join(CHART)).unwrap();
        assert!(stored == chart().unwrap(), "{CHART} is outdated; run `cargo xtask chart`");
    }
}
