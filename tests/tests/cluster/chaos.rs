//! Node processes that are killed, paused, cut off, restarted, joined and removed while clients use them: the
//! outcomes that clients received are true. A longer run is `cargo xtask chaos --minutes 30`.

use std::time::Duration;

use tabularaft_tests::chaos::{Plan, UNTRUE, Weakness};

fn plan(seed: u64, seconds: u64) -> Plan {
    Plan {
        seed,
        length: Duration::from_secs(seconds),
        history: None,
        weakness: Weakness::None,
        faults: true,
        only: Vec::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn the_replies_to_clients_of_real_processes_are_true_whatever_goes_wrong() {
    let report = plan(2, 30).run().await.unwrap_or_else(|failure| {
        panic!("{}\n{failure}; data and logs in {}", failure.trace.join("\n"), failure.dir.display())
    });
    println!("{}\n{report:?}", report.trace.join("\n"));
    assert!(report.transactions > 100 && report.adds > 20, "{report:?}");
}

/// Several attempts, because the bug of the nodes has an effect only sometimes.
async fn is_found(weakness: Weakness, why: &str) {
    for attempt in 0..5 {
        let plan = Plan { weakness, faults: weakness == Weakness::StaleReads, ..plan(2 * attempt, 10) };
        match plan.run().await {
            Ok(_) => {}
            Err(failure) => {
                println!("attempt {attempt}: {failure}");
                assert!(failure.why.starts_with(UNTRUE) && failure.why.contains(why), "{failure}");
                // After the check, so that another kind of failure keeps its logs.
                std::fs::remove_dir_all(&failure.dir).unwrap();
                return;
            }
        }
    }
    panic!("{weakness:?} was not found");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_leader_that_does_not_check_reads_is_found() {
    is_found(Weakness::UncheckedReads, "").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn reads_that_are_not_linearizable_are_found() {
    is_found(Weakness::StaleReads, "before this began").await;
}
