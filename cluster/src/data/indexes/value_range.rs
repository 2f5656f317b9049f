//! The entries of an index between two values, as a condition means them: `None` is neither less nor greater than a bound,
//! and both zeros of a float are equal. In the index, `None` comes first and `-0.0` lies before `0.0`.

use std::cmp::Ordering;
use std::ops::Bound;

use tabularaft_schema::{IndexKeys, Value};
use tabularaft_store::IndexBounds;

pub(crate) static ZEROS: &[Value; 2] = &[Value::F64(-0.0), Value::F64(0.0)];

/// The bounds in the order of keys that take in both zeros, or neither.
pub(crate) fn around_zeros<'v>(
    low: Bound<&'v Value>,
    high: Bound<&'v Value>,
) -> (Bound<&'v Value>, Bound<&'v Value>) {
    let [negative, positive] = ZEROS;
    let moved = |bound: Bound<&'v Value>, outer, inner| match bound {
        Bound::Included(value) if value.is_float_zero() => Bound::Included(outer),
        Bound::Excluded(value) if value.is_float_zero() => Bound::Excluded(inner),
        bound => bound,
    };
    (moved(low, negative, positive), moved(high, positive, negative))
}

/// Which entries of an index a scan wants.
#[derive(Debug)]
pub(crate) struct WantedEntries {
    pub(crate) bounds: IndexBounds,
    /// The ranges that the bounds do not express.
    tested: Vec<ValueRange>,
    /// Entries with `None` in any field are left out.
    pub(crate) skips_none: bool,
}

impl WantedEntries {
    pub(crate) const ALL: Self = Self::within(IndexBounds::ALL);

    pub(crate) const fn within(bounds: IndexBounds) -> Self {
        Self { bounds, tested: Vec::new(), skips_none: false }
    }

    /// `None` if a value is of another type.
    pub(crate) fn and(mut self, keys: &IndexKeys, range: ValueRange) -> Option<Self> {
        self.bounds = self.bounds.and(range.bounds(keys)?);
        self.tested.extend(range.needs_test(keys).then_some(range));
        Some(self)
    }

    /// Whether an entry within the bounds is wanted. One that cannot be read is, so that the reader gets its error.
    pub(crate) fn has(&self, keys: Option<&IndexKeys>, value: &[u8]) -> bool {
        let parts =
            keys.filter(|_| self.skips_none || !self.tested.is_empty()).and_then(|keys| keys.decode(value));
        parts.is_none_or(|parts| {
            self.tested.iter().all(|range| range.has(&parts))
                && !(self.skips_none && parts.iter().any(Value::is_null))
        })
    }
}

/// Each bound has the stored values of the first fields of the index.
#[derive(Debug)]
pub(crate) struct ValueRange {
    pub(crate) low: Bound<Vec<Value>>,
    pub(crate) high: Bound<Vec<Value>>,
}

impl ValueRange {
    pub(crate) fn only(parts: Vec<Value>) -> Self {
        Self { low: Bound::Included(parts.clone()), high: Bound::Included(parts) }
    }

    /// The entries to read. `None` if a value is of another type.
    fn bounds(&self, keys: &IndexKeys) -> Option<IndexBounds> {
        let [negative, positive] = ZEROS;
        let (low, high) = (encoded(keys, &self.low, negative)?, encoded(keys, &self.high, positive)?);
        let bounds = IndexBounds::values(low.as_ref().map(Vec::as_slice), high.as_ref().map(Vec::as_slice));

        // Behind the entries that lack the first value which varies within the range.
        let (low, high) = (parts_of(&self.low), parts_of(&self.high));
        let fixed =
            low.iter().zip(high).take_while(|(low, high)| low == high && !low.is_float_zero()).count();
        let first_none = || keys.encode(&[low.split_at(fixed).0, &[Value::Null]].concat());
        Some(match self.compares(fixed).then(first_none).flatten() {
            Some(first_none) => {
                bounds.and(IndexBounds::values(Bound::Excluded(&first_none), Bound::Unbounded))
            }
            None => bounds,
        })
    }

    /// Whether [`bounds`](Self::bounds) may have entries that the range lacks.
    fn needs_test(&self, keys: &IndexKeys) -> bool {
        let (low, high) = (parts_of(&self.low), parts_of(&self.high));
        let has_later_none = || keys.parts().iter().skip(1).any(|of| of != of.required());
        low.iter().chain(high).any(Value::is_float_zero) || (low != high && has_later_none())
    }

    /// Whether an entry with these stored parts is in the range.
    fn has(&self, parts: &[Value]) -> bool {
        let order = |bound: &[Value]| {
            parts
                .iter()
                .zip(bound)
                .map(|(part, bound)| part.compare(bound))
                .find(|order| order.is_ne())
                .unwrap_or(Ordering::Equal)
        };
        let is_within = |bound: &Bound<Vec<Value>>, inside: Ordering| match bound {
            Bound::Included(bound) => order(bound) != inside.reverse(),
            Bound::Excluded(bound) => order(bound) == inside,
            Bound::Unbounded => true,
        };
        is_within(&self.low, Ordering::Greater)
            && is_within(&self.high, Ordering::Less)
            && !parts.iter().enumerate().any(|(place, part)| part.is_null() && self.compares(place))
    }

    /// Whether a bound has a value for the field at this place, and no bound names `None` there.
    fn compares(&self, place: usize) -> bool {
        let named = [parts_of(&self.low).get(place), parts_of(&self.high).get(place)];
        named != [None, None] && !named.iter().flatten().any(|value| value.is_null())
    }
}

fn parts_of(bound: &Bound<Vec<Value>>) -> &[Value] {
    match bound {
        Bound::Included(parts) | Bound::Excluded(parts) => parts,
        Bound::Unbounded => &[],
    }
}

/// A bound with a zero ends there, with the `outer` zero, so that it takes in all entries of both zeros.
fn encoded(keys: &IndexKeys, bound: &Bound<Vec<Value>>, outer: &Value) -> Option<Bound<Vec<u8>>> {
    let parts = parts_of(bound);
    Some(match (parts.iter().position(Value::is_float_zero), bound) {
        (Some(zero), _) => {
            Bound::Included(keys.encode(&[parts.split_at(zero).0, std::slice::from_ref(outer)].concat())?)
        }
        (None, Bound::Included(_)) => Bound::Included(keys.encode(parts)?),
        (None, Bound::Excluded(_)) => Bound::Excluded(keys.encode(parts)?),
        (None, Bound::Unbounded) => Bound::Unbounded,
    })
}
