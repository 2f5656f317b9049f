//! Singletons and periodic jobs.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use futures::future::join_all;
use tabularaft::error::RegisterError;
use tabularaft::singletons::{MissedRuns, Schedule, Singleton, SingletonHandle};
use tabularaft::{Node, Ring};
use tabularaft_testing::Cluster;

use crate::harness::{ECHO, LEASE, Ledger, MINUTE, SLEEP, cluster, ms, set_role, timed};

/// A singleton on each node that answers with the number of its node.
fn everywhere(cluster: &mut Cluster, singleton: &Singleton) -> [SingletonHandle; 3] {
    [0, 1, 2].map(|at| {
        cluster
            .with_node(at, |node| {
                node.singleton(singleton.clone(), move |context| async move {
                    context.serve(Ledger::default().service(at).build()).await?;
                    context.stopping().await;
                    Ok(())
                })
            })
            .unwrap()
    })
}

/// Where it answers half a second from now.
fn host(cluster: &mut Cluster, from: usize) -> usize {
    cluster.advance(ms(500));
    cluster.run(from, async |node| node.proxy("s").call(SLEEP, &0).await).unwrap()
}

/// AT-3, SG-1, SG-2, SG-6
#[test]
fn a_singleton_moves_at_a_drain_and_after_a_crash_and_its_proxy_follows() {
    let mut cluster = Cluster::new(3, 1);
    let _handles = everywhere(&mut cluster, &"s".into());
    let first = host(&mut cluster, 0);
    let (caller, answers) = ((first + 1) % 3, Ledger::default());
    let (proxy, noted) =
        (cluster.with_node(caller, |node| node.proxy("s").timeout(ms(300))), answers.clone());
    let calls = cluster.with_node(caller, |_| {
        tokio::spawn(async move {
            while let Ok(at) = proxy.call(SLEEP, &1).await {
                noted.push(at);
            }
        })
    });
    assert_eq!(cluster.run(first, async |node| node.drain().await).unwrap(), []);
    assert_ne!(host(&mut cluster, caller), first);
    cluster.run(first, async |node| node.undrain().await).unwrap();
    assert_eq!(host(&mut cluster, caller), first);
    assert!(!calls.is_finished() && answers.all().iter().any(|at| *at != first), "a call has failed");
    cluster.kill(first);
    assert_ne!(host(&mut cluster, caller), first, "its name does not wait for the grace period");
}

/// SG-4
#[test]
fn singletons_spread_over_the_nodes_with_their_role_and_can_be_pinned() {
    let mut cluster = cluster(3);
    [1, 2].into_iter().for_each(|at| set_role(&mut cluster, at, "worker"));
    let _others: Vec<_> =
        (0..8).map(|n| everywhere(&mut cluster, &Singleton::new(n.to_string()).role("worker"))).collect();
    let handles = everywhere(&mut cluster, &Singleton::new("s").role("worker"));
    let first = host(&mut cluster, 0);
    let holders: BTreeSet<_> = cluster
        .with_node(0, Node::singletons)
        .unwrap()
        .into_iter()
        .map(|info| info.running.unwrap().holder.name().to_owned())
        .collect();
    assert_eq!(Vec::from_iter(holders), ["n2", "n3"]);
    for (to, expected) in [(Some(3 - first), 3 - first), (Some(0), 3 - first), (None, first)] {
        let name = to.map(|at| cluster.with_node(at, |node| node.name().clone()));
        let moved = cluster.run(0, async move |node| node.move_singleton("s", name.as_ref()).await);
        assert_eq!((moved.is_err(), host(&mut cluster, 0)), (to == Some(0), expected));
    }
    let again = |node: &Node| node.singleton("s", async |_| Ok(()));
    assert!(matches!(cluster.with_node(first, again), Err(RegisterError::NameTaken { .. })));
    let mut handles = Vec::from(handles);
    cluster.run(first, |_| handles.remove(first).stop());
    assert_eq!(host(&mut cluster, 0), 3 - first);
    assert!(cluster.with_node(first, again).is_ok());
}

#[test]
fn a_leader_bound_task_follows_the_leader() {
    let mut cluster = cluster(3);
    everywhere(&mut cluster, &Singleton::new("s").on_leader()).into_iter().for_each(SingletonHandle::keep);
    for at in [0, 2, 1] {
        cluster.run(at, async |node| node.transfer_leader(Some(node.name())).await).unwrap();
        assert_eq!(host(&mut cluster, 0), at);
    }
}

/// SG-3
#[test]
fn a_task_that_fails_starts_again_with_back_off_and_one_that_does_not_stop_is_dropped_after_the_lease() {
    cluster(1).run(0, async |node| {
        let starts = Ledger::default();
        let (noted, began) = (starts.clone(), tokio::time::Instant::now());
        let _handle = node.singleton("s", move |_| {
            noted.push(began.elapsed());
            let start = noted.all().len();
            async move {
                match start {
                    1 => Err("no".into()),
                    2 => panic!("on purpose"),
                    3 => Ok(()),
                    _ => std::future::pending().await,
                }
            }
        });
        tokio::time::sleep(ms(2_000)).await;
        assert_eq!(
            starts.all().windows(2).map(|two| two[1] - two[0]).collect::<Vec<_>>(),
            [100, 200, 400].map(ms)
        );
        assert_eq!((node.drain().await.unwrap(), node.locks().unwrap()), (Vec::new(), Vec::new()));
        assert_eq!(began.elapsed().as_secs(), 2 + LEASE.as_secs());
    });
}

#[test]
fn a_job_runs_once_in_each_period_and_makes_up_for_a_crash_as_set() {
    let every = Schedule::every(ms(1_000));
    for (schedule, step) in [
        (every.missed(MissedRuns::Skip), 5..=6),
        (every.missed(MissedRuns::RunAll), 1..=1),
        (every.missed(MissedRuns::RunAll).repeat_interrupted(), 0..=0),
    ] {
        let (mut cluster, runs) = (cluster(3), Ledger::default());
        for at in 0..3 {
            let runs = runs.clone();
            let job = cluster.with_node(at, |node| {
                node.job("j", schedule, move |run| {
                    runs.push((at, run.due_unix_ms / 1_000));
                    async {
                        tokio::time::sleep(ms(100)).await;
                        Err("a run that fails is not repeated".into())
                    }
                })
            });
            job.unwrap().keep();
        }
        cluster.wait_until("the second run is under way", |_| runs.all().len() == 2);
        cluster.kill(runs.all()[1].0);
        assert!(timed(&mut cluster, "it continues", |_| runs.all().len() == 4) < 2 * LEASE);
        let steps: Vec<_> = runs.all().windows(2).map(|two| two[1].1 - two[0].1).collect();
        assert!(steps[0] == 1 && step.contains(&steps[1]) && steps[2] == 1, "{schedule:?}: {steps:?}");
    }
    let (cluster, year) = (cluster(1), 366 * 1_440 * MINUTE);
    let taken = [ms(0), ms(1), year, year + ms(1)].map(|period| {
        cluster.with_node(0, |node| {
            node.job(&*format!("{period:?}"), Schedule::every(period), async |_| Ok(())).is_ok()
        })
    });
    assert_eq!(taken, [false, true, true, false]);
}

#[test]
fn a_run_that_gives_up_for_a_drain_is_repeated_by_the_successor() {
    let schedule = Schedule::every(ms(1_000)).missed(MissedRuns::RunAll).repeat_interrupted();
    let mut cluster = cluster(3);
    let runs = Ledger::default();
    for at in 0..3 {
        let runs = runs.clone();
        let job = cluster.with_node(at, |node| {
            node.job("j", schedule, move |run| {
                runs.push((at, run.due_unix_ms));
                async move {
                    run.context.stopping().await;
                    Err("interrupted".into())
                }
            })
        });
        job.unwrap().keep();
    }

    cluster.wait_until("the first run is under way", |_| runs.all().len() == 1);
    cluster.run(runs.all()[0].0, async |node| node.drain().await).unwrap();
    cluster.wait_until("the successor runs", |_| runs.all().len() == 2);
    assert_eq!(runs.all()[1].1, runs.all()[0].1);
}

#[test]
fn the_calls_of_an_instance_finish_before_its_hand_over_and_end_with_its_lock() {
    let mut cluster = cluster(3);
    let _handles = everywhere(&mut cluster, &"s".into());
    let first = host(&mut cluster, 0);
    let next = cluster.with_node((first + 1) % 3, |node| node.name().clone());
    cluster.run(0, async move |node| {
        let (proxy, lock) = (node.proxy("s"), || node.locks().unwrap().remove(0));
        let moved = async {
            node.move_singleton("s", Some(&next)).await.unwrap();
            tokio::time::sleep(ms(500)).await;
            lock().holder == next
        };
        assert_eq!(tokio::join!(proxy.call(SLEEP, &1_000), moved), (Ok(first), false));
        let revoked = async {
            tokio::time::sleep(ms(500)).await;
            node.lock(&lock().name).revoke(lock().token).await
        };
        assert!(matches!(
            tokio::join!(proxy.call(SLEEP, &1_000), revoked),
            (Err(tabularaft::CallError::Unknown(_)), Ok(true))
        ));
    });
}

#[test]
fn a_job_moves_to_a_preferred_node_only_between_two_runs() {
    let (mut cluster, events) = (cluster(2), Ledger::default());
    let ring: Ring = cluster.with_node(0, Node::members).into_iter().collect();
    let name = (0..).map(|n| format!("j{n}")).find(|name| ring.node(name).unwrap().name() == "n2").unwrap();
    for at in 0..2 {
        let noted = events.clone();
        let job = cluster.with_node(at, |node| {
            node.job(&*name, Schedule::every(ms(1_000)), move |run| {
                let noted = noted.clone();
                async move {
                    noted.push((at, "begins"));
                    let is_cut = tokio::time::timeout(2 * LEASE, run.context.stopping()).await.is_ok();
                    noted.push((at, if is_cut { "is asked to stop" } else { "ends" }));
                    Ok(())
                }
            })
        });
        job.unwrap().keep();
        cluster.wait_until("a run begins there", |_| events.all().contains(&(at, "begins")));
    }
    assert_eq!(events.all(), [(0, "begins"), (0, "ends"), (1, "begins")]);
}

#[test]
fn the_calls_of_a_shared_proxy_keep_their_order_and_succeed_while_their_singleton_moves() {
    for method in [ECHO, ECHO.idempotent()] {
        let (mut cluster, ledger) = (cluster(3), Ledger::default());
        for at in [1, 2] {
            let ledger = ledger.clone();
            let singleton = cluster.with_node(at, |node| {
                node.singleton("s", move |context| {
                    let service = ledger.service(at).build();
                    async move {
                        context.serve(service).await?;
                        context.stopping().await;
                        Ok(())
                    }
                })
            });
            singleton.unwrap().keep();
        }
        cluster.advance(ms(500));
        let calls = cluster.run(0, async move |node| {
            let (proxy, numbers, is_over) = (node.proxy("s"), AtomicU64::new(0), AtomicBool::new(false));
            let caller = async |_| {
                while !is_over.load(Ordering::Relaxed) {
                    proxy
                        .call(method, &(numbers.fetch_add(1, Ordering::Relaxed), Bytes::new()))
                        .await
                        .unwrap();
                }
            };
            let mover = async {
                for to in node.members()[1..].iter().cycle().take(6) {
                    node.move_singleton("s", Some(to)).await.unwrap();
                    tokio::time::sleep(ms(150)).await;
                }
                is_over.store(true, Ordering::Relaxed);
            };
            tokio::join!(join_all((0..8).map(caller)), mover);
            numbers.into_inner()
        });
        assert!(calls > 100 && ledger.all().into_iter().eq(0..calls));
    }
}
