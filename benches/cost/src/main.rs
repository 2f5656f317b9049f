//! A node that takes commands from standard input, for `cargo xtask cost` to count its work.
//!
//! The node is diskless, unless an address and a data directory follow its name. Then the node joins that address as a learner
//! without tables. The program is also built against releases, so it uses only what release 0.1.2 offers.

mod callers;
mod counting;
mod readers;

use std::time::{Duration, Instant};

use compare_lines::served::{self, Served, done, unknown};
use compare_lines::{Failure, Line};
use tabularaft::Node;

use self::callers::Item;
use self::counting::Counting;

/// A node under valgrind is about fifty times slower.
const PATIENCE: Duration = Duration::from_secs(120);

struct CountedNode {
    node: Node,
    counting: Option<Counting>,
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<(), Failure> {
    let name = std::env::args().nth(1).ok_or("give the node's name, such as n1@localhost")?;
    let builder = Node::builder(name).listen("127.0.0.1:0");
    let builder = match std::env::args().nth(2).zip(std::env::args().nth(3)) {
        Some((peer, data_dir)) => builder.data_dir(data_dir).hold_only([]).join(peer),
        // Under valgrind a write to a file takes so long that the log would leave all writes to its thread.
        None => builder.diskless(),
    };
    let node = builder.start().await?;

    let address = node.listen_address().to_string();
    served::serve(CountedNode { node, counting: None }, &address).await
}

impl Served for CountedNode {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let began = Instant::now();
        match command.verb.as_str() {
            "join" => drop(self.node.join(command.text("peer")?).await?),
            "leave" => self.node.leave().await?,
            "create" => drop(self.node.create_table::<Item>().await?),
            "wait" => self.node.wait_for_tables(&["item"], PATIENCE).await?,
            "write" | "transact" if !self.node.is_leader() => {
                return Err("this node has lost its leadership; count again on a quiet machine".into());
            }
            "forward" if self.node.is_leader() => {
                return Err("this node has become the leader; count again on a quiet machine".into());
            }
            "fill-groups" => readers::fill(&self.node).await?,
            "fill-tokens" => readers::fill_tokens(&self.node).await?,
            "read" => readers::run(&self.node, command)?,
            "grow" => callers::grow(&self.node, command.number("records")?).await?,
            "copy" => {
                self.node
                    .copy_table(&"item".parse()?, self.node.name(), command.text("mode")?.parse()?)
                    .await?
            }
            "write" | "forward" | "transact" | "put" => callers::run(&self.node, command).await?,
            "begin" => self.counting = Some(Counting::begin()),
            "end" => return Ok(self.counting.take().ok_or("`begin` must come first")?.end()),
            "stop" => self.node.shutdown().await,
            _ => return Err(unknown(command)),
        }
        Ok(done(began))
    }
}
