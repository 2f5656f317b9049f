//! Words that this repository once used in a sense of its own. Readers search for the terms of the field, so each
//! has a replacement and must not be used again.

use super::Finding;
use super::tree::{SourceFile, Tree};

/// Whole words and phrases, in lower case, and what to write instead.
const RETIRED: &[(&[&str], &str)] = &[
    (&["door", "doors"], "interface, trait or source"),
    (&["anew"], "again, or a verb with re-"),
    (&["mend", "mends", "mended", "mending"], "repair, fix or restore"),
    (&["errand", "errands"], "task or call"),
    (&["ailing", "ailment", "ailments"], "failed, or failure"),
    (&["put aside", "puts aside", "putting aside", "set aside", "sets aside"], "move away, or retire"),
    (&["go on", "goes on", "went on"], "continue, or resume"),
    (&["so many"], "this many"),
    (&["rest on", "rests on", "rested on", "resting on"], "is based on"),
    (&["unfounded"], "stale base"),
    (&["draw lots", "draws lots"], "draws random numbers"),
    (&["by chance"], "at random"),
    (&["turn away", "turns away", "turned away"], "reject"),
    (&["between two lives"], "restarting"),
    (&["tell of", "tells of", "told"], "notify, report or reply"),
    (&["hear of", "hears of"], "learn of, or last contact"),
    (&["takes no part"], "is excluded"),
    (&["reap", "reaps", "reaped", "reaper"], "delete expired or orphaned records"),
    (&["owes", "duties"], "the name of the task"),
    (&["whoever", "who asks"], "the caller, or the node"),
    (&["furthest log"], "most up-to-date log"),
    (&["stands under"], "is stored at"),
    (&["whereabouts"], "address"),
    (&["journey", "travelling"], "in flight"),
];

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    tree.files().filter(|file| !is_exempt(file)).flat_map(of_file).collect()
}

/// Former names are kept as aliases, and fixtures are bytes.
fn is_exempt(file: &SourceFile) -> bool {
    let has_former_names =
        file.path.contains("former_names") || file.path == "docs/reference/compatibility.md";
    file.is_rule() || file.is_fixture() || has_former_names || file.path.ends_with("Cargo.lock")
}

fn of_file(file: &SourceFile) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (line, text) in file.numbered() {
        let text = words_of(text);
        for (forms, instead) in RETIRED {
            for word in
                forms.iter().filter(|word| text.contains(**word) && text.contains(&format!(" {word} ")))
            {
                findings.push(Finding::new(
                    &file.path,
                    line,
                    format!("`{word}` is retired: write {instead}"),
                ));
            }
        }
    }
    findings
}

/// The line in lower case, with a space on both sides of each word. Identifiers are split into their words.
fn words_of(line: &str) -> String {
    let mut words = String::from(" ");
    let mut after_lower_case = false;
    for c in line.chars() {
        match c {
            '_' | ' ' => words.push(' '),
            _ if !c.is_alphabetic() => words.extend([' ', c, ' ']),
            _ if c.is_uppercase() && after_lower_case => words.extend([' ', c.to_ascii_lowercase()]),
            _ => words.push(c.to_ascii_lowercase()),
        }
        after_lower_case = c.is_lowercase();
    }
    words + " "
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retired_word_is_found_in_code_and_prose_and_a_longer_word_is_fine() {
        let found = |path: &str, text: &str| findings(&Tree::of(&[(path, text)])).len();
        assert_eq!(found("a.rs", "/// The one Door to the disk."), 1);
        assert_eq!(found("docs/a.md", "It is built anew, by chance."), 2);
        assert_eq!(found("a.rs", "let outdoor = amend(doorkeeper);"), 0);
        assert_eq!(found("a.rs", "fn put_aside(watch: DoorWatch) -> RestsOn { AILMENTS_MAX }"), 4);
        assert_eq!(found("docs/a.md", "It keeps the rest. On a restart"), 0);
        assert_eq!(found("src/former_names.rs", "built anew"), 0);
    }
}
