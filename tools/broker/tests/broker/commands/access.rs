//! Users, bans and the secret.

use super::shell::{ctl, ctl_with};
use crate::harness::packets::ConnectReturnCode::{self, BadUserNamePassword, Banned, Success};
use crate::harness::packets::Login;
use crate::harness::{Broker, Client, Cluster, Options, retained};

pub(super) fn login(user: &str, password: &str) -> Options {
    Options { login: Some(Login::new(user, password)), ..Options::transient("phone") }
}

async fn answer(broker: &Broker, options: &Options) -> ConnectReturnCode {
    Client::open(broker.mqtt).await.try_handshake(options).await.unwrap().code
}

#[tokio::test]
async fn a_change_of_the_users_holds_on_every_broker_when_the_command_returns() {
    let cluster = Cluster::start("auth.allow_anonymous = false").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    assert!(n1.log().contains("`broker ctl users add NAME`"), "a broker without users says what to do");
    ctl_with(n1, "users add ann", "first one\r\n").await.done();
    assert_eq!(answer(n2, &login("ann", "first one")).await, Success);
    ctl_with(n3, "users set ann", "second").await.done();
    ctl_with(n2, "users add ann", "other").await.fails(1, "exists");
    assert_eq!(answer(n1, &login("ann", "first one")).await, BadUserNamePassword);
    assert_eq!(answer(n2, &login("ann", "second")).await, Success);
    ctl_with(n2, "users set bob", "other").await.fails(1, "no user");
    ctl_with(n2, "users add bob", "\n").await.fails(1, "must be a password");
    ctl(n2, "users add bob password").await.fails(2, "unexpected argument");

    let hashed = ctl_with(&Broker::new(4, None), "users hash bob", "third\n").await;
    std::fs::write(n1.dir.path().join("good"), hashed.done()).unwrap();
    std::fs::write(n1.dir.path().join("bad"), format!("{}eve:plain\n", hashed.done())).unwrap();
    ctl(n1, "users import bad").await.fails(1, "line 2");
    ctl(n2, "users").await.lists(&["ann table"]);
    assert_eq!(ctl(n1, "users import good").await.done(), "imported 1 user\n");
    assert_eq!(answer(n3, &login("bob", "third")).await, Success);

    ctl(n2, "users delete ann").await.done();
    assert_eq!(answer(n3, &login("ann", "second")).await, BadUserNamePassword);
    ctl(n1, "users delete ann").await.fails(1, "no user");
}

#[tokio::test]
async fn a_ban_closes_and_refuses_connections_on_every_broker_until_it_is_deleted_or_expires() {
    let cluster = Cluster::start("").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    let ann = login("ann", "secret");
    let mut connected = ann.connect(n2).await;
    ctl(n1, "ban add client phone --for 2h").await.done();
    assert_eq!(connected.disconnect_code().await, 0x87);
    let left_s = ctl(n3, "ban --json").await.json()["rows"][0]["expires_in_s"].as_u64().unwrap();
    assert!((7_000..=7_200).contains(&left_s), "{left_s}");

    for (subject, for_others) in
        [("client phone", Success), ("user ann", Success), ("address 127.0.0.1", Banned)]
    {
        ctl(n1, &format!("ban add {subject}")).await.done();
        assert_eq!(
            (answer(n2, &ann).await, answer(n3, &Options::transient("other")).await),
            (Banned, for_others)
        );
        ctl(n2, "ban list").await.lists(&[&format!("{subject} -")]);
        ctl(n3, &format!("ban delete {subject}")).await.done();
        assert_eq!(answer(n2, &ann).await, Success);
    }
    ctl(n1, "ban delete user ann").await.fails(1, "is not banned");
    ctl(n1, "ban add address 10.0.0.0/8").await.fails(2, "not an IP address");
    ctl(n1, "ban add user ann --for 5").await.fails(2, "like 90s");
    ctl(n1, "ban add user ann --for 1s").await.done();
    n2.until("the ban has expired", async || answer(n2, &ann).await == Success).await;
}

#[tokio::test]
async fn a_broker_with_a_secret_answers_only_those_who_have_it() {
    let mut broker = Broker::new(1, None);
    ctl(&broker, "store secret new right").await.done();
    ctl(&broker, "store secret new wrong").await.done();
    broker.configure("node.secret_file = 'right'");
    broker.restart().await;
    for line in ["clients", "store table list", "cluster status"] {
        ctl(&broker, line).await.fails(1, "secret");
        ctl(&broker, &format!("--secret-file wrong {line}")).await.fails(1, "secret");
        ctl(&broker, &format!("--secret-file right {line}")).await.done();
    }
}

#[tokio::test]
async fn each_change_leaves_an_audit_event_without_a_password_or_its_hash() {
    let broker = Broker::start("").await;
    let mut device = Options::durable("phone").connect(&broker).await;
    device.publish(retained("door", "open")).await;
    let hashed = ctl_with(&broker, "users hash bob", "swordfish\n").await;
    std::fs::write(broker.dir.path().join("users"), hashed.done()).unwrap();

    let changes = [
        ("users add ann", "users add \"ann\""),
        ("users set ann", "users set \"ann\""),
        ("users import users", "users import of 1: \"bob\""),
        ("users delete ann", "users delete \"ann\""),
        ("ban add user eve --for 1m", "ban add \"user:eve\" --for 60s"),
        ("ban delete user eve", "ban delete \"user:eve\""),
        ("retained delete door", "retained delete"),
        ("kick phone", "kick \"phone\""),
        ("sessions discard phone", "sessions discard \"phone\""),
    ];
    for (line, _) in changes {
        let stdin =
            if line.starts_with("users add") || line.starts_with("users set") { "swordfish\n" } else { "" };
        ctl_with(&broker, line, stdin).await.done();
    }
    ctl(&broker, "users delete ann").await.fails(1, "no user");

    let events = ctl(&broker, "cluster events --json").await.json();
    let audits: Vec<_> = events.as_array().unwrap().iter().filter(|event| event["kind"] == "audit").collect();
    let (refused, done) = audits.split_last().unwrap();
    let texts: Vec<_> = done.iter().map(|event| event["what"].as_str().unwrap()).collect();
    assert_eq!(texts, changes.map(|(_, text)| format!("broker {text}")));
    assert_eq!(refused["error"], "refused");
    assert!(
        done.iter()
            .all(|event| event["error"].is_null() && event["from"].as_str().unwrap().starts_with("127."))
    );

    for text in [events.to_string(), broker.log()] {
        assert!(!text.contains("swordfish") && !text.contains("$argon2"), "{text}");
    }
}
