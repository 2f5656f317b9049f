//! `store-admin watch` on real processes: killed and resumed watchers, killed nodes, and how a watch ends.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tabularaft::Record;
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::TableRef;
use tabularaft_processes::binary::store_admin;
use tabularaft_processes::{NodeProcess, OwnedChild, PATIENCE, eventually, join_cluster, leader_of};

/// A running `store-admin watch`.
struct Watcher(OwnedChild);

impl Watcher {
    fn start(node: &str, args: &[&str]) -> Self {
        Self(
            OwnedChild::spawn(Command::new(store_admin()).args(["--node", node, "watch"]).args(args))
                .unwrap(),
        )
    }

    /// The last line may be half a line.
    fn lines(&self) -> Vec<Value> {
        self.0.stdout().lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    fn count(&self) -> usize {
        self.0.stdout().matches('\n').count()
    }

    fn signal(&self, signal: Signal) {
        self.0.signal(signal);
    }

    /// Waits for the end. Returns the printed lines, the exit status, and the text on stderr.
    fn ended(mut self) -> (Vec<Value>, ExitStatus, String) {
        let status = self.0.await_exit();
        (self.lines(), status, self.0.stderr())
    }

    /// SIGKILL. Returns the lines that a careful reader keeps: all lines up to the end of a log index.
    fn killed(self) -> Vec<Value> {
        self.signal(Signal::KILL);
        let mut lines = self.ended().0;
        while lines.last().is_some_and(|line| line["more"] == true) {
            lines.pop();
        }
        lines
    }
}

fn position(line: &Value) -> String {
    line["position"].as_str().unwrap().to_owned()
}

fn index(line: &Value) -> u64 {
    line["index"].as_u64().unwrap()
}

/// Follows the lines from the first word on; panics if one is missing, comes twice, or in another order.
fn replay(lines: &[Value]) -> BTreeMap<String, Value> {
    let first = serde_json::json!({"key": "first", "word": "w"});
    let (mut words, mut last) = (BTreeMap::from([("first".to_owned(), first)]), 0);
    for line in lines {
        assert!(index(line) >= last);
        last = index(line);
        let key = line["key"].as_str().unwrap().to_owned();
        let before = words.remove(&key).unwrap_or(Value::Null);
        assert_eq!(before, line["old"], "{line}");
        if line["change"] == "put" {
            words.insert(key, line["new"].clone());
        }
    }
    words
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_word", kind = "ordered-set", copy = "disc")]
struct DiscWord {
    #[key]
    key: String,
    word: String,
}

impl DiscWord {
    fn new(key: impl ToString, word: impl ToString) -> Self {
        Self { key: key.to_string(), word: word.to_string() }
    }
}

async fn client_of(node: &NodeProcess) -> AdminClient {
    AdminClient::connect(&node.address, None, PATIENCE).await.unwrap()
}

/// The request waits only briefly for a slow node.
async fn create_table_on_all(nodes: &[NodeProcess]) {
    client_of(&nodes[0]).await.create_table(DiscWord::table_def()).await.unwrap();
    for node in &nodes[1..] {
        node.until_done("table info disc_word");
    }
}

fn leader_among(nodes: &[NodeProcess]) -> usize {
    let leader = leader_of(nodes);
    nodes.iter().position(|node| node.name == leader.name).unwrap()
}

/// Writes and deletes words through a node until `stop` is set.
async fn write_words(client: AdminClient, writer: u64, stop: Arc<AtomicBool>, written: Arc<AtomicU64>) {
    let name = DiscWord::table_def().name;
    let table = TableRef { id: client.table(&name).await.unwrap().id, name };
    for number in 0_u64.. {
        if stop.load(Ordering::SeqCst) {
            return;
        }
        let word =
            |key: u64| DiscWord::new(format!("{:02}", (writer + key) % 40), format!("{writer} {number}"));
        let records = (0..3).map(|key| word(number * 3 + key).encode().unwrap().into()).collect();
        let done = match number % 4 {
            0 => client.delete(&table, word(number).key().into_bytes().into()).await.map(|_| ()),
            _ => client.put_many(&table, records).await.map(|_| ()),
        };
        match done {
            Ok(()) => drop(written.fetch_add(1, Ordering::SeqCst)),
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

/// Writes a word and returns the position after it.
async fn first_word(client: &AdminClient) -> String {
    let name = DiscWord::table_def().name;
    let table = TableRef { id: client.table(&name).await.unwrap().id, name };
    let record = DiscWord::new("first", "w").encode().unwrap();
    client.put_many(&table, vec![record.into()]).await.unwrap();
    client.status().await.unwrap().position.to_string()
}

/// The position before all changes, at which a watch can begin while the cluster still keeps all of them.
async fn beginning(client: &AdminClient) -> String {
    let cluster_id = client.status().await.unwrap().position.cluster_id();
    format!("0-0000-{0:016x}-{0:016x}-{cluster_id:032x}", 0)
}

async fn wait_for_more(written: &AtomicU64, more: u64) {
    let wanted = written.load(Ordering::SeqCst) + more;
    eventually("more is written", PATIENCE, || written.load(Ordering::SeqCst) >= wanted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watcher_that_is_killed_and_resumed_sees_every_change_once_also_when_the_leader_is_killed() {
    let mut nodes = join_cluster(3);
    create_table_on_all(&nodes).await;
    let from = first_word(&client_of(&nodes[0]).await).await;
    let leader = leader_among(&nodes);
    let (a, b) = ((leader + 1) % 3, (leader + 2) % 3);
    let (stop, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let mut writers = Vec::new();
    for writer in 0..4 {
        let client = client_of(&nodes[if writer % 2 == 0 { a } else { b }]).await;
        writers.push(tokio::spawn(write_words(client, writer, Arc::clone(&stop), Arc::clone(&written))));
    }
    wait_for_more(&written, 40).await;
    let watcher = Watcher::start(&nodes[a].address, &["disc_word", "--from", &from]);
    eventually("the watcher prints", PATIENCE, || watcher.count() > 50).await;
    let mut lines = watcher.killed();
    let from = position(lines.last().unwrap());
    // The next one watches another node, and sees the leader die.
    let watcher = Watcher::start(&nodes[b].address, &["disc_word", "--from", &from]);
    wait_for_more(&written, 40).await;
    nodes[leader].kill();
    wait_for_more(&written, 80).await;
    let seen = watcher.count();
    eventually("the watcher continues", PATIENCE, || watcher.count() > seen + 20).await;
    lines.extend(watcher.killed());
    let from = position(lines.last().unwrap());
    let watcher = Watcher::start(&nodes[a].address, &["disc_word", "--from", &from]);
    wait_for_more(&written, 20).await;
    stop.store(true, Ordering::SeqCst);
    for writer in writers {
        writer.await.unwrap();
    }
    let dumped = || -> BTreeMap<String, Value> {
        let dump = nodes[a].done(&["dump", "disc_word", "--read", "linearizable"]);
        let records = dump.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        records.map(|record| (record["key"].as_str().unwrap().to_owned(), record)).collect()
    };
    let dump = dumped();
    let replayed = || replay(&[&lines[..], &watcher.lines()].concat());
    eventually("the watcher has seen what the dump has", PATIENCE, || replayed() == dump).await;
    watcher.signal(Signal::INT);
    let (rest, status, stderr) = watcher.ended();
    assert!(status.success() && stderr.is_empty(), "{status} {stderr}");
    lines.extend(rest);
    assert_eq!(replay(&lines), dump);
    assert!(lines.len() as u64 > written.load(Ordering::SeqCst), "{} lines", lines.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_ends_with_its_table_and_says_when_changes_are_gone() {
    let mut node = NodeProcess::new(0);
    node.config = "history_bytes = 20000".to_owned();
    node.restart(&[]);
    let client = AdminClient::connect(&node.address, None, PATIENCE).await.unwrap();
    client.create_table(DiscWord::table_def()).await.unwrap();
    let start = beginning(&client).await;
    let members = Watcher::start(&node.address, &["--members", "--from", &start]);
    eventually("the members are printed", PATIENCE, || members.count() >= 3).await;
    members.signal(Signal::TERM);
    let (lines, status, _) = members.ended();
    assert!(status.success());
    assert!(lines.iter().any(|line| line["change"] == "admitted" && line["name"] == node.name), "{lines:?}");

    let one = Watcher::start(&node.address, &["disc_word", "--from", &start, "--key", "k2"]);
    let all = Watcher::start(&node.address, &["disc_word", "--from", &start, "--prefix", "k"]);
    for key in ["j", "k1", "k2"] {
        node.done(&["put", "disc_word", &format!(r#"{{"key":"{key}","word":"w"}}"#)]);
    }
    // A watch that begins after the drop finds no table.
    eventually("both watchers print", PATIENCE, || one.count() > 0 && all.count() > 0).await;
    node.done(&["table", "drop", "disc_word", "--yes"]);
    let changes = |watcher: Watcher| {
        let (lines, status, stderr) = watcher.ended();
        assert!(status.success(), "{stderr}");
        lines.iter().map(|line| (line["change"].to_string(), line["key"].clone())).collect::<Vec<_>>()
    };
    let put = |key: &str| ("\"put\"".to_owned(), Value::from(key));
    let of_table = |change: &str| (format!("{change:?}"), Value::Null);
    assert_eq!(changes(one), [of_table("created"), put("k2"), of_table("dropped")]);
    assert_eq!(changes(all), [of_table("created"), put("k1"), put("k2"), of_table("dropped")]);
    assert!(node.refused(&["watch", "disc_word"]).contains("no table disc_word"));

    client.create_table(DiscWord::table_def()).await.unwrap();
    let name = DiscWord::table_def().name;
    let table = TableRef { id: client.table(&name).await.unwrap().id, name };
    for number in 0..40 {
        let record = DiscWord::new(number, "x".repeat(1_000)).encode().unwrap();
        client.put_many(&table, vec![record.into()]).await.unwrap();
    }
    let refused = node.refused(&["watch", "disc_word", "--from", &start]);
    assert!(refused.contains("no longer kept") && refused.contains("now begins after"), "{refused}");
}

/// Writes these words through a node, one after the other.
async fn write_numbers(client: &AdminClient, numbers: std::ops::Range<u64>) {
    let name = DiscWord::table_def().name;
    let table = TableRef { id: client.table(&name).await.unwrap().id, name };
    for number in numbers {
        let record = DiscWord::new(format!("{number:03}"), "w").encode().unwrap();
        client.put_many(&table, vec![record.into()]).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_whose_node_dies_continues_at_another_with_nothing_lost_and_nothing_twice() {
    let mut nodes = join_cluster(3);
    create_table_on_all(&nodes).await;
    let leader = leader_among(&nodes);
    let (watched, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let client = client_of(&nodes[other]).await;
    let from = first_word(&client).await;
    let watcher = Watcher::start(&nodes[watched].address, &["disc_word", "--from", &from]);
    write_numbers(&client, 0..50).await;
    eventually("the watcher prints", PATIENCE, || watcher.count() > 20).await;
    nodes[watched].kill();
    write_numbers(&client, 50..100).await;
    eventually("the watcher continues", PATIENCE, || watcher.count() >= 100).await;
    watcher.signal(Signal::INT);
    let (lines, status, stderr) = watcher.ended();
    assert!(status.success() && stderr.is_empty(), "{status} {stderr}");
    let keys: Vec<&str> = lines.iter().map(|line| line["key"].as_str().unwrap()).collect();
    let wanted: Vec<String> = (0..100).map(|number| format!("{number:03}")).collect();
    assert_eq!(keys, wanted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_that_nobody_reads_any_more_ends_without_a_word() {
    let nodes = join_cluster(1);
    let client = client_of(&nodes[0]).await;
    client.create_table(DiscWord::table_def()).await.unwrap();
    let from = first_word(&client).await;
    let mut command = Command::new(store_admin());
    command.args(["--node", &nodes[0].address, "watch", "disc_word", "--from", &from]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    write_numbers(&client, 0..1).await;
    let mut line = String::new();
    stdout.read_line(&mut line).unwrap();
    assert!(line.contains("000"), "{line}");
    drop(stdout);

    // A process that another test is just starting has a copy of the pipe, so the next line may still find a reader.
    let deadline = std::time::Instant::now() + PATIENCE;
    for number in 1.. {
        if child.try_wait().unwrap().is_some() {
            break;
        }
        assert!(std::time::Instant::now() < deadline, "the watcher does not end");
        write_numbers(&client, number..number + 1).await;
    }
    let status = child.wait();
    let stderr = std::io::read_to_string(child.stderr.take().unwrap()).unwrap();
    assert!(status.unwrap().success() && stderr.is_empty(), "{stderr}");
}
