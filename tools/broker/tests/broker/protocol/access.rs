//! Passwords from a file, and the rules for topics.

use argon2::password_hash::PasswordHasher as _;
use argon2::{Argon2, Params};

use super::peer::{CONNECT_3, CONNECT_5, Peer};
use crate::harness::Broker;

/// The users ann, bob and `a/b` have the password `secret`.
async fn start(settings: &str) -> Broker {
    let hash = Argon2::from(Params::new(8, 1, 1, None).unwrap()).hash_password(b"secret").unwrap();
    let mut broker = Broker::new(1, None);
    let users = format!("# The users.\n\nann:{hash}\r\nbob:{hash}\na/b:{hash}");
    std::fs::write(broker.dir.path().join("users"), users).unwrap();
    broker.configure(&format!("auth.users_file = 'users'\n{settings}"));
    broker.restart().await;
    broker
}

fn login(user: &str, id: &str) -> String {
    format!("10('MQTT' 05 C0 0000 (11 0000FFFF) '{id}' '{user}' 'secret')")
}

#[tokio::test]
async fn a_client_without_the_right_password_changes_nothing() {
    let broker = start("auth.allow_anonymous = false").await;
    let mut ann = Peer::with(&broker, &login("ann", "c")).await;
    ann.subscribe("#", 0).await;
    for (connect, code) in [
        (CONNECT_5, 0x87),
        (CONNECT_3, 5),
        ("10('MQTT' 05 C6 0000 () 'c' () 'will' 'x' 'ann' 'Secret')", 0x86),
        ("10('MQTT' 05 82 0000 () 'c' 'ann')", 0x86),
        ("10('MQTT' 04 C2 0000 'c' 'ann' 0001FF)", 4),
        (&login("eve", "c"), 0x86),
    ] {
        let mut peer = Peer::open(broker.mqtt).await;
        assert_eq!(peer.say(&format!("{connect} 30('a' ())")).await.end().await, Some(code), "{connect}");
    }
    ann.hears_nothing().await;
    assert_eq!(broker.metric("connects_refused/not_authorized").await, 2);
    assert_eq!(broker.metric("connects_refused/bad_credentials").await, 4);
}

#[tokio::test]
async fn another_user_neither_resumes_nor_ends_a_session() {
    let broker = start("").await;
    let mut ann = Peer::with(&broker, &login("ann", "c")).await;
    ann.subscribe("a", 1).await;
    ann.ask("32('a' 0001 ())", "40(0001) 32('a' ~1 ())").await;
    for other in ["bob", "anonymous"] {
        assert_eq!(Peer::open(broker.mqtt).await.connect(&login(other, "c")).await, Some(0x87));
    }
    ann.hears_nothing().await;
    Peer::with(&broker, &login("ann", "c")).await.hears("3A('a' ~1 ())").await;
}

#[tokio::test]
async fn the_first_rule_that_applies_decides_and_no_name_widens_a_pattern() {
    let broker = start(
        "acl.default = 'deny'
         acl.rule = [{ permission = 'deny', action = 'publish', topics = ['home/%u/quota'] },
                     { permission = 'allow', topics = ['home/%u/#', 'device/%c'] },
                     { permission = 'allow', action = 'subscribe', client = 'screen', topics = ['news/+'] },
                     { permission = 'allow', user = 'a/b', topics = ['home/a/#'] }]",
    )
    .await;
    // Eve is not known, so she is anonymous.
    for (user, id, topic, may_publish, may_subscribe) in [
        ("ann", "c", "home/ann/x", true, true),
        ("ann", "c", "home/ann/quota", false, true),
        ("ann", "c", "home/bob/x", false, false),
        ("ann", "c", "home/a/x", false, false),
        ("eve", "c", "home/eve/x", false, false),
        ("eve", "c", "device/c", true, true),
        ("eve", "#", "device/c", false, false),
        ("eve", "+", "device/c", false, false),
        ("eve", "c/d", "device/c/d", false, false),
        ("eve", "c", "news/x", false, false),
        ("eve", "screen", "news/x", false, true),
        ("a/b", "c", "home/a/x", true, true),
        ("a/b", "c", "home/a/b/quota", false, true),
    ] {
        println!("{user} as {id} on {topic}");
        let mut peer =
            Peer::with(&broker, &format!("10('MQTT' 05 C2 0000 () '{id}' '{user}' 'secret')")).await;
        peer.ask(&format!("32('{topic}' 0001 ())"), if may_publish { "40(0001)" } else { "40(0001 87)" })
            .await;
        let codes = if may_subscribe { "90(0001 () 00 00 87)" } else { "90(0001 () 87 87 87)" };
        peer.ask(&format!("82(0001 () '{topic}' 00 '$share/g/{topic}' 00 'news/#' 00)"), codes).await;
    }
}

#[tokio::test]
async fn no_wildcard_alias_or_will_gets_past_a_denial() {
    let broker = Broker::start(
        "acl.hide_subscribe_reason = true
         acl.rule = [{ permission = 'deny', action = 'subscribe', topics = ['hidden'] },
                     { permission = 'deny', action = 'publish', topics = ['fixed'] }]",
    )
    .await;
    let mut peer = Peer::new(&broker).await;
    peer.ask("33('hidden' 0001 () <x>) 35('fixed' 0002 (23 0001) <x>)", "40(0001) 50(0002 87)").await;
    peer.ask("82(0001 () '#' 00 'hidden' 00)", "90(0001 () 00 80)").await;
    peer.ask("32('hidden' 0001 ()) 32('' 0002 (23 0001))", "40(0001) 40(0002 87)").await;
    Peer::with(&broker, CONNECT_3).await.ask("32('fixed' 0001)", "40(0001)").await;
    let will = "10('MQTT' 05 06 0000 () 'c' () 'fixed' 'x')";
    assert_eq!(Peer::open(broker.mqtt).await.connect(will).await, Some(0x87));
    peer.hears_nothing().await;
    assert_eq!(broker.metric("messages_dropped/not_authorized").await, 5);
    assert_eq!(broker.metric("subscribes_refused/not_authorized").await, 1);
}
