//! Sorts the members of a JSON object by their fields, without a search of all names for each member.

use std::collections::BTreeMap;

use super::logical_type::Named;
use crate::error::RecordError;

/// Among this many fields, a search is cheaper than a map.
const SEARCHED_FIELDS_MAX: usize = 64;

pub(crate) struct GivenFields<'f, T> {
    fields: &'f [Named],
    values: Vec<Option<T>>,
    /// The place after the last member's field, where the next member usually belongs.
    next_place: usize,
    /// Filled when a member of a wide record first comes out of order.
    places: BTreeMap<&'f str, usize>,
}

impl<'f, T: Clone> GivenFields<'f, T> {
    pub(crate) fn new(fields: &'f [Named]) -> Self {
        Self { fields, values: vec![None; fields.len()], next_place: 0, places: BTreeMap::new() }
    }

    pub(crate) fn give(&mut self, name: &str, value: T) -> Result<(), RecordError> {
        let place = self.place_of(name).unwrap_or(self.fields.len());
        self.next_place = place + 1;

        let error = match self.values.get_mut(place).map(|given| given.replace(value)) {
            Some(None) => return Ok(()),
            Some(Some(_)) => RecordError::Mistyped {
                field: String::new(),
                expected: "one value".to_owned(),
                found: "a second one: it is given twice, perhaps under another name".to_owned(),
            },
            None => RecordError::UnknownField { field: String::new(), known: Named::names(self.fields) },
        };
        Err(error.within_name(name))
    }

    /// One item for each field.
    pub(crate) fn into_values(self) -> Vec<Option<T>> {
        self.values
    }

    fn place_of(&mut self, name: &str) -> Option<usize> {
        if self.fields.get(self.next_place).is_some_and(|field| field.name == name) {
            return Some(self.next_place);
        }
        if self.places.is_empty() && self.fields.len() > SEARCHED_FIELDS_MAX {
            self.places.extend(self.fields.iter().map(|field| field.name.as_str()).zip(0..));
        }
        self.places.get(name).copied().or_else(|| Named::position(self.fields, name))
    }
}
