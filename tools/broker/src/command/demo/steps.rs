//! The steps of the demo.

use store_admin::toolkit::{Context, Failure, Outcome, Steps, duration, interrupted, log_tail, print, until};
use tokio::time::Instant;

use super::client::{DemoClient, Session};
use super::node::DemoNode;

const ORDERS: [&str; 3] = ["tea", "milk", "bread"];

pub(crate) async fn run() -> Outcome {
    let interrupted = interrupted()?;
    let dir = tempfile::Builder::new()
        .prefix("broker-demo-")
        .tempdir()
        .context("cannot make a temporary directory")?;
    let first = DemoNode::new("n1", dir.path(), None)?;
    let [second, third] = ["n2", "n3"].map(|name| DemoNode::new(name, dir.path(), Some(first.listen)));
    let (mut nodes, mut steps) = ([first, second?, third?], Steps::default());
    // The steps may be dropped at any point: all processes are in `nodes`.
    let outcome = tokio::select! {
        outcome = Box::pin(show(&mut nodes, &mut steps)) => outcome.map_err(|failure| {
            steps.failed(failure, &nodes.iter().map(|node| log_tail(node.name, &node.log)).collect::<String>())
        }),
        failure = interrupted => Err(failure),
    };
    // The directory must not vanish under a process that still writes.
    futures::future::join_all(nodes.iter_mut().map(DemoNode::kill)).await;
    outcome?;
    dir.close().context("cannot delete the temporary directory")?;
    print("\nno message was lost; the brokers are stopped, and their files are deleted\n")
}

async fn show([n1, n2, n3]: &mut [DemoNode; 3], steps: &mut Steps) -> Outcome {
    steps.begin("Three brokers form a cluster")?;
    for node in [&mut *n1, n2, n3] {
        steps.saw(&node.start().await?)?;
    }
    steps.saw(&one_may_fail(n2).await?)?;

    steps.begin("A message crosses from one broker to another")?;
    let mut display = DemoClient::connect("display", n2, Session::Transient).await?;
    let mut sensor = DemoClient::connect("sensor", n1, Session::WithWill("home/sensor", "offline")).await?;
    steps.saw(&display.subscribe("home/#").await?)?;
    steps.saw(&sensor.publish("home/kitchen", "21 C", false).await?)?;
    steps.saw(&display.receive("home/kitchen", "21 C", false).await?)?;

    steps.begin("n1 acknowledges messages for a durable session that is away, and a retained one")?;
    let mut shop = DemoClient::connect("shop", n1, Session::Durable).await?;
    steps.saw(&(shop.subscribe("orders").await? + ", and goes away"))?;
    drop(shop);
    for order in ORDERS {
        steps.saw(&sensor.publish("orders", order, false).await?)?;
    }
    steps.saw(&sensor.publish("heating", "on", true).await?)?;

    steps.begin("n1 is killed with SIGKILL, and another broker publishes the will of its client")?;
    n1.kill().await;
    let killed_at = Instant::now();
    steps.saw(&sensor.lose_connection().await?)?;
    let will = display.receive("home/sensor", "offline", false).await?;
    steps.saw(&format!("{will}, {} after the kill", duration(killed_at.elapsed())))?;

    steps.begin("The session, its queue and the retained message have survived")?;
    let mut shop = DemoClient::connect("shop", n3, Session::Resumed).await?;
    steps.saw("shop on n3 resumes its session")?;
    for order in ORDERS {
        steps.saw(&shop.receive("orders", order, false).await?)?;
    }
    steps.saw(&display.subscribe("heating").await?)?;
    steps.saw(&display.receive("heating", "on", true).await?)?;

    steps.begin("n1 starts again")?;
    steps.saw(&n1.start().await?)?;
    steps.saw(&one_may_fail(n1).await?)?;

    steps.begin("A second connection takes the session over, with its subscription")?;
    let mut successor = DemoClient::connect("shop", n1, Session::Resumed).await?;
    steps.saw("shop on n1 resumes its session")?;
    steps.saw(&shop.lose_session().await?)?;
    steps.saw(&display.publish("orders", "honey", false).await?)?;
    steps.saw(&successor.receive("orders", "honey", false).await?)?;

    steps.begin("The tables are compared")?;
    let report = n1.admin().await?.verify(|_| {}).await?;
    if !report.unreachable.is_empty() || report.tables.iter().any(|table| !table.equal) {
        return Err(Failure::new(format!("the copies are not all equal: {report:?}")));
    }
    steps.saw(&format!("all copies are equal at log index {}", report.log_index))
}

async fn one_may_fail(node: &DemoNode) -> Outcome<String> {
    let admin = node.admin().await?;
    let voting = until("all three brokers vote", async || {
        let status = admin.status().await.map_err(|error| error.to_string())?;
        status.leader.filter(|_| status.may_fail == Some(1)).ok_or_else(|| "one of them does not".to_owned())
    });
    Ok(format!("{} leads, and any one broker may fail", voting.await?.0))
}
