//! Which client may publish and subscribe to which topics. The first rule that applies decides.

use serde::Deserialize;

use crate::mqtt::topic::{self, SHARE};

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
    /// Patterns. A level `%u` stands for the user name, and `%c` for the client id. One that starts with
    /// `$share/` is about shared subscriptions only; any other is about a topic, shared or not.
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

    /// The number of each rule that has no effect for one of its topics, and why.
    pub(crate) fn idle_rules(&self) -> Vec<(usize, String)> {
        let mut found = Vec::new();
        for (before, rule) in self.rules.iter().enumerate() {
            let names = rule.user.iter().chain(&rule.client);
            if rule.topics.is_empty() {
                found.push((before + 1, "it has no topics".to_owned()));
            } else if rule.client.as_deref() == Some("")
                || names.into_iter().any(|name| name.contains(char::is_control))
            {
                found.push((before + 1, "no client can have its client id or user name".to_owned()));
            }
            for pattern in &rule.topics {
                let earlier = self.rules.iter().take(before).position(|earlier| earlier.hides(rule, pattern));
                let hidden =
                    || earlier.map(|at| format!("rule {} decides first; move this rule before it", at + 1));
                let why = rule.flaw(pattern).map(str::to_owned).or_else(hidden);
                found.extend(why.map(|why| (before + 1, format!("for {pattern:?} {why}"))));
            }
        }
        found
    }

    pub(crate) fn allows(&self, action: Action, client: &str, user: Option<&str>, topic: &str) -> bool {
        let is_reserved = || {
            matches!(topic.split('/').next(), Some("$SYS" | "$share"))
                && !topic::is_bridge_state(topic, client)
        };
        !(action == Action::Publish && is_reserved())
            && self.decide(action, &Request { client, user, group: None, topic })
    }

    /// Whether a client may have a filter or a message, through a shared subscription if there is a `group`.
    pub(crate) fn allows_reading(
        &self,
        client: &str,
        user: Option<&str>,
        group: Option<&str>,
        topic: &str,
    ) -> bool {
        self.decide(Action::Subscribe, &Request { client, user, group, topic })
    }

    fn decide(&self, action: Action, request: &Request<'_>) -> bool {
        let applies = |rule: &&Rule| {
            rule.action.is_none_or(|only| only == action)
                && rule.user.as_deref().is_none_or(|only| Some(only) == request.user)
                && rule.client.as_deref().is_none_or(|only| only == request.client)
                && rule.topics.iter().any(|pattern| rule.applies_to(pattern, request))
        };
        self.rules.iter().find(applies).map_or(self.default, |rule| rule.permission) == Permission::Allow
    }
}

struct Request<'a> {
    client: &'a str,
    user: Option<&'a str>,
    group: Option<&'a str>,
    topic: &'a str,
}

/// The pattern of the group, if it is about shared subscriptions, and that of the topic.
fn parts(pattern: &str) -> (Option<&str>, &str) {
    match pattern.strip_prefix(SHARE) {
        None => (None, pattern),
        Some("#") => (Some("+"), "#"),
        Some(rest) => rest.split_once('/').map_or((Some(rest), ""), |(group, topic)| (Some(group), topic)),
    }
}

impl Rule {
    fn applies_to(&self, pattern: &str, request: &Request<'_>) -> bool {
        let (group, pattern) = parts(pattern);
        let has_group =
            |wanted| request.group.is_some_and(|group| wanted == "+" || self.covers(wanted, request, group));
        group.is_none_or(has_group) && self.covers(pattern, request, request.topic)
    }

    /// In doubt a rule allows less and denies more.
    fn covers(&self, pattern: &str, Request { client, user, .. }: &Request<'_>, topic: &str) -> bool {
        let denies = self.permission == Permission::Deny;
        let topic =
            if denies && pattern.starts_with(['+', '#']) { topic.trim_start_matches('$') } else { topic };
        if !pattern.contains('%') {
            return topic::covers(pattern, topic);
        }
        let is_usable = |name: &&str| denies || !(name.contains(['/', '+', '#']) || name.starts_with('$'));
        let levels = pattern.split('/').map(|level| match level {
            "%u" => user.filter(is_usable),
            "%c" => Some(*client).filter(is_usable),
            _ => Some(level),
        });
        levels.collect::<Option<Vec<_>>>().is_some_and(|levels| topic::covers(&levels.join("/"), topic))
    }

    /// Why no request can match one of its patterns.
    fn flaw(&self, pattern: &str) -> Option<&'static str> {
        let is_about_publishing = self.action == Some(Action::Publish);
        let may_be_bridge_state = || {
            let mut levels = pattern.split('/').zip(["$SYS", "broker", "connection", "+", "state"]);
            levels.all(|(level, wanted)| level == wanted || wanted == "+" || ["+", "#"].contains(&level))
        };
        match parts(pattern) {
            _ if pattern.contains(char::is_control) => Some("no topic has a control character"),
            (Some(_), _) if is_about_publishing => {
                Some("nobody publishes to $share; name the topic without the group")
            }
            (Some(""), _) | (Some(_), "") => {
                Some("a shared subscription has a group and a topic; write $share/GROUP/#")
            }
            _ if is_about_publishing
                && pattern.split('/').next() == Some("$SYS")
                && !may_be_bridge_state() =>
            {
                Some("no client may publish under $SYS")
            }
            _ => None,
        }
    }

    /// Whether this rule applies to all that one pattern of a `later` rule applies to.
    fn hides(&self, later: &Self, pattern: &str) -> bool {
        let (later_group, later_topic) = parts(pattern);
        // A denial reaches further with the same pattern: to topics with `$`, and to odd names.
        let reaches_further = (self.permission, later.permission) == (Permission::Allow, Permission::Deny);
        let covers = |own: &String| {
            let (group, topic) = parts(own);
            !(reaches_further
                && (own.contains('%') || (later_group.is_none() && later_topic.starts_with(['+', '#']))))
                && group.is_none_or(|group| later_group.is_some_and(|later| group == "+" || group == later))
                && (!later_topic.contains('%') || topic == later_topic || !topic.contains('+'))
                && topic::covers(topic, later_topic)
        };
        (self.action.is_none() || self.action == later.action)
            && (self.user.is_none() || self.user == later.user)
            && (self.client.is_none() || self.client == later.client)
            && self.topics.iter().any(covers)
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

    #[test]
    fn a_rule_for_shared_subscriptions_matches_group_and_topic() {
        let allows = |pattern: &str, group, topic| {
            let rule =
                format!("default = 'deny'\nrule = [{{ permission = 'allow', topics = ['{pattern}'] }}]");
            toml::from_str::<Acl>(&rule).unwrap().allows_reading("c", None, group, topic)
        };
        for pattern in ["$share/#", "$share/g/#", "$share/+/jobs", "$share/g/+", "jobs"] {
            assert!(allows(pattern, Some("g"), "jobs"), "{pattern}");
            assert_eq!(allows(pattern, None, "jobs"), pattern == "jobs", "{pattern}");
        }
        assert!(allows("$share/%c/#", Some("c"), "jobs") && !allows("$share/%c/#", Some("g"), "jobs"));
        assert!(allows("$share/+/#", Some("$g"), "jobs") && !allows("$share/g/#", Some("g"), "$SYS/a"));
    }

    #[test]
    fn only_a_rule_that_can_never_match_is_reported() {
        let is_idle = |rule: &str| {
            let first = "{ permission = 'allow', action = 'subscribe', topics = ['a/#'] }";
            let acl: Acl =
                toml::from_str(&format!("rule = [{first}, {{ permission = 'deny', {rule} }}]")).unwrap();
            acl.idle_rules().iter().map(|(number, _)| *number).eq([2])
        };
        for rule in [
            "topics = []",
            "topics = ['$share/g']",
            "topics = ['$share//a']",
            "client = '', topics = ['b']",
            "action = 'publish', topics = ['$share/#']",
            "action = 'publish', topics = ['$SYS/a']",
            "action = 'subscribe', user = 'u', topics = ['b', 'a/b']",
            "action = 'subscribe', topics = ['$share/g/a/+']",
        ] {
            assert!(is_idle(rule), "{rule}");
        }
        for rule in
            ["topics = ['a/b']", "topics = ['$share/#', '#']", "action = 'publish', topics = ['$SYS/#']"]
        {
            assert!(!is_idle(rule), "{rule}");
        }
    }
}
