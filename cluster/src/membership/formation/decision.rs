//! Whether a node joins, forms or waits. A pure core; decision 0031 says why it never forms a second cluster.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_discovery::Form;
use tabularaft_engine::rpc::probe::{NodeProbe, ProbedState};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeName;

/// What the probe of one address found, or why it found no node of ours.
pub(super) type Contact = Result<NodeProbe, NoContact>;

pub(super) struct NoContact {
    pub(super) why: String,
    /// A node of another protocol version runs there. It cannot say whether it is in a cluster.
    pub(super) is_other_protocol: bool,
}

impl From<String> for NoContact {
    fn from(why: String) -> Self {
        Self { why, is_other_protocol: false }
    }
}

/// What a node without a cluster knows after one round of probes.
pub(super) struct Round {
    pub(super) own: NodeProbe,
    /// What the discovery returned, in its order.
    pub(super) listed: Vec<String>,
    pub(super) contacts: BTreeMap<String, Contact>,
}

/// What a node without a cluster has learned from probes in both directions.
#[derive(Default)]
pub(super) struct Known {
    /// All nodes that it has ever learned of, with their addresses.
    pub(super) nodes: BTreeMap<NodeName, String>,
    /// A candidate with a lower name that it has met since its present round began.
    pub(super) lower_candidate: Option<NodeName>,
    /// Whether its last round found it listed first.
    pub(super) is_first_seed: bool,
    pub(super) has_met_cluster: bool,
}

impl Round {
    pub(super) fn is_first_seed(&self) -> bool {
        self.listed.first().is_some_and(|first| self.is_own(first))
    }

    /// Whether this node's rule lets it form a cluster once its peers have answered.
    pub(super) fn is_candidate(&self) -> bool {
        self.own.state == (ProbedState::NoCluster { is_candidate: true })
    }

    /// The other nodes that answered, with the addresses at which they did.
    pub(super) fn others(&self) -> impl Iterator<Item = (&String, &NodeProbe)> {
        let answered =
            self.contacts.iter().filter_map(|(address, contact)| Some((address, contact.as_ref().ok()?)));
        answered.filter(|(_, probe)| probe.instance != self.own.instance)
    }

    /// The members of the oldest cluster, oldest first, each with the id of that cluster.
    pub(super) fn members_to_join(&self) -> Vec<(u128, &String)> {
        let members = self.others().filter_map(|(address, probe)| match probe.state {
            ProbedState::Member { cluster_id, formed_at_unix_ms, incarnation, .. } => {
                Some(((formed_at_unix_ms, cluster_id), incarnation.node, address))
            }
            _ => None,
        });
        let members: BTreeSet<_> = members.lean_collect();
        let oldest = members.first().map(|(cluster, ..)| *cluster);
        members
            .into_iter()
            .filter(|(cluster, ..)| Some(*cluster) == oldest)
            .map(|((_, id), _, address)| (id, address))
            .collect()
    }

    /// Whether this node forms the cluster now.
    ///
    /// # Errors
    ///
    /// What it waits for.
    pub(super) fn may_form(&self, form: Form, known: &Known) -> Result<(), String> {
        self.check_protocols()?;
        let mut unformed = BTreeSet::new();
        for (address, NodeProbe { name, state, .. }) in self.others() {
            match state {
                _ if *name == self.own.name => {
                    return Err(format!("the node at {address} is named {name} too; rename one"));
                }
                ProbedState::NoCluster { .. } => drop(unformed.insert(name)),
                ProbedState::Singleton | ProbedState::Disposable => {}
                _ => return Err(format!("{name} is or was in a cluster, and cannot be joined now")),
            }
        }
        if self.own.state == ProbedState::Disposable {
            return Err("no cluster was found, and a disposable node forms no cluster".to_owned());
        }
        match form {
            Form::Alone => return Ok(()),
            Form::Never => return Err("no cluster was found, and this node has form = never".to_owned()),
            Form::FirstSeed => self.check_seeds(self.is_first_seed(), "the first seed")?,
            Form::Ordinal => {
                self.check_seeds(ordinal(&self.own.name) == Some(0), "the node with ordinal 0")?
            }
            Form::Expect(count) => {
                if unformed.len() + 1 < count as usize {
                    return Err(format!(
                        "{} of the {count} expected nodes have answered",
                        unformed.len() + 1
                    ));
                }
            }
        }
        if let Some(lower) = &known.lower_candidate {
            return Err(format!("{lower} forms the cluster"));
        }
        if !self.is_candidate() {
            return Err("no cluster was found, and this node is no candidate to form one".to_owned());
        }
        match known.nodes.iter().find(|(name, _)| !unformed.contains(name)) {
            Some((name, address)) => {
                Err(format!("{name} at {address} has not answered, and may be in a cluster"))
            }
            None => Ok(()),
        }
    }

    /// Fails if a peer speaks another version of the protocol, as in a rolling upgrade that needs a full stop.
    pub(super) fn check_protocols(&self) -> Result<(), String> {
        let mut failed = self.contacts.values().filter_map(|contact| contact.as_ref().err());
        match failed.find(|failed| failed.is_other_protocol) {
            Some(NoContact { why, .. }) => Err(format!("a peer may be in a cluster, and {why}")),
            None => Ok(()),
        }
    }

    fn check_seeds(&self, is_first: bool, first: &str) -> Result<(), String> {
        if !is_first {
            return Err(format!("no cluster was found, and only {first} forms one"));
        }
        if !self.listed.iter().any(|address| self.is_own(address)) {
            return Err("the discovery does not list this node yet".to_owned());
        }
        let has_no_cluster = |address| {
            matches!(
                self.contacts.get(address),
                Some(Ok(NodeProbe { state: ProbedState::NoCluster { .. } | ProbedState::Disposable, .. }))
            )
        };
        match self.listed.iter().find(|address| !self.is_own(address) && !has_no_cluster(*address)) {
            Some(address) => Err(format!("{address} has not yet confirmed that it is in no cluster")),
            None => Ok(()),
        }
    }

    fn is_own(&self, address: &str) -> bool {
        matches!(self.contacts.get(address), Some(Ok(probe)) if probe.instance == self.own.instance)
    }
}

/// The number at the end of the node's name (`broker-0@10.0.0.7`), or else of its host's first label
/// (`broker@pod-0.brokers`).
pub(super) fn ordinal(name: &NodeName) -> Option<u64> {
    let at_end = |text: &str| text.rsplit(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok();
    let host = Some(name.host()).filter(|host| host.parse::<std::net::IpAddr>().is_err());
    at_end(name.name()).or_else(|| at_end(host?.split('.').next()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rule_forms_a_cluster_beside_a_node_of_another_protocol() {
        let round = |is_other_protocol| {
            let own = NodeProbe {
                name: "n0@host".parse().unwrap(),
                address: "host:1".to_owned(),
                instance: 1,
                feature_level: 6,
                state: ProbedState::NoCluster { is_candidate: true },
                peers: BTreeMap::new(),
            };
            let other = Err(NoContact { why: "it refuses".to_owned(), is_other_protocol });
            let contacts = [("host:1".to_owned(), Ok(own.clone())), ("host:2".to_owned(), other)].into();
            Round { own, listed: vec!["host:1".to_owned()], contacts }
        };
        for form in [Form::Alone, Form::Expect(1), Form::FirstSeed, Form::Ordinal] {
            assert_eq!(round(false).may_form(form, &Known::default()), Ok(()), "{form:?}");
            assert!(round(true).may_form(form, &Known::default()).unwrap_err().contains("it refuses"));
        }
    }

    #[test]
    fn the_ordinal_comes_from_the_name_or_the_host_and_never_from_an_ip_address() {
        for (name, expected) in [
            ("b-0@10.0.0.7", Some(0)),
            ("b10@pod-0", Some(10)),
            ("b@pod-0.b2", Some(0)),
            ("b@10.0.0.0", None),
        ] {
            assert_eq!(ordinal(&name.parse().unwrap()), expected, "{name}");
        }
    }
}
