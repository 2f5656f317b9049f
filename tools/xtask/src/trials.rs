//! `cargo xtask sim`, `chaos`, `form`, `soak` and `services`: seeds of simulated clusters and faults on real ones,
//! optimised, since a run is mostly computing, and with overflow checks.

use crate::step;

/// Passes the arguments on to a program of the test package, which documents them.
pub(crate) fn run(program: &str, words: &[&str]) -> Result<(), String> {
    let run =
        ["run", "--quiet", "--profile", "simulation", "--package", "tabularaft-tests", "--bin", program];
    step::run(step::cargo(&run).arg("--").args(words))
}

/// The program `form` starts `store-admin-under-test`, which `cargo run` would not build.
pub(crate) fn form(words: &[&str]) -> Result<(), String> {
    let build = ["build", "--quiet", "--profile", "simulation", "--package", "tabularaft-tests"];
    step::run(step::cargo(&build).args(["--bin", "store-admin-under-test", "--bin", "form"]))?;
    run("form", words)
}
