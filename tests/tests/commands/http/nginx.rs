//! The guide's nginx block and its JavaScript example.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tabularaft::remote::{RemoteSubscription, RemoteTable};
use tabularaft::{Record, Rejection, WriteError};
use tabularaft_processes::network::reserved_port::ReservedPort;
use tabularaft_processes::{
    NodeProcess, OwnedChild, await_one_cluster, has_program, leader_of, on_loopback, static_seeds,
};
use tabularaft_tests::{PATIENCE, wait_for_blocking};
use tokio::runtime::Runtime;

use super::chromium::Chromium;
use super::support::{Http, succeeds, under_load};

const USERS: &str = "/store/api/v1/tables/user";

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "user", kind = "ordered-set", copy = "disc")]
struct User {
    #[key]
    id: u64,
    name: String,
}

fn block_of_the_guide(language: &str) -> &'static str {
    let guide = include_str!("../../../../docs/guide/http-api.md");
    guide.split("```").find_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).unwrap()
}

/// Three nodes with the table `user`, behind nginx.
struct Proxied {
    _nginx: OwnedChild,
    nodes: Vec<NodeProcess>,
    http: Http,
    token: String,
    _ports: [ReservedPort; 4],
}

impl Proxied {
    fn start() -> Self {
        let ports = [(); 4].map(|()| ReservedPort::take().unwrap());
        let front = ports[3].address().to_string();
        let mut block = block_of_the_guide("nginx").replace("8080", &front);
        let mut nodes = on_loopback(3);
        let seeds = static_seeds(&nodes);
        for (at, node) in nodes.iter_mut().enumerate() {
            let address = ports[at].address().to_string();
            block = block.replace(&format!("10.0.0.{}:7180", at + 1), &address);
            node.start_with(&[&seeds, "--form=first-seed", "--http", &address, "--http-behind-proxy"], "");
        }
        assert!(!block.contains("10.0.0."), "{block}");
        await_one_cluster(&nodes);
        nodes[0].done(
            "table create user --kind ordered-set --copy disc --field id:u64 --field name:string --key id",
        );
        let token = nodes[0].done("token create shop --role write").trim().to_owned();
        // A node looks a token up in its own copy, and `token create` waits only briefly for a slow node.
        for node in &nodes {
            node.until_done("scan user --read linearizable");
        }

        let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|it| format!("{it}_temp_path {it};"))
            .concat();
        let settings = format!(
            "daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {folders} {block} }}"
        );
        fs::write(nodes[0].dir().join("nginx.conf"), settings).unwrap();
        let nginx = OwnedChild::spawn(
            Command::new("nginx").args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(nodes[0].dir()),
        )
        .unwrap();
        wait_for_blocking("nginx listens", PATIENCE, || TcpStream::connect(&front).is_ok());
        Self { _nginx: nginx, nodes, http: Http::at(&front).token(&token), token, _ports: ports }
    }

    /// The table through a typed client that has only the token and the URL of nginx.
    async fn typed_users(&self) -> RemoteTable<User> {
        let url = format!("{}/store", self.http.url());
        let client = tabularaft_http::connect(&url, Some(&self.token)).await.unwrap();
        client.with_timeout(PATIENCE).table().await.unwrap()
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_javascript_example_and_the_console_work_behind_nginx() {
    if !["nginx", "node", "chromium"].into_iter().all(has_program) {
        return;
    }
    let proxied = Proxied::start();
    let url = format!("{}/store", proxied.http.url());
    let mut script = Command::new("node");
    script.args(["--input-type=module", "--eval", block_of_the_guide("js")]);
    let printed = succeeds(script.env("STORE_URL", &url).env("STORE_TOKEN", &proxied.token));
    assert!(block_of_the_guide("js").ends_with(&format!("// {printed}")), "{printed}");

    let mut browser = Chromium::start();
    browser.open(&format!("{url}/console#/tables/user"));
    browser.shows("This node needs a token");
    browser.type_text(&proxied.token);
    browser.enter();
    browser.shows("9007199254740993");
}

/// The keys of the changes before that of key 0.
fn follow(http: &Http, mut after: String) -> Vec<u64> {
    let mut keys = Vec::new();
    loop {
        let events = http.watch(&format!("{USERS}/watch?from={after}"));
        assert_eq!(events.status, 200);
        for (id, event) in events.until_end() {
            after = id;
            match event["key"].as_u64() {
                Some(0) => return keys,
                key => keys.extend(key),
            }
        }
    }
}

/// The same through a typed client, which must change its node without an error.
async fn follow_typed(mut changes: RemoteSubscription<User>) -> Vec<u64> {
    let mut keys = Vec::new();
    loop {
        match changes.next().await.unwrap().unwrap().new.unwrap().id {
            0 => return keys,
            key => keys.push(key),
        }
    }
}

/// Inserts a user, and reads the user back at whichever node nginx chooses.
///
/// A stopping node resets a connection that it has not accepted yet, and nginx cannot tell that from a crash. So the
/// outcome may be unknown, and only the repetition of such a write may find its key taken.
async fn insert_typed(users: &RemoteTable<User>, id: u64) {
    let user = User { id, name: "typed".to_owned() };
    let mut outcome = users.insert_new(&user).await;
    let is_repeated = matches!(outcome, Err(WriteError::Unknown { .. }));
    if is_repeated {
        eprintln!("user {id}: {outcome:?}");
        outcome = users.insert_new(&user).await;
    }
    let is_taken = matches!(outcome, Err(WriteError::Rejected(Rejection::KeyExists { .. })));
    assert!(outcome.is_ok() || (is_repeated && is_taken), "user {id}: {outcome:?}");

    if is_taken {
        users.linearize().await.unwrap();
    }
    assert_eq!(users.get(id).await.unwrap(), Some(user));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_drained_rolling_restart_behind_nginx_fails_no_write_and_misses_no_change() {
    if !has_program("nginx") {
        return;
    }
    let mut proxied = Proxied::start();
    let http = proxied.http.clone();
    let page = http.get(&format!("{USERS}/records?read=linearizable")).ok();
    let watch = std::thread::spawn(move || follow(&http, page["position"].as_str().unwrap().to_owned()));

    let runtime = Runtime::new().unwrap();
    let users = runtime.block_on(proxied.typed_users());
    let typed_watch = runtime.spawn(follow_typed(runtime.block_on(users.changes()).unwrap()));

    // A write that nginx has sent twice would fail its condition.
    let writer = proxied.http.with("if-none-match", "*");
    let put = |id: u64| {
        writer
            .send("PUT", &format!("{USERS}/records?key={id}"), json!({ "id": id, "name": "" }).to_string())
            .ok();
    };
    let next = AtomicU64::new(1);
    // Even threads write JSON, and odd threads use the typed client.
    let written = [AtomicU64::new(0), AtomicU64::new(0)];
    let write = |thread: usize| {
        let id = next.fetch_add(1, Ordering::Relaxed);
        match thread % 2 {
            0 => put(id),
            _ => runtime.block_on(insert_typed(&users, id)),
        }
        written[thread % 2].fetch_add(1, Ordering::Relaxed);
    };
    under_load(16, write, || {
        for node in &mut proxied.nodes {
            await_writes(&written);
            node.done("node drain");
            node.done("node await-safe-to-stop --timeout 60");
            node.stop();
            await_writes(&written);
            node.start();
            node.await_line("ready name=");
        }
    });

    put(0);
    let mut keys = watch.join().unwrap();
    assert!(runtime.block_on(typed_watch).unwrap() == keys, "the two subscribers saw different changes");
    keys.sort_unstable();
    eprintln!("{} changes; JSON and typed writes: {written:?}", keys.len());
    assert!(keys.into_iter().eq(1..next.into_inner()));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_late_write_at_a_paused_follower_undoes_nothing() {
    if !has_program("nginx") {
        return;
    }
    let proxied = Proxied::start();
    let runtime = Runtime::new().unwrap();
    let users = runtime.block_on(proxied.typed_users());
    let hasty = users.with_timeout(Duration::from_secs(1));
    let leader = leader_of(&proxied.nodes);
    let follower = proxied.nodes.iter().find(|node| node.address != leader.address).unwrap();

    follower.process().pause();
    let mut unknown = 0;
    for id in 0.. {
        let first = runtime.block_on(hasty.insert(&User { id, name: "first".to_owned() }));
        unknown += u32::from(matches!(first, Err(WriteError::Unknown { .. })));
        wait_for_blocking("the second write succeeds", PATIENCE, || {
            runtime.block_on(hasty.insert(&User { id, name: "second".to_owned() })).is_ok()
        });
        if unknown == 5 {
            break;
        }
    }
    follower.process().signal(rustix::process::Signal::CONT);

    // This write queues behind the requests that the follower has found in its sockets.
    follower.until_done(r#"put user {"id":1000000,"name":"second"}"#);
    runtime.block_on(users.linearize()).unwrap();
    let found = runtime.block_on(users.query().records()).unwrap();
    assert!(found.iter().all(|user| user.name == "second"), "{found:?}");
}

/// Waits until each count has grown.
fn await_writes(counts: &[AtomicU64]) {
    for count in counts {
        let before = count.load(Ordering::Relaxed);
        wait_for_blocking("writes continue", PATIENCE, || count.load(Ordering::Relaxed) > before + 50);
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn each_node_behind_nginx_resumes_a_watch_from_before_its_restart() {
    if !has_program("nginx") {
        return;
    }
    let mut proxied = Proxied::start();
    let page = proxied.http.get(&format!("{USERS}/records?read=linearizable")).ok();
    for id in [2, 1, 0] {
        proxied.nodes[0].done(&format!(r#"put user {{"id":{id},"name":""}}"#));
    }
    proxied.nodes[0].stop();
    proxied.nodes[0].start();
    proxied.nodes[0].await_line("ready name=");
    for _ in &proxied.nodes {
        assert_eq!(follow(&proxied.http, page["position"].as_str().unwrap().to_owned()), [2, 1]);
    }
}
