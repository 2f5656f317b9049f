//! The results of one request, as they are kept and copied.

use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::entry::request::OpResult;

/// A list of results. Most requests have one result or none, which needs no allocation.
///
/// Persistent: it is encoded as a `Vec`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct OpResults(Held);

#[derive(Debug, Clone, PartialEq, Default)]
enum Held {
    #[default]
    None,
    One(OpResult),
    Several(Arc<[OpResult]>),
}

impl From<&[OpResult]> for OpResults {
    fn from(results: &[OpResult]) -> Self {
        Self(match results {
            [] => Held::None,
            [only] => Held::One(only.clone()),
            several => Held::Several(several.into()),
        })
    }
}

impl Deref for OpResults {
    type Target = [OpResult];

    fn deref(&self) -> &[OpResult] {
        match &self.0 {
            Held::None => &[],
            Held::One(only) => std::slice::from_ref(only),
            Held::Several(several) => several,
        }
    }
}

impl Serialize for OpResults {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.deref().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for OpResults {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(|results: Vec<OpResult>| results.as_slice().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_encoded_as_a_vec() {
        for count in 0..4 {
            let plain: Vec<OpResult> = (0..count).map(OpResult::Version).collect();
            let bytes = postcard::to_stdvec(&plain).unwrap();

            let results: OpResults = postcard::from_bytes(&bytes).unwrap();

            assert_eq!(*results, plain);
            assert_eq!(postcard::to_stdvec(&results).unwrap(), bytes);
        }
    }
}
