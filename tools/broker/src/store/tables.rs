//! The tables. What ends with a node is `owned` and in ram; what was promised to a client is on disc.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft::{Boot, CopyMode, CopyModes, Module, NodeId, NodeName, ReadError, ReadView, Record, schema};

/// A node with subscribers of a topic. There may be millions of these, so the key is the topic's hash.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "route", kind = "bag", copy = "ram", owned)]
pub(crate) struct Route {
    pub(crate) topic: String,
    pub(crate) node: NodeId,
    #[key]
    pub(crate) hash: u32,
}

/// A node with subscribers of a pattern, or with one `client` of a shared subscription's `group`.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "route_filter", kind = "ordered-set", copy = "ram", owned)]
pub(crate) struct FilterRoute {
    #[key]
    pub(crate) pattern: String,
    #[key]
    pub(crate) node: NodeId,
    #[key]
    pub(crate) group: Option<String>,
    #[key]
    pub(crate) client: Option<String>,
}

/// The connection that holds a client id. The version of the record is its epoch.
#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "channel", kind = "set", copy = "ram", owned)]
pub(crate) struct Channel {
    #[key]
    pub(crate) client: String,
    pub(crate) node: NodeName,
    pub(crate) connection: u64,
}

/// A session that outlives its connection, or has a will. Its `id` is the connection that began it.
#[derive(Record, Serialize, Deserialize, Clone, PartialEq, Default)]
#[record(table = "session", kind = "set", copy = "disc")]
pub(crate) struct Session {
    #[key]
    pub(crate) client: String,
    pub(crate) id: u64,
    pub(crate) user: Option<String>,
    pub(crate) expiry_s: u32,
    pub(crate) will: Option<Bytes>,
    pub(crate) offline_since_ms: Option<u64>,
}

/// A subscription of a durable session. Publishers match it directly, so it needs no route.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "subscription", kind = "ordered-set", copy = "disc", bytes_max = 1073741824)]
pub(crate) struct Subscription {
    #[key]
    pub(crate) pattern: String,
    #[key]
    #[index]
    pub(crate) session: u64,
    #[key]
    pub(crate) group: Option<String>,
    pub(crate) client: String,
    pub(crate) options: Bytes,
    /// The client has yet to get the retained messages from this topic on.
    pub(crate) replay_from: Option<String>,
}

/// A message that waits for a durable session, in the order of its publisher's logical time (`index`) and `serial` number.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "queue", kind = "ordered-set", copy = "disc", bytes_max = 1073741824)]
pub(crate) struct Queued {
    #[key]
    pub(crate) session: u64,
    #[key]
    pub(crate) index: u64,
    #[key]
    pub(crate) serial: u64,
    pub(crate) delivery: Bytes,
}

/// A packet id in use. It has no `delivery` after the PUBREC.
#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "in_flight", kind = "ordered-set", copy = "disc", bytes_max = 1073741824)]
pub(crate) struct InFlight {
    #[key]
    pub(crate) session: u64,
    #[key]
    pub(crate) is_incoming: bool,
    #[key]
    pub(crate) id: u16,
    /// Of an outgoing packet, its place among the others. Of an incoming one, the generation of the tables at its arrival;
    /// 0 in a record that was stored without one.
    pub(crate) order: u64,
    pub(crate) delivery: Option<Bytes>,
}

impl InFlight {
    /// What a session has done about the packet ids from before a restore; `connection/stale_ids.rs` defines the `order`.
    /// No packet has the id 0, so no acknowledgement deletes this record.
    pub(crate) fn mark(session: u64, order: u64) -> Self {
        Self { session, is_incoming: true, id: 0, order, delivery: None }
    }

    pub(crate) fn is_mark(&self) -> bool {
        self.id == 0
    }
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "retained", kind = "ordered-set", copy = "disc", bytes_max = 1073741824)]
pub(crate) struct Retained {
    #[key]
    pub(crate) topic: String,
    pub(crate) message: Bytes,
    #[index]
    pub(crate) expires_at_ms: Option<u64>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "user", kind = "set", copy = "disc")]
pub(crate) struct User {
    #[key]
    pub(crate) name: String,
    pub(crate) password_hash: String,
}

/// `subject` is `client:ID`, `user:NAME` or `address:IP`.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "banned", kind = "set", copy = "disc")]
pub(crate) struct Ban {
    #[key]
    pub(crate) subject: String,
    pub(crate) until_ms: Option<u64>,
}

/// Fails if one of the tables cannot be read on this node.
pub(crate) fn check_readable(view: &ReadView) -> Result<(), ReadError> {
    view.table::<Route>()?.count()?;
    view.table::<FilterRoute>()?.count()?;
    view.table::<Channel>()?.count()?;
    view.table::<Session>()?.count()?;
    view.table::<Subscription>()?.count()?;
    view.table::<Queued>()?.count()?;
    view.table::<InFlight>()?.count()?;
    view.table::<Retained>()?.count()?;
    view.table::<User>()?.count()?;
    view.table::<Ban>()?.count()?;
    Ok(())
}

/// The node that forms a cluster creates a module's tables. Each node that joins copies them, also a learner.
macro_rules! module {
    ($module:ident, $name:literal: $($record:ty => $mode:ident),+) => {
        struct $module;

        impl Module for $module {
            fn name(&self) -> &'static str { $name }
            fn boot(&self, boot: &mut Boot) -> schema::Result<()> { $(boot.create_table::<$record>()?;)+ Ok(()) }
            fn copy(&self, copy: &mut CopyModes) -> schema::Result<()> { $(copy.copy_table::<$record>(CopyMode::$mode)?;)+ Ok(()) }
        }

        tabularaft::register_module!($module);
    };
}

module!(Router, "router": Route => Ram, FilterRoute => Ram, Subscription => Disc);
module!(Sessions, "sessions": Channel => Ram, Session => Disc, Queued => Disc, InFlight => Disc);
module!(Retainer, "retainer": Retained => Disc);
module!(Access, "access": User => Disc, Ban => Disc);
