//! Topics and topic filters.

pub(crate) const SHARE: &str = "$share/";

/// It bounds the depth of [`search`].
pub(crate) const LEVELS_MAX: usize = 128;

/// A valid topic filter, with the group of a shared subscription.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub(crate) struct Filter {
    pub(crate) pattern: String,
    pub(crate) group: Option<String>,
}

/// What a node needs a route for: a pattern, or one `client` of a shared subscription's `group`.
#[derive(Clone, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub(crate) struct Interest {
    pub(crate) pattern: String,
    pub(crate) group: Option<String>,
    pub(crate) client: Option<String>,
}

impl Interest {
    pub(crate) fn unshared(pattern: String) -> Self {
        Self { pattern, group: None, client: None }
    }

    /// Whether it is one topic, without a wildcard and without a group.
    pub(crate) fn is_plain(&self) -> bool {
        self.group.is_none() && !has_wildcard(&self.pattern)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.pattern.len() + self.group.iter().chain(&self.client).map(String::len).sum::<usize>()
    }
}

/// The same on all nodes and in all versions: it is the key of a topic's routes.
pub(crate) fn hash(topic: &str) -> u32 {
    xxhash_rust::xxh3::xxh3_64(topic.as_bytes()) as u32
}

impl Filter {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (group, pattern) = match text.strip_prefix(SHARE) {
            Some(rest) => rest.split_once('/').map(|(group, pattern)| (Some(group), pattern))?,
            None => (None, text),
        };
        let is_valid =
            is_pattern(pattern) && group.is_none_or(|group| !group.is_empty() && !has_wildcard(group));
        is_valid.then(|| Self { pattern: pattern.to_owned(), group: group.map(str::to_owned) })
    }
}

/// Whether this is the topic at which a bridge of mosquitto reports its own connection.
pub(crate) fn is_bridge_state(topic: &str, client: &str) -> bool {
    topic.strip_prefix("$SYS/broker/connection/").and_then(|rest| rest.strip_suffix("/state")) == Some(client)
}

pub(crate) fn has_wildcard(text: &str) -> bool {
    text.bytes().any(|byte| byte == b'+' || byte == b'#')
}

/// Whether each wildcard is a level of its own, and `#` the last one.
pub(crate) fn is_pattern(text: &str) -> bool {
    let mut levels = text.strip_suffix("/#").unwrap_or(text).split('/');
    text == "#" || (!text.is_empty() && levels.all(|level| level == "+" || !has_wildcard(level)))
}

pub(crate) fn is_within_limits(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && text.bytes().filter(|byte| *byte == b'/').count() < LEVELS_MAX
}

/// Whether `pattern` matches a topic. For a second pattern in place of the topic: whether it matches all that this does.
pub(crate) fn covers(pattern: &str, topic: &str) -> bool {
    if topic.starts_with('$') && pattern.starts_with(['+', '#']) {
        return false;
    }
    let mut levels = topic.split('/');
    for wanted in pattern.split('/') {
        match (wanted, levels.next()) {
            ("#", _) => return true,
            ("+", Some(level)) if level != "#" => {}
            (_, level) if level == Some(wanted) => {}
            _ => return false,
        }
    }
    levels.next().is_none()
}

/// Whether one of two topics or patterns covers the other.
pub(crate) fn is_related(one: &str, other: &str) -> bool {
    covers(one, other) || covers(other, one)
}

/// The first and the last text between which all topics lie that a pattern matches.
pub(crate) fn span(pattern: &str) -> (String, String) {
    match pattern.split_once(['+', '#']) {
        // The last character is a noncharacter, so no topic has it.
        Some((start, _)) => {
            (start.strip_suffix('/').unwrap_or(start).to_owned(), format!("{start}{}", char::MAX))
        }
        None => (pattern.to_owned(), pattern.to_owned()),
    }
}

/// The patterns of a sorted collection that match a topic. `seek` gives the first pattern at or after a text.
///
/// The order serves as a trie: a branch exists if the first pattern at or after its prefix starts with that prefix.
pub(crate) fn search<P: AsRef<str> + Clone, E>(
    topic: &str,
    mut seek: impl FnMut(&str) -> Result<Option<P>, E>,
) -> Result<Vec<P>, E> {
    let Some(first) = seek("")? else { return Ok(Vec::new()) };
    let path = String::with_capacity(topic.len() + 2);
    let mut search = Search { seek, path, sought: String::new(), next: Some(first), matches: Vec::new() };
    search.descend(Some(topic), !topic.starts_with('$'))?;
    Ok(search.matches)
}

struct Search<P, S> {
    seek: S,
    path: String,
    /// No pattern lies between `sought` and `next`, so a path between them needs no further seek.
    sought: String,
    next: Option<P>,
    matches: Vec<P>,
}

impl<P: AsRef<str> + Clone, E, S: FnMut(&str) -> Result<Option<P>, E>> Search<P, S> {
    /// `path` is empty or ends with a slash; `rest` has the levels of the topic that follow.
    fn descend(&mut self, rest: Option<&str>, allows_wildcards: bool) -> Result<(), E> {
        let depth = self.path.len();
        if !self.has_branch()? {
            return Ok(());
        }
        if allows_wildcards {
            self.path.push('#');
            self.collect()?;
        }
        let Some(rest) = rest else { return Ok(()) };
        let (word, rest) = rest.split_once('/').map_or((rest, None), |(word, rest)| (word, Some(rest)));
        for level in ["+", word].into_iter().skip(usize::from(!allows_wildcards)) {
            self.path.truncate(depth);
            self.path.push_str(level);
            if rest.is_none() {
                self.collect()?;
            }
            self.path.push('/');
            self.descend(rest, true)?;
        }
        Ok(())
    }

    fn has_branch(&mut self) -> Result<bool, E> {
        if self.path < self.sought
            || self.next.as_ref().is_some_and(|next| next.as_ref() < self.path.as_str())
        {
            self.next = (self.seek)(&self.path)?;
            self.sought.clone_from(&self.path);
        }
        Ok(self.next.as_ref().is_some_and(|next| next.as_ref().starts_with(&self.path)))
    }

    fn collect(&mut self) -> Result<(), E> {
        if self.has_branch()? {
            self.matches.extend(self.next.as_ref().filter(|next| next.as_ref() == self.path).cloned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The scenarios use these two topics, because they collide.
    #[test]
    fn the_hash_of_a_topic_never_changes() {
        assert_eq!(["t/154315", "t/162389"].map(hash), [0xf3d9_b5d9; 2]);
    }

    #[test]
    fn wildcards_match_whole_levels_and_no_topic_that_starts_with_a_dollar() {
        for (pattern, topic) in
            [("a/#", "a"), ("#", "/"), ("+/+", "/a"), ("a/+", "a/"), ("$SYS/#", "$SYS/a"), ("a/#", "a/+")]
        {
            assert!(covers(pattern, topic), "{pattern} {topic}");
        }
        for (pattern, topic) in
            [("a/+", "a"), ("+", "/a"), ("#", "$SYS"), ("+/a", "$SYS/a"), ("a/+", "a/#"), ("a/b", "a/+")]
        {
            assert!(!covers(pattern, topic), "{pattern} {topic}");
        }
    }

    #[test]
    fn filters_with_misplaced_wildcards_or_without_a_group_are_invalid() {
        for text in ["", "a#", "#/a", "#/#", "a/+b", "$share/g", "$share//a", "$share/g/", "$share/+/a"] {
            assert_eq!(Filter::parse(text), None, "{text}");
        }
        for text in ["#", "/#", "+", "/", "+/a/#", "$share", "$share/g/#"] {
            assert!(Filter::parse(text).is_some(), "{text}");
        }
    }

    proptest! {
        /// The alphabet has characters before, between and after `#`, `+` and `/`.
        #[test]
        fn search_and_span_find_what_a_look_at_each_pattern_finds(
            patterns in prop::collection::btree_set(r"(([!$.a]{0,2}|\+)/){0,3}([!$.a]|\+|#|\+/)", 0..60),
            topic in "([!$.a]{0,2}/){0,3}[!$.a/]",
        ) {
            let mut found = search(&topic, |from| Ok::<_, ()>(patterns.range(from.to_owned()..).next())).unwrap();
            found.sort();
            prop_assert_eq!(&found, &patterns.iter().filter(|pattern| covers(pattern, &topic)).collect::<Vec<_>>());
            for (first, last) in found.into_iter().map(|pattern| span(pattern)) {
                prop_assert!((first..=last).contains(&topic));
            }
        }
    }
}
