//! What the operator's command answers to wrong input: each error names the cause and the solution. Exit code 2 is
//! for wrong usage, 1 for what is refused or fails.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tabularaft_processes::binary::store_admin;
use tabularaft_processes::{NodeProcess, PATIENCE, wait_for_blocking};

const WRONG: i32 = 2;
const REFUSED: i32 = 1;

struct Node {
    dir: tempfile::TempDir,
    process: NodeProcess,
}

impl Node {
    /// A node with a table `word` of three records, and a table `pair` with a key of two fields.
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut process = NodeProcess::new(1);
        process.name = "n1@127.0.0.1".to_owned();
        process.address = "localhost:0".to_owned();
        process.restart(&[]);
        let node = Self { dir, process };
        node.done(
            "table create word --kind ordered-set --copy ram --field text:string --field rank:u64 --field tags:list<string> \
             --field part:f64? --key text --index rank --index each:tags",
        );
        node.done("table create pair --kind set --copy disc --field a:string --field b:i64 --key a --key b");
        for (text, rank, tags) in [("a", 1, r#"["x"]"#), ("b", 2, r#"["x","y"]"#), ("c", 2, "[]")] {
            let record = format!(r#"{{"text":"{text}","rank":{rank},"tags":{tags}}}"#);
            node.process.done(&["put", "word", &record]);
        }
        node.done(r#"put pair {"a":"x","b":-1}"#);
        node
    }

    fn file(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::write(&path, content).unwrap();
        path
    }

    fn done(&self, line: &str) -> String {
        self.process.done(&line.split_whitespace().collect::<Vec<_>>())
    }

    /// Runs the command, which has to fail with this code and print every part of `said`.
    fn fails(&self, args: &[&str], code: i32, said: &[&str]) {
        let output = self.process.admin(args);
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{args:?}: {message}");
        for part in said {
            assert!(message.contains(part), "{args:?} does not say {part:?}: {message}");
        }
        reads_well(args, &message);
    }

    /// As [`Self::fails`], for words without blanks in them.
    fn all_fail(&self, code: i32, cases: &[(&str, &[&str])]) {
        for (line, said) in cases {
            self.fails(&line.split_whitespace().collect::<Vec<_>>(), code, said);
        }
    }
}

/// One line, no cause twice, no time with nanoseconds, no debug output of Rust values.
fn reads_well(args: &[&str], message: &str) {
    let first = message.lines().next().unwrap();
    assert!(first.starts_with("error: "), "{args:?}: {message}");
    let parts: Vec<&str> = first.split(": ").filter(|part| part.len() > 12).collect();
    let mut distinct = parts.clone();
    distinct.sort_unstable();
    distinct.dedup();
    assert_eq!(parts.len(), distinct.len(), "{args:?} says something twice: {first}");
    assert!(
        !["Some(", "None", "Err(", "{ ", "(os error 2))"].iter().any(|form| first.contains(form)),
        "{first}"
    );
    let is_long = |word: &str| {
        let fraction = word.split_once('.').map(|(_, fraction)| fraction).unwrap_or_default();
        fraction.ends_with('s') && fraction.bytes().filter(u8::is_ascii_digit).count() > 2
    };
    assert!(!first.split_whitespace().any(is_long), "{args:?}: {first}");
}

#[test]
fn wrong_usage_is_named_with_how_it_is_written() {
    let node = Node::start();
    node.all_fail(
        WRONG,
        &[
            ("table list --node localhost", &["localhost has no port", "localhost:7100"]),
            (
                "table create t --kind set --copy ram --field a:u64 --field b:u64 --key a --index a,b",
                &["index add TABLE NAME --on a,b"],
            ),
            ("table list --node 7100", &["localhost:7100"]),
            ("table list --node http://db1:7100/", &["is a URL", "such as db1:7100"]),
            ("cluster join db1", &["db1 has no port"]),
            ("import word --from db1", &["db1 has no port"]),
            ("recover --data-dir d --from-cluster db1", &["db1 has no port"]),
            ("node run --name n2@h --diskless --listen db1", &["db1 has no port"]),
            ("node run --name n2@h --diskless --listen h:1 --join db1", &["db1 has no port"]),
            ("node run --name n2@h --diskless --listen h:1 --join h:1", &["names this node itself"]),
            ("node run --name n2@h --diskless --listen h:1 --advertise 0.0.0.0:1", &["every address"]),
            ("node run --name n2 --diskless --listen h:1", &["name@host"]),
            ("scan word --limit -1", &["'-1' for '--limit", "out of range"]),
            ("scan word --limit many", &["not a whole number"]),
            ("table set word --records-max -1", &["'-1' for '--records-max", "out of range"]),
            ("table set word --ttl 5", &["5m"]),
            ("table list --timeout -1", &["'-1' for '--timeout", "more than 0"]),
            ("scan word --where rank!2", &["is not FIELD=VALUE", ">="]),
            ("scan word --where rank", &["FIELD=VALUE"]),
            ("scan word --where any:tags=x", &["each:FIELD"]),
            ("table create t --kind set --copy ram --field a:u64 --key b", &["the key names the field `b`"]),
            ("table create t --kind set --copy ram --field a --key a", &["such as a:string"]),
            ("table create t --kind heap --copy ram --field a:u64 --key a", &["ordered-set"]),
            ("restore f --into a", &["T=NEW"]),
        ],
    );
    node.fails(&["scan", "word", "--where", "the rank=2"], WRONG, &["FIELD=VALUE"]);
}

#[test]
fn a_table_that_is_not_there_is_named_by_every_command_in_the_same_words() {
    let node = Node::start();
    let file = node.file("t.ndjson", "{}\n");
    let load = format!("load nosuch {}", file.display());
    for line in [
        "table drop nosuch",
        "table clear nosuch",
        "table info nosuch",
        "table rename nosuch other",
        "table set nosuch --ttl 5s",
        "table set nosuch --read-only on",
        "table set nosuch --copy disc",
        "table transform nosuch --add a:u64?",
        "index add nosuch a",
        "index drop nosuch a",
        "index list nosuch",
        "copy-table nosuch --to n1@127.0.0.1 --copy disc",
        "del-copy nosuch --on n1@127.0.0.1",
        "put nosuch {}",
        "get nosuch a",
        "delete nosuch a",
        "scan nosuch",
        "scan nosuch --explain",
        "dump nosuch",
        "watch nosuch",
        &load,
    ] {
        let args: Vec<&str> = line.split_whitespace().collect();
        node.fails(&args, REFUSED, &["there is no table nosuch; `store-admin table list` lists them"]);
    }
}

#[test]
fn what_is_refused_is_named_with_the_way_out() {
    let node = Node::start();
    let path = node.dir.path().to_str().unwrap();
    node.all_fail(
        REFUSED,
        &[
            ("table list --node 127.0.0.1:1", &["cannot reach 127.0.0.1:1", "is the node running there?"]),
            ("cluster join 127.0.0.1:1", &["cannot reach 127.0.0.1:1"]),
            ("cluster remove n9@h", &["n9@h is not a member", "cluster status"]),
            ("copy-table word --to n9@h --copy disc", &["n9@h is not a member", "cluster status"]),
            ("table list --secret-file nosuch", &["nosuch"]),
            ("get word nosuch", &["no record with key nosuch"]),
            ("get pair x", &["JSON array [a:string, b:i64]"]),
            ("scan word --where colour=1", &["no field `colour`", "text, rank, tags, part"]),
            ("scan word --where rank=high", &["`rank`", "expected u64"]),
            ("scan word --where tags=x", &["each:tags=ITEM"]),
            ("scan word --where each:rank=2", &["not a list", "rank=VALUE"]),
            ("scan word --where function:nosuch=1", &["`nosuch`"]),
            ("put word {}", &["field `text` is missing", "nothing was written"]),
            ("put word {text:a}", &["single quotes"]),
            ("load word nosuch", &["cannot read nosuch"]),
            ("table create --from-json nosuch", &["cannot read nosuch"]),
            ("backup nosuch/b", &["nosuch/b"]),
            ("backup /dev/null", &["must be written to a file"]),
            ("dump word nosuch/b", &["cannot write nosuch/b"]),
            ("backup-info nosuch", &["nosuch"]),
        ],
    );
    node.fails(&["get", "word", ""], REFUSED, &["no record with key \"\""]);
    for args in [["load", "word", path], ["dump", "word", path], ["backup", "--overwrite", path]] {
        node.fails(&args, REFUSED, &[path, "is a directory"]);
    }
}

#[test]
fn json_is_read_exactly_or_refused() {
    let node = Node::start();
    for (record, said) in [
        (r#"{"text":"n","rank":1,"rank":2,"tags":[]}"#, "is given twice"),
        (r#"{"text":"n","rank":18446744073709551616,"tags":[]}"#, "expected u64"),
        (
            r#"{"text":"n","rank":1,"tags":[],"part":9007199254740993}"#,
            "cannot hold 9007199254740993 exactly",
        ),
        (r#"{"text":"n","rank":1,"tags":[],"part":18446744073709551617}"#, "18446744073709551617"),
        ("{\"text\":", "not JSON"),
        ("", "not JSON"),
    ] {
        node.fails(&["put", "word", record], REFUSED, &[said, "nothing was written"]);
        let file = node.file("bad.ndjson", format!("{record}\n"));
        if !record.is_empty() {
            node.fails(&["load", "word", file.to_str().unwrap()], REFUSED, &["bad.ndjson line 1", said]);
        }
    }
    let exact = format!(r#"{{"text":"n","rank":{},"tags":[],"part":9007199254740992.0}}"#, u64::MAX);
    node.process.done(&["put", "word", &exact]);
    assert_eq!(node.done("get word n").trim_end(), exact);
    let windows = node.file("windows.ndjson", format!("\u{feff}{exact}\r\n\r\n{exact}\r\n"));
    node.process.done(&["load", "word", windows.to_str().unwrap()]);
}

#[test]
fn what_would_destroy_something_is_refused_until_it_is_said() {
    let node = Node::start();
    node.fails(&["table", "set", "word", "--ttl", "1d"], REFUSED, &["sets ttl to 1day", "--yes"]);
    assert_eq!(node.done("scan word").lines().count(), 3);
    node.done("table set word --ttl 1d --yes");
    node.done("table set word --ttl 2d");
    node.done("table set word --ttl none");

    let file = |name: &str| node.dir.path().join(name);
    for (name, command) in [("b", &["backup"][..]), ("t", &["dump", "word"]), ("all", &["dump", "--all"])] {
        let path = file(name);
        let args = [command, &[path.to_str().unwrap()]].concat();
        node.process.done(&args);
        let before = std::fs::read(&path).unwrap();
        node.fails(&args, REFUSED, &["exists and is not overwritten", "--overwrite"]);
        assert_eq!(std::fs::read(&path).unwrap(), before);
        node.process.done(&[&args[..], &["--overwrite"]].concat());
    }
    assert_eq!(parts(node.dir.path()), 0);
}

fn parts(dir: &Path) -> usize {
    let names = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().ends_with(".part")).count()
}

#[test]
fn a_dump_that_is_interrupted_leaves_nothing_behind() {
    let dir = tempfile::tempdir().unwrap();
    // It accepts connections and sends nothing, so the dump waits for its records.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut dump = Command::new(store_admin())
        .args(["--node", &silent.local_addr().unwrap().to_string(), "dump", "word"])
        .arg(dir.path().join("word.ndjson"))
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_for_blocking("the file is begun", PATIENCE, || parts(dir.path()) == 1);
    kill_process(Pid::from_child(&dump), Signal::INT).unwrap();
    assert_eq!(dump.wait().unwrap().code(), Some(REFUSED));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn conditions_find_records_by_key_and_through_every_kind_of_index() {
    let node = Node::start();
    for (condition, way, found) in [
        ("text=b", "by key, 1 record to look at\n", 1),
        ("text=nosuch", "by key, 0 records to look at\n", 0),
        ("rank=2", "index rank, 2 records to look at\n", 2),
        ("rank>=1", "index rank, 3 records to look at\n", 3),
        ("rank<2", "index rank, 1 record to look at\n", 1),
        ("rank!=2", "in key order, 3 records to look at\n", 1),
        ("text>a", "by key, 2 records to look at\n", 2),
        ("each:tags=x", "index tags, 2 records to look at\n", 2),
        (r#"tags=["x","y"]"#, "in key order, 3 records to look at\n", 1),
    ] {
        assert_eq!(node.process.done(&["scan", "word", "--where", condition, "--explain"]), way);
        assert_eq!(
            node.process.done(&["scan", "word", "--where", condition]).lines().count(),
            found,
            "{condition}"
        );
    }
    for (line, way, found) in [
        ("scan pair --where a=x --where b=-1", "by key, 1 record to look at\n", 1),
        ("scan pair --where a=x", "in key order, 1 record to look at\n", 1),
        ("scan word --where text=b --where rank=1", "by key, 1 record to look at\n", 0),
        ("scan word --where text=b --from c", "by key, 1 record to look at\n", 0),
    ] {
        assert_eq!(node.done(&format!("{line} --explain")), way, "{line}");
        assert_eq!(node.done(line).lines().count(), found, "{line}");
    }
}

#[test]
fn a_write_on_a_removed_node_is_refused_at_once_with_the_reason() {
    let node = Node::start();
    let join = ["--join", node.process.address.as_str()];
    let other = NodeProcess::launch("n2@127.0.0.1", &join);
    node.done("cluster remove n2@127.0.0.1 --live");
    let write = || other.refused(&["table", "clear", "word", "--yes"]);
    wait_for_blocking("the node knows of its removal", PATIENCE, || write().contains("was removed"));
    let began = Instant::now();
    assert!(write().contains("`store-admin cluster join` makes it a member again"));
    // A write without a leader waits for 10 s.
    assert!(began.elapsed() < Duration::from_secs(8), "{:?}", began.elapsed());
}
