//! `docs/rows.md` and the ids in the doc comments of tests agree, in both directions.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

const IDS: [(&str, &[RangeInclusive<u8>]); 10] = [
    ("EK", &[1..=8, 10..=21, 30..=37, 40..=63]),
    ("EM", &[1..=9]),
    ("AK", &[1..=18]),
    ("SB", &[0..=6]),
    ("AT", &[1..=8]),
    ("SK", &[1..=19]),
    ("BE", &[1..=7]),
    ("SV", &[1..=15]),
    ("LK", &[1..=8]),
    ("SG", &[1..=6]),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Each test below this path as `file::name`, with its doc comment.
fn tests_in(path: &str) -> Vec<(String, String)> {
    if let Ok(entries) = fs::read_dir(root().join(path)) {
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        return names
            .filter(|name| name != "target")
            .flat_map(|name| tests_in(&format!("{path}/{name}")))
            .collect();
    }
    let text =
        if path.ends_with(".rs") { fs::read_to_string(root().join(path)).unwrap() } else { String::new() };
    let (mut tests, mut head) = (Vec::new(), String::new());
    for line in text.lines().map(str::trim) {
        if line.starts_with("///") || line.starts_with("#[") {
            head += line;
            continue;
        }
        let head = std::mem::take(&mut head);
        let is_test = head.contains("#[test]") || head.contains("#[tokio::test");
        if let Some((_, rest)) = line.split_once("fn ").filter(|_| is_test) {
            let name = rest.split('(').next().unwrap();
            tests.push((format!("{path}::{name}"), head));
        }
    }
    tests
}

fn is_id(word: &str) -> bool {
    word.split_once('-').is_some_and(|(kind, number)| {
        ["EK", "EM", "AK", "SB", "AT", "DI", "ME", "SK", "BE", "SV", "LK", "SG"].contains(&kind)
            && number.parse::<u8>().is_ok()
    })
}

#[test]
fn every_row_has_its_tests_or_a_reason_and_every_cited_id_has_its_row() {
    let page = fs::read_to_string(root().join("docs/rows.md")).unwrap();
    let tests: Vec<_> =
        ["schema", "store", "cluster", "tools", "tests"].into_iter().flat_map(tests_in).collect();
    let mut cited = BTreeSet::new();
    for (test, doc) in &tests {
        let words = doc.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        cited.extend(words.filter(|word| is_id(word)).map(|id| (id, test.as_str())));
    }
    let mut listed = BTreeSet::new();
    let mut tested = 0;
    let mut not_applying = 0;
    for (id, rest) in page.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" | ")) {
        let named: Vec<&str> = rest.split('`').filter(|part| part.contains(".rs::")).collect();
        assert!(
            named.iter().all(|name| tests.iter().any(|(test, _)| test == name)),
            "{id}: a test is gone: {named:?}"
        );
        if !is_id(id) {
            continue;
        }
        match named.is_empty() {
            false => tested += 1,

            true if rest.contains("| does not apply: ") => not_applying += 1,
            true => panic!("{id} has neither a test nor a reason"),
        }
        listed.extend(named.into_iter().map(|test| (id, test)));
    }
    assert!(
        listed == cited,
        "only on the page: {:?}\nonly in tests: {:?}",
        &listed - &cited,
        &cited - &listed
    );
    for (kind, numbers) in IDS {
        for number in numbers.iter().cloned().flatten() {
            assert!(page.contains(&format!("\n| {kind}-{number} |")), "{kind}-{number} has no row");
        }
    }
    let counts = format!("{tested} rows have tests, {not_applying} do not apply.");
    assert!(page.contains(&counts), "the page must say: {counts}");
}
