//! Two nodes have the same periodic job, and each run happens on only one of them. When that node drains, the other
//! one continues.
//!
//! `cargo run -p tabularaft --example scheduler`

use std::time::Duration;

use tabularaft::singletons::{MissedRuns, Schedule};
use tabularaft::{Error, Node};

#[tokio::main]
async fn main() -> Result<(), Error> {
    let builder = |name| Node::builder(name).diskless().listen("127.0.0.1:0");
    let first = builder("n1@localhost").start().await?;
    let second = builder("n2@localhost").join(first.listen_address().to_string()).start().await?;

    // Each node has the job. Here a run only reports itself.
    let (report, mut runs) = tokio::sync::mpsc::channel(1_000);
    let schedule = Schedule::every(Duration::from_millis(100)).missed(MissedRuns::RunAll);
    for node in [&first, &second] {
        let report = report.clone();
        let job = node.job("invoices", schedule, move |run| {
            let report = report.clone();
            async move { Ok(report.send(run).await?) }
        })?;
        job.keep();
    }

    // The node of the first run drains, and the other one takes over.
    let mut last = runs.recv().await.expect("the nodes run");
    let drained = last.context.node().clone();
    drained.drain().await?;
    while last.context.node().name() == drained.name() {
        let run = runs.recv().await.expect("the nodes run");
        println!("the run of {} was on {}", run.due_unix_ms, run.context.node().name());
        assert_eq!(run.due_unix_ms, last.due_unix_ms + 100, "no run is repeated or left out");
        last = run;
    }

    drained.shutdown().await;
    last.context.node().shutdown().await;
    Ok(())
}

#[test]
fn the_example_runs() -> Result<(), Error> {
    main()
}
