//! Messages larger than a frame: they arrive whole and in order, and small ones do not wait for them.

use proptest::prelude::*;

use super::*;
use crate::transport::wire::frame::{FRAME_BYTES_MAX, Frame, FrameKind};
use crate::transport::wire::outbox::Outbox;
use crate::transport::wire::window::Window;

/// A message that says which one it is, and whether it arrived whole.
fn message(number: u32, bytes: usize) -> Bytes {
    let mut message: Vec<u8> = (0..bytes.max(4)).map(|i| (i as u32 * 7 % 251 + number) as u8).collect();
    message[..4].copy_from_slice(&number.to_le_bytes());
    message.into()
}

fn number(message: &[u8]) -> u32 {
    u32::from_le_bytes(message[..4].try_into().unwrap())
}

/// Sizes on both sides of the size of a frame.
fn sizes() -> impl Strategy<Value = Vec<(usize, bool)>> {
    let size = prop_oneof![0..200usize, FRAME_BYTES_MAX - 2..FRAME_BYTES_MAX + 3, 0..5 * FRAME_BYTES_MAX];
    prop::collection::vec((size, any::<bool>()), 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn any_mix_of_sizes_arrives_whole_and_what_has_an_order_in_it(sizes in sizes()) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (ordered, seen) = runtime.block_on(exchange(&sizes));
        let seen: Vec<u32> = seen.into_iter().filter(|number| ordered.contains(number)).collect();
        prop_assert_eq!(seen, ordered);
    }
}

/// Sends messages of these sizes at once, each with or without a kept order. Returns the numbers of those with
/// one, and all numbers in the order of arrival.
async fn exchange(sizes: &[(usize, bool)]) -> (Vec<u32>, Vec<u32>) {
    let (seen_sender, mut seen) = mpsc::channel(QUEUE);
    let config = TransportConfig { queue_bytes: 3 * FRAME_BYTES_MAX, ..TransportConfig::default() };
    let server = Server::start(config.clone(), move |payload, reply| {
        seen_sender.try_send(number(&payload)).unwrap();
        reply.send(payload);
    })
    .await;
    let connection = server.connect(&config).await;
    let (mut ordered, mut answers) = (Vec::new(), Vec::new());
    for (at, (bytes, is_ordered)) in (0u32..).zip(sizes) {
        let order = if *is_ordered { Order::Kept } else { Order::Any };
        ordered.extend(is_ordered.then_some(at));
        let sent = message(at, *bytes);
        answers.push((soon("room", connection.start(sent.clone(), order)).await.unwrap(), sent));
    }
    for (answer, sent) in answers {
        assert!(
            soon("a reply", answer).await.unwrap() == sent,
            "a message of {} bytes was changed",
            sent.len()
        );
    }
    let mut all = Vec::new();
    while let Ok(number) = seen.try_recv() {
        all.push(number);
    }
    assert_eq!(all.len(), sizes.len());
    (ordered, all)
}

async fn small(connection: &Connection) -> Bytes {
    connection.start("small".into(), Order::Any).await.unwrap().await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_message_overtakes_a_large_one_both_ways() {
    let (seen_sender, mut seen) = mpsc::channel(QUEUE);
    let server = Server::start(TransportConfig::default(), move |payload, reply| {
        seen_sender.try_send(payload.len()).unwrap();
        reply.send(if payload.len() == 7 { vec![7; 64 << 20].into() } else { Bytes::new() });
    })
    .await;
    let connection = server.connect(&TransportConfig::default()).await;
    // 64 MB take longer than a small message that is sent right after them.
    let large = soon("room", connection.start(vec![0; 64 << 20].into(), Order::Kept)).await.unwrap();
    assert_eq!(soon("a reply", small(&connection)).await, Bytes::new());
    assert_eq!(seen.recv().await, Some(5));
    soon("the large request", large).await.unwrap();

    let mut large = soon("room", connection.start(vec![0; 7].into(), Order::Any)).await.unwrap();
    while seen.recv().await != Some(7) {}
    assert_eq!(soon("a reply", small(&connection)).await, Bytes::new());
    assert!(futures::poll!(&mut large).is_pending(), "64 MB came before a small reply");
    assert_eq!(soon("the large reply", large).await.unwrap().len(), 64 << 20);
}

#[tokio::test]
async fn a_small_message_does_not_wait_for_word_of_the_parts_before_it() {
    let outbox = Arc::new(Outbox::new(&TransportConfig::default(), Some(Window::default())));
    let request = |id, bytes| Frame { kind: FrameKind::Request, id, payload: vec![0; bytes].into() };
    outbox.push(request(1, 10 << 20), Order::Any).unwrap();
    let taken = Arc::clone(&outbox);
    let writing = tokio::spawn(async move {
        let mut batch = Vec::new();
        while taken.take(&mut batch).await && batch.drain(..).all(|frame| frame.id == 1) {}
    });
    // The writer has sent as many parts as may be in flight.
    tokio::task::yield_now().await;
    outbox.push(request(2, 1), Order::Any).unwrap();
    soon("the small message", writing).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_keeps_its_order_waits_behind_what_is_large() {
    let (seen_sender, mut seen) = mpsc::channel(QUEUE);
    let server = Server::start(TransportConfig::default(), move |payload, reply| {
        seen_sender.try_send(payload.len()).unwrap();
        reply.send(Bytes::new());
    })
    .await;
    let connection = server.connect(&TransportConfig::default()).await;
    for bytes in [3 << 20, 1, 1 << 20, 2] {
        drop(soon("room", connection.start(vec![0; bytes].into(), Order::Kept)).await.unwrap());
    }
    for bytes in [3 << 20, 1, 1 << 20, 2] {
        assert_eq!(soon("a request", seen.recv()).await, Some(bytes));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_ends_when_nothing_has_arrived_for_as_long_as_its_caller_is_patient() {
    let (server, _held) = Server::holding(TransportConfig::default()).await;
    let connection = server.connect(&TransportConfig::default()).await;
    let answer = connection.call_unless_idle(vec![7; 1 << 20].into(), Order::Any, Duration::from_millis(100));
    let error = soon("the end of patience", answer).await.unwrap_err();
    assert!(matches!(error, RequestError::TimedOut { .. }), "{error}");
    assert!(error.may_have_arrived() && !connection.is_closed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_keeps_no_more_than_its_limit_of_large_requests() {
    let config = TransportConfig { unanswered_bytes: 250_000, ..TransportConfig::default() };
    let (server, mut seen) = Server::holding(config).await;
    let connection = server.connect(&TransportConfig::default()).await;
    let mut answers = Vec::new();
    for _ in 0..6 {
        answers.push(soon("room", connection.start(vec![0; 100_000].into(), Order::Kept)).await.unwrap());
    }
    let mut held = Vec::new();
    for _ in 0..3 {
        held.push(soon("a request", seen.recv()).await.unwrap());
    }
    for _ in 3..6 {
        assert!(seen.try_recv().is_err(), "more than 250,000 bytes are unanswered");
        let (_, reply) = held.remove(0);
        reply.send(Bytes::new());
        held.push(soon("the next request", seen.recv()).await.unwrap());
    }
    held.into_iter().for_each(|(_, reply)| reply.send(Bytes::new()));
    for answer in answers {
        soon("a reply", answer).await.unwrap();
    }
}
