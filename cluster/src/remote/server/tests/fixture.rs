//! A node with two tables, and the ways to send it a request.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::{Guard, Op, Request};
use tabularaft_schema::{Record, TableDef, TableName};
use tabularaft_store::IndexBounds;

use crate::admin::TokenRole;
use crate::admin::auth::tokens;
use crate::admin::gateway::{Body, Part, Session};
use crate::admin::protocol::{TokenRequest, TokenScope, WatchCursor};
use crate::node::handle::Node;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Head, Outcome, Read, Reply, What};
use crate::remote::server::{seen, serve};
use crate::remote::shape::{Known, Shape};
use crate::remote::tunnel::{TunnelRequest, answer_in, encode_request};

pub(super) const HEAD: Head = Head { after: None, wait_ms: 60_000, wants_voters: true, stamp: None };

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "mine", copy = "ram", crate = "tabularaft_schema")]
pub(super) struct Item {
    #[key]
    pub(super) id: u64,
    pub(super) count: u8,
}

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "mine", copy = "ram", version = 2, crate = "tabularaft_schema")]
pub(super) struct NotedItem {
    #[key]
    pub(super) id: u64,
    pub(super) count: u8,
    pub(super) note: Option<String>,
}

pub(super) struct Fixture {
    pub(super) node: Node,
}

/// How a request reaches the node.
pub(super) enum Route {
    OwnPort,
    Tunnel(Session),
}

pub(super) fn name(text: &str) -> TableName {
    text.parse().unwrap()
}

pub(super) fn key(id: u64) -> Bytes {
    Item { id, count: 0 }.key().into_bytes().into()
}

pub(super) fn record(id: u64) -> Bytes {
    Item { id, count: 7 }.encode().unwrap().into()
}

/// The shape of a record type, under the name of any table.
pub(super) fn shape<R: Record>(table: &str) -> Shape {
    let own = Shape::of(R::declaration());
    Shape { def: Arc::new(TableDef { name: name(table), ..(*own.def).clone() }), ..own }
}

pub(super) fn is_forbidden(outcome: &Result<Outcome, Failure>) -> bool {
    matches!(outcome, Err(Failure::Remote(RemoteError::Forbidden(_))))
}

pub(super) fn reply_in(answer: &[u8]) -> Reply {
    let Ok(Answer::Remote(reply)) = postcard::from_bytes(answer) else { panic!("no reply: {answer:?}") };
    postcard::from_bytes(&reply).unwrap()
}

impl Fixture {
    /// The tables `mine` and `other` have the record 1.
    pub(super) async fn start() -> Self {
        let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
        let fixture = Self { node };
        fixture.renew("mine").await;
        fixture.renew("other").await;
        fixture
    }

    /// Replaces the table by a new table with the record 1.
    pub(super) async fn renew(&self, table: &str) {
        self.drop_if_there(table).await;
        self.node.create_table_named::<Item>(&name(table)).await.unwrap();
        self.node.inner.write_op(self.put(table, 1)).await.unwrap();
    }

    pub(super) async fn drop_if_there(&self, table: &str) {
        if self.view().schema().table(table).is_some() {
            self.node.drop_table(&name(table)).await.unwrap();
        }
    }

    pub(super) fn view(&self) -> Arc<tabularaft_store::View> {
        self.node.inner.replica().unwrap().store.view()
    }

    pub(super) fn known(&self, table: &str) -> Known {
        let view = self.view();
        let table = view.schema().table(table).unwrap();
        Known { cluster: seen(&view).cluster, id: table.id, version: table.def.shape.version }
    }

    /// The version of a record; 0 if there is none.
    pub(super) fn version(&self, table: &str, id: u64) -> u64 {
        let view = self.view();
        let copy = view.schema().table(table).and_then(|table| view.table(table.id));
        copy.and_then(|copy| copy.get_with(&key(id), |row| row.version()).unwrap()).unwrap_or(0)
    }

    pub(super) async fn token(&self, token: &str, role: TokenRole, tables: &[&str]) -> Session {
        let scope = TokenScope { tables: tables.iter().copied().map(name).collect(), expires_unix_ms: None };
        let text = tokens::create(&self.node.inner, token.to_owned(), role, scope).await.unwrap();
        Session::of_token(&self.node, &text, "a test".to_owned()).unwrap().unwrap()
    }

    pub(super) async fn revoke(&self, token: &str) {
        tokens::answer(&self.node.inner, TokenRequest::Revoke(token.to_owned())).await.unwrap();
    }

    pub(super) fn put(&self, table: &str, id: u64) -> Op {
        Op::Put { table: self.known(table).id, key: key(id), value: record(id) }
    }

    pub(super) fn write(&self, table: &str, guards: Vec<Guard>, ops: Vec<Op>) -> Ask {
        let known = self.known(table);
        let request = Request::transaction(guards, ops, None).with_record_version(known.id, known.version);
        Ask::Write { tables: vec![known], request }
    }

    pub(super) fn read(&self, table: &str, what: What) -> Read {
        Read { table: self.known(table), what, written: None, fence: None }
    }

    /// A poll for the changes from now on.
    pub(super) fn watch(&self, table: &str, waits: bool) -> Ask {
        let after = WatchCursor { position: seen(&self.view()).to_position(), given: 0 };
        Ask::Watch { table: self.known(table), keys: IndexBounds::ALL, after, waits, fence: None }
    }

    pub(super) async fn ask(&self, route: &Route, ask: &Ask) -> Result<Outcome, Failure> {
        self.reply(route, ask).await.outcome
    }

    pub(super) async fn reply(&self, route: &Route, ask: &Ask) -> Reply {
        let request = Bytes::from(postcard::to_stdvec(&(HEAD, ask)).unwrap());
        match route {
            Route::OwnPort => reply_in(&serve(&self.node.inner, "127.0.0.1:1", request).await),
            Route::Tunnel(session) => {
                let body = Body { bytes: encode_request(request), share: session.share(Part::Bodies) };
                assert!(TunnelRequest::is_in(&body.bytes));
                let (answer, _) = TunnelRequest::decode(session, body).await.answer().await;
                reply_in(answer_in(&answer).unwrap())
            }
        }
    }
}
