//! TPC-B with `get_for_update` on ram tables, by three nodes in one process, from no contention to one hot record.
//!
//! Prints `tpcb_<drivers>_drivers_<branches>_branches`, in transactions a second. Each transaction changes one branch.

use std::time::{Duration, Instant};

use crate::{Failure, report};
use tabularaft::CopyMode;
use tabularaft_tests::classics::tpcb::{self, Driver, Form, Scale};
use tabularaft_tests::{Callers, TestCluster};

const NODES: usize = 3;
const WARM_UP_TRANSACTIONS: u64 = 200;
const RUN: Duration = Duration::from_secs(2);

pub(super) async fn take() -> Result<(), Failure> {
    for (drivers, branches) in [(3, 100), (12, 100), (12, 1)] {
        let per_second = run(drivers, Scale { branches, accounts_per_branch: 100 }).await?;
        report::figure(format!("tpcb_{drivers}_drivers_{branches}_branches"), per_second, "tx/s");
    }
    Ok(())
}

async fn run(drivers: usize, scale: Scale) -> Result<f64, Failure> {
    let cluster = TestCluster::start(NODES).await;
    tpcb::create(cluster[0].node(), CopyMode::Ram).await?;
    tpcb::load(cluster[0].node(), scale).await?;
    cluster.wait_ready().await;
    let mut callers = Callers::new();
    for number in 0..drivers {
        callers.start(&cluster, number % NODES, Driver::new(number as u64, scale, Form::ForUpdate));
    }
    callers.wait_for_more(WARM_UP_TRANSACTIONS).await;
    let (began, before) = (Instant::now(), callers.committed());
    tokio::time::sleep(RUN).await;
    let per_second = (callers.committed() - before) as f64 / began.elapsed().as_secs_f64();
    callers.stop().await;
    Ok(per_second)
}
