//! A session that uses every command of the previous release's `store-admin`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tabularaft_processes::{NodeProcess, OwnedChild, poll};
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::releases::fields;

const TABLES: &str = r#"
    table create t --kind ordered-set --copy disc --field k:string --field n:u64 --field l:list<u64> --key k --index n
    put t {"k":"a","n":1,"l":[2]}
    put t {"k":"b","n":2,"l":[]}
    get t a --json
    delete t b
    index add t items --each l
    index list t --json
    scan t --where n=1 --json
    scan t --where n=1 --explain --json
    index drop t items
    table set t --ttl 365d --records-max 100 --yes
    table transform t --add note:string? --now
    copy-table t --to n1@fleet --copy disc-only
    table list --json
    table info t --json
    table info t --definition
    dump t t.ndjson
    load t t.ndjson
    dump --all -
    dump --all all.ndjson
    load --all all.ndjson --replace --json
    backup t.backup --table t --json
    backup-info t.backup --json
    restore t.backup --replace --dry-run --json
    restore t.backup --replace --json
    import t --from FIRST --into u --json
    table rename u v
    table clear v --yes
    table drop v --yes
    verify --json"#;

const COORDINATION: &str = r#"
    services list --json
    services info echo --json
    services call echo echo "hello" --json
    needs --json
    locks list --json
    locks info billing --json
    singletons list --json
    singletons move invoices --to app@fleet --json
    singletons move invoices --unpin --json
    locks break billing --yes --json"#;

const MEMBERS: &str = "
    secret new a.secret
    cluster status --require-ready --json
    cluster members --json
    cluster reachability --json
    discovery status --json
    discovery pause
    discovery resume
    node set-role edge
    node set-role --reset
    node set-zone east
    node set-zone --reset
    node drain
    node await-safe-to-stop
    node undrain
    node prepare-stop
    node undrain
    cluster transfer-leader";

const UPKEEP: &str = "
    cluster upgrade
    completion bash
    config check node.toml
    config show --json
    secret begin-rotation a.secret
    secret end-rotation a.secret
    singletons reset invoices --json
    token create reader --role read
    token list --json
    token revoke reader
    cluster events --json
    support gather support.json
    node compact";

/// These commands run at the home of two shards, of which `FIRST` is the other.
const SHARDS: &str = "
    shards add b=FIRST
    shards set-seeds b=FIRST
    table create w --kind set --copy disc --field k:u64 --key k
    shards create-table w --partition-key k
    put w.sharded {\"k\":1}
    shards rebalance --dry-run --json
    shards move 0-9 --to b
    shards wait
    shards status --json
    shards verify
    shards backup shards.backup
    shards restore shards.backup --merge
    shards drain b --json
    shards cancel
    shards remove b
    shards drop-table w --yes";

/// These commands run at a new home, which takes over the shards `FIRST` and `b`.
const LOST_SHARDS: &str = "
    shards rebuild a=FIRST
    shards reconcile
    shards remove b --force --yes
    shards assign 1000-1023 --to a --yes
    shards refill shards.backup --to a";

/// Only the copy of a learner can move.
const COPY_REPORTS: &str = "
    cluster demote n1@fleet
    cluster demote n2@fleet
    table create w --kind set --copy disc --field k:u64 --key k
    del-copy w --on n2@fleet
    copy-table w --to n1@fleet --copy disc-only --dry-run --json
    copy-table w --to n1@fleet --copy disc-only --json
    move-copy w --from n1@fleet --to n2@fleet --dry-run --json
    move-copy w --from n1@fleet --to n2@fleet --json";

#[derive(Default)]
pub(crate) struct Session {
    /// The command lines that were run.
    pub(crate) lines: Vec<String>,
    /// The fields of all JSON that they have printed.
    pub(crate) fields: BTreeSet<String>,
}

impl Session {
    /// Uses the commands on a cluster of three, with the programs of its first node.
    pub(crate) fn run(&mut self, first: &NodeProcess, application: &Path) {
        let start = first.json::<Value>("cluster status")["position"].as_str().unwrap().to_owned();
        let port = ReservedPort::take().unwrap();
        let mut command = Command::new(application);
        command.args([&port.address().to_string(), "application", &first.address]).current_dir(first.dir());
        let running = OwnedChild::spawn(&mut command).unwrap();
        poll("the job runs", || {
            running.output().contains("run ").then_some(()).ok_or_else(|| running.output())
        });
        self.watch(first, "services watch echo", &start, "echo");
        self.watch(first, "watch --members", &start, "app@fleet");
        for line in [COORDINATION, TABLES, MEMBERS, UPKEEP]
            .iter()
            .flat_map(|lines| lines.lines())
            .filter(|line| !line.is_empty())
        {
            self.done(first, line.trim(), &first.address);
        }
        let start = first.json::<Value>("cluster status")["position"].as_str().unwrap().to_owned();
        self.done(first, r#"put t {"k":"a","n":5,"l":[],"note":"changed"}"#, "");
        self.watch(first, "watch t", &start, "changed");
        self.with_a_fourth_node(first);
        drop(running);
        poll("the application is removed", || {
            first.admin("cluster remove app@fleet").status.success().then_some(()).ok_or_else(String::new)
        });
        self.done(first, "table drop t --yes", "");
        self.done(first, "cluster prepare-shutdown", "");
    }

    /// Uses the commands for shards and for scheduled backups, on nodes of their own.
    pub(crate) fn run_with_shards(&mut self, store_admin: &Path) {
        let mut home = NodeProcess::of_program(0, store_admin);
        home.restart(&["--backup-to", "scheduled", "--backup-every", "2s"]);
        let mut other = NodeProcess::of_program(1, store_admin);
        other.restart(&[]);

        self.done(&home, "shards create a=FIRST", &home.address);
        for line in SHARDS.trim().lines() {
            self.done(&home, line.trim(), &other.address);
        }
        home.until_done("backup-info scheduled");
        self.done(&home, "backup-list scheduled --json", "");
    }

    /// Uses the commands for the loss of a shard and of the home.
    pub(crate) fn run_with_lost_shards(&mut self, store_admin: &Path) {
        let [mut home, kept, mut lost, new_home] = [0, 1, 2, 3].map(|number| {
            let mut node = NodeProcess::of_program(number, store_admin);
            node.restart(&[]);
            node
        });
        home.done(&format!("shards create a={} b={}", kept.address, lost.address));
        home.done("table create w --kind set --copy disc --field k:u64 --key k");
        home.done("shards create-table w --partition-key k");
        home.done(&format!("shards backup {}", new_home.dir().join("shards.backup").display()));
        home.stop();
        lost.stop();

        for line in LOST_SHARDS.trim().lines().map(str::trim) {
            // The commands wait for the lost clusters until their timeout.
            let output = new_home.done(&format!("{} --timeout 5", line.replace("FIRST", &kept.address)));
            self.note(line, &output);
        }
    }

    /// Prints the plans and the reports of copies, on a cluster of three.
    pub(crate) fn run_copy_reports(&mut self, first: &NodeProcess) {
        for line in COPY_REPORTS.trim().lines() {
            self.done(first, line.trim(), "");
        }
    }

    /// Shows the contacts of the discovery. A member lists contacts only until its next refresh, so this node waits
    /// for a seed that never starts.
    pub(crate) fn run_with_absent_seed(&mut self, store_admin: &Path) {
        let seed = ReservedPort::take().unwrap();
        let mut node = NodeProcess::of_program(0, store_admin);
        node.start_with(&[&format!("--discovery=static:{}", seed.address()), "--form=never"], "");

        let status: Value = node.await_json("discovery status", |status: &Value| {
            status["contacts"].as_object().is_some_and(|contacts| !contacts.is_empty())
        });
        self.note("discovery status --json", &status.to_string());
    }

    fn with_a_fourth_node(&mut self, first: &NodeProcess) {
        let new_node = || {
            let mut node = NodeProcess::new(3);
            (node.program, node.operator) = (first.program.clone(), first.operator.clone());
            node
        };
        let mut spare = new_node();
        spare.start_with(&["--form=never"], "");
        spare.await_line("waiting for a cluster");
        let moved = spare.address.replace("127.0.0.1", "localhost");
        for line in
            ["cluster form", "cluster join FIRST", "cluster demote n3@fleet", "del-copy t --on n3@fleet"]
        {
            self.done(&spare, line, &first.address);
        }
        self.done(&spare, "move-copy t --from app@fleet --to n3@fleet", "");
        self.done(&spare, "node set-address FIRST", &moved);
        self.done(&spare, "cluster promote n3@fleet", "");
        spare.stop();
        self.done(
            &spare,
            &format!("recover --data-dir data --listen {} --from-cluster FIRST", spare.address),
            &first.address,
        );
        self.done(&spare, "recover --data-dir data --keep n3@fleet --yes --json --ignore-live-majority", "");
        self.done(first, "cluster remove n3@fleet", "");
        // A member that dialed the old address would learn that the recovered cluster has removed it.
        let former = std::mem::replace(&mut spare, new_node());
        std::fs::rename(former.dir().join("data"), spare.dir().join("data")).unwrap();
        spare.start_with(&[], "");
        spare.await_line("ready name=");
        self.done(&spare, "cluster join FIRST --on-local-data export", &first.address);
        self.done(&spare, "cluster leave", "");
        spare.stop();
    }

    fn done(&mut self, node: &NodeProcess, line: &str, address: &str) {
        let output = node.done(&format!("{} --timeout 60", line.replace("FIRST", address)));
        self.note(line, &output);
    }

    fn watch(&mut self, node: &NodeProcess, line: &str, from: &str, until: &str) {
        let watch = OwnedChild::spawn(&mut node.command(&format!("{line} --from {from}"))).unwrap();
        let has_it = |output: &String| {
            output.split_inclusive('\n').any(|line| line.contains(until) && line.ends_with("}\n"))
        };
        let output = poll("the watch prints the change", || {
            Some(watch.output()).filter(has_it).ok_or_else(|| watch.output())
        });
        self.note(line, output.lines().find(|line| line.contains(until) && line.starts_with('{')).unwrap());
    }

    fn note(&mut self, line: &str, output: &str) {
        let found = fields(line, output);
        assert!(!line.contains("--json") || !found.is_empty(), "`{line}` has printed no fields: {output}");
        self.fields.extend(found);
        self.lines.push(line.to_owned());
    }
}
