//! Locks, their leases and their tokens.

use std::time::Duration;

use futures::FutureExt;
use tabularaft::internal::system_tables::SessionRecord;
use tabularaft::locks::LockGuard;
use tabularaft::{LockError, Node, NodeConfig, Rejection, WriteError};
use tabularaft_testing::Cluster;
use tabularaft_tests::tables::DiscWord;
use tokio::task::JoinHandle;

use crate::harness::{LEASE, MINUTE, cluster, config, ms, timed};

fn hold(cluster: &mut Cluster, at: usize) -> LockGuard {
    cluster.run(at, async |node| node.lock("l").acquire(MINUTE).await).unwrap()
}

fn queue(cluster: &mut Cluster, at: usize) -> JoinHandle<LockGuard> {
    let waiter = cluster.with_node(at, |node| {
        let lock = node.lock("l");
        tokio::spawn(async move { lock.acquire(MINUTE).await.unwrap() })
    });
    cluster.advance(ms(200));
    waiter
}

/// EK-60, LK-7
#[test]
fn waiters_are_served_in_order_and_those_that_give_up_leave_nothing() {
    let mut cluster = cluster(3);
    let mut guard = hold(&mut cluster, 1);
    let [first, gone, second, third] = [2, 2, 0, 1].map(|at| queue(&mut cluster, at));
    gone.abort();
    let info = cluster.run(0, async |node| {
let lock = node.lock("l");
for refused in [lock.acquire(ms(100)).await, lock.try_acquire().await] { assert!(matches!(&refused, Err(LockError::Held { holder, since_unix_ms: 1.., .. }) if holder.name() == "n2"), "{refused:?}"); }
lock.info().unwrap().unwrap()
});
    assert_eq!(info.waiters.iter().map(|node| node.name()).collect::<Vec<_>>(), ["n3", "n1", "n2"]);
    for next in [first, second, third] {
        let before = guard.token().number();
        assert!(!next.is_finished());
        drop(guard);
        guard = cluster.run(0, |_| next).unwrap();
        assert!(guard.token().number() > before);
    }
    assert_eq!(
        cluster.run(1, async |node| {
            guard.release().await;
            node.locks()
        }),
        Ok(Vec::new())
    );
}

#[test]
fn a_request_that_is_dropped_at_any_time_leaves_the_lock_and_the_name_free() {
    cluster(3).run(1, async |node| {
        for after_ms in 0..40 {
            let lock = node.lock("l");
            drop(
                tokio::time::timeout(ms(after_ms), async {
                    tokio::join!(lock.acquire(MINUTE), node.offer("n".into()))
                })
                .await,
            );
            lock.acquire(ms(500)).await.unwrap().release().await;
        }
        assert_eq!(
            node.table::<tabularaft::internal::system_tables::ServiceRecord>().unwrap().count(),
            Ok(0)
        );
    });
}

#[test]
fn a_new_token_of_a_lock_replaces_its_former_token() {
    cluster(1).run(0, async |node| {
        node.create_table::<DiscWord>().await.unwrap();
        let mut words = node.table::<DiscWord>().unwrap();
        for _ in 0..2 {
            let guard = node.lock("l").acquire(MINUTE).await.unwrap();
            words = words.with_token(guard.token());
            words.insert(&DiscWord::new("k", "v")).await.unwrap();
            guard.release().await;
        }
    });
}

/// LK-1
#[test]
fn each_kind_of_write_is_rejected_once_its_lock_is_revoked() {
    let mut cluster = cluster(2);
    let (guard, next) = (hold(&mut cluster, 1), queue(&mut cluster, 0));
    cluster.run(1, async move |node| {
        node.create_table::<DiscWord>().await.unwrap();
        let (token, word) = (guard.token(), DiscWord::new("k", "v"));
        let (words, stale) = (
            node.table::<DiscWord>().unwrap().with_token(token),
            WriteError::from(Rejection::StaleToken { lock: "l".into(), token: token.number() }),
        );
        for is_held in [true, false] {
            let no_wait = words.no_wait();
            no_wait.insert(&word).unwrap();
            let errors = [
                words.insert(&word).await.err().map(|error| error.to_string()),
                no_wait.flush().await.err().map(|error| error.first[0].error.to_string()),
                node.transaction(|tx| tx.open(&words)?.insert(&word))
                    .await
                    .err()
                    .map(|error| error.to_string()),
                node.transaction(|tx| {
                    tx.require(token);
                    Ok(())
                })
                .await
                .err()
                .map(|error| error.to_string()),
                words.clear().await.err().map(|error| error.to_string()),
            ];
            assert_eq!(errors, [(); 5].map(|()| (!is_held).then(|| stale.to_string())));
            assert_eq!(
                (guard.is_held(), node.lock("l").revoke(token.number()).await),
                (is_held, Ok(is_held))
            );
        }
        assert_eq!((guard.while_held(async {}).await, words.count()), (None, Ok(0)));
        guard.release().await;
    });
    assert!(
        cluster.run(0, async |_| next.await.unwrap().is_held()),
        "the former holder has released nothing"
    );
}

/// EK-61, EK-62, LK-2, LK-6
#[test]
fn a_holder_that_is_cut_off_gives_up_before_the_next_one_begins_and_gets_no_other_lock() {
    for (holder, limit) in [(2, LEASE), (0, LEASE + ms(2_000))] {
        let mut cluster = cluster(3);
        let (guard, next) = (hold(&mut cluster, holder), queue(&mut cluster, 1));
        cluster.partition(&[holder]);
        let took = timed(&mut cluster, "it is passed on", |cluster| {
            next.is_finished() || cluster.with_node(holder, |_| !guard.is_held())
        });
        assert!(!next.is_finished());
        assert!(took + timed(&mut cluster, "it is passed on", |_| next.is_finished()) < limit);
        assert_eq!(
            cluster.run(holder, async |node| node.lock("other").acquire(ms(500)).await).unwrap_err(),
            LockError::NoQuorum
        );
        cluster.heal();
        drop(next);
        let _again = hold(&mut cluster, holder);
        assert!(cluster.with_node(holder, |_| guard.lost().now_or_never().is_some()));
        assert_eq!(cluster.with_node(holder, |node| node.table::<SessionRecord>()?.count()), Ok(2));
    }
}

/// LK-5, LK-8
#[test]
fn a_held_lock_costs_no_log_entry_and_survives_the_loss_of_the_leader() {
    let mut cluster = cluster(3);
    let (guard, next) = (hold(&mut cluster, 2), queue(&mut cluster, 1));
    let before = cluster.with_node(0, Node::applied);
    cluster.advance(2 * LEASE);
    assert_eq!(cluster.with_node(0, Node::applied), before);
    cluster.lose_power(0);
    cluster.advance(2 * LEASE);
    assert!(cluster.with_node(2, |_| guard.is_held()) && !next.is_finished());
}

/// LK-3
#[test]
fn the_delay_applies_after_a_crash_and_not_after_a_release() {
    for crashes in [true, false] {
        let mut cluster = cluster(3);
        let guard = cluster.run(2, async |node| node.lock("l").delay(ms(3_000)).try_acquire().await).unwrap();
        let next = queue(&mut cluster, 1);
        if crashes {
            cluster.restart(2)
        }
        drop(guard);
        let took = timed(&mut cluster, "it is passed on", |_| next.is_finished());
        assert!(if crashes { (ms(6_500)..ms(8_000)).contains(&took) } else { took < ms(50) }, "{took:?}");
    }
}

#[test]
fn a_shutdown_frees_the_locks_at_once_and_tokens_rise_over_a_power_loss_of_all() {
    let mut cluster = cluster(3);
    let (guard, next) = (hold(&mut cluster, 2), queue(&mut cluster, 1));
    cluster.run(2, async move |node| {
        let lock = node.lock("l");
        assert_eq!(
            tokio::join!(lock.acquire(MINUTE), node.shutdown(), guard.lost()).0.unwrap_err(),
            LockError::Stopped
        );
    });
    assert!(timed(&mut cluster, "it is passed on", |_| next.is_finished()) < ms(200));
    let guard = next.now_or_never().unwrap().unwrap();
    (0..3).for_each(|at| cluster.lose_power(at));
    (0..3).for_each(|at| cluster.restart(at));
    assert!(hold(&mut cluster, 0).token().number() > guard.token().number());
}

#[test]
fn names_delays_queues_and_leases_are_taken_up_to_their_limits() {
    let leases = [4_799, 4_800, 86_400_000, 86_400_001]
        .map(|ms| NodeConfig { lock_lease_ms: Some(ms), ..config() }.validate().is_ok());
    assert_eq!(leases, [false, true, true, false]);
    cluster(1).run(0, async |node| {
        let lock = node.lock(&"l".repeat(255)).delay(60 * MINUTE);
        for bad in [node.lock(""), node.lock(&"l".repeat(256)), lock.clone().delay(60 * MINUTE + ms(1))] {
            assert!(matches!(bad.try_acquire().await, Err(LockError::Invalid(_))));
        }
        let _held = lock.acquire(Duration::MAX).await.unwrap();
        let mut waiters: futures::stream::FuturesUnordered<_> =
            (0..1_025).map(|_| lock.acquire(MINUTE)).collect();
        let refused = futures::StreamExt::next(&mut waiters).await.unwrap();
        assert!(matches!(refused, Err(LockError::Rejected(Rejection::LockQueueFull { .. }))));
        assert_eq!(lock.info().unwrap().unwrap().waiters.len(), 1_024);
        node.shutdown().await;
    });
}

#[test]
fn a_node_without_a_history_learns_of_its_grant() {
    let mut cluster = Cluster::with_config(2, 1, NodeConfig { history_bytes: 0, ..config() });
    let (guard, next) = (hold(&mut cluster, 0), queue(&mut cluster, 1));
    drop(guard);
    assert!(timed(&mut cluster, "it is passed on", |_| next.is_finished()) < ms(50));
}

#[tokio::test]
async fn a_holder_that_answers_the_leader_but_cannot_call_it_loses_its_lock() {
    let (links, mut nodes) = (tabularaft::internal::Links::new(), Vec::<Node>::new());
    for name in ["leader@localhost", "learner@localhost"] {
        let config = NodeConfig { voter: nodes.is_empty(), ..config() };
        let node = Node::builder(name).diskless().listen("127.0.0.1:0").links(links.clone()).config(config);
        let node = nodes
            .iter()
            .fold(node, |node, peer| node.join(peer.listen_address().to_string()))
            .start()
            .await
            .unwrap();
        links.register(node.listen_address().to_string(), node.name().clone());
        nodes.push(node);
    }
    let guard = nodes[1].lock("l").acquire(MINUTE).await.unwrap();
    links.refuse(nodes[1].name(), nodes[0].name());
    let _next = nodes[0].lock("l").acquire(MINUTE).await.unwrap();
    assert!(!guard.is_held());
}

#[test]
fn a_node_that_leaves_frees_its_locks_and_has_no_lock_and_no_singleton_until_it_joins() {
    let mut cluster = cluster(3);
    let (_guard, next) = (hold(&mut cluster, 2), queue(&mut cluster, 1));
    cluster.run(2, async move |node| {
        let _singleton = node.singleton("s", async |_| Ok(())).unwrap();
        let lock = node.lock("l");
        assert_eq!(tokio::join!(lock.acquire(MINUTE), node.leave()).0.unwrap_err(), LockError::NotMember);
        tokio::time::sleep(ms(1_000)).await;
        assert!(next.is_finished() && node.singletons().unwrap()[0].running.is_none());
        node.join("127.0.0.1:7100").await.unwrap();
        tokio::time::sleep(ms(1_000)).await;
        assert!(
            node.lock("other").try_acquire().await.is_ok() && node.singletons().unwrap()[0].running.is_some()
        );
    });
}

#[test]
fn a_timeout_on_a_free_lock_does_not_blame_the_quorum() {
    let refused = cluster(2).run(1, async |node| node.lock("l").acquire(Duration::ZERO).await.unwrap_err());
    assert_eq!(refused, LockError::TimedOut { name: "l".to_owned() });
}
