//! The archive `stored` of a release: data directories, a backup and a dump, and what each of them must hold.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tabularaft_processes::NodeProcess;
use tabularaft_tests::releases::unpacked;
use tempfile::TempDir;

/// The cases that are data directories, with the number of their nodes.
pub(crate) const CLUSTERS: [(&str, usize); 3] = [("one", 1), ("killed", 1), ("three", 3)];

/// A cluster that was stored at a lower feature level raises itself to this one.
pub(crate) const SERVED_LEVEL: u64 = 6;

pub(crate) struct Samples(TempDir);

impl Samples {
    pub(crate) fn of(archive: &Path) -> Self {
        Self(unpacked(archive))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Starts nodes on the directories `n1`, `n2`, … of a folder, or on new ones if there is no such folder. They have
    /// other ports than those that are stored, so each gets the address of the next one.
    pub(crate) fn start(&self, folder: &Path, count: usize) -> Vec<NodeProcess> {
        let mut nodes: Vec<NodeProcess> = (1..=count).map(NodeProcess::new).collect();
        let addresses: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
        for (at, node) in nodes.iter_mut().enumerate() {
            node.name = format!("n{}@127.0.0.1", at + 1);
            if folder.is_dir() {
                fs::rename(folder.join(format!("n{}", at + 1)), node.dir().join("data")).unwrap();
            }
            let hint = ["--join", &addresses[(at + 1) % count]];
            node.start_with(
                if count > 1 { &hint } else { &[] },
                &fs::read_to_string(self.path("node.toml")).unwrap(),
            );
        }
        nodes.iter().for_each(await_served_level);
        nodes
    }

    /// Opens the clusters in this folder.
    pub(crate) fn check_clusters(&self, folder: &Path) {
        for (case, count) in CLUSTERS {
            let nodes = self.start(&folder.join(case), count);
            self.check(case, &nodes);
            if let Some(third) = nodes.get(2) {
                let info: Value = third.json("table info set_disc");
                let copy = info["copies"].as_array().unwrap().iter().find(|copy| copy["node"] == third.name);
                assert_eq!(copy.unwrap()["mode"], "disc-only");
            }
        }
    }

    /// Gives the disc-only tables of the single node stored indexes, and restarts the node.
    pub(crate) fn check_with_stored_indexes(&self) {
        let tables = ["set_disc_only", "ordered_set_disc_only", "bag_disc_only"];
        let mut nodes = self.start(&self.path("one"), 1);
        let node = &mut nodes[0];
        for table in tables {
            node.done(&format!("table set {table} --stored-indexes on"));
            node.await_text(&format!("index list {table}"), "on disk");
        }
        node.stop();
        node.start();
        node.await_line("ready name=");
        self.check("one", &nodes);
    }

    /// Runs a command that loads all tables into a new node.
    pub(crate) fn check_loaded(&self, command: &str, file: &Path) {
        let nodes = self.start(&self.path("none"), 1);
        nodes[0].done(&format!("{command} {} --timeout 60", file.display()));
        self.check("backup", &nodes);
    }

    /// Restores the newest of the scheduled backups into a new node.
    pub(crate) fn check_scheduled(&self) {
        let nodes = self.start(&self.path("none"), 1);
        nodes[0].done(&format!("restore {} --timeout 60", self.path("scheduled").display()));
        self.check("scheduled", &nodes);
    }

    fn check(&self, case: &str, nodes: &[NodeProcess]) {
        let expected = self.path("expected").join(case);
        let files =
            fs::read_dir(&expected).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let tables: Vec<String> =
            files.filter_map(|file| Some(file.strip_suffix(".ndjson")?.to_owned())).collect();
        let tables_min = if case == "scheduled" { 3 } else { 16 };
        assert!(tables.len() >= tables_min, "{tables:?}");
        for (at, node) in nodes.iter().enumerate() {
            for table in &tables {
                let read =
                    |ending: &str| fs::read_to_string(expected.join(format!("{table}.{ending}"))).unwrap();
                let records = if table == "local" && at > 0 { String::new() } else { read("ndjson") };
                check_table(node, table, &serde_json::from_str(&read("def.json")).unwrap(), &rows(&records));
            }
        }
        nodes[0].done(r#"put set_disc {"k":"new","g":0,"u":"new","tags":[]}"#);
        nodes[0].done("verify");
    }
}

/// Waits until the node is ready. Its cluster must then be at the level that is served, without any command.
pub(crate) fn await_served_level(node: &NodeProcess) {
    node.await_line("ready name=");
    let level = node.json::<Value>("cluster status")["feature_level"].as_u64().unwrap();
    assert!(level >= SERVED_LEVEL, "{} is ready at level {level}", node.name);
}

fn check_table(node: &NodeProcess, table: &str, definition: &Value, expected: &[Value]) {
    let now: Value = serde_json::from_str(&node.done(&format!("table info {table} --definition"))).unwrap();
    assert!(is_within(definition, &now), "{table} on {}: {now} lacks parts of {definition}", node.name);
    let records = rows(&node.done(&format!("dump {table} --read linearizable")));
    assert!(sorted(&records) == sorted(expected), "the records of {table} differ on {}", node.name);
    assert!(definition["kind"] != "ordered-set" || records == expected, "{table} has another order");
    for index in definition["indexes"].as_array().unwrap() {
        let (condition, holds): (_, fn(&&Value) -> bool) = match index["name"].as_str().unwrap() {
            "g" => ("g=3", |row| row["g"] == 3),
            "u" => ("u=b260", |row| row["u"] == "b260"),
            // The store's own index of the records that expire.
            name if name.starts_with("tabularaft_") => continue,
            _ => ("each:tags=t4", |row| row["tags"].as_array().unwrap().contains(&"t4".into())),
        };
        node.await_text(&format!("scan {table} --where {condition} --explain"), "index");
        let selected = rows(&node.done(&format!("scan {table} --where {condition}")));
        assert_eq!(sorted(&selected), sorted(expected.iter().filter(holds)), "{condition} in {table}");
    }
}

pub(crate) fn rows(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn sorted<'a>(rows: impl IntoIterator<Item = &'a Value>) -> Vec<String> {
    let mut lines: Vec<String> = rows.into_iter().map(Value::to_string).collect();
    lines.sort();
    lines
}

/// Later releases may add members to a definition.
fn is_within(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), _) => {
            old.iter().all(|(key, old)| new.get(key).is_some_and(|new| is_within(old, new)))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_within(old, new))
        }
        _ => old == new,
    }
}
