//! The second version of the chat's tables: new fields, a renamed, a wider and a removed one, a new variant and a new index.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tabularaft::{FieldShape, Record};
use uuid::Uuid;

pub(crate) use crate::first::records::Presence;

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Author {
    pub(crate) id: Uuid,
    pub(crate) avatar: Option<String>,
    #[serde(alias = "nick")]
    pub(crate) name: String,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) enum Body {
    Poll(Vec<String>),
    Text(String),
    Image { url: String, width: u16, height: u16 },
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "message", kind = "ordered-set", copy = "disc", version = 2)]
#[record(index(name = "author", fields(author.id: Uuid)))]
pub(crate) struct Message {
    #[key]
    pub(crate) room: Uuid,
    #[key]
    pub(crate) sent: SystemTime,
    #[key]
    pub(crate) id: Uuid,
    #[index]
    pub(crate) seen: Option<SystemTime>,
    pub(crate) author: Author,
    pub(crate) body: Body,
    pub(crate) likes: u32,
}

impl Message {
    pub(crate) fn new(room: Uuid, author: Author, body: Body) -> Self {
        let sent = SystemTime::now();
        Self { room, sent, id: Uuid::new_v4(), seen: Some(sent), author, body, likes: 0 }
    }
}
