//! Calls between members: order, errors, limits, and the choice of a provider.

use bytes::Bytes;
use futures::future::join_all;
use serde_json::json;
use tabularaft::CallError;
use tabularaft::calls::{PeerState, Pick, Proxy, Recipients, Target};
use tabularaft::membership::LabelOverride;
use tabularaft::services::{Method, Offer, Service, with_trace};
use tabularaft_testing::Cluster;

use crate::harness::{ECHO, Ledger, MINUTE, SLEEP, cluster, config, ms, serve, set_role};

/// SK-4, SK-10, SK-19, SV-9
#[test]
fn calls_and_messages_keep_their_order_from_before_the_service_exists() {
    for (target, count) in [(Target::from("log"), 10_000), (Target::at("n2@localhost", "log"), 100)] {
        let (mut cluster, ledger) = (cluster(2), Ledger::default());
        let proxy = cluster.with_node(0, |node| node.proxy(target));
        let sending = cluster.with_node(0, |_| {
            tokio::spawn(async move {
                for number in 0..count {
                    let request =
                        (number, Bytes::from(vec![0; if number % 1_000 == 3 { 200_000 } else { 0 }]));
                    if number % 2_000 == 1_999 {
                        drop(proxy.call(ECHO, &request).await.unwrap())
                    } else {
                        proxy.send(ECHO, &request).await.unwrap()
                    }
                }
                proxy.flush().await;
                proxy.dropped()
            })
        });
        cluster.advance(ms(300));
        let _log = ledger.serve(&mut cluster, 1, "log");
        assert_eq!(cluster.run(0, |_| sending).unwrap(), 0);
        assert!(ledger.all().into_iter().eq(0..count));
    }
}

/// SK-15, SK-17, SV-11
#[test]
fn a_call_of_another_caller_passes_between_the_parts_of_a_large_one() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    let _log = ledger.serve(&mut cluster, 1, "log");
    let peers = cluster.run(0, async |node| {
let (proxy, large) = (node.proxy("log"), (1, Bytes::from(vec![7; 2 << 20])));
let other = proxy.clone();
proxy.call(SLEEP, &0).await.unwrap();
let replies = tokio::try_join!(biased; proxy.call(ECHO, &large), proxy.call(SLEEP, &2), other.call(SLEEP, &3_000));
assert!(replies.unwrap().0 == large.1);
node.peers()
});
    assert_eq!(ledger.all(), [0, 3_000, 1, 2]);
    assert_eq!((peers[0].state, peers[0].requests, peers[0].in_flight), (PeerState::Connected, 4, 0));
    assert!(
        peers[0].sent_bytes.min(peers[0].received_bytes) > 2 << 20 && peers[0].round_trip.unwrap() < ms(100),
        "{peers:?}"
    );
}

#[test]
fn a_peer_is_not_shown_as_connecting_after_its_caller_has_given_up() {
    let mut cluster = cluster(2);
    cluster.partition(&[1]);
    let peers = cluster.run(0, |node| async move {
        let proxy = node.proxy(Target::at("n2@localhost", "log")).timeout(ms(10));
        proxy.call(SLEEP, &0).await.unwrap_err();
        tokio::time::sleep(MINUTE).await;
        node.peers()
    });
    assert_eq!(peers[0].state, PeerState::Disconnected);
}

tabularaft::interface! {
    struct Faulty, version 2 {
        FAIL: fn fail(u8) -> Result<(), (u8, String)>;
        PANIC: fn panic(()) -> Result<(), String>;
        FILL: fn fill(usize) -> Result<String, String>, idempotent;
    }
}

/// SK-3, SK-11, SV-7, SV-12
#[test]
fn each_failure_of_a_handler_or_a_request_has_its_own_error() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    let service = ledger
        .service(1)
        .message_bytes_max(100)
        .timeout_max(ms(300))
        .on(Faulty::FAIL, async |code, _| Err((code, "no".to_owned())))
        .on(Faulty::PANIC, async |(), _| panic!("on purpose"))
        .on(Faulty::FILL, async |bytes, _| Ok("x".repeat(bytes - 2)));
    let _faulty = serve(&mut cluster, 1, "faulty", service);
    for at in [0, 1] {
        cluster.run(at, async |node| {
let (client, proxy) = (Faulty(node.proxy("faulty")), node.proxy("faulty").timeout(ms(200)));
assert_eq!(client.fail(&4).await, Err(CallError::Remote((4, "no".into()))));
assert!(matches!(client.panic(&()).await, Err(CallError::Failed(why)) if why.contains("panicked")));
for (bytes, fits) in [(100, true), (101, false)] {
let error = |is_reply| (!fits).then_some(CallError::TooLarge { bytes, limit: 100, is_reply });
assert_eq!(client.fill(&bytes).await.err(), error(true));
assert_eq!(proxy.call(ECHO, &(0, vec![0; bytes - 4].into())).await.err(), error(false));
}
assert_eq!(proxy.call(Faulty::FILL.version(3), &1).await, Err(CallError::WrongVersion { wanted: 3, served: vec![2] }));
for (proxy, for_ms) in [(&client.0, 310), (&proxy, 290)] { assert_eq!(proxy.call(SLEEP, &for_ms).await, Err(CallError::Deadline)); }
assert!(matches!(proxy.call(Method::<_, usize>::new("sleep"), &"text").await, Err(CallError::BadRequest(_))));
assert!(matches!(proxy.call(Method::<_, ()>::new("sleep"), &0).await, Err(CallError::Failed(_))));
assert_eq!(proxy.call_json("other", None, &json!(1)).await, Err(CallError::NoSuchMethod("other".into())));
assert_eq!(proxy.call_json("fail", None, &json!(9)).await, Err(CallError::Remote(json!([9, "no"]))));
assert!(matches!(proxy.call_json("fill", None, &json!("a")).await, Err(CallError::BadRequest(why)) if why.contains("expected usize")));
tokio::time::sleep(ms(5)).await;
assert_eq!(proxy.describe().await.unwrap().running, 0, "the handler that hung has ended at the deadline");
assert_eq!(node.proxy("none").fail_fast().call(SLEEP, &0).await, Err(CallError::NoSuchService { name: "none".into(), moved: false }));
assert!(matches!(node.proxy("").call(SLEEP, &0).await, Err(CallError::BadRequest(_))));
});
    }
}

#[test]
fn a_service_that_hangs_fills_only_its_own_mailbox_and_its_senders_queues() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    let _held = ["hung", "other"].map(|name| ledger.serve(&mut cluster, 1, name));
    let _small = serve(&mut cluster, 1, "small", ledger.service(1).concurrency(1).mailbox(9, 4));
    cluster.run(0, async |node| {
        let senders = [(); 5].map(|()| node.proxy("hung").timeout(ms(2_000)));
        for sender in &senders {
            (0..1_024).for_each(|_| sender.try_send(SLEEP, &60_000).unwrap());
            assert_eq!(sender.try_send(SLEEP, &0), Err(CallError::Overloaded("hung".into())));
        }
        tokio::time::sleep(ms(500)).await;
        let info = node.proxy("hung").describe().await.unwrap();
        assert_eq!((info.running, info.waiting, info.overloaded), (256, 4_096, 768));
        assert_eq!(node.proxy("other").timeout(ms(20)).call(SLEEP, &0).await, Ok(1));
        join_all(senders.iter().map(Proxy::flush)).await;
        assert_eq!(senders.map(|sender| sender.dropped()), [1_025; 5]);
        let (small, began) = (node.proxy("small"), tokio::time::Instant::now());
        assert_eq!(
            join_all([&100; 3].map(|for_ms| small.call(SLEEP, for_ms))).await,
            [Ok(1), Ok(1), Err(CallError::Overloaded("small".into()))]
        );
        assert!(began.elapsed() >= ms(200), "one has run after the other");
    });
}

#[test]
fn the_calls_of_a_caller_that_is_killed_leave_the_mailbox_at_their_deadlines() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let _held = serve(&mut cluster, 1, "slow", ledger.service(1).concurrency(1));
    let load = |cluster: &mut Cluster| {
        let info = cluster.run(0, async |node| node.proxy("slow").describe().await).unwrap();
        (info.running, info.waiting)
    };
    cluster.with_node(2, |node| {
        let proxy = node.proxy("slow").timeout(ms(2_000));
        tokio::spawn(async move { join_all([&60_000; 10].map(|for_ms| proxy.call(SLEEP, for_ms))).await });
    });
    cluster.advance(ms(500));
    assert_eq!(load(&mut cluster), (1, 9));
    cluster.kill(2);
    cluster.advance(ms(2_000));
    assert_eq!(load(&mut cluster), (0, 0));
}

fn group() -> (Cluster, Ledger) {
    let (mut cluster, ledger) = (cluster(4), Ledger::default());
    (1..4).for_each(|at| ledger.serve(&mut cluster, at, Offer::group("web")).keep());
    (cluster, ledger)
}

/// SV-8
#[test]
fn only_an_idempotent_call_is_repeated_when_its_node_dies() {
    for fault in [Cluster::kill, Cluster::lose_power] {
        let (mut cluster, ledger) = group();
        let [once, twice] = [(SLEEP, 500), (SLEEP.idempotent(), 501)].map(|(method, for_ms)| {
            cluster.with_node(0, |node| {
                let proxy = node.proxy("web").pick(Pick::First).timeout(ms(4_000));
                tokio::spawn(async move { (proxy.call(method, &for_ms).await, proxy.repeated()) })
            })
        });
        cluster.wait_until("both run", |_| ledger.all().len() == 2);
        fault(&mut cluster, 1);
        assert!(matches!(
            cluster.run(0, |_| once).unwrap(),
            (Err(CallError::Unknown(_) | CallError::Deadline), 0)
        ));
        assert_eq!((cluster.run(0, |_| twice).unwrap(), &ledger.all()[2..]), ((Ok(2), 1), &[501][..]));
    }
}

#[test]
fn the_idempotent_calls_of_one_proxy_are_repeated_in_order_when_their_member_dies() {
    let (mut cluster, ledger) = group();
    let calls = cluster.with_node(0, |node| {
        let proxy = node.proxy("web").pick(Pick::First);
        tokio::spawn(async move {
            let times = Vec::from_iter(500..512);
            join_all(times.iter().map(|for_ms| proxy.call(SLEEP.idempotent(), for_ms))).await
        })
    });
    cluster.wait_until("all run", |_| ledger.all().len() == 12);
    cluster.kill(1);
    assert_eq!(cluster.run(0, |_| calls).unwrap(), vec![Ok(2); 12]);
    assert!(ledger.all().into_iter().eq((500..512).chain(500..512)), "{:?}", ledger.all());
}

/// SV-14
#[test]
fn each_policy_picks_as_it_says_and_skips_nodes_that_drain_or_are_unreachable() {
    let (mut cluster, _) = group();
    let picked = |cluster: &mut Cluster, at, pick| {
        cluster.run(at, async |node| {
            let (proxy, mut counts) = (node.proxy("web").pick(pick), [0; 4]);
            for _ in 0..6 {
                counts[proxy.clone().call(SLEEP, &0).await.unwrap()] += 1;
            }
            counts
        })
    };
    for at in [0, 2] {
        cluster.run(at, async |node| node.set_label(LabelOverride::Zone(Some("a".into()))).await).unwrap();
    }
    cluster
        .with_node(0, |node| node.proxy(Target::at("n2@localhost", "web")).try_send(SLEEP, &2_000))
        .unwrap();
    for (at, pick, expected) in [
        (0, Pick::First, [0, 6, 0, 0]),
        (0, Pick::RoundRobin, [0, 2, 2, 2]),
        (0, Pick::LeastLoaded, [0, 0, 3, 3]),
        (0, Pick::Nearest, [0, 0, 6, 0]),
        (3, Pick::Nearest, [0, 0, 0, 6]),
    ] {
        assert_eq!(picked(&mut cluster, at, pick.clone()), expected, "{pick:?}");
    }
    let [here, there] = [0, 1].map(|at| {
        cluster.run(at, async |node| {
            join_all((0..20).map(async |key| node.proxy("web").by_key([key]).call(SLEEP, &0).await.unwrap()))
                .await
        })
    });
    assert!(here == there && (1..4).all(|at| here.contains(&at)));
    cluster.run(1, async |node| node.drain().await).unwrap();
    cluster.partition(&[2]);
    cluster.advance(ms(3_000));
    for pick in [Pick::First, Pick::RoundRobin, Pick::LeastLoaded, Pick::Nearest, Pick::ByKey(vec![1])] {
        assert_eq!(picked(&mut cluster, 0, pick), [0, 0, 0, 6]);
    }
}

/// SV-10
#[test]
fn call_many_has_one_result_for_each_node() {
    let (mut cluster, _) = group();
    [0, 1].into_iter().for_each(|at| set_role(&mut cluster, at, "edge"));
    cluster.kill(3);
    cluster.run(0, async |node| {
        let call = async |to| {
            node.call_many(to, "web", SLEEP, &0, MINUTE).await.unwrap().into_values().collect::<Vec<_>>()
        };
        assert!(matches!(call(Recipients::Group).await[..], [Ok(1), Ok(2), Err(CallError::NotSent(_))]));
        assert!(matches!(
            call(Recipients::Roles(&["edge"])).await[..],
            [Err(CallError::NoSuchService { .. }), Ok(1)]
        ));
        tokio::time::sleep(ms(3_000)).await;
        assert!(matches!(
            call(Recipients::Nodes(&["n3@localhost", "n4@localhost", "x"])).await[..],
            [Ok(2), Err(CallError::NodeDown(_)), Err(CallError::Absent(_))]
        ));
    });
}

#[test]
fn a_drain_or_a_down_ends_each_call_in_flight_as_answered_or_unknown() {
    for drains in [true, false] {
        let mut config = config();
        config.downing.stable_after_ms = 200;
        let (mut cluster, ledger) = (Cluster::with_config(3, 1, config), Ledger::default());
        let _db = ledger.serve(&mut cluster, 2, "db");
        let calls = cluster.with_node(2, |node| {
            let proxy = node.proxy("db").timeout(MINUTE).fail_fast();
            tokio::spawn(async move {
                (
                    tokio::join!(proxy.call(SLEEP, &3_500), proxy.call(SLEEP, &50_000)),
                    proxy.call(SLEEP, &0).await,
                )
            })
        });
        cluster.wait_until("both run", |_| ledger.all().len() == 2);
        if drains {
            assert_eq!(cluster.run(2, async |node| node.drain().await).unwrap(), [])
        } else {
            cluster.partition(&[2])
        }
        let (in_flight, later) = cluster.run(2, |_| calls).unwrap();
        assert!(matches!(in_flight, (Ok(2), Err(CallError::Unknown(_)))), "{in_flight:?}");
        assert_eq!(later, if drains { Ok(2) } else { Err(CallError::NodeDown("n3@localhost".into())) });
    }
}

/// SK-18
#[test]
fn the_trace_context_and_the_deadline_travel_through_nested_calls() {
    const ASK: Method<(), (usize, String, u64)> = Method::new("ask");
    let mut cluster = cluster(2);
    let inner = Service::builder().on(ASK, async |(), call| {
        Ok((
            call.trace.as_ref().unwrap().len(),
            call.caller.as_ref().unwrap().to_string(),
            call.remaining().as_secs(),
        ))
    });
    let proxy = cluster.with_node(1, |node| node.proxy("inner"));
    let outer = Service::builder().on(ASK, move |(), call| {
        let proxy = proxy.clone().timeout(call.remaining());
        async move { Ok(proxy.call(ASK, &()).await.unwrap()) }
    });
    let _held = [serve(&mut cluster, 0, "inner", inner), serve(&mut cluster, 1, "outer", outer)];
    cluster.run(0, async |node| {
        let proxy = node.proxy("outer").timeout(ms(3_500));
        assert_eq!(
            with_trace(&"t".repeat(1_024), proxy.call(ASK, &())).await,
            Ok((1_024, "n2@localhost".into(), 3))
        );
        assert!(matches!(
            with_trace(&"t".repeat(1_025), proxy.call(ASK, &())).await,
            Err(CallError::BadRequest(_))
        ));
    });
}

#[test]
fn replies_that_their_caller_does_not_read_take_bounded_memory() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    let (large, noted) = (Bytes::from(vec![0; (16 << 20) - 5]), ledger.clone());
    let service = Service::builder().on(ECHO, move |_, _| {
        noted.push(0);
        std::future::ready(Ok(large.clone()))
    });
    let _large = serve(&mut cluster, 1, "large", service);
    cluster.run(0, async |node| {
        let (proxy, request) = (node.proxy("large"), (0, Bytes::new()));
        let (first, number, _) =
            futures::future::select_all((0..17).map(|_| Box::pin(proxy.call(ECHO, &request)))).await;
        assert!(number == 16 && matches!(first, Err(CallError::Failed(_))), "{number}");
    });
    assert_eq!(ledger.all().len(), 17);
}
