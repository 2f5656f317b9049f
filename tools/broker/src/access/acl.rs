//! Which client may publish and subscribe to which topics. The first rule that applies decides.

use serde::Deserialize;

use crate::mqtt::topic;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Acl {
    /// If no rule applies.
    default: Permission,
    /// A filter that is denied gets the code 0x80, as in MQTT 3.1.1, and not 0x87.
    pub(crate) hide_subscribe_reason: bool,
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
        let applies = |rule: &&Rule| {
            rule.action.is_none_or(|only| only == action)
                && rule.user.as_deref().is_none_or(|only| Some(only) == user)
                && rule.client.as_deref().is_none_or(|only| only == client)
                && rule.topics.iter().any(|pattern| rule.covers(pattern, client, user, topic))
        };
        self.rules.iter().find(applies).map_or(self.default, |rule| rule.permission) == Permission::Allow
    }
}

impl Rule {
    /// In doubt a rule allows less and denies more.
    fn covers(&self, pattern: &str, client: &str, user: Option<&str>, topic: &str) -> bool {
        let denies = self.permission == Permission::Deny;
        let topic =
            if denies && pattern.starts_with(['+', '#']) { topic.trim_start_matches('$') } else { topic };
        if !pattern.contains('%') {
            return topic::covers(pattern, topic);
        }
        let is_usable = |name: &&str| denies || !(name.contains(['/', '+', '#']) || name.starts_with('$'));
        let levels = pattern.split('/').map(|level| match level {
            "%u" => user.filter(is_usable),
            "%c" => Some(client).filter(is_usable),
            _ => Some(level),
        });
        levels.collect::<Option<Vec<_>>>().is_some_and(|levels| topic::covers(&levels.join("/"), topic))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_dollar_nor_an_odd_client_id_gets_past_a_denial() {
        let allows = |pattern: &str, client, topic| {
            let acl: Acl =
                toml::from_str(&format!("rule = [{{ permission = 'deny', topics = ['{pattern}'] }}]"))
                    .unwrap();
            acl.allows(Action::Subscribe, client, None, topic)
        };
        assert!(!allows("#", "a", "$SYS/#") && !allows("of/%c", "a/b", "of/a/b"));
        assert!(allows("of/%c", "a", "of/b") && allows("SYS/#", "a", "$SYS/a"));
    }
}
