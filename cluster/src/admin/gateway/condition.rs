//! The conditions of HTTP, on the version of a record. The version 0 stands for no record.

/// The value of `If-Match` or `If-None-Match`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Versions {
    /// That of any record.
    Any,
    /// One of these.
    Listed(Vec<u64>),
}

impl Versions {
    /// Whether this version is among them.
    pub fn contain(&self, version: u64) -> bool {
        match self {
            Self::Any => version != 0,
            Self::Listed(versions) => versions.contains(&version),
        }
    }
}

/// Both must hold. The default always holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// The record has one of these.
    pub if_match: Option<Versions>,
    /// It has none of these.
    pub if_none_match: Option<Versions>,
}

impl Condition {
    pub(super) fn holds(&self, version: u64) -> bool {
        self.if_match.as_ref().is_none_or(|wanted| wanted.contain(version))
            && self.if_none_match.as_ref().is_none_or(|unwanted| !unwanted.contain(version))
    }

    /// A version at which it holds, or else one that no record has.
    pub(super) fn guess(&self) -> u64 {
        let first = match &self.if_match {
            Some(Versions::Listed(versions)) => versions.first().copied(),
            _ => Some(0),
        };
        first.filter(|version| self.holds(*version)).unwrap_or(u64::MAX)
    }
}
