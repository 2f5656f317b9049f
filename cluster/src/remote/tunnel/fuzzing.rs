//! For the fuzzer: whatever passes the validation must become a record that its table can read.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::write::{Guard, Op};
use tabularaft_schema::{Layout, Record, Schema, TableDef};

use super::decoding::decode_bounded;
use crate::remote::message::Ask;
use crate::remote::server::validation;

/// The former version of the table, for which the leader converts records.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "t", copy = "ram", crate = "tabularaft_schema")]
struct Former {
    #[key]
    id: u16,
    count: u8,
    tags: Vec<String>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "t", copy = "ram", version = 2, crate = "tabularaft_schema")]
struct Present {
    #[key]
    id: u16,
    count: u8,
    tags: Vec<String>,
    share: Option<f32>,
}

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    [Former::declaration(), Present::declaration()].into_iter().fold(Schema::default(), |schema, own| {
        let change = schema.declare(&own.def, &own.declared).ok().flatten().expect("the type is new");
        schema.apply_layout(&change).ok().flatten().expect("the change was planned for this schema")
    })
});

/// Takes the bytes of `(Head, Ask)`.
pub(crate) fn fuzz(bytes: &[u8]) {
    let Ok((_, ask)) = decode_bounded(bytes, 0) else { return };
    if validation::check(&SCHEMA, &ask).is_err() {
        return;
    }

    let table = SCHEMA.table("t").expect("it was declared");
    let layout = SCHEMA.layout(table);
    match &ask {
        Ask::Declare { own, .. } | Ask::Contract { own, .. } | Ask::Create(own) => {
            let own = own.declaration();
            if let Ok(Some(change)) = SCHEMA.declare(&own.def, &own.declared) {
                let _ = SCHEMA.apply_layout(&change);
            }
        }
        Ask::Write { request, .. } => {
            let program = request.guards.iter().find_map(|guard| match guard {
                Guard::Writes { layout, .. } => Some(layout),
                _ => None,
            });
            request.ops.iter().for_each(|op| decide(&table.def, &layout, program, op));
        }
        _ => {}
    }
}

/// Does with an operation what the leader does.
fn decide(def: &TableDef, layout: &Layout, program: Option<&Arc<Layout>>, op: &Op) {
    match op {
        Op::Put { key, value, .. } | Op::InsertNew { key, value, .. } | Op::Edit { key, value, .. } => {
            let stored = match program.filter(|program| !program.encodes_as(layout)) {
                Some(program) => {
                    let new = layout.written(value, program, None).expect("the validation has converted it");
                    layout.written(value, program, Some(&new)).unwrap_or(new)
                }
                None => value.to_vec(),
            };
            let record = Present::decode(&stored).expect("the table's type reads an accepted record");
            assert_eq!(record.key().as_bytes(), &key[..], "a record is stored under its own key");
        }
        Op::Update { change, .. } => {
            let before = Present { id: 1, count: 2, tags: vec!["a".to_owned()], share: Some(0.5) };
            let before = Bytes::from(before.encode().expect("its values are in range"));
            for before in [None, Some(&before)] {
                let changed = match program {
                    Some(program) => change.apply_as(def, layout, program, before),
                    None => change.apply(def, layout, before),
                };
                if let Ok(Some(after)) = changed.map(|changed| changed.after)
                    && layout.check_limits(&after).is_ok()
                {
                    Present::decode(&after).expect("the table's type reads a changed record");
                }
            }
        }
        _ => {}
    }
}
