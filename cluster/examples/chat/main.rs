//! A chat backend whose tables hold its ordinary Rust types.
//!
//! `cargo run -p tabularaft --example chat`

mod backend;
mod records;

use backend::Chat;
use records::{Author, Body};
use tabularaft::{Error, Node};
use uuid::Uuid;

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("chat@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let (chat, room) = (Chat::open(&node).await?, Uuid::new_v4());
    let [ann, bob] = ["ann", "bob"].map(|nick| Author { id: Uuid::new_v4(), nick: nick.into() });
    chat.enter(room, ann.id, ([10, 0, 0, 1], 50_000).into()).await?;
    println!("{} in the room", chat.enter(room, bob.id, ([10, 0, 0, 2], 50_000).into()).await?.len());

    let (_, mut feed) = chat.feed(room)?;
    let hello = chat.post(room, &ann, Body::Text("helo".into())).await?;
    chat.post(room, &bob, Body::Image { url: "cat.png".into(), width: 640, height: 480 }).await?;
    chat.edit(&hello, Body::Text("hello".into())).await?;
    chat.like(&hello).await?;

    let newest = chat.history(room, None, 1)?;
    let older = chat.history(room, newest.next.as_ref(), 1)?;
    for message in newest.records.iter().chain(&older.records) {
        println!("{}: {:?}, {} likes", message.author.nick, message.body, message.likes);
    }
    println!("{} message of bob deleted", chat.forget(bob.id).await?);
    while let Some(change) = feed.try_next()? {
        println!("feed: {:?} {:?}", change.kind, change.new.or(change.old).map(|message| message.body));
    }
    node.shutdown().await;
    Ok(())
}
