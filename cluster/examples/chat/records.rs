//! The tables of the chat.

use std::net::SocketAddr;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tabularaft::{FieldShape, Record};
use uuid::Uuid;

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) struct Author {
    pub(crate) id: Uuid,
    pub(crate) nick: String,
}

#[derive(FieldShape, Serialize, Deserialize, Debug, Clone, PartialEq)]
pub(crate) enum Body {
    Text(String),
    Image { url: String, width: u16, height: u16 },
}

/// The key keeps the messages of a room together, in the order of time.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "message", kind = "ordered-set", copy = "disc")]
#[record(index(name = "author", fields(author.id: Uuid)))]
pub(crate) struct Message {
    #[key]
    pub(crate) room: Uuid,
    #[key]
    pub(crate) sent: SystemTime,
    #[key]
    pub(crate) id: Uuid,
    pub(crate) author: Author,
    pub(crate) body: Body,
    pub(crate) likes: u16,
    pub(crate) client: String,
}

impl Message {
    #[allow(clippy::disallowed_methods, reason = "an application reads the real clock")]
    pub(crate) fn new(room: Uuid, author: Author, body: Body) -> Self {
        Self {
            room,
            sent: SystemTime::now(),
            id: Uuid::new_v4(),
            author,
            body,
            likes: 0,
            client: "web".into(),
        }
    }
}

/// Who is in a room. The records are owned, so they end with the node to which the user is connected.
#[derive(Record, Serialize, Deserialize, Debug)]
#[record(table = "presence", kind = "ordered-set", copy = "ram", owned)]
pub(crate) struct Presence {
    #[key]
    pub(crate) room: Uuid,
    #[key]
    pub(crate) user: Uuid,
    pub(crate) from: SocketAddr,
}
