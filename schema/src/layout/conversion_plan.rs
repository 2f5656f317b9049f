//! The conversion of many records from one layout to another, planned once and done on their bytes.
//!
//! A plan MUST give exactly the bytes of [`Layout::convert`]. Reads use that function too, and digests and the keys of
//! bags depend on the bytes. So a plan leaves each record that it has a doubt about to that function.

use std::sync::Arc;

use super::table_layout::Layout;
use crate::error::RecordError;
use crate::logical::logical_type::{LogicalType, Named};
use crate::record::field_type::FieldType;
use crate::record::value_codec::{self, Reader};

#[derive(Debug)]
pub(crate) struct ConversionPlan {
    from: Arc<Layout>,
    to: Arc<Layout>,
    /// How each field of `from` is read.
    reads: Vec<FieldRead>,
    /// Where each field of `to` comes from. `None` if a new field has no initial value.
    sources: Option<Vec<FieldSource>>,
}

#[derive(Debug)]
enum FieldRead {
    /// The field is copied, so the field has to be in the one encoding of its type.
    Check,
    Skip(FieldType),
}

#[derive(Debug)]
enum FieldSource {
    /// The bytes of the field at this place.
    Copied(usize),
    /// The value of the field at this place, whose type changes.
    Converted(usize),
    Constant(Vec<u8>),
}

impl ConversionPlan {
    pub(crate) fn new(from: &Arc<Layout>, to: &Arc<Layout>) -> Self {
        let source = |field: &Named| match field.counterpart(to.fields(), from.fields()) {
            Some((place, old)) if keeps_bytes(&old.of, &field.of) => Some(FieldSource::Copied(place)),
            Some((place, _)) => Some(FieldSource::Converted(place)),
            None => field.initial().and_then(|value| field.of.encode(value)).ok().map(FieldSource::Constant),
        };
        let sources: Option<Vec<_>> = to.fields().iter().map(source).collect();

        let read = |(place, field): (usize, &Named)| {
            let is_copied = sources
                .iter()
                .flatten()
                .any(|source| matches!(source, FieldSource::Copied(at) if *at == place));
            if is_copied { FieldRead::Check } else { FieldRead::Skip(field.of.stored()) }
        };
        let reads = from.fields().iter().enumerate().map(read).collect();

        Self { from: Arc::clone(from), to: Arc::clone(to), reads, sources }
    }

    /// As [`Layout::convert`], also with its errors.
    pub(crate) fn convert(&self, record: &[u8]) -> Result<Vec<u8>, RecordError> {
        self.on_bytes(record).map_or_else(|| self.to.convert(record, &self.from), Ok)
    }

    fn on_bytes(&self, record: &[u8]) -> Option<Vec<u8>> {
        let (sources, old_fields) = (self.sources.as_ref()?, self.split(record)?);

        let mut converted = Vec::with_capacity(record.len());
        for (source, field) in sources.iter().zip(self.to.fields()) {
            match source {
                FieldSource::Copied(place) => converted.extend_from_slice(old_fields.get(*place)?),
                FieldSource::Constant(bytes) => converted.extend_from_slice(bytes),
                FieldSource::Converted(place) => {
                    let old_type = &self.from.fields().get(*place)?.of;
                    let old =
                        value_codec::decode(&mut Reader::new(old_fields.get(*place)?), &old_type.stored());
                    let value = field.of.read(&old.ok()?, old_type).ok()?;
                    value_codec::encode(&mut converted, &field.of.stored(), &value).ok()?;
                }
            }
        }
        Some(converted)
    }

    /// The bytes of each field.
    fn split<'r>(&self, record: &'r [u8]) -> Option<Vec<&'r [u8]>> {
        let mut reader = Reader::new(record);
        let mut fields = Vec::with_capacity(self.reads.len());

        for (read, field) in self.reads.iter().zip(self.from.fields()) {
            let start = reader.rest();
            match read {
                FieldRead::Check => field.of.check(&mut reader),
                FieldRead::Skip(stored) => value_codec::skip(&mut reader, stored),
            }
            .ok()?;
            fields.push(start.get(..start.len() - reader.rest().len())?);
        }
        reader.finish().ok().map(|()| fields)
    }
}

/// A conversion completes the members of a tagged enum, even between equal types.
fn keeps_bytes(from: &LogicalType, to: &LogicalType) -> bool {
    from == to && !from.has(|part| matches!(part, LogicalType::Tagged(_)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing;

    /// Pairs of types of one field. Values of the stored type may be outside of the first type.
    const CHANGES: [(&str, &str); 12] = [
        ("u8", "u64"),
        ("u64", "u8"),
        ("i16", "i128"),
        ("f32", "f64"),
        ("char", "string"),
        ("string", "string?"),
        ("json?", "json"),
        ("list<u16>", "set<u16>"),
        ("set<u8>", "list<u8>"),
        ("map<u8?>", "map<u32?>"),
        ("enum<a,b>", "enum<b,a,c>"),
        ("struct<a:u8,b:string?>", "struct<b:string?,c:bool?>"),
    ];

    /// The old type, the new type, and the bytes of a value.
    fn field() -> impl Strategy<Value = (LogicalType, LogicalType, Vec<u8>)> {
        let plain = testing::field_type()
            .prop_map(|stored| [LogicalType::plain(&stored), LogicalType::plain(&stored)]);
        let logical =
            (prop::sample::select(&CHANGES[..]), any::<bool>()).prop_map(|((old, new), changes)| {
                [old, if changes { new } else { old }].map(|text| text.parse().unwrap())
            });

        prop_oneof![plain, logical].prop_flat_map(|[old, new]: [LogicalType; 2]| {
            prop_oneof![2 => testing::value_of(&old.stored()), 1 => Just(old.zero().unwrap())]
                .prop_map(move |value| (old.clone(), new.clone(), old.encode(value).unwrap()))
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn a_plan_gives_the_bytes_and_the_errors_of_the_layout(
            fields in prop::collection::vec((field(), prop::bool::weighted(0.8)), 0..4),
            is_reversed: bool,
            (at, byte) in (any::<prop::sample::Index>(), any::<u8>()),
        ) {
            let (mut old_fields, mut record) = (Vec::new(), Vec::new());
            let added = Named { default: Some(7.into()), ..Named::new("added", "u8".parse().unwrap()) };
            let mut new_fields = vec![added, Named::new("empty", "string?".parse().unwrap())];
            for (place, ((old, new, bytes), is_kept)) in fields.into_iter().enumerate() {
                old_fields.push(Named::new(format!("f{place}"), old));
                new_fields.extend(is_kept.then(|| Named::new(format!("f{place}"), new)));
                record.extend(bytes);
            }
            if is_reversed {
                new_fields.reverse();
            }
            let (from, to) = (Arc::new(Layout::new(1, old_fields)), Arc::new(Layout::new(2, new_fields)));
            let plan = ConversionPlan::new(&from, &to);

            let (before, after) = record.split_at(at.index(record.len() + 1));
            let damaged = [before, &[byte], after.get(1..).unwrap_or_default()].concat();
            for record in [&record[..], before, &damaged] {
                let wanted = to.convert(record, &from);
                // A sound record must not need the slow path.
                prop_assert!(from.check(record).is_err() || plan.on_bytes(record) == wanted.clone().ok());
                prop_assert_eq!(plan.convert(record), wanted);
            }
        }
    }
}
