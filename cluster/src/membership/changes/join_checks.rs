//! The settings that a join compares.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::text::hex;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::Mismatch;
use tabularaft_engine::transport::{SharedSecret, TransportConfig};
use tabularaft_schema::__private::{LeanCollect, unless_it_panics};
use tabularaft_store::feature_level;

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
    /// For a sensitive value: the secret with which it is hashed, which a rotation changes.
    hashed_with: Option<SharedSecret>,
    /// `None`: the values must be equal.
    checker: Option<Checker>,
}

impl_debug!(JoinCheck);

impl JoinCheck {
    /// The other node must have the same value.
    pub fn equal(key: impl Into<String>, value: impl ToString) -> Self {
        Self { key: key.into(), value: value.to_string(), hashed_with: None, checker: None }
    }

    /// As [`JoinCheck::equal`], but only a hash is sent and shown. It is keyed with the cluster's secret.
    pub fn sensitive(key: impl Into<String>, value: impl ToString) -> Self {
        Self { hashed_with: Some(SharedSecret::default()), ..Self::equal(key, value) }
    }

    /// `accepts` gets the other node's value, or `None` if that node lacks the key. A panic counts as `false`.
    pub fn with(
        key: impl Into<String>,
        value: impl ToString,
        accepts: impl Fn(Option<&str>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { checker: Some(Arc::new(accepts)), ..Self::equal(key, value) }
    }

    /// The forms in which another node may send this value.
    fn forms(&self) -> Vec<String> {
        let Some(secret) = &self.hashed_with else { return vec![self.value.clone()] };
        let hashes = secret.derived_keys(&format!("join check {}={}", self.key, self.value));
        hashes.iter().map(|hash| format!("hash {}", hex(&hash[..16]))).collect()
    }

    fn sent(&self) -> String {
        self.forms().swap_remove(0)
    }

    fn accepts(&self, theirs: &BTreeMap<String, String>) -> bool {
        let value = theirs.get(&self.key);
        match &self.checker {
            Some(accepts) => unless_it_panics(|| accepts(value.map(String::as_str))).unwrap_or(false),
            None => value.is_some_and(|value| self.forms().contains(value)),
        }
    }
}

/// All checks of a node by key: the application's and ours.
pub(crate) struct JoinChecks(LiteMap<String, JoinCheck>);

impl JoinChecks {
    pub(crate) fn new(
        config: &NodeConfig,
        transport: &TransportConfig,
        added: &[JoinCheck],
    ) -> Result<Self, String> {
        if added.len() > CHECKS_MAX {
            return Err(format!("there are {} join checks, a node has at most {CHECKS_MAX}", added.len()));
        }
        let mut checks: LiteMap<_, _> = built_in(config, transport.feature_level)
            .into_iter()
            .map(|check| (check.key.clone(), check))
            .collect();
        for mut check in added.iter().cloned() {
            check.hashed_with = check.hashed_with.map(|_| transport.secret.clone());
            if check.key.len().max(check.sent().len()) > TEXT_BYTES_MAX {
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
        self.0.iter().map(|(key, check)| (key.clone(), check.sent())).lean_collect()
    }

    /// The keys for which this node does not accept the other node's value.
    pub(crate) fn rejected(&self, theirs: &BTreeMap<String, String>) -> BTreeSet<String> {
        self.0.values().filter(|check| !check.accepts(theirs)).map(|check| check.key.clone()).lean_collect()
    }

    /// The settings of another member that this node would reject at a join.
    pub(crate) fn drift(&self, theirs: &BTreeMap<String, String>) -> Vec<Mismatch> {
        let drifted = self.0.values().filter(|check| check.key != MODULES && !check.accepts(theirs));
        drifted.map(|check| self.mismatch(&check.key, theirs)).collect()
    }

    fn mismatch(&self, key: &str, theirs: &BTreeMap<String, String>) -> Mismatch {
        let ours = self.0.get(key).map(JoinCheck::sent);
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
        tabularaft_schema::registered_modules().into_iter().map(|module| module.name()).lean_collect();
    vec![
        JoinCheck::equal("record_bytes_max", config.record_bytes_max),
        JoinCheck::equal("voters_max", config.voters_max),
        JoinCheck::equal("downing.strategy", &config.downing.strategy),
        optional("downing.role", &config.downing.role),
        optional("membership.leader_zone", &config.membership.leader_zone),
        optional("membership.leader_role", &config.membership.leader_role),
        JoinCheck::with(FEATURE_LEVEL, understood_level, |theirs| {
            reaches_level(theirs, feature_level::OLDEST_SERVED)
        }),
        modules_check(tabularaft_engine::base::text::joined(modules, ", ")),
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
    use tabularaft_engine::transport::Secret;

    use super::*;

    fn checks(secret: Option<Arc<Secret>>, added: &[JoinCheck]) -> Result<JoinChecks, String> {
        JoinChecks::new(
            &NodeConfig::default(),
            &TransportConfig {
                secret: SharedSecret::new(secret.as_deref().cloned()),
                ..TransportConfig::default()
            },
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
    fn a_sensitive_value_matches_during_and_after_a_rotation() {
        let (old, sensitive) = (Secret::generate().unwrap(), [JoinCheck::sensitive("k", "hunter")]);
        let both = old.begin_rotation().unwrap().unwrap();
        let transport =
            TransportConfig { secret: SharedSecret::new(Some(old.clone())), ..TransportConfig::default() };
        let running = JoinChecks::new(&NodeConfig::default(), &transport, &sensitive).unwrap();
        let joiner = |secret: &Secret| checks(Some(Arc::new(secret.clone())), &sensitive).unwrap();
        let new = both.end_rotation().unwrap();
        for (ours, theirs) in [(&old, &both), (&both, &old), (&both, &new), (&new, &new)] {
            transport.secret.set(ours.clone());
            assert_eq!(running.rejected(&joiner(theirs).values()), BTreeSet::new());
        }
        assert_eq!(running.rejected(&joiner(&old).values()).len(), 1);
    }

    #[test]
    fn a_feature_level_below_the_oldest_served_one_is_rejected() {
        let ours = checks(None, &[]).unwrap();
        for (level, rejected) in [("0", 1), ("x", 1), ("5", 1), ("6", 0), ("7", 0)] {
            let mut theirs = ours.values();
            theirs.insert("feature_level".to_owned(), level.to_owned());
            assert_eq!(ours.rejected(&theirs).len(), rejected, "{level}");
        }
    }
}
