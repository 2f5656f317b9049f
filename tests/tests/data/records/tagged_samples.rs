//! Tagged enums of each kind that release 0.1.1 compiles. `fixtures/tagged-enums/` has the data directory in which that
//! release has stored [`samples`], and what its `scan` printed, so nothing here may change.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{FieldShape, Record};

#[derive(Serialize, Deserialize, Debug, Clone, PartialEq, Default)]
pub(crate) struct Foreign {
    level: u8,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Branch {
    inner: Box<Event>,
    #[serde(default)]
    after: Duration,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(tag = "type", rename_all = "snake_case", rename_all_fields = "camelCase")]
pub(crate) enum Event {
    Ping,
    FileSaved {
        full_path: PathBuf,
        raw: Vec<u8>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        by: Option<Foreign>,
    },
    All {
        events: Vec<Event>,
        twice: Option<Option<u8>>,
    },
    Branch(Branch),
    Foreign(Foreign),
    Counts(BTreeMap<String, u8>),
    Flat {
        #[serde(flatten)]
        rest: Foreign,
    },
    #[serde(other)]
    Unknown,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(tag = "t", content = "c")]
pub(crate) enum Reply<T> {
    None,
    One(T),
    Pair(f32, String),
    Late {
        #[serde(default)]
        value: T,
    },
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "log", kind = "ordered-set")]
pub(crate) struct Entry {
    #[key]
    pub(crate) id: u64,
    pub(crate) event: Event,
    pub(crate) replies: Vec<Reply<Foreign>>,
}

pub(crate) fn samples() -> Vec<Entry> {
    let foreign = || Foreign { level: 3 };
    let events = [
        Event::Ping,
        Event::FileSaved { full_path: "/a".into(), raw: vec![1, 2], by: None },
        Event::All { events: vec![Event::Ping, Event::Unknown], twice: Some(Some(1)) },
        Event::Branch(Branch { inner: Box::new(Event::Ping), after: Duration::from_millis(1_500) }),
        Event::Foreign(foreign()),
        Event::Counts([("a".to_owned(), 1)].into()),
        Event::Flat { rest: foreign() },
    ];
    let replies = vec![
        Reply::None,
        Reply::One(foreign()),
        Reply::Pair(0.1, "b".into()),
        Reply::Late { value: foreign() },
    ];
    (0..).zip(events).map(|(id, event)| Entry { id, event, replies: replies.clone() }).collect()
}
