//! A process with a node of the store and the broker's routing.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use compare_lines::callers::{self, Caller};
use compare_lines::served::{self, Served, done, unknown};
use compare_lines::{Failure, Figures, Line};
use tabularaft::{Node, NodeConfig};
use tabularaft_broker::{HISTORY_BYTES, Router};

use super::topics;

const TABLES: [&str; 3] = ["route", "route_filter", "subscription"];
const TABLES_TIMEOUT: Duration = Duration::from_secs(120);
const LOAD_BATCH: usize = 1_000;

pub(crate) async fn serve(name: &str, dir: &Path) -> Result<(), Failure> {
    let config = NodeConfig { history_bytes: HISTORY_BYTES, ..NodeConfig::default() };
    let node = Node::builder(name).data_dir(dir).listen("127.0.0.1:0").config(config).start().await?;
    let address = node.listen_address().to_string();
    served::serve(RoutesNode(node), &address).await
}

struct RoutesNode(Node);

impl Served for RoutesNode {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let (Self(node), began) = (&*self, Instant::now());
        match command.verb.as_str() {
            "create" => node.wait_for_tables(&TABLES, TABLES_TIMEOUT).await?,
            "join" => {
                node.join(command.text("peer")?).await?;
                node.wait_for_tables(&TABLES, TABLES_TIMEOUT).await?;
            }
            "leave" => node.leave().await?,
            "load" => load(&Router::open(node)?, command).await?,
            "count" => return Ok(Line::new("counted").with("routes", Router::open(node)?.count().await?)),
            "lookup" => return Ok(lookup(node, command)?.to_line()),
            "subscribe" => return Ok(subscribe(node, command).await?.to_line()),
            _ => return Err(unknown(command)),
        }
        Ok(done(began))
    }
}

async fn load(router: &Router, command: &Line) -> Result<(), Failure> {
    let (routes, has_wildcard) = (command.number("routes")?, command.number("wildcard")?);
    let (first, count): (usize, usize) = (command.number("first")?, command.number("count")?);
    for start in (first..first + count).step_by(LOAD_BATCH) {
        let turns = (start..first + count).take(LOAD_BATCH);
        router.load(turns.map(|turn| topics::routed(turn, routes, has_wildcard)).collect()).await?;
    }
    Ok(())
}

fn lookup(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let routes = command.number("routes")?;
    callers::run_threads(command, |_| {
        let router = Router::open(node)?;
        let topics: Vec<_> = (0..routes).map(|turn| topics::published(turn, routes)).collect();
        Ok(move |turn: usize| match router.lookup(topics.get(turn % routes).ok_or("no topic")?)? {
            1 => Ok(()),
            found => Err(format!("a topic has {found} routes").into()),
        })
    })
}

async fn subscribe(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let (router, first) = (Arc::new(Router::open(node)?), command.number::<usize>("first")?);
    let running = Arc::clone(&router);
    let writer = tokio::spawn(async move { running.run().await });
    let caller = |number| Ok(Subscriber { router: Arc::clone(&router), number: first + number, turn: 0 });
    let figures = callers::run(command, caller).await;
    writer.abort();
    figures
}

struct Subscriber {
    router: Arc<Router>,
    number: usize,
    turn: usize,
}

impl Caller for Subscriber {
    async fn call(&mut self) -> Result<(), Failure> {
        self.turn += 1;
        let filter = topics::subscribed(self.number, self.turn);
        self.router.set_subscribed(&filter, true).await?;
        self.router.set_subscribed(&filter, false).await
    }
}
