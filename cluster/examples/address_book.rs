//! As in skynet's cluster example: one process serves a key-value store under three node names, and a client outside
//! the cluster calls it. One of the names moves to another address while calls are in flight.
//!
//! `cargo run -p tabularaft --example address_book`

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use tabularaft::calls::{BookEntry, Client};
use tabularaft::services::Service;
use tabularaft::{CallError, Error, Node};

tabularaft::interface! {
    struct Db, version 1 {
        /// Returns the value before.
        SET: fn set((String, String)) -> Result<Option<String>, String>;
        GET: fn get(String) -> Result<Option<String>, String>, idempotent;
        PING: fn ping(String) -> Result<(), String>;
    }
}

fn simple_db() -> Service {
    let written = Arc::new(Mutex::new(HashMap::new()));
    let read = Arc::clone(&written);
    Service::builder()
        .on(Db::SET, move |(key, value), _| {
            let before = written.lock().expect("no handler panics").insert(key, value);
            async { Ok(before) }
        })
        .on(Db::GET, move |key, _| {
            let value = read.lock().expect("no handler panics").get(&key).cloned();
            async { Ok(value) }
        })
        .on(Db::PING, async |text, _| {
            println!("a ping of {} bytes", text.len());
            Ok(())
        })
        .build()
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let server = Node::builder("db@localhost").diskless().listen("127.0.0.1:0").start().await?;
    server.serve("sdb", simple_db()).await?.keep();

    let client = Client::new(None);
    let book = client.address_book();
    book.set("db", server.listen_address())?;
    book.set("db2", server.listen("127.0.0.1:0").await?)?;
    let [db, db2, db3] = ["db", "db2", "db3"].map(|node| Db(client.proxy(node, "sdb")));

    let (key, value) = ("X".repeat(128 * 1024), "R".repeat(100 * 1024));
    db.set(&(key.clone(), value.clone())).await?;
    assert_eq!(db2.get(&key).await?, Some(value.clone()));
    db2.0.send(Db::PING, &value).await?;
    db2.0.flush().await;

    // A call to a name that the book does not have waits for it.
    let add_db3 = async { book.apply([("db3", Some(BookEntry::Alias("db".into())))]) };
    let (reply, added) = tokio::join!(db3.get(&key), add_db3);
    added?;
    assert_eq!(reply?, Some(value.clone()));

    // Calls in flight are answered from the old address. Later ones go to the new one.
    let moved_to = server.listen("127.0.0.1:0").await?;
    let calls = futures::future::try_join_all((0..8).map(|_| db.get(&key)));
    let (replies, moved) = tokio::join!(calls, async { book.set("db", moved_to) });
    moved?;
    assert_eq!(replies?, vec![Some(value.clone()); 8]);
    assert_eq!(db.get(&key).await?, Some(value));
    assert_eq!(client.peers().len(), 3);
    println!("db has moved to {moved_to}, and no call has failed");

    // A call to a name that is marked as down fails at once.
    book.apply([("db2", Some(BookEntry::Down))])?;
    assert_eq!(db2.get(&key).await, Err(CallError::NodeDown("db2".into())));

    server.shutdown().await;
    Ok(())
}

#[test]
fn the_example_runs() -> Result<(), Error> {
    main()
}
