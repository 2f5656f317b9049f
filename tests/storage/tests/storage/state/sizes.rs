//! How many bytes effects and outcomes take in a batch: the leader closes entries by these bounds.

use bytes::Bytes;
use proptest::prelude::*;
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::{Batch, Decided, Effect, Incarnation, Link, OpResult, RequestId};

use super::harness::def;

fn bytes() -> impl Strategy<Value = Bytes> {
    prop::collection::vec(any::<u8>(), 0..300).prop_map(Bytes::from)
}

fn number() -> impl Strategy<Value = u64> {
    prop_oneof![0..300u64, Just(u64::MAX)]
}

fn effect() -> impl Strategy<Value = Effect> {
    let parts = (number().prop_map(TableId), bytes(), bytes(), number(), any::<bool>());
    (0..6u8, parts).prop_map(|(kind, (table, key, value, version, owned))| {
        let owner = owned.then_some(Incarnation { node: version, start: version });
        match kind {
            0 => Effect::Put { table, key, value, version, owner },
            1 => Effect::Delete { table, key, version },
            2 => Effect::DeleteKey { table, key, version },
            3 => Effect::Clear { table, version },
            4 => Effect::Clock { at_ms: version, upto: version },
            _ => Effect::Schema(def("t", TableKind::Set, CopyMode::Ram).into()),
        }
    })
}

fn decided() -> impl Strategy<Value = Decided> {
    let result = prop_oneof![
        bytes().prop_map(OpResult::Value),
        number().prop_map(OpResult::Version),
        Just(OpResult::Integer(i64::MIN)),
    ];
    (number(), prop::collection::vec(result, 0..5)).prop_map(|(number, results)| {
        let incarnation = Incarnation { node: number, start: number };
        Decided { request: RequestId { incarnation, sequence: number }, completed_below: number, results }
    })
}

proptest! {
    #[test]
    fn no_batch_is_larger_than_its_parts_say(
        effects in prop::collection::vec(effect(), 0..20),
        decided in prop::collection::vec(decided(), 0..20),
        number in number(),
    ) {
        let parts = effects.iter().map(Effect::bytes_max).chain(decided.iter().map(Decided::bytes_max));
        let bytes_max = Batch::OVERHEAD_BYTES_MAX + parts.sum::<usize>();
        let based_on = Some(Link { number, after: number });
        let encoded = Batch { term: number, decided, effects, based_on }.encode(true);
        prop_assert!(encoded.len() <= bytes_max, "{} of {bytes_max}", encoded.len());
    }
}
