//! The whole comparison as a page, and the place of its summary in a file.

use std::fmt::Write;
use std::path::Path;

use crate::compare::{SceneResult, WorkloadResult};
use crate::figures::{Outcome, all_figures, ratio_with_spread};
use crate::workload::Measure;
use compare_lines::Failure;

const BEGIN: &str = "<!-- compare: begin -->";
const END: &str = "<!-- compare: end -->";

/// The tables of all scenes.
pub fn page(scenes: &[SceneResult]) -> String {
    let mut page = String::new();
    for scene in scenes {
        let _ = writeln!(page, "### {}, {}\n", scene.subject, scene.copy);
        page.push_str(
            "| workload | Tabularaft | promises | against | its figure | promises | ratio (rounds) |\n",
        );
        page.push_str("|---|---|---|---|---|---|---|\n");
        for result in &scene.workloads {
            rows(&mut page, result);
        }
        page.push('\n');
    }
    page
}

fn rows(page: &mut String, result: &WorkloadResult) {
    let (ours, theirs): (Vec<_>, Vec<_>) =
        result.outcomes.iter().partition(|(contender, _)| contender.is_this_build());
    for (own, own_outcome) in ours {
        let title = if own.remark.is_empty() {
            result.workload.title.clone()
        } else {
            format!("{}: {}", result.workload.title, own.remark)
        };
        let figure = format!("{} | {}", shown(own_outcome, result.workload.measure), own.promise.text());
        let mut theirs = theirs.clone();
        theirs.retain(|(other, _)| !other.is_other_build || *other == own.on_other_build());
        if theirs.is_empty() {
            let _ = writeln!(page, "| {title} | {figure} | | | | |");
        }
        for (contender, outcome) in &theirs {
            let _ = writeln!(
                page,
                "| {title} | {figure} | {} | {} | {} | {} |",
                contender.label(),
                shown(outcome, result.workload.measure),
                contender.promise.text(),
                ratio_with_spread(own_outcome, outcome, result.workload.measure)
            );
        }
    }
}

fn shown(outcome: &Outcome, measure: Measure) -> String {
    match outcome {
        Ok(runs) => all_figures(runs, measure),
        Err(why) => format!("failed: {why}"),
    }
}

/// Puts the page between its marks in the file, instead of what is there.
///
/// # Errors
///
/// When the file has no such marks, or cannot be written.
pub fn paste(page: &str, file: &Path) -> Result<(), Failure> {
    let (before, after) = around_marks(file)?;
    std::fs::write(file, format!("{before}{BEGIN}\n\n{page}{END}{after}"))?;
    Ok(())
}

/// The text of the file before and after its marks.
///
/// # Errors
///
/// When the file has no such marks, or cannot be read.
pub fn around_marks(file: &Path) -> Result<(String, String), Failure> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
    let marks = || format!("{} has no lines `{BEGIN}` and `{END}`", file.display());
    let (before, rest) = text.split_once(BEGIN).ok_or_else(marks)?;
    let (_, after) = rest.split_once(END).ok_or_else(marks)?;
    Ok((before.to_owned(), after.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::paste;

    #[test]
    fn a_page_replaces_what_is_between_the_marks() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), "a\n<!-- compare: begin -->\nold\n<!-- compare: end -->\nb\n")
            .expect("written");
        paste("new\n", file.path()).expect("the marks are there");
        let text = std::fs::read_to_string(file.path()).expect("read");
        assert_eq!(text, "a\n<!-- compare: begin -->\n\nnew\n<!-- compare: end -->\nb\n");
    }

    #[test]
    fn a_file_without_marks_is_left_alone() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), "mine").expect("written");
        assert!(paste("new", file.path()).is_err());
        assert_eq!(std::fs::read_to_string(file.path()).expect("read"), "mine");
    }
}
