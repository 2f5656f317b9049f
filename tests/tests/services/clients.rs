//! The address book, and callers that are no members.

use bytes::Bytes;
use tabularaft::calls::{BookEntry, Client, PeerState, Target};
use tabularaft::{CallError, Node, Secret};

use crate::harness::{ECHO, Ledger, MINUTE, SLEEP, cluster, ms};

/// SK-12
#[test]
fn a_call_waits_for_its_node_until_the_book_says_something_about_it() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    let _db = ledger.serve(&mut cluster, 1, "db");
    cluster.run(0, async |node| {
        let (book, proxy) = (node.address_book(), node.proxy(Target::at("x", "db")).timeout(ms(90)));
        for (text, expected) in [
            ("[nodes]", Err(CallError::UnknownNode("x".into()))),
            ("nodes.x = '127.0.0.2:7100'", Ok(1)),
            ("nodes.x.alias = 'n2@localhost'", Ok(1)),
            ("nodes.x = false", Err(CallError::NodeDown("x".into()))),
            ("wait = false\n[nodes]", Err(CallError::Absent("x".into()))),
        ] {
            book.apply([("x", None::<BookEntry>)]).unwrap();
            let reload = async {
                tokio::time::sleep(ms(10)).await;
                book.load_str(text).unwrap()
            };
            assert_eq!(tokio::join!(proxy.call(SLEEP, &0), reload).0, expected, "{text}");
        }
        book.set_wait(true);
        assert_eq!(proxy.call(SLEEP, &0).await, Err(CallError::UnknownNode("x".into())));
    });
}

/// SK-13
#[test]
fn a_call_follows_an_address_that_changes_while_it_connects_or_waits_for_a_silent_node() {
    for is_connected in [false, true] {
        let (mut cluster, ledger) = (cluster(3), Ledger::default());
        let _db = ledger.serve(&mut cluster, 1, "db");
        cluster.run(0, async move |node| {
            node.address_book().set("x", "127.0.0.3:7100").unwrap();
            assert!(!is_connected || node.proxy(Target::at("x", "db")).fail_fast().describe().await.is_err());
        });
        cluster.lose_power(2);
        cluster.run(0, async |node| {
            let proxy = node.proxy(Target::at("x", "db")).timeout(ms(1_000));
            let moved = async {
                tokio::time::sleep(ms(300)).await;
                node.address_book().set("x", "127.0.0.2:7100").unwrap()
            };
            assert_eq!(tokio::join!(proxy.call(SLEEP, &0), moved).0, Ok(1));
        });
    }
}

/// SK-14
#[test]
fn a_peer_that_restarts_100_times_is_found_each_time() {
    let (mut cluster, ledger) = (cluster(2), Ledger::default());
    cluster.run(1, async |node| node.leave().await).unwrap();
    cluster.with_node(0, |node| node.address_book().set("x", "127.0.0.2:7100")).unwrap();
    let proxy = std::sync::Arc::new(cluster.with_node(0, |node| node.proxy(Target::at("x", "db"))));
    for round in 0..100 {
        cluster.kill(1);
        cluster.wait_until("the connection has ended", |cluster| {
            cluster.with_node(0, Node::peers).iter().all(|peer| peer.state != PeerState::Connected)
        });
        let proxy = proxy.clone();
        let call = cluster
            .with_node(0, |_| tokio::spawn(async move { proxy.call(ECHO, &(round, Bytes::new())).await }));
        cluster.advance(ms(10));
        cluster.restart(1);
        let _db = ledger.serve(&mut cluster, 1, "db");
        cluster.run(0, |_| call).unwrap().unwrap();
    }
    assert!(ledger.all().into_iter().eq(0..100));
}

/// SK-2, SK-16
#[tokio::test]
async fn a_client_calls_through_any_listener_if_it_has_the_secret() {
    let right = Secret::generate().unwrap();
    let secret = |is_right| if is_right { right.clone() } else { Secret::generate().unwrap() };
    let node = Node::builder("n@localhost")
        .diskless()
        .listen("127.0.0.1:0")
        .secret(secret(true))
        .start()
        .await
        .unwrap();
    let _db = node.serve("db", Ledger::default().service(0).build()).await.unwrap();
    let second = node.listen("127.0.0.1:0").await.unwrap();
    assert!(node.listen(&second.to_string()).await.unwrap_err().to_string().contains("in use"));
    for (is_right, address) in [(true, node.listen_address()), (true, second), (false, second)] {
        let client = Client::new(Some(secret(is_right)));
        client.address_book().set("x", address).unwrap();
        let reply = client.proxy("x", "db").timeout(MINUTE).call(SLEEP, &0).await;
        assert!(
            if is_right {
                reply == Ok(0)
            } else {
                matches!(&reply, Err(CallError::NotSent(why)) if why.contains("secret"))
            },
            "{reply:?}"
        );
    }
    node.shutdown().await;
}

/// SK-15
#[tokio::test]
async fn messages_are_carried_up_to_the_largest_size() {
    const LARGEST: usize = 128 << 20;
    let node = Node::builder("n@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let _db =
        node.serve("db", Ledger::default().service(0).message_bytes_max(LARGEST).build()).await.unwrap();
    node.address_book().set("x", node.listen_address()).unwrap();
    let (proxy, bytes) =
        (node.proxy(Target::at("x", "db")).timeout(5 * MINUTE), Bytes::from(vec![1; LARGEST]));
    // The pair, the number and the length take seven bytes.
    for size in (64_400..64_520).chain([0, LARGEST - 7]) {
        assert!(proxy.call(ECHO, &(0, bytes.slice(..size))).await.unwrap() == bytes[..size]);
    }
    assert!(matches!(
        proxy.call(ECHO, &(0, bytes.slice(6..))).await,
        Err(CallError::TooLarge { is_reply: false, .. })
    ));
    node.shutdown().await;
}
