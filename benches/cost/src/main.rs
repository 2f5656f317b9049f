//! A diskless node that takes commands from standard input, for `cargo xtask cost` to count its work.
//!
//! The program is also built against releases, so it uses only what release 0.1.2 offers.

mod callers;
mod counting;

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
    // Under valgrind a write to a file takes so long that the log would leave all writes to its thread.
    let node = Node::builder(name).diskless().listen("127.0.0.1:0").start().await?;

    let address = node.listen_address().to_string();
    served::serve(CountedNode { node, counting: None }, &address).await
}

impl Served for CountedNode {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let began = Instant::now();
        match command.verb.as_str() {
            "join" => drop(self.node.join(command.text("peer")?).await?),
            "create" => drop(self.node.create_table::<Item>().await?),
            "wait" => self.node.wait_for_tables(&["item"], PATIENCE).await?,
            "write" | "transact" if !self.node.is_leader() => {
                return Err("this node has lost its leadership; count again on a quiet machine".into());
            }
            "write" | "transact" | "put" => callers::run(&self.node, command).await?,
            "begin" => self.counting = Some(Counting::begin()),
            "end" => return Ok(self.counting.take().ok_or("`begin` must come first")?.end()),
            "stop" => self.node.shutdown().await,
            _ => return Err(unknown(command)),
        }
        Ok(done(began))
    }
}
