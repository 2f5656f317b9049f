//! Requests and replies.

use super::*;

fn pattern(bytes: usize) -> Bytes {
    (0..bytes).map(|i| (i * 7 % 251) as u8).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn payloads_of_all_sizes_come_back_unchanged_with_and_without_a_secret() {
    for config in [TransportConfig::default(), with(&secret())] {
        let config = TransportConfig { message_bytes_max: 4 << 20, ..config };
        let server = Server::echo(config.clone()).await;
        let connection = server.connect(&config).await;
        for bytes in [0, 1, 100, 64_511, 64_512, 64_513, 65_536, 200_000, config.message_bytes_max] {
            let payload = pattern(bytes);
            let reply = call(&connection, payload.clone()).await.unwrap();
            assert!(reply == payload, "a payload of {bytes} bytes was changed");
        }
        assert_eq!(connection.peer().node_id, 2);
        assert_eq!(connection.addr(), server.addr);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_arrive_in_the_order_of_their_start_and_replies_find_their_callers() {
    let (seen_sender, mut seen) = mpsc::channel(QUEUE);
    let held = Mutex::new(Vec::new());
    let config = with(&secret());
    // Replies are given in pairs, the second request's first.
    let server = Server::start(config.clone(), move |payload, reply| {
        seen_sender.try_send(payload.clone()).unwrap();
        let mut held = held.lock().unwrap();
        held.push((payload, reply));
        if held.len() == 2 {
            held.drain(..).rev().for_each(|(payload, reply)| reply.send(payload));
        }
    })
    .await;
    let connection = server.connect(&config).await;
    let mut answers = Vec::new();
    for i in 0..1000u32 {
        answers.push(start(&connection, Bytes::copy_from_slice(&i.to_le_bytes())).unwrap());
    }
    for (i, answer) in (0u32..).zip(answers) {
        assert_eq!(soon("a reply", answer).await.unwrap(), i.to_le_bytes().as_slice());
        assert_eq!(seen.recv().await.unwrap(), i.to_le_bytes().as_slice());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dropped_reply_tells_the_caller() {
    let server = Server::start(TransportConfig::default(), |_, reply| drop(reply)).await;
    let connection = server.connect(&TransportConfig::default()).await;
    let error = call(&connection, "x").await.unwrap_err();
    assert!(matches!(error, RequestError::Refused { refusal: CallRefusal::NoAnswer, .. }), "{error}");
    assert!(error.may_have_arrived());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_that_is_too_large_is_not_sent_and_names_both_sizes() {
    let config = TransportConfig { message_bytes_max: 200_000, ..TransportConfig::default() };
    let server = Server::echo(config.clone()).await;
    let connection = server.connect(&config).await;
    let error = call(&connection, pattern(200_001)).await.unwrap_err();
    assert!(matches!(error, RequestError::TooLarge { bytes: 200_001, limit: 200_000 }), "{error}");
    assert!(!error.may_have_arrived() && error.is_too_large());
    assert_eq!(call(&connection, pattern(200_000)).await.unwrap().len(), 200_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reply_that_is_too_large_is_reported_to_the_caller_and_the_connection_lives_on() {
    let config = TransportConfig { message_bytes_max: 100_000, ..TransportConfig::default() };
    let answer = |payload: Bytes, reply: Reply| reply.send(pattern(100_000 + payload.len()));
    let server = Server::start(config.clone(), answer).await;
    let connection = server.connect(&config).await;
    let error = call(&connection, "x").await.unwrap_err();
    let refusal = CallRefusal::ReplyTooLarge { bytes: 100_001, limit: 100_000 };
    assert!(matches!(&error, RequestError::Refused { refusal: actual, .. } if *actual == refusal), "{error}");
    assert!(error.is_too_large());
    assert_eq!(call(&connection, "").await.unwrap().len(), 100_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_without_a_reply_ends_at_its_deadline() {
    let (server, _held) = Server::holding(TransportConfig::default()).await;
    let connection = server.connect(&TransportConfig::default()).await;
    let deadline = Instant::now() + Duration::from_millis(50);
    let error = soon("the deadline", connection.call("x".into(), deadline)).await.unwrap_err();
    assert!(matches!(error, RequestError::TimedOut { .. }), "{error}");
    assert!(error.may_have_arrived());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_client_waits_and_what_waited_past_its_deadline_was_not_sent() {
    let (server, mut held) = Server::holding(TransportConfig::default()).await;
    let config = TransportConfig { max_unanswered: 2, ..TransportConfig::default() };
    let connection = server.connect(&config).await;
    let first = start(&connection, "1".into()).unwrap();
    let _second = start(&connection, "2".into()).unwrap();
    assert!(connection.start("3".into(), Order::Kept).now_or_never().is_none(), "there is no room");
    let error = connection.call("4".into(), Instant::now() + Duration::from_millis(20)).await.unwrap_err();
    assert!(matches!(error, RequestError::NotSent { why: NotSentWhy::Deadline { .. }, .. }), "{error}");
    // A reply makes room for the waiting request.
    let waiting = connection.start("5".into(), Order::Kept);
    tokio::pin!(waiting);
    assert!(futures::poll!(&mut waiting).is_pending());
    soon("the first request", held.recv()).await.unwrap().1.send(Bytes::new());
    soon("the first reply", first).await.unwrap();
    assert!(connection.start("6".into(), Order::Kept).now_or_never().is_none(), "nobody passes a waiter");
    let _fifth = soon("room", waiting).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_reads_no_further_than_its_limit_of_unanswered_requests() {
    let config = TransportConfig { max_unanswered: 4, ..TransportConfig::default() };
    let (server, mut seen) = Server::holding(config).await;
    let connection = server.connect(&TransportConfig::default()).await;
    let answers: Vec<_> = (0..10u8).map(|i| start(&connection, vec![i].into()).unwrap()).collect();
    let mut held = Vec::new();
    for _ in 0..4 {
        held.push(soon("a request", seen.recv()).await.unwrap());
    }
    // Each answer lets exactly one more request in; nothing else ever does.
    for i in 4..10u8 {
        assert!(seen.try_recv().is_err(), "more than four requests are unanswered");
        let (payload, reply) = held.remove(0);
        reply.send(payload);
        let next = soon("the next request", seen.recv()).await.unwrap();
        assert_eq!(next.0[0], i);
        held.push(next);
    }
    held.into_iter().for_each(|(payload, reply)| reply.send(payload));
    for answer in answers {
        soon("a reply", answer).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn more_bytes_than_the_queue_takes_flow_through_a_slow_reader_without_loss() {
    let config = TransportConfig { queue_bytes: 64 * 1024, ..with(&secret()) };
    let server = Server::echo(config.clone()).await;
    let connection = server.connect(&config).await;
    let calls = (0..200usize).map(|i| {
        let connection = connection.clone();
        async move {
            let payload = pattern(50_000 + i);
            assert!(call(&connection, payload.clone()).await.unwrap() == payload);
        }
    });
    soon("all replies", futures::future::join_all(calls)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parked_requests_take_no_room_from_others_even_after_their_callers_have_gone() {
    let config = TransportConfig { max_unanswered: 2, ..TransportConfig::default() };
    let (parked, mut polls) = mpsc::channel(QUEUE);
    let server = Server::start(config.clone(), move |payload, mut reply| {
        if payload == "poll" {
            reply.park();
            assert!(parked.try_send(reply).is_ok());
        } else {
            reply.send(payload);
        }
    })
    .await;
    let connection = server.connect(&config).await;

    let mut unanswered = Vec::new();
    for _ in 0..10 {
        assert!(connection.poll("poll".into(), deadline()).now_or_never().is_none());
        unanswered.push(soon("a poll", polls.recv()).await);
    }
    assert_eq!(call(&connection, "read").await.unwrap(), "read");
}
