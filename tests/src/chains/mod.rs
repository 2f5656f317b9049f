//! A property test of changed structs: random chains of record versions on one node, compared with a plain model.
//!
//! | file | holds |
//! |---|---|
//! | `types.rs` | the versions of a record, as programs declare them |
//! | `model.rs` | which version sees which field, and the edits that a program makes of what it sees |
//! | `program.rs` | the calls of one version's program |
//! | `case.rs` | deployments, writes, contractions and restores in a random order, and the checks after each |

mod case;
mod model;
mod program;
mod types;

use std::ops::Range;
use std::process::ExitCode;

use clap::Parser;
use futures::StreamExt as _;

/// Cases mostly wait for their nodes.
const AT_ONCE: usize = 16;

/// Runs random chains of record versions
#[derive(Parser)]
#[command(name = "cargo xtask chains")]
struct Arguments {
    /// The seed of the first case
    #[arg(long, default_value_t = 0)]
    first: u64,
    #[arg(long, default_value_t = 1_000)]
    cases: u64,
}

/// `cargo xtask chains`
#[must_use]
pub fn command() -> ExitCode {
    let Arguments { first, cases } = Arguments::parse_from(std::env::args().skip(1));
    let failed = failures(first..first.saturating_add(cases));
    println!("{failed} of {cases} cases failed");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints each failed case, and returns their number.
fn failures(seeds: Range<u64>) -> usize {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
    let run = async |seed| case::run(seed).await.inspect_err(|why| println!("seed {seed}: {why}")).err();
    runtime.block_on(
        futures::stream::iter(seeds).map(run).buffer_unordered(AT_ONCE).filter_map(async |why| why).count(),
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_write_changes_only_what_its_writer_changed_and_a_filter_finds_what_its_program_reads() {
        assert_eq!(super::failures(0..96), 0);
    }
}
