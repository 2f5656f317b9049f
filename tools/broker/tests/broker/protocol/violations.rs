//! Malformed packets and protocol errors. A number in a comment is a statement or a section of that version.

use super::peer::{CONNECT_3, CONNECT_5, Peer};
use crate::harness::Broker;

/// The counter's reason, the reason code if a packet tells one, and the inputs that must lead to both.
type Cases<'a> = &'a [(&'a str, Option<u8>, &'a [&'a str])];

const FIRST_PACKETS: Cases = &[
    // 3.1.0-1. The first byte decides, so a client of another protocol does not wait for the timeout.
    ("protocol_error", None, &["C0()", "30('a' <x>)", "11('MQTT' 04 02 0000 'c')", "<GET / HTTP/1.0>"]),
    ("unsupported_version", Some(1), &["10('MQIsdp' 03 02 0000 'c')", "10('MQTT' 06 02 0000 () 'c')"]),
    ("malformed_packet", None, &["10()", "10('MQTT')", "10('HTTP' 04 02 0000 'c')", "10 FFFFFFFF7F"]),
    ("packet_too_large", None, &["10 FFFFFF7F"]),
];

const CONNECTS_3: Cases = &[
    (
        "malformed_packet",
        None,
        &[
            "10('MQTT' 04 03 0000 'c')",         // 3.1.2-3: the reserved flag
            "10('MQTT' 04 06 0000 'c')",         // 3.1.2-9: the will is missing
            "10('MQTT' 04 0A 0000 'c')",         // 3.1.2-13: a QoS without a will
            "10('MQTT' 04 1E 0000 'c' 'w' 'x')", // 3.1.2-14: QoS 3
            "10('MQTT' 04 22 0000 'c')",         // 3.1.2-15: retain without a will
            "10('MQTT' 04 02 0000 'c' 'u')",     // 3.1.2-18: a user without its flag
            "10('MQTT' 04 82 0000 'c')",         // 3.1.2-19: the user is missing
            "10('MQTT' 04 C2 0000 'c' 'u')",     // 3.1.2-21: the password is missing
            "10('MQTT' 04 02 0000)",             // 3.1.3-3: the client id is missing
        ],
    ),
    ("protocol_error", None, &["10('MQTT' 04 42 0000 'c' 'p')"]), // 3.1.2-22: a password without a user
    ("client_id_invalid", Some(2), &["10('MQTT' 04 00 0000 '')"]), // 3.1.3-8
    ("topic_invalid", None, &["10('MQTT' 04 06 0000 'c' '#' 'x')", "10('MQTT' 04 06 0000 'c' '' 'x')"]),
];

const CONNECTS_5: Cases = &[
    (
        "malformed_packet",
        Some(0x81),
        &[
            "10('MQTT' 05 03 0000 () 'c')",            // 3.1.2-3: the reserved flag
            "10('MQTT' 05 06 0000 () 'c')",            // 3.1.2-9: the will is missing
            "10('MQTT' 05 0A 0000 () 'c')",            // 3.1.2-11: a QoS without a will
            "10('MQTT' 05 1E 0000 () 'c' () 'w' 'x')", // 3.1.2-12: QoS 3
            "10('MQTT' 05 22 0000 () 'c')",            // 3.1.2-13: retain without a will
            "10('MQTT' 05 02 0000 () 'c' 'u')",        // 3.1.2-16: a user without its flag
            "10('MQTT' 05 02 0000 (7F 00) 'c')",       // 2.2.2.2: an unknown property
            "10('MQTT' 05 02 0000 (11 00) 'c')",       // half a property
            "10('MQTT' 05 02 0000 7F 'c')",            // properties beyond the packet
            "10('MQTT' 05)",
        ],
    ),
    (
        "protocol_error",
        Some(0x82),
        &[
            "10('MQTT' 05 02 0000 (21 0000) 'c')",            // Receive Maximum 0
            "10('MQTT' 05 02 0000 (27 00000000) 'c')",        // Maximum Packet Size 0
            "10('MQTT' 05 02 0000 (17 02) 'c')",              // Request Problem Information 2
            "10('MQTT' 05 02 0000 (19 02) 'c')",              // Request Response Information 2
            "10('MQTT' 05 02 0000 (16 'x') 'c')",             // Authentication Data without a method
            "10('MQTT' 05 02 0000 (23 0001) 'c')",            // a property of PUBLISH
            "10('MQTT' 05 06 0000 () 'c' (23 0001) 'w' 'x')", // the same in a will
            "10('MQTT' 05 06 0000 () 'c' (08 '#') 'w' 'x')",  // a wildcard as Response Topic
        ],
    ),
    ("authentication_method", Some(0x8C), &["10('MQTT' 05 02 0000 (15 'SCRAM-SHA-1' 16 'x') 'c')"]),
    ("topic_invalid", Some(0x90), &["10('MQTT' 05 06 0000 () 'c' () '+' 'x')"]),
    ("packet_too_large", Some(0x95), &["10 FFFFFF7F 'MQTT' 05"]),
    ("payload_format", Some(0x99), &["10('MQTT' 05 06 0000 () 'c' (01 01) 'w' 0001FF)"]),
];

/// `*` stands for the empty properties of MQTT 5, whose numbers these are.
const OF_BOTH_VERSIONS: Cases = &[
    // 2.1.3-1: reserved types and flags.
    (
        "malformed_packet",
        Some(0x81),
        &["00()", "41(0001)", "52(0001)", "60(0001)", "72(0001)", "C1()", "E1()"],
    ),
    (
        "malformed_packet",
        Some(0x81),
        &[
            "80(0001 * 'a' 00)", // 3.8.1-1: the flags
            "A0(0001 * 'a')",    // 3.10.1-1: the flags
            "36('a' 0001 *)",    // 3.3.1-4: QoS 3
            "38('a' *)",         // 3.3.1-2: DUP with QoS 0
            "30(0009 <a>)",      // a topic beyond the packet
            "32('a')",           // the packet id is missing
            "40(00)",            // half a packet id
            "82(0001 * 'a')",    // the options are missing
            "82(0001 * 'a' 03)", // QoS 3
            "82(0001 * 'a' 40)", // 3.8.3-5: reserved options
            "C0(00)",            // a PINGREQ with a body
            "C0 8000",           // 1.5.5-1: a length that is not the shortest
            "30 FFFFFFFF7F",     // a length of five bytes
        ],
    ),
    // 3.1.0-2: a second CONNECT. Then the packets of a server, and AUTH.
    ("protocol_error", Some(0x82), &[CONNECT_3, CONNECT_5, "10('MQTT' 05 02 0000 (15 'x') 'c')"]),
    ("protocol_error", Some(0x82), &["20(0000 *)", "90(0001 * 00)", "B0(0001 *)", "D0()", "F0()"]),
    // 2.2.1-3: packet id 0.
    ("protocol_error", Some(0x82), &["32('a' 0000 *)", "40(0000)", "82(0000 * 'a' 00)", "A2(0000 * 'a')"]),
    // 4.7.3-1, 3.8.3-2, 3.10.3-2: no topic, no filter.
    ("protocol_error", Some(0x82), &["30('' *)", "82(0001 *)", "A2(0001 *)"]),
    // 4.7.1-1, 4.7.1-2, 4.7.3-1
    ("filter_invalid", Some(0x8F), &["82(0001 * '#/a' 00)", "82(0001 * 'a#' 00)", "82(0001 * 'a/+b' 00)"]),
    ("filter_invalid", Some(0x8F), &["82(0001 * '' 00)", "A2(0001 * '#/a')", "82(0001 * '$share/g/' 00)"]),
    // 3.3.2-2
    ("topic_invalid", Some(0x90), &["30('a/#' *)", "32('+' 0001 *)", "30('a+b' *)"]),
    ("packet_too_large", Some(0x95), &["30 FFFFFF7F"]),
];

const OF_VERSION_5: Cases = &[
    (
        "malformed_packet",
        Some(0x81),
        &[
            "30('a')",                     // 2.2.2-1: the property length is missing
            "30('a' 8000)",                // 1.5.5-1: it is not the shortest
            "30('a' (7F 00))",             // an unknown property
            "30('a' (26 'key'))",          // half a pair
            "40(0001 01)",                 // 3.4.2-1: an unknown reason code
            "62(0001 80)",                 // 3.6.2-1
            "E0(01)",                      // 3.14.2-1
            "40(0001 00 () 00)",           // a byte too many
            "82(0001 () 'a' 30)",          // Retain Handling 3
            "82(0001 () '$share//a' 00)",  // 4.8.2-1
            "82(0001 () '$share/+/a' 00)", // 4.8.2-2
            "82(0001 () '$share/g' 00)",   // 4.8.2-2
        ],
    ),
    (
        "protocol_error",
        Some(0x82),
        &[
            "30('a' (01 02))",             // Payload Format Indicator 2
            "30('a' (08 'a/#'))",          // 3.3.2-14: a wildcard in the Response Topic
            "30('a' (0B 01))",             // 3.3.4-6: a Subscription Identifier from a client
            "30('a' (11 00000001))",       // a property of CONNECT
            "30('' (23 0001))",            // 3.3.4: an alias that was never set
            "82(0001 (0B 00) 'a' 00)",     // Subscription Identifier 0
            "82(0001 () '$share/g/a' 04)", // 3.8.3-4: No Local
            "A2(0001 (0B 01) 'a')",        // a property of SUBSCRIBE
            "E0(00 (11 00000001))",        // 3.14.2.2.2: an expiry after a CONNECT without one
        ],
    ),
    // 3.3.2-8, 3.3.2-9
    (
        "topic_alias_invalid",
        Some(0x94),
        &["30('a' (23 0000))", "32('a' 0001 (01 00 23 0000))", "30('a' (23 FFFF))"],
    ),
    ("payload_format", Some(0x99), &["30('a' (01 01) FF)"]),
];

/// Sends each input on a connection of its own, after `connect` if there is one.
async fn check(broker: &Broker, connect: Option<&str>, cases: Cases<'_>) {
    let (is_version_3, mut failures) = (connect == Some(CONNECT_3), Vec::new());
    for (reason, code, inputs) in cases {
        let counter = format!("{}/{reason}", connect.map_or("connects_refused", |_| "disconnects"));
        let mut before = broker.metric(&counter).await;
        for input in *inputs {
            let mut peer = match connect {
                Some(connect) => Peer::with(broker, connect).await,
                None => Peer::open(broker.mqtt).await,
            };
            // The DISCONNECT ends a connection that has wrongly survived.
            let input = input.replace('*', if is_version_3 { "" } else { "()" });
            let sent = peer.say(&format!("{input} E0()")).await.end().await;
            let count = broker.metric(&counter).await;
            if (sent, count) != (code.filter(|_| !is_version_3), before + 1) {
                failures.push(format!("{input:.80}: code {sent:02X?}, {counter} rose by {}", count - before));
            }
            before = count;
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Puts each value at the `?` of a packet.
async fn check_each(broker: &Broker, packet: &str, values: &[&str], reason: &str, code: u8) {
    let inputs: Vec<_> = values.iter().map(|value| packet.replace('?', value)).collect();
    let inputs: Vec<_> = inputs.iter().map(String::as_str).collect();
    check(broker, (!packet.starts_with("10")).then_some(CONNECT_5), &[(reason, Some(code), &inputs)]).await;
}

#[tokio::test]
async fn a_bad_first_packet_is_refused_with_its_reason_and_takes_no_client_id() {
    let broker = Broker::start("").await;
    let mut holder = broker.client("c").await;
    check(&broker, None, &[FIRST_PACKETS, CONNECTS_3, CONNECTS_5].concat()).await;
    holder.ping().await;
}

#[tokio::test]
async fn a_violation_of_version_3_closes_the_connection_and_is_counted() {
    let of_version_5: Cases = &[("malformed_packet", None, &["40(0001 00)", "E0(00)", "82(0001 'a' 04)"])];
    check(&Broker::start("").await, Some(CONNECT_3), &[OF_BOTH_VERSIONS, of_version_5].concat()).await;
}

#[tokio::test]
async fn a_violation_of_version_5_gets_its_reason_code_and_reaches_no_subscriber() {
    let broker = Broker::start("").await;
    let mut subscriber = Peer::new(&broker).await;
    subscriber.subscribe("#", 0).await;
    check(&broker, Some(CONNECT_5), &[OF_BOTH_VERSIONS, OF_VERSION_5].concat()).await;
    subscriber.hears_nothing().await;
}

#[tokio::test]
async fn a_property_that_comes_twice_is_a_protocol_error() {
    let broker = Broker::start("").await;
    let of_messages = ["01 00", "02 00000001", "03 't'", "08 'r'", "09 'd'"];
    let of_connects = ["11 00000001", "21 0001", "27 00001000", "22 0001", "19 01", "17 01", "15 'm'"];
    for (packet, properties) in [
        ("10('MQTT' 05 02 0000 (? ?) 'c')", &of_connects[..]),
        ("10('MQTT' 05 06 0000 () 'c' (? ?) 'w' 'x')", &[&of_messages[..], &["18 00000001"]].concat()),
        ("30('a' (? ?))", &[&of_messages[..], &["23 0001"]].concat()),
        ("40(0001 00 (? ?))", &["1F 'why'"]),
        ("62(0001 00 (? ?))", &["1F 'why'"]),
        ("82(0001 (? ?) 'a' 00)", &["0B 01"]),
        ("E0(00 (? ?))", &["1F 'why'", "11 00000000"]),
    ] {
        check_each(&broker, packet, properties, "protocol_error", 0x82).await;
    }
}

#[tokio::test]
async fn ill_formed_text_control_characters_and_noncharacters_are_malformed() {
    let broker = Broker::start("").await;
    // An overlong slash, a surrogate, half a character, and one beyond U+10FFFF.
    let ill_formed = ["0002 C0AF", "0003 EDA080", "0002 E282", "0004 F4908080"];
    let disallowed = ["'\0'", "'\n'", "'\x7F'", "'\u{9F}'", "'\u{FDD0}'", "'\u{FFFE}'", "'\u{10FFFF}'"];
    for packet in ["10('MQTT' 05 02 0000 () ?)", "30(? ())", "82(0001 () ? 00)"] {
        check_each(&broker, packet, &[&ill_formed[..], &disallowed].concat(), "malformed_packet", 0x81).await;
    }
    for packet in [
        "10('MQTT' 05 82 0000 () 'c' ?)",
        "10('MQTT' 05 06 0000 () 'c' () ? 'x')",
        "10('MQTT' 05 02 0000 (26 ? 'v') 'c')",
        "30('a' (03 ?))",
        "30('a' (08 ?))",
        "30('a' (26 'k' ?))",
        "40(0001 00 (1F ?))",
        "62(0001 00 (26 'k' ?))",
        "82(0001 (26 'k' ?) 'a' 00)",
        "A2(0001 () ?)",
        "A2(0001 (26 'k' ?) 'a')",
        "E0(00 (1F ?))",
    ] {
        check_each(&broker, packet, &["0001 FF", "'\0'"], "malformed_packet", 0x81).await;
    }
}

#[tokio::test]
async fn odd_but_legal_client_ids_and_topics_stay_unchanged_and_distinct() {
    let (broker, mut peers) = (Broker::start("").await, Vec::new());
    let plain = ["e", "E", "e ", " ", "/", "//", "e/", "..", "$", "%c"];
    let unicode = ["\u{FEFF}e", "\u{E9}", "e\u{301}", "\u{202E}e", "\u{200D}", "\u{FFFD}", "\u{10FFFD}"];
    for name in plain.into_iter().chain(unicode) {
        let mut peer = Peer::with(&broker, &format!("10('MQTT' 04 00 0000 '{name}')")).await;
        peer.ask(&format!("33('{name}' 0001 <x>)"), "40(0001)").await;
        peer.ask(&format!("82(0001 '{name}' 00)"), &format!("90(0001 00) 31('{name}' <x>)")).await;
        peers.push(peer);
    }
    for mut peer in peers {
        peer.hears_nothing().await;
    }
}

#[tokio::test]
async fn what_came_before_a_violation_counts_and_then_the_will_is_published() {
    let broker = Broker::start("").await;
    let mut subscriber = Peer::new(&broker).await;
    subscriber.subscribe("#", 1).await;
    let packets = "10('MQTT' 05 0E 0000 () 'c' () 'will' 'x') 30('before' ()) 00() 30('after' ())";
    assert_eq!(Peer::open(broker.mqtt).await.say(packets).await.end().await, Some(0x81));
    subscriber.hears("30('before' ()) 32('will' ~1 () <x>)").await;
    assert_eq!(subscriber.say("70(~1)").await.end().await, Some(0x82), "PUBCOMP answers no QoS 1");
}
