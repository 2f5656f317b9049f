use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{Cursor, Error, Node, Page, Query, Record, Table};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "best_score", kind = "ordered-set", copy = "disc")]
#[record(index(name = "ranking", fields(board, score)))]
struct Best { #[key] board: String, #[key] player: String, score: i64 }

#[derive(Clone)]
struct Leaderboard(Table<Best>);

impl Leaderboard {
    async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Best>().await?;
        Ok(Self(node.table()?))
    }

    /// Keeps the higher of this score and the player's best score.
    async fn submit(&self, board: &str, player: &str, score: i64) -> Result<(), Error> {
        let first = Best { board: board.into(), player: player.into(), score };
        self.0.update((board, player), Best::fields().score.at_least(score), Some(&first)).await?;
        Ok(())
    }

    /// The first page has no cursor, and each page has the cursor of the next page.
    fn page(&self, board: &str, cursor: Option<&Cursor>, size: usize) -> Result<Page<Best>, Error> {
        Ok(self.players(board).order_by(Best::fields().score).reverse().page(cursor, size)?)
    }

    /// The best player has rank 1. Players with equal scores share a rank.
    fn rank(&self, board: &str, player: &str) -> Result<Option<u64>, Error> {
        let Some(best) = self.0.get((board, player))? else { return Ok(None) };
        Ok(Some(1 + self.players(board).filter(Best::fields().score.gt(best.score)).count()?))
    }

    fn players(&self, board: &str) -> Query<'_, Best> {
        self.0.query().filter(Best::fields().board.eq(board))
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let scores = Leaderboard::open(node.clone()).await?;
    for (player, score) in [("ann", 70), ("bob", 90), ("cid", 80), ("bob", 10)] {
        scores.submit("chess", player, score).await?;
    }

    let first = scores.page("chess", None, 2)?;
    let second = scores.page("chess", first.next.as_ref(), 2)?;
    let players: Vec<_> = first.records.iter().chain(&second.records).map(|best| &best.player).collect();
    assert_eq!(players, ["bob", "cid", "ann"]);
    assert_eq!(scores.rank("chess", "cid")?, Some(2));
    node.shutdown().await;
    Ok(())
}
