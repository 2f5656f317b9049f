//! The settings that a join compares.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft_store::feature_level;

use crate::engine::config::node::NodeConfig;
use crate::engine::error::Mismatch;
use crate::transport::{TransportConfig, derived_key};

const CHECKS_MAX: usize = 256;
const TEXT_BYTES_MAX: usize = 1_024;

/// The key of the newest feature level that a node understands.
pub(super) const FEATURE_LEVEL: &str = "feature_level";
const MODULES: &str = "modules";

type Checker = Arc<dyn Fn(Option<&str>) -> bool + Send + Sync>;

/// A setting of the application that must fit the cluster's. The joiner and the member that it asks each run their
/// checks on the other's values; [`JoinError::Incompatible`](crate::JoinError::Incompatible) lists all that fail.
/// A node has at most 256 checks. Keys, and values that are sent, have at most 1,024 bytes.
///
/// ```
/// use tabularaft::{JoinCheck, Node};
///
/// let builder = Node::builder("n1@localhost")
///     .join_check(JoinCheck::equal("shards", 64))
///     .join_check(JoinCheck::sensitive("token_key", "not for the wire"))
///     .join_check(JoinCheck::with("protocol", "2.1", |theirs| theirs.is_some_and(|v| v.starts_with("2."))));
/// ```
#[derive(Clone)]
pub struct JoinCheck {
    key: String,
    value: String,
    is_sensitive: bool,
    /// `None`: the values must be equal.
    checker: Option<Checker>,
}

impl JoinCheck {
    /// The other node must have the same value.
    pub fn equal(key: impl Into<String>, value: impl ToString) -> Self {
        Self { key: key.into(), value: value.to_string(), is_sensitive: false, checker: None }
    }

    /// As [`JoinCheck::equal`], but only a hash is sent and shown. It is keyed with the cluster's secret.
    pub fn sensitive(key: impl Into<String>, value: impl ToString) -> Self {
        Self { is_sensitive: true, ..Self::equal(key, value) }
    }

    /// `accepts` gets the other node's value, or `None` if that node lacks the key.
    pub fn with(
        key: impl Into<String>,
        value: impl ToString,
        accepts: impl Fn(Option<&str>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { checker: Some(Arc::new(accepts)), ..Self::equal(key, value) }
    }

    fn accepts(&self, theirs: &BTreeMap<String, String>) -> bool {
        let value = theirs.get(&self.key).map(String::as_str);
        self.checker.as_ref().map_or(value == Some(&self.value), |accepts| accepts(value))
    }
}

/// All checks of a node by key: the application's and ours.
pub(crate) struct JoinChecks(BTreeMap<String, JoinCheck>);

impl JoinChecks {
    pub(crate) fn new(
        config: &NodeConfig,
        transport: &TransportConfig,
        added: &[JoinCheck],
    ) -> Result<Self, String> {
        if added.len() > CHECKS_MAX {
            return Err(format!("there are {} join checks, a node has at most {CHECKS_MAX}", added.len()));
        }
        let mut checks: BTreeMap<_, _> = built_in(config, transport.feature_level)
            .into_iter()
            .map(|check| (check.key.clone(), check))
            .collect();
        for mut check in added.iter().cloned() {
            if check.is_sensitive {
                let hash = derived_key(
                    transport.secret.as_deref(),
                    &format!("join check {}={}", check.key, check.value),
                );
                check.value = format!(
                    "hash {}",
                    crate::base::text::joined(hash.iter().take(16).map(|byte| format!("{byte:02x}")), "")
                );
            }
            if check.key.len().max(check.value.len()) > TEXT_BYTES_MAX {
                return Err(format!(
                    "the key or the value of join check {:.64} has more than {TEXT_BYTES_MAX} bytes",
                    check.key
                ));
            }
            if let Some(twice) = checks.insert(check.key.clone(), check) {
                return Err(format!("there is a join check {} already; choose another key", twice.key));
            }
        }
        Ok(Self(checks))
    }

    pub(crate) fn values(&self) -> BTreeMap<String, String> {
        self.0.iter().map(|(key, check)| (key.clone(), check.value.clone())).collect()
    }

    /// The keys for which this node does not accept the other node's value.
    pub(crate) fn rejected(&self, theirs: &BTreeMap<String, String>) -> BTreeSet<String> {
        self.0.values().filter(|check| !check.accepts(theirs)).map(|check| check.key.clone()).collect()
    }

    /// The settings of another member that this node would reject at a join.
    pub(crate) fn drift(&self, theirs: &BTreeMap<String, String>) -> Vec<Mismatch> {
        let drifted = self.0.values().filter(|check| check.key != MODULES && !check.accepts(theirs));
        drifted.map(|check| self.mismatch(&check.key, theirs)).collect()
    }

    fn mismatch(&self, key: &str, theirs: &BTreeMap<String, String>) -> Mismatch {
        let ours = self.0.get(key).map(|check| check.value.clone());
        Mismatch { key: key.to_owned(), ours, theirs: theirs.get(key).cloned() }
    }

    /// What either side rejects, with both values.
    pub(crate) fn differences(
        &self,
        theirs: &BTreeMap<String, String>,
        rejected_there: &BTreeSet<String>,
    ) -> Vec<Mismatch> {
        self.rejected(theirs).union(rejected_there).map(|key| self.mismatch(key, theirs)).collect()
    }
}

fn built_in(config: &NodeConfig, understood_level: u8) -> Vec<JoinCheck> {
    let optional = |key, value: &Option<String>| JoinCheck::equal(key, value.as_deref().unwrap_or("not set"));
    let modules: BTreeSet<&str> =
        tabularaft_schema::registered_modules().into_iter().map(|module| module.name()).collect();
    vec![
        JoinCheck::equal("record_bytes_max", config.record_bytes_max),
        JoinCheck::equal("voters_max", config.voters_max),
        JoinCheck::equal("downing.strategy", &config.downing.strategy),
        optional("downing.role", &config.downing.role),
        optional("membership.leader_zone", &config.membership.leader_zone),
        optional("membership.leader_role", &config.membership.leader_role),
        JoinCheck::with(FEATURE_LEVEL, understood_level, |theirs| {
            reaches_level(theirs, feature_level::FIRST)
        }),
        modules_check(crate::base::text::joined(modules, ", ")),
    ]
}

/// Whether a node with this value of [`FEATURE_LEVEL`] understands the level.
pub(super) fn reaches_level(value: Option<&str>, level: u8) -> bool {
    value.and_then(|value| value.parse::<u32>().ok()) >= Some(level.into())
}

/// Other modules are only logged: nodes of different roles link different ones. Their tables are compared.
fn modules_check(ours: String) -> JoinCheck {
    JoinCheck::with(MODULES, ours.clone(), move |theirs| {
        if theirs != Some(&ours) {
            tracing::info!(ours, theirs, "the two nodes of a join have different modules");
        }
        true
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::Secret;

    fn checks(secret: Option<Arc<Secret>>, added: &[JoinCheck]) -> Result<JoinChecks, String> {
        JoinChecks::new(
            &NodeConfig::default(),
            &TransportConfig { secret, ..TransportConfig::default() },
            added,
        )
    }

    #[test]
    fn checks_are_taken_up_to_their_limits() {
        let many = |count| {
            (0..count)
                .map(|key: usize| JoinCheck::equal(key.to_string(), "v".repeat(1_024)))
                .collect::<Vec<_>>()
        };
        assert!(checks(None, &many(256)).is_ok());
        for bad in [
            many(257),
            vec![JoinCheck::equal("k", "v".repeat(1_025))],
            vec![JoinCheck::equal("voters_max", 1)],
        ] {
            assert!(checks(None, &bad).is_err());
        }
    }

    #[test]
    fn a_sensitive_value_is_sent_as_a_hash_that_depends_on_the_secret() {
        let sent = |secret, value| {
            checks(secret, &[JoinCheck::sensitive("k", value)]).unwrap().values()["k"].clone()
        };
        let secret = Arc::new(Secret::generate().unwrap());
        assert!(!sent(Some(Arc::clone(&secret)), "hunter").contains("hunter"));
        assert_ne!(sent(Some(Arc::clone(&secret)), "hunter"), sent(None, "hunter"));
        assert_ne!(sent(None, "hunter"), sent(None, "hunted"));
    }

    #[test]
    fn a_feature_level_below_the_lowest_known_one_is_rejected() {
        let ours = checks(None, &[]).unwrap();
        for (level, rejected) in [("0", 1), ("x", 1), ("1", 0), ("2", 0)] {
            let mut theirs = ours.values();
            theirs.insert("feature_level".to_owned(), level.to_owned());
            assert_eq!(ours.rejected(&theirs).len(), rejected, "{level}");
        }
    }
}
