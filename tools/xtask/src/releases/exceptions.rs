//! `breaks.toml`: the samples of the previous release that fail with today's tree on purpose.

use std::collections::BTreeSet;

use super::manual::Sample;
use crate::{files, step};

pub(super) const FILE: &str = "breaks.toml";

/// The names of the listed samples. Each of them exists, and has its entry in the newest section of the changelog.
pub(super) fn read(samples: &[Sample]) -> Result<BTreeSet<String>, String> {
    let list = files::read(&step::root().join(FILE))?;
    let changelog = files::read(&step::root().join("CHANGELOG.md"))?;
    let names: Vec<&str> = samples.iter().map(|sample| sample.name.as_str()).collect();
    parse(&list, &changelog, &names).map_err(|why| format!("{FILE}: {why}"))
}

fn parse(list: &str, changelog: &str, samples: &[&str]) -> Result<BTreeSet<String>, String> {
    let list: toml::Table = list.parse().map_err(|error: toml::de::Error| error.message().to_owned())?;
    let newest = on_one_line(changelog.split("\n## ").nth(1).unwrap_or_default());
    for (name, entry) in &list {
        if !samples.contains(&name.as_str()) {
            return Err(format!("the previous release has no program or session {name}"));
        }
        let entry = on_one_line(entry.as_str().unwrap_or_default());
        if entry.is_empty() || !newest.contains(&entry) {
            return Err(format!("the newest section of the changelog lacks the entry of {name}: {entry:?}"));
        }
    }
    Ok(list.into_iter().map(|(name, _)| name).collect())
}

fn on_one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A sample must fail if it is listed, and work otherwise.
pub(super) fn judge(name: &str, is_listed: bool, outcome: Result<(), String>) -> Result<(), String> {
    match (outcome, is_listed) {
        (Ok(()), false) | (Err(_), true) => Ok(()),
        (Ok(()), true) => Err(format!("{name} works: delete its exception in {FILE}")),
        (Err(why), false) => Err(format!("{name}: {why}; if users gain from this break, list it in {FILE}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHANGELOG: &str = "# Changelog\n## Unreleased\n- `a` is\n  gone.\n## 1\n- `b` is gone.\n";

    #[test]
    fn an_exception_needs_a_sample_and_an_entry_in_the_newest_section() {
        let parsed = |list| parse(list, CHANGELOG, &["a.md#1"]);
        assert_eq!(parsed("'a.md#1' = '`a` is gone'"), Ok(BTreeSet::from(["a.md#1".to_owned()])));
        assert!(parsed("'a.md#2' = '`a` is gone'").unwrap_err().contains("no program or session a.md#2"));
        for list in ["'a.md#1' = '`b` is gone'", "'a.md#1' = ' '", "'a.md#1' = true"] {
            assert!(parsed(list).unwrap_err().contains("lacks the entry"), "{list}");
        }
    }

    #[test]
    fn exactly_the_listed_samples_must_fail() {
        let failed = || Err("it fails".to_owned());
        assert_eq!((judge("a", false, Ok(())), judge("a", true, failed())), (Ok(()), Ok(())));
        assert!(judge("a", true, Ok(())).unwrap_err().contains("delete its exception"));
        assert!(judge("a", false, failed()).unwrap_err().contains("it fails"));
    }
}
