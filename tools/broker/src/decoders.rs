//! Entry points for the fuzzer: what a broker reads from clients and from its settings file. A panic is a find.

use std::sync::{Arc, LazyLock};

use tabularaft::Node;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Runtime;

use crate::access::acl::Action;
use crate::access::passwords::Passwords;
use crate::broker::Broker;
use crate::clock::ExpiryClock;
use crate::config::Config;
use crate::connection::{Arrival, serve};
use crate::mqtt::decode::Frame;
use crate::mqtt::encode::Encoder;
use crate::mqtt::message::{Delivery, Message, Terms, from_field, to_field};
use crate::mqtt::packet::{Incoming, Outgoing, Version};
use crate::mqtt::reason::Reason;
use crate::server;
use crate::status::Status;
use crate::store::tables::Retained;

/// Short inputs reach these limits. The log is short, since it is in memory and would hide a leak.
const SETTINGS: &str = "
    node = { name = 'fuzz@localhost', data_dir = '', listen = '127.0.0.1:0' }
    listener = [{ address = '127.0.0.1:0' }]
    store = { checkpoint_bytes = 65536, log_keep_bytes = 65536, history_bytes = 1048576 }
    auth.allow_anonymous = true
    acl.rule = [{ permission = 'deny', topics = ['d/#', '%c'] }]
    [limits]
    packet_bytes_max = 2048
    subscriptions_max = 4
    receive_maximum = 4
    in_flight_max = 2
    mailbox_messages_max = 4
    queue_messages_max = 4
    session_expiry_s_max = 1";

/// So few bytes arrive at a time, so that a connection has many rounds.
const SEGMENT_BYTES: usize = 24;

/// The settings file.
pub fn config(bytes: &[u8]) {
    if let Ok(Ok(config)) = str::from_utf8(bytes).map(Config::parse) {
        config.acl.allows(Action::Publish, "client", Some("user"), "a/user/client");
    }
}

/// Packets of both versions. Each message that is accepted must pass the store and the encoder unchanged.
pub fn packets(mut bytes: &[u8]) {
    let _ = Frame::version(bytes);
    while let Ok(Some(frame)) = Frame::first(bytes, u32::MAX) {
        for version in [Version::V3, Version::V5] {
            let message = match frame.decode(version, &ExpiryClock::default()) {
                Ok(Incoming::Publish { message, .. }) => Some(message),
                Ok(Incoming::Connect(connect)) => connect.will.map(|will| will.message),
                _ => None,
            };
            message
                .iter()
                .filter(|message| !message.topic.is_empty())
                .for_each(|message| pass_on(message, version));
        }
        bytes = bytes.split_at(frame.bytes).1;
    }
}

fn pass_on(message: &Message, version: Version) {
    let terms = Terms { qos: message.qos, retain: message.retain, ..Terms::default() };
    let delivery =
        Delivery { message: from_field(&to_field(message)).expect("it is readable"), terms, share: None };
    let packet = Outgoing::Publish { id: message.qos.into(), dup: false, delivery: &delivery };
    let bytes = Encoder::new(version, &ExpiryClock::default()).encode(&packet).expect("it can be encoded");
    let frame = Frame::first(&bytes, u32::MAX).ok().flatten().filter(|frame| frame.bytes == bytes.len());
    let Some(Ok(Incoming::Publish { message: again, .. })) =
        frame.map(|frame| frame.decode(version, &ExpiryClock::default()))
    else {
        panic!("{message:?} has become {bytes:02X?}");
    };
    // The clock continues between the two.
    assert_eq!(&Message { expires_at_ms: again.expires_at_ms.and(message.expires_at_ms), ..again }, message);
}

/// All that a client sends, through a broker on a diskless node. It connects twice, so that sessions are resumed.
pub fn connection(bytes: &[u8]) {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("threads can be started"));
    static BROKER: LazyLock<Arc<Broker>> =
        LazyLock::new(|| RUNTIME.block_on(start()).expect("the broker starts"));
    // Tests call this from several threads, and each would count the connections of the others.
    static TURN: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let (_turn, broker) = (TURN.lock(), &**BROKER);
    for _ in 0..2 {
        let answers = RUNTIME.block_on(converse(broker, bytes));
        let mut rest = &*answers;
        while let Ok(Some(frame)) = Frame::first(rest, u32::MAX) {
            rest = rest.split_at(frame.bytes).1;
        }
        assert!(rest.is_empty() && matches!(answers.first(), None | Some(0x20)), "it answers {answers:02X?}");
    }
    let after = broker.snapshot();
    assert_eq!((after.connections, after.cluster_connections, after.subscriptions), (0, 0, 0), "{after:?}");
    // `serve` catches a panic, and counts it.
    let counted = [&after.connects_refused, &after.disconnects, &after.messages_dropped];
    assert!(!counted.iter().any(|reasons| reasons.contains_key(Reason::Internal.name())), "{after:?}");
    RUNTIME.block_on(delete_retained(&broker.node)).expect("the store works");
}

async fn start() -> Result<Arc<Broker>, Box<dyn std::error::Error>> {
    let config = Config::parse(SETTINGS)?;
    let node = Node::builder(config.node.name()?.as_str())
        .diskless()
        .config(config.store.clone())
        .listen(&config.node.listen)
        .start()
        .await?;
    server::wait_for_tables(&node).await?;
    let (passwords, status) =
        (Passwords::new(&config.auth)?, Status::new(config.partition.policy, &config.store));
    let (broker, mut tasks) =
        (Arc::new(Broker::new(config, node, passwords, status.into())?), Default::default());
    server::open(&broker, Vec::new(), &mut tasks).await;
    tasks.detach_all();
    Ok(broker)
}

async fn converse(broker: &Broker, bytes: &[u8]) -> Vec<u8> {
    let ((mut writer, input), (output, mut reader)) =
        (tokio::io::duplex(SEGMENT_BYTES), tokio::io::duplex(usize::MAX));
    let stream = Box::new(tokio::io::join(input, output));
    let arrival = Arrival {
        stream,
        address: ([127, 0, 0, 1], 0).into(),
        place: Box::new(broker.arrivals.enter(broker.stalls.earliest_arrival())),
        certified_user: None,
        refusal: None,
    };
    let (say, mut answers) = (async move { writer.write_all(bytes).await }, Vec::new());
    let _ = tokio::join!(say, serve(broker, arrival), reader.read_to_end(&mut answers));
    answers
}

/// They would pile up from input to input.
async fn delete_retained(node: &Node) -> Result<(), Reason> {
    let table = node.table::<Retained>()?;
    for row in table.iter()? {
        table.delete(&row?.topic).await?;
    }
    Ok(())
}
