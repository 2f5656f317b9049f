//! A gateway needs a manager, which needs two data nodes. They find each other in any start order, as with a beacon
//! server, but without one.
//!
//! `cargo run -p tabularaft --example offers_and_needs -- gateway data manager data`
#![allow(clippy::disallowed_methods, reason = "an application spawns its tasks as it likes")]

use std::time::Duration;

use tabularaft::calls::Pick;
use tabularaft::needs::{Component, Need};
use tabularaft::services::{Method, Offer, Service};
use tabularaft::{Error, Node};

/// Loads the player with this name.
const LOAD: Method<String, String> = Method::new("load").idempotent();
const START_TIMEOUT: Duration = Duration::from_secs(30);

async fn data(node: Node) -> Result<(), Error> {
    node.declare(Component::new("data").offers("storage"))?.keep();
    let name = node.name().clone();
    let load = move |player, _| std::future::ready(Ok(format!("{player} from {name}")));
    node.serve(Offer::group("storage"), Service::builder().on(LOAD, load).build()).await?.keep();
    Ok(())
}

async fn manager(node: Node) -> Result<(), Error> {
    let declaration =
        node.declare(Component::new("manager").offers("players").needs(Need::new("storage", 2)))?;
    declaration.await_needs(START_TIMEOUT).await?;
    declaration.keep();
    let storage = node.proxy("storage");
    let load = move |player: String, _| {
        let shard = storage.clone().pick(Pick::ByKey(player.clone().into()));
        async move { shard.call(LOAD, &player).await.map_err(|error| error.to_string()) }
    };
    node.serve("players", Service::builder().on(LOAD, load).build()).await?.keep();
    Ok(())
}

async fn gateway(node: Node) -> Result<(), Error> {
    let declaration = node.declare(Component::new("gateway").needs("players"))?;
    declaration.await_needs(START_TIMEOUT).await?;
    for player in ["ann", "bob", "cy"] {
        let loaded = node.proxy("players").call(LOAD, &player.into()).await?;
        assert!(loaded.starts_with(&format!("{player} from data")));
        println!("the gateway has loaded {loaded}");
    }
    Ok(())
}

/// Starts one node for each word. In use, each is a process of its own.
async fn run(order: &str) -> Result<(), Box<dyn std::error::Error>> {
    let (mut nodes, mut components) = (Vec::<Node>::new(), tokio::task::JoinSet::new());
    for (number, kind) in (1..).zip(order.split_whitespace()) {
        let mut builder = Node::builder(format!("{kind}{number}@localhost")).diskless().listen("127.0.0.1:0");
        if let Some(first) = nodes.first() {
            builder = builder.join(first.listen_address().to_string());
        }
        let node = builder.start().await?;
        match kind {
            "gateway" => components.spawn(gateway(node.clone())),
            "manager" => components.spawn(manager(node.clone())),
            "data" => components.spawn(data(node.clone())),
            _ => return Err(format!("{kind} is none of gateway, manager and data").into()),
        };
        nodes.push(node);
    }
    while let Some(started) = components.join_next().await {
        // If a node is left out, the message says who waits for what.
        started?.map_err(|error| error.to_string())?;
    }
    futures::future::join_all(nodes.iter().map(Node::shutdown)).await;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let order = std::env::args().skip(1).collect::<Vec<_>>().join(" ");
    run(if order.is_empty() { "gateway manager data data" } else { &order }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_runs_with_each_kind_of_node_first_and_last() -> Result<(), Box<dyn std::error::Error>> {
    let orders = ["gateway manager data data", "data data gateway manager", "manager data data gateway"];
    futures::future::try_join_all(orders.map(run)).await.map(drop)
}
