//! What a part of an application says that it offers and needs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_engine::system::records::{ComponentRecord, Metadata};
use tabularaft_schema::NodeName;

use crate::coordination::registry::limits::{check_metadata, check_name};

const NAMES_MAX: usize = 128;

/// A part of an application, such as a module or a whole node, with at most 128 offers and 128 needs.
#[derive(Debug, Clone)]
#[must_use]
pub struct Component {
    name: String,
    offers: BTreeSet<String>,
    needs: BTreeMap<String, Need>,
}

/// Providers of a name that a component waits for. A `&str` is the need for one of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Need {
    /// The name of a service or an offer.
    pub name: String,
    /// How many providers must be available.
    pub count: u32,
    /// The entries that their metadata must have.
    pub metadata: Metadata,
}

impl Component {
    /// A component without offers and needs. Its name has 1 to 255 bytes, and is the same on each node that runs it.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), offers: BTreeSet::new(), needs: BTreeMap::new() }
    }

    /// It will register this name once its needs are satisfied, by [`Node::serve`](crate::Node::serve) or
    /// [`Node::offer`](crate::Node::offer). Saying so gives the start order, and finds cycles.
    pub fn offers(mut self, name: impl Into<String>) -> Self {
        self.offers.insert(name.into());
        self
    }

    /// Adds a need, in place of an earlier one for the same name.
    pub fn needs(mut self, need: impl Into<Need>) -> Self {
        let need = need.into();
        self.needs.insert(need.name.clone(), need);
        self
    }

    pub(super) fn into_record(self, node: NodeName) -> Result<ComponentRecord, String> {
        check_name("component", &self.name)?;
        tabularaft_engine::base::text::in_range(
            "the number of offers or needs",
            self.offers.len().max(self.needs.len()),
            0,
            NAMES_MAX,
        )?;
        self.offers.iter().try_for_each(|name| check_name("offer", name))?;
        let (mut needs, mut conditions) = (BTreeMap::new(), BTreeMap::new());
        for Need { name, count, metadata } in self.needs.into_values() {
            check_name("need", &name)?;
            check_metadata(&name, &metadata)?;
            if count == 0 {
                return Err(format!("the need for {name} has a count of 0; ask for at least one provider"));
            }
            conditions.extend((!metadata.is_empty()).then(|| (name.clone(), metadata)));
            needs.insert(name, count);
        }
        Ok(ComponentRecord::new(self.name, node, self.offers.into_iter().collect(), needs, conditions))
    }
}

impl Need {
    /// The need for at least `count` providers.
    pub fn new(name: impl Into<String>, count: u32) -> Self {
        Self { name: name.into(), count, metadata: Metadata::new() }
    }

    /// Only providers with this entry in their metadata count.
    #[must_use]
    pub fn with(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.metadata.insert(key.into(), value.into());
        self
    }
}

impl From<&str> for Need {
    fn from(name: &str) -> Self {
        Self::new(name, 1)
    }
}
