//! What the chat does with its tables.

use std::net::SocketAddr;
use std::time::Duration;

use tabularaft::{Cursor, Error, Node, Page, Record, Records, Subscription, Table, TxError};
use uuid::Uuid;

use super::records::{Author, Body, Message, Presence};

pub(crate) struct Chat {
    node: Node,
    messages: Table<Message>,
    presence: Table<Presence>,
}

impl Chat {
    /// Creates the tables, or expands those of an earlier version of the program.
    pub(crate) async fn open(node: &Node) -> Result<Self, Error> {
        node.create_table::<Message>().await?;
        node.create_table::<Presence>().await?;
        node.wait_for_tables(&[Message::TABLE, Presence::TABLE], Duration::from_secs(60)).await?;
        Ok(Self { node: node.clone(), messages: node.table()?, presence: node.table()? })
    }

    /// Returns who is in the room.
    pub(crate) async fn enter(
        &self,
        room: Uuid,
        user: Uuid,
        from: SocketAddr,
    ) -> Result<Vec<Presence>, Error> {
        self.presence.insert(&Presence { room, user, from }).await?;
        Ok(self.presence.under((room,))?.collect::<Result<_, _>>()?)
    }

    pub(crate) async fn post(&self, room: Uuid, author: &Author, body: Body) -> Result<Message, Error> {
        let message = Message::new(room, author.clone(), body);
        self.messages.insert(&message).await?;
        Ok(message)
    }

    /// The leader adds, so likes from many nodes never conflict.
    pub(crate) async fn like(&self, Message { room, sent, id, .. }: &Message) -> Result<(), Error> {
        self.messages.update((room, sent, id), Message::fields().likes.plus(1), None).await?;
        Ok(())
    }

    pub(crate) async fn edit(
        &self,
        Message { room, sent, id, .. }: &Message,
        body: Body,
    ) -> Result<(), Error> {
        let edit = self.node.transaction(|tx| {
            let messages = tx.open(&self.messages)?;
            if let Some(message) = messages.get_for_update((room, sent, id))? {
                messages.insert(&Message { body: body.clone(), ..message })?;
            }
            Ok::<_, TxError>(())
        });
        Ok(edit.await.map(drop)?)
    }

    /// The newest messages first. The cursor of a page leads to the older ones.
    pub(crate) fn history(
        &self,
        room: Uuid,
        before: Option<&Cursor>,
        limit: usize,
    ) -> Result<Page<Message>, Error> {
        let newest = self.messages.under((room,))?.reverse();
        Ok(match before {
            Some(cursor) => newest.after(cursor)?.page(limit)?,
            None => newest.page(limit)?,
        })
    }

    /// The messages of a room, and every change of them from then on, made on any node.
    pub(crate) fn feed(&self, room: Uuid) -> Result<(Records<Message>, Subscription<Message>), Error> {
        Ok(self.messages.subscribe_under((room,))?)
    }

    /// Deletes what a user has written in all rooms, and returns how many messages that were.
    pub(crate) async fn forget(&self, user: Uuid) -> Result<u64, Error> {
        Ok(self.messages.query().filter(Message::fields().author.fields().id.eq(user)).delete().await?)
    }
}
