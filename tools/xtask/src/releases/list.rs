//! `releases.toml`, the one list of releases.

use std::fs;
use std::path::Path;

pub(crate) const FILE: &str = "releases.toml";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Release {
    pub(crate) commit: String,
    pub(crate) version: String,
    /// Its data opens only after `store-admin migrate`.
    pub(crate) needs_migration: bool,
    /// It has the typed client, whose protocol is among its formats.
    pub(crate) has_client: bool,
    /// Archives of what it has stored, and lists of its interface, which were added after it: the path and the git hash of each.
    pub(crate) stored: Vec<(String, String)>,
}

/// The releases, oldest first.
pub(crate) fn read(root: &Path) -> Result<Vec<Release>, String> {
    let text = fs::read_to_string(root.join(FILE)).map_err(|error| format!("{FILE}: {error}"))?;
    parse(&text).map_err(|why| format!("{FILE}: {why}"))
}

fn parse(text: &str) -> Result<Vec<Release>, String> {
    let list: toml::Table = text.parse().map_err(|error: toml::de::Error| error.message().to_owned())?;
    let releases = list.get("release").and_then(toml::Value::as_array).ok_or("it has no [[release]]")?;
    releases.iter().map(release).collect()
}

fn release(entry: &toml::Value) -> Result<Release, String> {
    let text = |key| entry.get(key).and_then(toml::Value::as_str).ok_or(format!("a release has no `{key}`"));
    let stored = entry.get("stored").and_then(toml::Value::as_table).into_iter().flatten();
    Ok(Release {
        commit: text("commit")?.to_owned(),
        version: text("version")?.to_owned(),
        needs_migration: entry.get("needs_migration").and_then(toml::Value::as_bool).unwrap_or(false),
        has_client: entry.get("formats").is_some_and(|formats| formats.get("remote").is_some()),
        stored: stored
            .map(|(path, hash)| (path.clone(), hash.as_str().unwrap_or_default().to_owned()))
            .collect(),
    })
}

impl Release {
    /// The first digits of its commit.
    pub(crate) fn name(&self) -> &str {
        self.commit.get(..7).unwrap_or(&self.commit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_has_a_release_to_compare_with_and_todays_version_is_not_among_them() {
        let releases = read(&crate::step::root()).unwrap();
        assert!(releases.iter().any(|release| !release.needs_migration));
        assert!(releases.last().is_some_and(|newest| newest.has_client));
        assert!(releases.iter().all(|release| release.version != env!("CARGO_PKG_VERSION")));
    }

    #[test]
    fn a_release_without_its_commit_is_refused() {
        assert_eq!(parse("[[release]]\nversion = '0.1.0'"), Err("a release has no `commit`".to_owned()));
    }
}
