//! `demo --shards`

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::remote::Client;
use tabularaft_shards::Shards;

use super::Steps;
use super::nodes::Nodes;
use crate::failure::{Failure, Outcome};
use crate::output::shards as text;

const PLAYERS: u64 = 10_000;
const WRITERS: u64 = 8;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "player", copy = "disc")]
struct Player {
    #[key]
    id: u64,
    score: u64,
}

pub(super) async fn run(nodes: &mut Nodes, steps: &mut Steps) -> Outcome {
    steps.begin("Three clusters start, each of one node")?;
    for place in nodes.places() {
        steps.saw(&nodes.start(place, None).await?)?;
    }

    steps.begin("Two become the shards of a table; the first is also their home")?;
    let home = Client::connect([nodes.address(0)?], None).await.map_err(Failure::new)?;
    let shards =
        Shards::create(&home, [("a", vec![nodes.address(0)?]), ("b", vec![nodes.address(1)?])]).await?;
    shards.create_table::<Player>(&["id"]).await?;
    let players = shards.table::<Player>().await?;
    players.insert_many((0..PLAYERS).map(|id| Player { id, score: 0 })).await.map_err(Failure::new)?;
    steps.saw(&text::status(&shards.status().await?))?;

    steps.begin(&format!("The third takes its share, while {WRITERS} writers add points"))?;
    let has_grown = Cell::new(false);
    let points = Cell::new(0);
    let longest = Cell::new(Duration::ZERO);
    let write = async |_| {
        while !has_grown.get() {
            let id = points.replace(points.get() + 1) % PLAYERS;
            let began = Instant::now();
            players.update(id, Player::fields().score.plus(1), None).await.map_err(Failure::new)?;
            longest.set(longest.get().max(began.elapsed()));
        }
        Ok::<(), Failure>(())
    };
    let grow = async {
        shards.add("c", vec![nodes.address(2)?]).await?;
        steps.saw(&text::plan(&shards.rebalance().await?))?;
        shards.moved().await?;
        has_grown.set(true);
        Ok(())
    };
    tokio::try_join!(grow, try_join_all((0..WRITERS).map(write)))?;
    steps.saw(&format!(
        "{} writes, the longest in {:.0?}\n\n{}",
        points.get(),
        longest.get(),
        text::status(&shards.status().await?)
    ))?;

    steps.begin("A scan of all shards adds the points up")?;
    let all = players.query().records().await.map_err(Failure::new)?;
    let found: u64 = all.iter().map(|player| player.score).sum();
    if found != points.get() || all.len() as u64 != PLAYERS || !shards.verify().await?.is_empty() {
        return Err(Failure::new(format_args!(
            "{} players have {found} of {} points",
            all.len(),
            points.get()
        )));
    }
    steps.saw(&format!("{PLAYERS} players have all {found} points"))
}
