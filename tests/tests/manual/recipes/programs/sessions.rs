use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tabularaft::{Error, Node, Record, Table};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session", copy = "disc")]
struct Session { #[key] token: String, #[index] user: String, #[expires] ends: SystemTime }

#[derive(Clone)]
struct Sessions(Table<Session>);

impl Sessions {
    async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Session>().await?;
        Ok(Self(node.table()?))
    }

    /// The caller has checked the password, and has drawn a random token.
    async fn log_in(&self, user: &str, token: &str) -> Result<(), Error> {
        let ends = SystemTime::now() + Duration::from_secs(8 * 3_600);
        self.0.insert(&Session { token: token.into(), user: user.into(), ends }).await?;
        Ok(())
    }

    async fn user_of(&self, token: &str) -> Result<Option<String>, Error> {
        // Another node may have created or deleted the session a moment ago.
        self.0.linearize().await?;
        Ok(self.0.get(token)?.map(|session| session.user))
    }

    /// Returns how many sessions have ended.
    async fn log_out_everywhere(&self, user: &str) -> Result<u64, Error> {
        Ok(self.0.query().by(Session::indexes().user, user).delete().await?)
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let sessions = Sessions::open(node.clone()).await?;
    sessions.log_in("ann", "token of the phone").await?;
    sessions.log_in("ann", "token of the laptop").await?;
    assert_eq!(sessions.user_of("token of the phone").await?.as_deref(), Some("ann"));

    assert_eq!(sessions.log_out_everywhere("ann").await?, 2);
    assert_eq!(sessions.user_of("token of the phone").await?, None);
    node.shutdown().await;
    Ok(())
}
