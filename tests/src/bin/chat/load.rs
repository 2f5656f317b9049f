//! The load on one node of the chat, and the checks of what it reads.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use tabularaft::events::Change;
use tabularaft::{ChangeKind, Node, ReadError, Records, Subscription};
use tokio::sync::mpsc::error::TryRecvError;
use uuid::Uuid;

use super::backend::Chat;
use super::records::{Body, Message};
use super::{VERSION, author, inspect};

const ROOM: Uuid = Uuid::from_u128(1);
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) async fn run(node: &Node) -> Result<(), Box<dyn Error>> {
    let chat = Chat::open(node).await?;
    let [me, guest] = ["", " guest"].map(|role| author(format!("{VERSION} {}{role}", node.name())));
    chat.enter(ROOM, me.id, node.listen_address()).await?;
    let (before, mut feed) = chat.feed(ROOM)?;
    let mut known = by_id(before)?;
    let (asked, mut questions) = tokio::sync::mpsc::channel(1);
    std::thread::spawn(move || std::io::stdin().lines().try_for_each(|_| asked.blocking_send(())));
    println!("{}", node.listen_address());

    let (mut rounds, mut foreign_edits) = (0_u64, 0_u64);
    loop {
        match questions.try_recv() {
            Ok(()) => println!("{foreign_edits} {rounds}"),
            Err(TryRecvError::Empty) => tokio::time::sleep(PAUSE).await,
            Err(TryRecvError::Disconnected) => break,
        }
        rounds += 1;
        chat.post(ROOM, &guest, Body::Text("advertisement".into())).await?;
        let posted = chat.post(ROOM, &me, Body::Text(rounds.to_string())).await?;
        let newest = chat.history(ROOM, None, 20)?.records;
        let is_lasting = |message: &&Message| !inspect(message).0.ends_with("guest");
        let foreign =
            newest.iter().filter(is_lasting).find(|message| !inspect(message).0.starts_with(VERSION));
        foreign_edits += u64::from(foreign.is_some());
        let other = foreign.unwrap_or(&posted);
        chat.edit(other, Body::Image { url: format!("{rounds}.png"), width: 1, height: 1 }).await?;
        chat.like(other).await?;
        let forgotten = chat.forget(guest.id).await?;
        follow(&mut feed, &mut known)?;
        if forgotten != 1 || !known.contains_key(&posted.id) {
            return Err(format!("{forgotten} messages were deleted, or the feed lacks {posted:?}").into());
        }
    }
    // The feed has been complete if it has led to the table's content at one log index.
    let (now, position) = chat.feed(ROOM).map(|(records, feed)| (records, feed.position()))?;
    let now = by_id(now)?;
    while let Some(change) = feed.try_next()?.filter(|change| change.index <= position.index()) {
        apply(change, &mut known)?;
    }
    if now != known {
        return Err("the feed has not led to the content of the table".into());
    }
    println!("{rounds}");
    Ok(())
}

fn by_id(messages: Records<Message>) -> Result<BTreeMap<Uuid, Message>, ReadError> {
    messages.map(|message| message.map(|message| (message.id, message))).collect()
}

fn follow(
    feed: &mut Subscription<Message>,
    known: &mut BTreeMap<Uuid, Message>,
) -> Result<(), Box<dyn Error>> {
    while let Some(change) = feed.try_next()? {
        apply(change, known)?;
    }
    Ok(())
}

fn apply(change: Change<Message>, known: &mut BTreeMap<Uuid, Message>) -> Result<(), String> {
    let before = match (&change.kind, &change.new, &change.old) {
        (ChangeKind::Put, Some(new), _) if inspect(new).1 => known.insert(new.id, new.clone()),
        (ChangeKind::Delete, _, Some(old)) => known.remove(&old.id),
        (ChangeKind::Altered | ChangeKind::CopyLoaded, ..) => None,
        _ => return Err(format!("a field is lost, or the change is unexpected: {change:?}")),
    };
    if before == change.old {
        Ok(())
    } else {
        Err(format!("the feed has a gap between {before:?} and {change:?}"))
    }
}
