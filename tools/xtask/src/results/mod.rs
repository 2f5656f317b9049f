//! `cargo xtask results`: runs the measurements of `benches/results.toml`, and writes their tables into `benches/RESULTS.md`.

mod measurement;
mod page;
mod quantity;
mod stolen_time;
mod template;

use std::path::Path;
use std::time::Instant;

use crate::{chart, files, step};
use measurement::Measurement;
use stolen_time::ProcessorTicks;

pub(crate) const PAGE: &str = "benches/RESULTS.md";
/// The section that names the version and the machine of all other sections.
const MACHINE: &str = "machine";

pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let (reuses, wanted) = match words {
        ["--reuse", wanted @ ..] => (true, wanted),
        wanted => (false, wanted),
    };
    let measurements = measurement::read_all()?;
    let sections = select(&measurements, wanted)?;
    let page_file = step::root().join(PAGE);

    if !reuses {
        let page = with_machine(&files::read(&page_file)?, &this_machine()?, wanted.is_empty())?;
        // The build comes first, so that a build that fails leaves the page alone.
        if measurements.iter().any(|it| sections.contains(&it.section.as_str()) && !it.builds_itself) {
            measurement::build_programs()?;
        }
        files::write(&page_file, page)?;
    }

    // A run takes hours, so a section that fails does not stop the later sections.
    let mut failed = Vec::new();
    for section in sections {
        let started = Instant::now();
        let of_section: Vec<_> = measurements.iter().filter(|it| it.section == section).collect();
        let former_page = files::read(&page_file)?;
        if !step::report(section, started, write_section(&page_file, section, &of_section, reuses)) {
            // A command that writes into the page does so before it fails.
            files::write(&page_file, former_page)?;
            failed.push(section);
        }
    }

    chart::run()?;
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!("some sections keep their former figures; repeat `cargo xtask results {}`", failed.join(" ")))
}

/// The wanted sections in the order of the page, or all sections if none is named.
fn select<'a>(measurements: &'a [Measurement], wanted: &[&str]) -> Result<Vec<&'a str>, String> {
    let mut sections: Vec<&str> = measurements.iter().map(|it| it.section.as_str()).collect();
    sections.dedup();
    if let Some(unknown) = wanted.iter().find(|name| !sections.contains(name)) {
        return Err(format!("there is no section `{unknown}`; the sections are: {}", sections.join(" ")));
    }

    sections.retain(|section| wanted.is_empty() || wanted.contains(section));
    Ok(sections)
}

fn this_machine() -> Result<String, String> {
    let processors = files::read(Path::new("/proc/cpuinfo"))?;
    let model = processors.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model);
    let cores = std::thread::available_parallelism().map_err(|error| error.to_string())?;
    let version = env!("CARGO_PKG_VERSION");
    Ok(format!(
        "The figures are those of **version {version}** on Linux, with **{cores} cores** of: {model}.\n"
    ))
}

/// Only a run of all sections may name another machine or version, so that the page never mixes two of them.
fn with_machine(page: &str, machine: &str, measures_all: bool) -> Result<String, String> {
    let changed = page::replace(page, MACHINE, machine)?;
    if measures_all || changed == page {
        return Ok(changed);
    }
    Err(format!(
        "{PAGE} has the figures of another version or machine; run `cargo xtask results` for all sections"
    ))
}

fn write_section(
    page_file: &Path,
    section: &str,
    measurements: &[&Measurement],
    reuses: bool,
) -> Result<(), String> {
    let ticks_before = ProcessorTicks::now()?;
    let mut commands = String::new();
    let mut tables = String::new();
    for (number, measurement) in measurements.iter().enumerate() {
        let output_file = step::target_folder().join(format!("results/{section}.{number}.txt"));
        if !reuses {
            measurement.run(&output_file)?;
        }

        commands += &format!("$ {}\n", measurement.command);
        tables += &measurement.tables(&files::read(&output_file)?)?;
    }

    if !reuses {
        ProcessorTicks::now()?.check_quiet_since(&ticks_before)?;
    }
    if tables.is_empty() {
        return Ok(());
    }

    // The page is read only now, because a command may have written into the page.
    let text = format!("```console\n{commands}```\n\n{tables}");
    files::write(page_file, page::replace(&files::read(page_file)?, section, &text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_the_measured_sections_and_no_other_table_of_figures() {
        let page = files::read(&step::root().join(PAGE)).unwrap();
        let measurements = measurement::read_all().unwrap();
        let sections = select(&measurements, &[]).unwrap();

        let marked = page.lines().filter_map(|line| line.strip_prefix("<!-- ")?.strip_suffix(": begin -->"));
        assert_eq!(marked.filter(|name| *name != MACHINE).collect::<Vec<_>>(), sections);

        let by_hand =
            sections.iter().fold(page.clone(), |page, name| page::replace(&page, name, "").unwrap());
        let has_figure = |line: &&str| line.starts_with('|') && line.contains(|it: char| it.is_ascii_digit());
        assert_eq!(by_hand.lines().find(has_figure), None);
    }

    #[test]
    fn an_unknown_section_is_refused_with_the_known_sections() {
        let measurements = measurement::read_all().unwrap();
        assert_eq!(select(&measurements, &["shards", "failover"]).unwrap(), ["failover", "shards"]);
        assert!(select(&measurements, &["failovers"]).unwrap_err().contains("are: compare network"));
    }

    #[test]
    fn only_a_run_of_all_sections_changes_the_machine() {
        let page = "<!-- machine: begin -->\n\nslow\n\n<!-- machine: end -->\n";
        assert_eq!(with_machine(page, "slow\n", false).unwrap(), page);
        assert_eq!(with_machine(page, "fast\n", true).unwrap(), page.replace("slow", "fast"));
        assert!(with_machine(page, "fast\n", false).unwrap_err().contains("another version or machine"));
    }
}
