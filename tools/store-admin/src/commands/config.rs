//! `config …`, and the settings of `node run`.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;
use serde_json::{Value, json};
use tabularaft::NodeConfig;

use crate::args::{ConfigCommand, SettingsArgs};
use crate::failure::{Context, Failure, Outcome};
use crate::files::{node_file, text_file};
use crate::output::{self, Columns};

#[derive(Serialize)]
struct Setting {
    value: Value,
    /// `flag`, `file` or `default`.
    source: &'static str,
}

/// A flag overrides the file, and the file the default.
pub(super) fn of(file: Option<&Path>, flags: &SettingsArgs) -> Outcome<NodeConfig> {
    with_flags(read(file)?, flags)
}

fn read(file: Option<&Path>) -> Outcome<NodeConfig> {
    file.map_or_else(|| Ok(NodeConfig::default()), node_file::read)
}

fn with_flags(mut config: NodeConfig, flags: &SettingsArgs) -> Outcome<NodeConfig> {
    if let Some(flag) = &flags.discovery {
        config.discovery.set_strategy(flag).map_err(Failure::usage)?;
    }
    config.discovery.form = flags.form.or(config.discovery.form);
    Ok(config)
}

pub(super) fn run(command: &ConfigCommand) -> Outcome {
    match command {
        ConfigCommand::Check { file, settings } => {
            of(Some(file), settings)?.validate().context(format_args!("{} is not valid", file.display()))?;
            output::print(&format!("{} is valid\n", file.display()))
        }
        ConfigCommand::Show { file, settings, output } => {
            output::show(output.json, &sources(file.as_deref(), settings)?, text)
        }
    }
}

fn sources(file: Option<&Path>, flags: &SettingsArgs) -> Outcome<BTreeMap<String, Setting>> {
    let config = of(file, flags)?;
    config.validate().map_err(|error| Failure::of(&error))?;
    let text = file.map(text_file::read).transpose()?.unwrap_or_default();
    let written = flattened(toml::from_str(&text).map_err(Failure::new)?);
    // A flag may repeat the default, or the value of the file.
    let mut flagged = BTreeMap::new();
    for base in [NodeConfig::default(), read(file)?] {
        let (before, after) = (flattened(json!(base)), flattened(json!(with_flags(base, flags)?)));
        flagged.extend(after.into_iter().filter(|(key, value)| before.get(key) != Some(value)));
    }
    let setting = |(key, value): (String, Value)| {
        let source = match (flagged.contains_key(&key), written.contains_key(&key)) {
            (true, _) => "flag",
            (false, true) => "file",
            (false, false) => "default",
        };
        (key, Setting { value, source })
    };
    Ok(flattened(json!(config.effective())).into_iter().map(setting).collect())
}

/// The values by their dotted keys.
fn flattened(value: Value) -> BTreeMap<String, Value> {
    let Value::Object(table) = value else { return BTreeMap::new() };
    let entries = table.into_iter().flat_map(|(key, value)| match value.as_object() {
        Some(inner) if !inner.is_empty() => {
            flattened(value).into_iter().map(|(inner, value)| (format!("{key}.{inner}"), value)).collect()
        }
        _ => vec![(key, value)],
    });
    entries.collect()
}

fn text(settings: &BTreeMap<String, Setting>) -> String {
    let mut lines = Columns::new(["SETTING", "SOURCE", "VALUE"]);
    for (key, Setting { value, source }) in settings {
        lines.row([
            key.clone(),
            (*source).to_owned(),
            if value.is_null() { "unset".to_owned() } else { value.to_string() },
        ]);
    }
    lines.text()
}
