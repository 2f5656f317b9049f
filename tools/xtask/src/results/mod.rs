//! `cargo xtask results`: runs the measurements of `benches/results.toml`, and writes their tables into `benches/RESULTS.md`.

mod measurement;
mod page;
mod quantity;
mod stolen_time;
mod template;

use std::path::Path;
use std::time::Instant;

use crate::files::RESULTS_PAGE;
use crate::{chart, files, step};
use measurement::Measurement;

/// The section that names the version and the machine of all other sections.
const MACHINE: &str = "machine";
const NOT_MEASURED: &str = "This section has not been measured on this version and machine.";

pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let (reuses, wanted) = match words {
        ["--reuse", wanted @ ..] => (true, wanted),
        wanted => (false, wanted),
    };
    let measurements = measurement::read_all()?;
    let sections = select(&measurements, wanted)?;
    let page_file = step::root().join(RESULTS_PAGE);

    // Counts hold on every machine. They also stay on the page, because `cargo xtask cost` compares with the recorded counts.
    let timed_sections: Vec<&str> = measurements
        .iter()
        .filter(|it| !it.counts_only && sections.contains(&it.section.as_str()))
        .map(|it| it.section.as_str())
        .collect();
    let is_other_machine =
        !timed_sections.is_empty() && !names_machine(&files::read(&page_file)?, &this_machine()?)?;
    if is_other_machine && (reuses || !wanted.is_empty()) {
        return Err(format!(
            "{RESULTS_PAGE} has the figures of another version or machine; run `cargo xtask results` for all sections"
        ));
    }

    // The build comes first, so that a build that fails leaves the page alone.
    if !reuses && measurements.iter().any(|it| sections.contains(&it.section.as_str()) && !it.builds_itself) {
        measurement::build_programs()?;
    }
    if is_other_machine {
        // `--reuse` must not take the outputs of the former version.
        files::remove_folder(&measurement::output_folder())?;
        files::write(&page_file, empty_page(&files::read(&page_file)?, &this_machine()?, &timed_sections)?)?;
    }

    // A run takes hours, so a section that fails does not stop the later sections.
    let mut failed = Vec::new();
    for section in sections {
        let started = Instant::now();
        let of_section: Vec<_> = measurements.iter().filter(|it| it.section == section).collect();
        let former_text = page::text_of(&files::read(&page_file)?, section)?.to_owned();
        if !step::report(section, started, write_section(&page_file, section, &of_section, reuses)) {
            // A command that writes into the page does so before it fails.
            replace_in_file(&page_file, section, &former_text)?;
            failed.push(section);
        }
    }

    let drawn = chart::run();
    if failed.is_empty() {
        return drawn;
    }
    Err(format!("some sections have no new figures; repeat `cargo xtask results {}`", failed.join(" ")))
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

fn names_machine(page: &str, machine: &str) -> Result<bool, String> {
    Ok(page::replace(page, MACHINE, machine)? == page)
}

/// The page of a new version or machine begins without figures, so that a failed section cannot mix two machines.
fn empty_page(page: &str, machine: &str, sections: &[&str]) -> Result<String, String> {
    let page = page::replace(page, MACHINE, machine)?;
    sections.iter().try_fold(page, |page, section| page::replace(&page, section, NOT_MEASURED))
}

fn write_section(
    page_file: &Path,
    section: &str,
    measurements: &[&Measurement],
    reuses: bool,
) -> Result<(), String> {
    let mut commands = String::new();
    let mut tables = String::new();
    for (number, measurement) in measurements.iter().enumerate() {
        let output_file = measurement::output_folder().join(format!("{section}.{number}.txt"));
        if !reuses {
            measurement.run(&output_file)?;
        }

        commands += &format!("$ {}\n", measurement.command);
        tables += &measurement.tables(&files::read(&output_file)?)?;
    }

    if tables.is_empty() {
        return Ok(());
    }

    replace_in_file(page_file, section, &format!("```console\n{commands}```\n\n{tables}"))
}

/// Reads the page again, because a person may have edited the page during the measurement.
fn replace_in_file(page_file: &Path, section: &str, text: &str) -> Result<(), String> {
    files::write(page_file, page::replace(&files::read(page_file)?, section, text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_the_measured_sections_and_no_other_table_of_figures() {
        let page = files::read(&step::root().join(RESULTS_PAGE)).unwrap();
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
        assert!(select(&measurements, &["failovers"]).unwrap_err().contains("are: compare whole-tables"));
    }

    #[test]
    fn another_machine_keeps_the_prose_and_no_figure() {
        let page = "<!-- machine: begin -->\n\nslow\n\n<!-- machine: end -->\nprose\n\
                    <!-- a: begin -->\n\n7 ms\n\n<!-- a: end -->\n";
        assert_eq!(names_machine(page, "slow\n"), Ok(true));
        assert_eq!(names_machine(page, "fast\n"), Ok(false));

        let expected = page.replace("slow", "fast").replace("7 ms", NOT_MEASURED);
        assert_eq!(empty_page(page, "fast\n", &["a"]), Ok(expected));
    }
}
