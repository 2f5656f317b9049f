//! `config …`, and the settings of `node run`.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;
use serde_json::{Value, json};
use tabularaft::BackupSchedule;

use crate::args::{ConfigCommand, SettingsArgs};
use crate::failure::{Context, Failure, Outcome};
use crate::files::node_file::NodeFile;
use crate::files::text_file::Encoding;
use crate::files::{node_file, text_file};
use crate::output::{self, Columns};

#[derive(Serialize)]
struct Setting {
    value: Value,
    /// `flag`, `file` or `default`.
    source: &'static str,
}

/// A flag overrides the file, and the file the default.
pub(super) fn of(
    file: Option<&Path>,
    encoding: Option<&'static Encoding>,
    flags: &SettingsArgs,
) -> Outcome<NodeFile> {
    let settings = with_flags(read(file, encoding)?, flags)?;
    match &settings.backup {
        Some(backup) => backup.validate().map_err(Failure::new)?,
        None if flags.needs_backup_location() => {
            return Err(Failure::usage(
                "scheduled backups need --backup-to, or `to` under [backup] in the settings",
            ));
        }
        None => {}
    }
    Ok(settings)
}

fn read(file: Option<&Path>, encoding: Option<&'static Encoding>) -> Outcome<NodeFile> {
    file.map_or_else(|| Ok(NodeFile::default()), |file| node_file::read(file, encoding))
}

fn with_flags(file: NodeFile, flags: &SettingsArgs) -> Outcome<NodeFile> {
    let NodeFile { mut config, mut backup } = file;
    config.clients_max = flags.clients_max.unwrap_or(config.clients_max);
    config.keep_discarded_days = flags.keep_discarded_days.unwrap_or(config.keep_discarded_days);
    flags.pod.apply_to(&mut config);
    if let Some(flag) = &flags.discovery {
        config.discovery.set_strategy(flag).map_err(Failure::usage)?;
    }
    config.discovery.form = flags.form.or(config.discovery.form);
    if let Some(to) = &flags.backup_to {
        backup.get_or_insert_with(|| BackupSchedule::new(to)).to.clone_from(to);
    }
    if let Some(backup) = &mut backup {
        backup.every = flags.backup_every.unwrap_or(backup.every);
        backup.keep = flags.backup_keep.unwrap_or(backup.keep);
        backup.keep_daily = flags.backup_keep_daily.unwrap_or(backup.keep_daily);
        backup.keep_weekly = flags.backup_keep_weekly.unwrap_or(backup.keep_weekly);
        backup.keep_emptied = flags.backup_keep_emptied.unwrap_or(backup.keep_emptied);
        backup.guard_forming |= flags.backup_guard_forming;
        backup.instance_credentials |= flags.s3.instance_credentials;
    }
    Ok(NodeFile { config, backup })
}

pub(super) fn run(command: &ConfigCommand, encoding: Option<&'static Encoding>) -> Outcome {
    match command {
        ConfigCommand::Check { file, settings } => {
            of(Some(file), encoding, settings)?
                .config
                .validate()
                .context(format_args!("{} is not valid", file.display()))?;
            output::print(&format!("{} is valid\n", file.display()))
        }
        ConfigCommand::Show { file, settings, output } => {
            output::show(output.json, &sources(file.as_deref(), encoding, settings)?, text)
        }
    }
}

fn sources(
    file: Option<&Path>,
    encoding: Option<&'static Encoding>,
    flags: &SettingsArgs,
) -> Outcome<BTreeMap<String, Setting>> {
    let NodeFile { config, backup } = of(file, encoding, flags)?;
    config.validate().map_err(|error| Failure::of(&error))?;
    let text = file.map(|file| text_file::read(file, encoding)).transpose()?.unwrap_or_default();
    let written = flattened(toml::from_str(&text).map_err(Failure::new)?);
    // A flag may repeat the default, or the value of the file.
    let mut flagged = BTreeMap::new();
    let unset = NodeFile { backup: Some(BackupSchedule::new("")), ..NodeFile::default() };
    let from_file = read(file, encoding)?;
    for base in [NodeFile { backup: from_file.backup.or_else(|| unset.backup.clone()), ..from_file }, unset] {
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
    let effective = NodeFile { config: config.effective(), backup };
    Ok(flattened(json!(effective)).into_iter().map(setting).collect())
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
