//! Which client may publish and subscribe to which topics. The first rule that applies decides.

use serde::Deserialize;

use crate::mqtt::topic;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Acl {
    /// If no rule applies.
    default: Permission,
    #[serde(rename = "rule")]
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Permission {
    #[default]
    Allow,
    Deny,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Publish,
    /// It is checked for the filter, and again for the topic of each message: `#` does not get past a narrower denial.
    Subscribe,
}

/// A condition that is left out holds for all.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    permission: Permission,
    action: Option<Action>,
    user: Option<String>,
    client: Option<String>,
    /// Patterns. A level `%u` stands for the user name, and `%c` for the client id.
    topics: Vec<String>,
}

impl Acl {
    pub(crate) fn validate(&self) -> Result<(), String> {
        let is_misplaced = |level: &str| level.len() > 2 && (level.contains("%u") || level.contains("%c"));
        let mut patterns = self.rules.iter().flat_map(|rule| &rule.topics);
        match patterns.find(|pattern| !topic::is_pattern(pattern) || pattern.split('/').any(is_misplaced)) {
            Some(pattern) => Err(format!(
                "acl.rule has the topic {pattern:?}; +, #, %u and %c must be whole levels, and # the last"
            )),
            None => Ok(()),
        }
    }

    pub(crate) fn allows(&self, action: Action, client: &str, user: Option<&str>, topic: &str) -> bool {
        if action == Action::Publish && matches!(topic.split('/').next(), Some("$SYS" | "$share")) {
            return false;
        }
        let covers = |pattern: &String| match pattern.contains('%') {
            true => substituted(pattern, client, user).is_some_and(|pattern| topic::covers(&pattern, topic)),
            false => topic::covers(pattern, topic),
        };
        let applies = |rule: &&Rule| {
            rule.action.is_none_or(|only| only == action)
                && rule.user.as_deref().is_none_or(|only| Some(only) == user)
                && rule.client.as_deref().is_none_or(|only| only == client)
                && rule.topics.iter().any(covers)
        };
        self.rules.iter().find(applies).map_or(self.default, |rule| rule.permission) == Permission::Allow
    }
}

/// `None` for a name that would widen the pattern.
fn substituted(pattern: &str, client: &str, user: Option<&str>) -> Option<String> {
    let is_one_level = |name: &&str| !name.contains(['/', '+', '#']) && !name.starts_with('$');
    let levels = pattern.split('/').map(|level| match level {
        "%u" => user.filter(is_one_level),
        "%c" => Some(client).filter(is_one_level),
        _ => Some(level),
    });
    Some(levels.collect::<Option<Vec<_>>>()?.join("/"))
}
