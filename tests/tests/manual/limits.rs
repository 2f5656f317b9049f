//! The tables of `docs/reference/limits.md` have the numbers of the code, and name errors that exist.

use std::fs;
use std::path::{Path, PathBuf};

use tabularaft::internal::store::StoreOptions;
use tabularaft::internal::store::log::{LogOptions, PAYLOAD_BYTES_MAX};
use tabularaft::schema::{FieldType, Schema};
use tabularaft::{NodeConfig, NodeName, TableDef, TableName};

/// Names that several files define, each with another constant of the file that the page means.
const NEIGHBOURS: [(&str, &str); 6] = [
    ("WAITING_MAX", "WAITING_BYTES_MAX"),
    ("WAITING_MAX", "GROUP_WRITES_MAX"),
    ("KEY_BYTES_MAX", "EFFECTS_BYTES_MAX"),
    ("EFFECTS_BYTES_MAX", "MIGRATED_BYTES_MAX"),
    ("BODY_BYTES_MAX", "TRACE_BYTES_MAX"),
    ("MESSAGE_BYTES_MAX", "PAYLOAD_BYTES_MAX"),
];

/// The defaults of a service are fields of a struct literal, and follow this text.
const SERVICE_DEFAULTS: &str = "limits: MailboxLimits {";

#[test]
fn settings_have_the_defaults_and_the_highest_values_of_the_page() {
    let rows = rows_under("| default | setting | highest |");
    assert!(rows.len() >= 10, "only {} settings were found on the page", rows.len());
    for row in rows {
        let setting = quoted(&row[2])[0];
        assert_eq!(config_with(setting, amount(&row[1])), NodeConfig::default(), "the default of {setting}");
        if row[3].is_empty() {
            assert!(config_with(setting, u64::from(u32::MAX)).validate().is_ok(), "{setting} has a limit");
        } else {
            let highest = amount(&row[3]);
            assert!(config_with(setting, highest).validate().is_ok(), "{setting} cannot be {highest}");
            assert!(config_with(setting, highest + 1).validate().is_err(), "{setting} can exceed {highest}");
        }
    }
}

#[test]
fn constants_have_the_values_of_the_page() {
    let sources = sources();
    let rows = rows_under("| value | in the code |");
    assert!(rows.len() >= 30, "only {} constants were found on the page", rows.len());
    for row in rows {
        let name = quoted(&row[2])[0];
        let values = if name.contains("::") {
            vec![public_value(name)]
        } else if name.starts_with(char::is_uppercase) {
            private_values(&sources, name)
        } else {
            vec![service_default(&sources, name)]
        };
        assert!(values.contains(&amount(&row[1])), "{name}: the page has {}, the code {values:?}", row[1]);
    }
}

#[test]
fn the_errors_that_the_page_names_exist() {
    let (page, sources) = (page(), sources());
    for name in quoted(&page) {
        let Some((family, variant)) = name.split_once("::") else { continue };
        if family.contains("Error") || family == "Rejection" {
            let (family, variant) = (format!("pub enum {family}"), format!("\n    {variant}"));
            let exists = sources.iter().any(|text| text.contains(&family) && text.contains(&variant));
            assert!(exists, "there is no {name}");
        }
    }
}

#[test]
fn the_page_names_the_reserved_prefix() {
    assert!(quoted(&page()).contains(&TableName::RESERVED_PREFIX));
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn page() -> String {
    fs::read_to_string(root().join("docs/reference/limits.md")).unwrap()
}

/// The cells of each row, of all tables whose header contains this text.
fn rows_under(header: &str) -> Vec<Vec<String>> {
    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut is_inside = false;
    for line in page().lines() {
        if !line.starts_with('|') {
            is_inside = false;
        } else if line.contains(header) {
            is_inside = true;
        } else if is_inside && !line.starts_with("|---") {
            rows.push(line.split('|').skip(1).map(|cell| cell.trim().to_owned()).collect());
        }
    }
    rows
}

/// The parts of a text that stand between backticks.
fn quoted(text: &str) -> Vec<&str> {
    text.split('`').skip(1).step_by(2).collect()
}

/// The number of a cell such as `16,384` or `64 MiB`.
fn amount(cell: &str) -> u64 {
    let (digits, unit) = cell.split_once(' ').unwrap_or((cell, ""));
    let factor: u64 = match unit {
        "" | "bytes" | "ms" => 1,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        other => panic!("the page has the unknown unit {other}"),
    };
    digits.replace(',', "").parse::<u64>().unwrap() * factor
}

/// The default settings, with one of them replaced.
fn config_with(setting: &str, value: u64) -> NodeConfig {
    serde_json::from_str(&format!("{{\"{setting}\": {value}}}")).unwrap()
}

fn public_value(name: &str) -> u64 {
    let store = StoreOptions::new(NodeName::new("n1@localhost").unwrap());
    let value: usize = match name {
        "Schema::TABLES_MAX" => Schema::TABLES_MAX,
        "TableDef::FIELDS_MAX" => TableDef::FIELDS_MAX,
        "TableDef::KEY_FIELDS_MAX" => TableDef::KEY_FIELDS_MAX,
        "TableDef::INDEXES_MAX" => TableDef::INDEXES_MAX,
        "FieldType::DEPTH_MAX" => FieldType::DEPTH_MAX,
        "TableName::BYTES_MAX" => TableName::BYTES_MAX,
        "NodeName::BYTES_MAX" => NodeName::BYTES_MAX,
        "LogOptions::cache_bytes" => LogOptions::default().cache_bytes,
        "LogOptions::queue_bytes" => LogOptions::default().queue_bytes,
        "StoreOptions::cache_bytes" => store.cache_bytes,
        "StoreOptions::load_buffer_bytes" => store.load_buffer_bytes,
        other => panic!("add {other} to this test"),
    };
    value as u64
}

/// The values of the constants with this name.
fn private_values(sources: &[String], name: &str) -> Vec<u64> {
    let neighbours: Vec<&str> = NEIGHBOURS.iter().filter(|pair| pair.0 == name).map(|pair| pair.1).collect();
    let mut values = Vec::new();
    for text in sources {
        let Some((_, rest)) = text.split_once(format!("const {name}:").as_str()) else { continue };
        if neighbours.is_empty() || neighbours.iter().any(|neighbour| text.contains(*neighbour)) {
            let (definition, _) = rest.split_once(';').unwrap();
            values.push(evaluate(definition.split_once('=').unwrap().1));
        }
    }
    assert_eq!(values.len(), neighbours.len().max(1), "the number of constants called {name}");
    values
}

fn service_default(sources: &[String], field: &str) -> u64 {
    let (_, defaults) = sources.iter().find_map(|text| text.split_once(SERVICE_DEFAULTS)).unwrap();
    let (_, rest) = defaults.split_once(format!(" {field}:").as_str()).unwrap();
    evaluate(rest.split([',', '}']).next().unwrap())
}

/// A sum of products and shifts, such as `4 * 1024 + (1 << 20)`. Parentheses may only enclose a summand.
fn evaluate(expression: &str) -> u64 {
    let expression = expression.trim().trim_matches(['(', ')']);
    if let Some((left, right)) = expression.split_once('+') {
        evaluate(left) + evaluate(right)
    } else if let Some((left, right)) = expression.split_once("<<") {
        evaluate(left) << evaluate(right)
    } else if let Some((left, right)) = expression.split_once('*') {
        evaluate(left) * evaluate(right)
    } else if expression == "PAYLOAD_BYTES_MAX" {
        PAYLOAD_BYTES_MAX as u64
    } else {
        expression.replace('_', "").parse::<u64>().unwrap_or_else(|_| panic!("{expression} is not a number"))
    }
}

/// The text of each Rust file of the three libraries.
fn sources() -> Vec<String> {
    let mut folders = vec![
        root().join("schema/src"),
        root().join("store/src"),
        root().join("cluster/src"),
        root().join("cluster/engine/src"),
    ];
    let mut texts = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let entry = entry.unwrap();
            let path = entry.path();
            if entry.file_type().unwrap().is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                texts.push(fs::read_to_string(path).unwrap());
            }
        }
    }
    texts
}
