//! `docs/reference/configuration.md` has every setting with its default, and every Cargo feature.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde_json::Value;
use tabularaft::NodeConfig;

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).unwrap()
}

/// The cells of the table rows under a second-level heading, without the tables' own headings.
fn rows(heading: &str) -> Vec<Vec<String>> {
    let page = read("docs/reference/configuration.md");
    let section = page.split("\n## ").find(|section| section.lines().next() == Some(heading)).unwrap();
    let lines = section.lines().filter(|line| line.starts_with("| `"));
    lines.map(|line| line.split('|').skip(1).map(|cell| cell.trim().to_owned()).collect()).collect()
}

/// Collects each setting under its dotted key, with its default as JSON.
fn flatten(key: &str, value: &Value, defaults: &mut BTreeMap<String, String>) {
    match value.as_object().filter(|table| !table.is_empty()) {
        Some(table) => {
            for (name, value) in table {
                flatten(format!("{key}.{name}").trim_start_matches('.'), value, defaults);
            }
        }
        None => {
            defaults.insert(key.to_owned(), value.to_string());
        }
    }
}

/// A cell begins with the default between backticks, or with "unset".
fn default_in(cell: &str) -> &str {
    if cell.starts_with("unset") { "null" } else { cell.split('`').nth(1).unwrap_or(cell) }
}

#[test]
fn the_page_has_every_setting_once_with_its_default() {
    let mut defaults = BTreeMap::new();
    flatten("", &serde_json::to_value(NodeConfig::default()).unwrap(), &mut defaults);
    for row in rows("Settings") {
        let key = row[0].trim_matches('`');
        let default = defaults.remove(key).unwrap_or_else(|| panic!("{key} is no setting, or has two rows"));
        assert_eq!(default_in(&row[1]), default, "the default of {key}");
    }
    assert!(defaults.is_empty(), "the page lacks {defaults:?}");
}

#[test]
fn the_page_has_every_feature_of_the_library() {
    let manifest = read("cluster/Cargo.toml");
    let table = manifest.split("\n[").find(|table| table.starts_with("features]")).unwrap();
    // A feature that begins with an underscore is for our own programs.
    let lines = table.lines().filter(|line| !line.starts_with(['#', ' ', '_']));
    let features: BTreeSet<&str> = lines.filter_map(|line| Some(line.split_once(" = ")?.0)).collect();
    let rows = rows("Cargo features");
    let listed: BTreeSet<&str> = rows.iter().flat_map(|row| row[0].split('`').skip(1).step_by(2)).collect();
    assert_eq!(listed, features);
}
