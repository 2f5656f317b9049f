//! The rules for forming a new cluster.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::address::excerpt;
use crate::discovery::DiscoveryError;

const EXPECTED_NODES: RangeInclusive<u32> = 1..=256;

/// When a node that has never been a member forms a new cluster.
///
/// As text: `alone`, `never`, `first-seed`, `ordinal` or `expect(N)`. `expect:N`, `expect=N` and `expect N` are
/// accepted too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Form {
    /// It forms unless it finds a cluster. The default without discovery.
    Alone,
    /// It waits for a cluster, or for an operator. The default with discovery.
    Never,
    /// The first node of the list forms when every other listed address has answered "no cluster".
    FirstSeed,
    /// The node with ordinal 0 forms when every other listed address has answered "no cluster". The ordinal is the
    /// number at the end of the node's name, or of the first label of its host.
    Ordinal,
    /// The node with the lowest name forms when this many nodes, 1 to 256, have answered "no cluster".
    Expect(u32),
}

impl FromStr for Form {
    type Err = DiscoveryError;

    fn from_str(text: &str) -> Result<Self, DiscoveryError> {
        match text {
            "alone" => Ok(Self::Alone),
            "never" => Ok(Self::Never),
            "first-seed" => Ok(Self::FirstSeed),
            "ordinal" => Ok(Self::Ordinal),
            _ => expected_nodes(text).map(Self::Expect).ok_or_else(|| {
                DiscoveryError(format!(
                    "form is `{}`; use alone, never, first-seed, ordinal, or expect(N) with N from 1 to {}",
                    excerpt(text),
                    EXPECTED_NODES.end()
                ))
            }),
        }
    }
}

fn expected_nodes(text: &str) -> Option<u32> {
    let rest = text.strip_prefix("expect")?;
    let number = rest.strip_prefix([':', '=', ' ']).or_else(|| rest.strip_prefix('(')?.strip_suffix(')'))?;
    number.trim().parse().ok().filter(|nodes| EXPECTED_NODES.contains(nodes))
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Alone => f.write_str("alone"),
            Self::Never => f.write_str("never"),
            Self::FirstSeed => f.write_str("first-seed"),
            Self::Ordinal => f.write_str("ordinal"),
            Self::Expect(nodes) => write!(f, "expect({nodes})"),
        }
    }
}

impl TryFrom<String> for Form {
    type Error = DiscoveryError;

    fn try_from(text: String) -> Result<Self, DiscoveryError> {
        text.parse()
    }
}

impl From<Form> for String {
    fn from(form: Form) -> Self {
        form.to_string()
    }
}
