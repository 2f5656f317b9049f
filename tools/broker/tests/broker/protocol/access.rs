//! Passwords from a file, and the rules for topics.

use argon2::password_hash::PasswordHasher as _;
use argon2::{Argon2, Params};

use super::peer::{CONNECT_3, CONNECT_5, Peer, bytes};
use crate::commands::shell::ctl;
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

#[tokio::test]
async fn a_rule_for_shared_subscriptions_applies_to_filters_and_to_each_job() {
    let broker = Broker::start(
        "acl.default = 'deny'
         acl.rule = [{ permission = 'allow', action = 'publish', topics = ['#'] },
                     { permission = 'deny', topics = ['$share/+/jobs/secret'] },
                     { permission = 'allow', client = 'worker', topics = ['$share/workers/#'] },
                     { permission = 'deny', topics = ['$share/#'] },
                     { permission = 'allow', client = 'screen', topics = ['jobs/#'] },
                     { permission = 'deny', topics = ['$share/workers'] }]",
    )
    .await;
    let subscribe = "82(0001 () '$share/workers/jobs/#' 01 '$share/others/jobs/#' 01 'jobs/a' 00)";
    let mut screen = Peer::with(&broker, "10('MQTT' 05 02 0000 () 'screen')").await;
    screen.ask(subscribe, "90(0001 () 87 87 00)").await;
    for expiry in ["", "11 0000FFFF"] {
        let mut worker = Peer::with(&broker, &format!("10('MQTT' 05 02 0000 ({expiry}) 'worker')")).await;
        worker.ask(subscribe, "90(0001 () 01 87 87)").await;
        screen.publish("jobs/secret", "").await;
        screen.publish("jobs/b", "").await;
        worker.hears("32('jobs/b' ~1 ())").await;
        worker.say("40(~1) 30('jobs/c' ())").await.hears("30('jobs/c' ())").await;
    }
    broker.until_logged(&["can never match", "rule=6", "$share/GROUP/#"]).await;
    assert_eq!(broker.log().matches("can never match").count(), 1);
}

/// The lines of `mosquitto_passwd` for the password `secret`, in its two forms.
const OF_MOSQUITTO: &str = "\
    old:$6$aYngeydPdKPFasfX$lxp/8X95M+RBI1sYWSdcW/+0DvBsEH360yW3IjVgIJ6ez2Z4Qhh0UXKWe2/BXXHCBVsqqok5mjCk3f/JL8KKwA==\r\n\
    new:$7$101$Jrj0d8vkIcqpUTm0$u7gvTH7bKc2LFuwkxS0fOov1uipfDycgUx56l4r+m8cjNj8u9KRzJ9axLp3DH6jvrJIcgidJgHXmG4e+cnyEVA==\r\n";

async fn code(broker: &Broker, connect: &str) -> Option<u8> {
    Peer::open(broker.mqtt).await.connect(connect).await
}

#[tokio::test]
async fn the_users_of_a_password_file_of_mosquitto_connect() {
    let broker = Broker::start("auth.allow_anonymous = false").await;
    std::fs::write(broker.dir.path().join("passwd"), format!("\u{feff}{OF_MOSQUITTO}")).unwrap();
    assert_eq!(ctl(&broker, "users import passwd").await.done(), "imported 2 users\n");
    for user in ["old", "new"] {
        assert_eq!(code(&broker, &login(user, user)).await, Some(0));
        assert_eq!(code(&broker, &login(user, user).replace("secret", "Secret")).await, Some(0x86));
    }
}

#[tokio::test]
async fn sighup_reloads_the_users_file_unless_it_is_broken() {
    let broker = start("auth.allow_anonymous = false").await;
    let (mut ann, file) = (Peer::with(&broker, &login("ann", "c")).await, broker.dir.path().join("users"));
    let renamed = std::fs::read_to_string(&file).unwrap().replace("ann:", "cat:");
    std::fs::write(&file, renamed).unwrap();
    broker.hang_up();
    broker.until("the new user connects", async || code(&broker, &login("cat", "d")).await == Some(0)).await;
    assert_eq!(code(&broker, &login("ann", "e")).await, Some(0x86));
    std::fs::write(&file, "eve:plain").unwrap();
    broker.hang_up();
    broker.until_logged(&["cannot be reloaded", "users line 1"]).await;
    assert_eq!(code(&broker, &login("bob", "f")).await, Some(0));
    ann.hears_nothing().await;
}

/// More CONNECTs of an unknown user than the broker checks in some seconds.
async fn storm(broker: &Broker) -> Vec<Peer> {
    let mut peers = Vec::new();
    for _ in 0..100 * std::thread::available_parallelism().unwrap().get() {
        peers.push(Peer::open(broker.mqtt).await);
        peers.last_mut().unwrap().say(&login("eve", "c")).await;
    }
    peers
}

#[tokio::test]
async fn the_password_of_a_client_that_has_given_up_is_not_checked() {
    let broker = start("auth.allow_anonymous = false").await;
    broker.pause();
    let count = storm(&broker).await.len() as u64;
    broker.resume();
    broker.until_metric("connects_refused", count).await;
    assert!(broker.metric("connects_refused/connection_lost").await > count / 2);
}

#[tokio::test]
async fn under_overload_the_newest_password_is_checked_first() {
    let broker = start("auth.allow_anonymous = false\nlimits.connect_timeout_ms = 600000").await;
    let waiting = storm(&broker).await;
    broker.until_metric("bytes_received", (waiting.len() * bytes(&login("eve", "c")).len()) as u64).await;
    Peer::with(&broker, &login("ann", "d")).await;
    assert!(broker.metric("connects_refused").await < waiting.len() as u64 * 9 / 10);
}
