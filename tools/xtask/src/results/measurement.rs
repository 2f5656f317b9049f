//! The measurements of `benches/results.toml`, whose first lines explain the keys.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use toml::{Table, Value};

use super::stolen_time::ProcessorTicks;
use super::template;
use crate::{files, step};

const FILE: &str = "benches/results.toml";
/// One build for all programs, because each further choice of packages would compile the libraries again.
const BUILD: &str = "build --release --locked --workspace \
                     --bin=measure --bin=trial --bin=store-admin --bin=broker --bin=broker-bench";

/// One command, and the way from its output to the page.
pub(super) struct Measurement {
    pub(super) section: String,
    pub(super) command: String,
    /// The command needs none of the programs of [`build_programs`].
    pub(super) builds_itself: bool,
    /// The figures are counts, which do not depend on the machine's speed.
    pub(super) counts_only: bool,
    tables: Tables,
}

enum Tables {
    /// The command writes its section into the page.
    Written,
    /// The command prints its tables in Markdown.
    Printed,
    /// The printed figures fill a template. A number without a unit has `unit`.
    Filled { template: String, unit: String },
}

pub(super) fn read_all() -> Result<Vec<Measurement>, String> {
    let text = files::read(&step::root().join(FILE))?;
    let file: Table = text.parse().map_err(|error| format!("{FILE}: {error}"))?;
    let entries = file.get("measurement").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    entries.iter().map(Measurement::parse).collect()
}

pub(super) fn build_programs() -> Result<(), String> {
    step::run(step::cargo(&[]).args(BUILD.split_whitespace()))
}

pub(super) fn output_folder() -> PathBuf {
    step::target_folder().join("results")
}

impl Measurement {
    fn parse(entry: &Value) -> Result<Self, String> {
        let section = text_of(entry, "section")?;
        let tables = match text_of(entry, "tables")? {
            "written" => Tables::Written,
            "printed" => Tables::Printed,
            template => {
                let unit = text_of(entry, "unit").unwrap_or_default();
                Tables::Filled { template: template.to_owned(), unit: unit.to_owned() }
            }
        };
        Ok(Self {
            section: section.to_owned(),
            command: text_of(entry, "command")?.to_owned(),
            builds_itself: is_set(entry, "builds_itself"),
            counts_only: is_set(entry, "counts_only"),
            tables,
        })
    }

    /// Runs the command in the root of the repository, with its standard output into `output_file`.
    pub(super) fn run(&self, output_file: &Path) -> Result<(), String> {
        let programs = step::target_folder().join("release");
        let mut shell = step::in_root(Command::new("bash"));
        shell.args(["-euo", "pipefail", "-c", &self.command]);
        shell.env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap_or_default()));
        shell.env("STORE_ADMIN_UNDER_TEST", programs.join("store-admin"));
        shell.env("BROKER_UNDER_TEST", programs.join("broker"));
        shell.env("BROKER", programs.join("broker"));
        shell.env("BROKER_BENCH", programs.join("broker-bench"));

        // The output of a failed or disturbed run keeps another name, so that `--reuse` never takes that output.
        let unfinished = output_file.with_extension("unfinished");
        files::write(&unfinished, "")?;
        shell.stdout(fs::File::create(&unfinished).map_err(|error| files::describe(&unfinished, &error))?);
        self.run_undisturbed(&mut shell)
            .map_err(|why| format!("{why}; the output is in {}", unfinished.display()))?;
        fs::rename(&unfinished, output_file).map_err(|error| files::describe(output_file, &error))
    }

    fn run_undisturbed(&self, shell: &mut Command) -> Result<(), String> {
        if self.counts_only {
            return step::run(shell);
        }

        let ticks_before = ProcessorTicks::now()?;
        step::run(shell)?;
        ProcessorTicks::now()?.check_quiet_since(&ticks_before)
    }

    /// The text for the page, which is empty if the command has written into the page.
    pub(super) fn tables(&self, output: &str) -> Result<String, String> {
        match &self.tables {
            Tables::Written => Ok(String::new()),
            Tables::Printed => printed_tables(output),
            Tables::Filled { template, unit } => template::fill(template, output, unit),
        }
    }
}

fn text_of<'a>(entry: &'a Value, key: &str) -> Result<&'a str, String> {
    entry.get(key).and_then(Value::as_str).ok_or_else(|| format!("{FILE}: a measurement has no text `{key}`"))
}

fn is_set(entry: &Value, key: &str) -> bool {
    entry.get(key).and_then(Value::as_bool).unwrap_or(false)
}

/// The tables and their headings, without the command's other lines.
fn printed_tables(output: &str) -> Result<String, String> {
    let mut tables = String::new();
    for line in output.lines() {
        if line.starts_with('|') {
            tables += &format!("{line}\n");
        } else if line.starts_with("### ") {
            // These headings lie below a heading of the page.
            tables += &format!("\n#{line}\n\n");
        }
    }

    if tables.is_empty() {
        return Err("the command has printed no table".to_owned());
    }
    Ok(tables.trim_start().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measurement(command: &str) -> Measurement {
        let entry = format!("section = 'a'\ncommand = '{command}'\ntables = 'printed'\ncounts_only = true");
        Measurement::parse(&Value::Table(entry.parse().unwrap())).unwrap()
    }

    #[test]
    fn only_tables_and_their_headings_are_taken() {
        let output = "warming up\n\n### Routes\n\n| a |\n|---|\n\n* a remark\n### Memory\n| b |\n";
        assert_eq!(printed_tables(output).unwrap(), "#### Routes\n\n| a |\n|---|\n\n#### Memory\n\n| b |\n");
        assert!(printed_tables("warming up\n").is_err());
    }

    #[test]
    fn a_failed_command_keeps_the_former_output() {
        let folder = tempfile::tempdir().unwrap();
        let output_file = folder.path().join("results/a.0.txt");

        measurement("echo whole").run(&output_file).unwrap();
        assert!(measurement("echo half; false").run(&output_file).unwrap_err().contains("a.0.unfinished"));
        assert_eq!(files::read(&output_file).unwrap(), "whole\n");
    }
}
