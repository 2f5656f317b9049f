//! The settings file of `node run --config`.
//!
//! Its keys are the table `[backup]` and the fields of [`NodeConfig`], so the one table of defaults serves programs and this
//! command.
//! An unknown key is an error: a setting that is misspelt and silently ignored is worse than a node that does
//! not start.

use std::path::Path;

use serde::de::IntoDeserializer as _;
use serde::{Deserialize as _, Serialize};
use tabularaft::{BackupSchedule, NodeConfig};
use toml::de::DeTable;

use crate::failure::{Failure, Outcome};
use crate::files::text_file::{self, Encoding};

#[derive(Debug, Default, PartialEq, Serialize)]
pub(crate) struct NodeFile {
    #[serde(flatten)]
    pub(crate) config: NodeConfig,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<BackupSchedule>,
}

/// Reads the settings; absent keys have their defaults.
pub(crate) fn read(path: &Path, encoding: Option<&'static Encoding>) -> Outcome<NodeFile> {
    parse(&text_file::read(path, encoding)?)
        .map_err(|why| Failure::new(format_args!("{} {why}", path.display())))
}

pub(crate) fn parse(text: &str) -> Result<NodeFile, String> {
    let file = split(text).map_err(|error| {
        let place = error.span().map(|span| line_of(text, span.start));
        place.map_or_else(|| error.message().into(), |line| format!("line {line}: {}", error.message()))
    })?;
    // Flags may complete the discovery settings; the start checks those.
    let checked = NodeConfig { discovery: Default::default(), ..file.config.clone() }.validate();
    checked.map_err(|error| format!("is not valid: {error}"))?;
    Ok(file)
}

/// `NodeConfig` refuses the key `backup`. The parts keep their places in the text, for the errors.
fn split(text: &str) -> Result<NodeFile, toml::de::Error> {
    let mut table = DeTable::parse(text)?;
    let backup =
        table.get_mut().remove("backup").map(|it| BackupSchedule::deserialize(it.into_deserializer()));
    let config = NodeConfig::deserialize(table.into_deserializer())?;
    Ok(NodeFile { config, backup: backup.transpose()? })
}

fn line_of(text: &str, at: usize) -> usize {
    text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_settings_have_their_defaults() {
        assert_eq!(parse("").unwrap(), NodeFile::default());
        let config = parse("cluster_name = \"orders\"\nvoter = false\nheartbeat_ms = 50\n").unwrap().config;
        assert_eq!((config.cluster_name.as_str(), config.voter, config.heartbeat_ms), ("orders", false, 50));
        assert_eq!(config.election_ms, NodeConfig::default().election_ms);
    }

    #[test]
    fn the_limit_on_clients_is_a_key_beside_the_others() {
        assert_eq!(parse("voter = true\nclients_max = 20\n").unwrap().config.clients_max, 20);
        assert!(parse("voter = true\nclients_max = -1\n").unwrap_err().contains("line 2"));
        assert!(parse("client_max = 20\n").unwrap_err().contains("`clients_max`"));
    }

    #[test]
    fn an_unknown_key_is_named_with_its_line_and_the_known_keys() {
        let why = parse("voter = true\n\nheartbeat = 50\n").unwrap_err();
        assert!(
            why.contains("line 3") && why.contains("`heartbeat`") && why.contains("`heartbeat_ms`"),
            "{why}"
        );
    }

    #[test]
    fn a_value_of_another_type_or_out_of_range_is_named() {
        let why = parse("voters_max = 3\nvoter = \"yes\"\n").unwrap_err();
        assert!(why.contains("line 2") && why.contains("boolean"), "{why}");
        let why = parse("voters_max = 100\n").unwrap_err();
        assert!(why.contains("voters_max is 100"), "{why}");
        assert!(parse("voter =\n").unwrap_err().contains("line 1"));
    }

    #[test]
    fn a_file_that_is_not_there_is_named() {
        let Err(Failure::Said(message)) = read(Path::new("/nonexistent/node.toml"), None) else {
            panic!("refused")
        };
        assert!(message.contains("/nonexistent/node.toml"), "{message}");
    }
}
