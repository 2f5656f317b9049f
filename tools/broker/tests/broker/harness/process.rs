//! One `broker run`.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use tabularaft::Secret;
use tabularaft::admin::AdminClient;
use tabularaft_processes::{OwnedChild, command_on};
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::wait_for;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use toml::{Table, Value};

use super::{Client, Options, PATIENCE};

const POLL_INTERVAL: Duration = Duration::from_millis(25);
const LOG_LINES_SHOWN: usize = 40;

/// It keeps its addresses and data over restarts. Dropping it kills the process, and fails if that has panicked.
pub(crate) struct Broker {
    pub(crate) name: String,
    /// The first listener.
    pub(crate) mqtt: SocketAddr,
    /// For `broker ctl` and `store-admin`.
    pub(crate) store: SocketAddr,
    /// For other nodes.
    pub(crate) advertised: SocketAddr,
    pub(crate) http: SocketAddr,
    /// The working directory of the process. It has `broker.toml`.
    pub(crate) dir: TempDir,
    /// The program of the next start, and of `broker ctl`.
    pub(crate) program: PathBuf,
    /// The words before that program, which set its environment.
    pub(crate) runner: Vec<String>,
    machine: Machine,
    settings: Table,
    child: Option<OwnedChild>,
    _ports: [ReservedPort; 3],
}

/// Where a broker runs.
pub(super) struct Machine {
    /// The words before the program in its command line.
    pub(super) runner: Vec<String>,
    pub(super) for_clients: Ipv4Addr,
    pub(super) for_nodes: Ipv4Addr,
    /// A store needs one outside of loopback.
    pub(super) secret_file: Option<PathBuf>,
}

impl Machine {
    pub(super) const THIS: Self = Self {
        runner: Vec::new(),
        for_clients: Ipv4Addr::LOCALHOST,
        for_nodes: Ipv4Addr::LOCALHOST,
        secret_file: None,
    };
}

impl Broker {
    /// `BROKER_UNDER_TEST` names another build.
    pub(crate) fn program() -> PathBuf {
        std::env::var_os("BROKER_UNDER_TEST").map_or(env!("CARGO_BIN_EXE_broker").into(), PathBuf::from)
    }

    /// A cluster of one, ready. See [`Broker::configure`] for the settings.
    pub(crate) async fn start(settings: &str) -> Self {
        let mut broker = Self::new(1, None);
        broker.configure(settings);
        broker.restart().await;
        broker
    }

    /// `nNUMBER@localhost`, which does not run yet. Without a seed it forms a cluster.
    pub(crate) fn new(number: usize, seed: Option<SocketAddr>) -> Self {
        Self::on(Machine::THIS, number, seed)
    }

    pub(super) fn on(machine: Machine, number: usize, seed: Option<SocketAddr>) -> Self {
        // The clients of several tests need more than the usual 1,024 file descriptors.
        let maximum = getrlimit(Resource::Nofile).maximum;
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
        let ports = [(); 3].map(|()| ReservedPort::take().unwrap());
        let [mqtt, store, http] =
            ports.each_ref().map(|port| SocketAddr::from((machine.for_clients, port.address().port())));
        let advertised = SocketAddr::from((machine.for_nodes, store.port()));
        let addresses = match &machine.secret_file {
            Some(file) => format!(
                "listen = '0.0.0.0:{}', advertise = '{advertised}', secret_file = {file:?}",
                store.port()
            ),
            None => format!("listen = '{store}'"),
        };
        let (name, seed) = (format!("n{number}@localhost"), seed.unwrap_or(advertised));
        let settings = format!(
            "node = {{ name = '{name}', data_dir = 'data', {addresses} }}
             store.discovery = {{ strategy = 'static', seeds = ['{seed}'], form = 'first-seed' }}
             listener = [{{ address = '{mqtt}' }}]
             auth.allow_anonymous = true
             metrics.listen = '{http}'"
        );
        let (dir, settings) = (TempDir::new().unwrap(), settings.parse().unwrap());
        let program = Self::program();
        Self {
            name,
            mqtt,
            store,
            advertised,
            http,
            dir,
            program,
            runner: Vec::new(),
            machine,
            settings,
            child: None,
            _ports: ports,
        }
    }

    /// Merges TOML into the settings of the next start. Arrays grow, so `[[listener]]` adds a listener.
    pub(crate) fn configure(&mut self, settings: &str) {
        merge(&mut self.settings, settings.parse().unwrap());
    }

    /// From the next start on, the broker founds a cluster of its own unless it is a member of one.
    pub(crate) fn forget_discovery(&mut self) {
        self.settings["store"].as_table_mut().unwrap().remove("discovery");
    }

    /// Starts the process and does not wait for it.
    pub(crate) fn spawn(&mut self) {
        assert!(self.child.is_none(), "{} runs already", self.name);
        let dir = self.dir.path();
        fs::write(dir.join("broker.toml"), pairs(&self.settings).join("\n")).unwrap();
        let mut command = command_on(&[&self.machine.runner[..], &self.runner].concat(), &self.program);
        command.args(["run", "--config", "broker.toml"]).current_dir(dir);
        // These files outlast the process.
        let stdout = File::create(dir.join("stdout")).unwrap();
        let log = File::options().create(true).append(true).open(dir.join("stderr")).unwrap();
        self.child = Some(OwnedChild::redirected(&mut command, |it| it.stdout(stdout).stderr(log)).unwrap());
    }

    /// Starts a process that does not run, and waits until it is ready.
    pub(crate) async fn restart(&mut self) {
        self.spawn();
        self.ready().await;
    }

    pub(crate) async fn ready(&self) {
        self.until("it is ready", async || !self.urls().is_empty() && self.readyz().await == Some(200)).await;
    }

    /// From the ready line: those of the listeners in their order, then that of the metrics.
    pub(crate) fn urls(&self) -> Vec<String> {
        let stdout = fs::read_to_string(self.dir.path().join("stdout")).unwrap();
        let line = stdout.split_once('\n').unwrap_or_default().0;
        line.split(' ').filter(|word| word.contains("://")).map(str::to_owned).collect()
    }

    /// The address of a listener that has asked for port 0. Added listeners count from 1.
    pub(crate) fn listener(&self, index: usize) -> SocketAddr {
        self.urls()[index].split('/').nth(2).unwrap().parse().unwrap()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process().pid().as_raw_nonzero().get().cast_unsigned()
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.child = None;
    }

    /// SIGTERM, which must end the process with success.
    pub(crate) async fn stop(&mut self) {
        self.process().signal(Signal::TERM);
        let status = self.exited().await;
        assert!(status.success(), "{} has ended with {status}", self.name);
    }

    pub(crate) async fn exited(&mut self) -> ExitStatus {
        let child = self.child.as_mut().expect("the process was started");
        let status =
            wait_for("the broker ends", PATIENCE, || child.exit_status().ok_or("it runs".into())).await;
        self.child = None;
        status
    }

    pub(crate) fn pause(&self) {
        self.process().pause();
    }

    pub(crate) fn resume(&self) {
        self.process().signal(Signal::CONT);
    }

    pub(crate) fn hang_up(&self) {
        self.process().signal(Signal::HUP);
    }

    fn process(&self) -> &OwnedChild {
        self.child.as_ref().expect("the process runs")
    }

    /// The stderr of all starts.
    pub(crate) fn log(&self) -> String {
        super::text(&fs::read(self.dir.path().join("stderr")).unwrap_or_default())
    }

    /// Waits for a line of the log that has all these parts.
    pub(crate) async fn until_logged(&self, parts: &[&str]) {
        let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
        self.until(&format!("it logs {parts:?}"), async || self.log().lines().any(has_all)).await;
    }

    /// A client with a transient session.
    pub(crate) async fn client(&self, id: &str) -> Client {
        Options::transient(id).connect(self).await
    }

    pub(crate) fn secret_file(&self) -> Option<&PathBuf> {
        self.machine.secret_file.as_ref()
    }

    pub(crate) async fn admin(&self) -> AdminClient {
        let secret = self.secret_file().map(|file| Secret::load(file).unwrap());
        AdminClient::connect(&self.store.to_string(), secret, PATIENCE).await.unwrap()
    }

    /// The status and the body of an HTTP request.
    pub(crate) async fn try_get(&self, path: &str) -> io::Result<(u16, String)> {
        let (mut stream, mut response) = (TcpStream::connect(self.http).await?, String::new());
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await?;
        tokio::time::timeout(PATIENCE, stream.read_to_string(&mut response)).await??;
        let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok((head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned()))
    }

    pub(crate) async fn readyz(&self) -> Option<u16> {
        self.try_get("/readyz").await.ok().map(|(status, _)| status)
    }

    /// A figure by its name in the snapshot: `connections`, or `disconnects/REASON`. Without a reason, the sum of all.
    pub(crate) async fn metric(&self, name: &str) -> u64 {
        let (_, body) = self.try_get("/metrics").await.unwrap();
        let (name, reason) =
            name.split_once('/').map_or((name, String::new()), |(name, why)| (name, format!("\"{why}\"")));
        let name = format!("broker_{name}");
        assert!(body.contains(&format!("# TYPE {name} ")), "there is no metric {name}");
        let is_wanted = |line: &&str| {
            line.split([' ', '{']).next().unwrap().trim_end_matches("_total") == name
                && line.contains(&reason)
        };
        body.lines()
            .filter(is_wanted)
            .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
            .sum()
    }

    /// It waits as long as the figure comes closer.
    pub(crate) async fn until_metric(&self, name: &str, wanted: u64) {
        let distance = async || self.metric(name).await.abs_diff(wanted);
        let mut least = distance().await;
        while least > 0 {
            tokio::time::sleep(POLL_INTERVAL).await;
            let before = least;
            let is_closer = async || {
                least = least.min(distance().await);
                least < before
            };
            self.until(&format!("{name} is {wanted}"), is_closer).await;
        }
    }

    /// Shows the metrics if it waits in vain.
    pub(crate) async fn until(&self, reason: &str, mut holds: impl AsyncFnMut() -> bool) {
        let began = Instant::now();
        while !holds().await {
            if began.elapsed() > PATIENCE {
                let (_, body) = self.try_get("/metrics").await.unwrap_or_default();
                let figures: Vec<_> = body.lines().filter_map(|line| line.strip_prefix("broker_")).collect();
                panic!("waited in vain on {} until {reason}: {}", self.name, figures.join(", "));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.kill();
        let log = self.log();
        let lines: Vec<_> = log.lines().collect();
        let panic_at = lines.iter().position(|line| line.contains("panicked"));
        if std::thread::panicking() || panic_at.is_some() {
            eprintln!("--- the log of {}", self.name);
            let first = panic_at.unwrap_or(lines.len().saturating_sub(LOG_LINES_SHOWN));
            lines[first..].iter().take(LOG_LINES_SHOWN).for_each(|line| eprintln!("{line}"));
            assert!(std::thread::panicking(), "{} has panicked", self.name);
        }
    }
}

fn merge(settings: &mut Table, more: Table) {
    for (key, value) in more {
        match (settings.get_mut(&key), value) {
            (Some(Value::Table(old)), Value::Table(new)) => merge(old, new),
            (Some(Value::Array(old)), Value::Array(new)) => old.extend(new),
            (_, value) => drop(settings.insert(key, value)),
        }
    }
}

/// The workspace builds `toml` without its writer.
fn pairs(table: &Table) -> Vec<String> {
    table.iter().map(|(key, value)| format!("{key:?} = {}", inline(value))).collect()
}

fn inline(value: &Value) -> String {
    match value {
        Value::Table(table) => format!("{{ {} }}", pairs(table).join(", ")),
        Value::Array(values) => format!("[{}]", values.iter().map(inline).collect::<Vec<_>>().join(", ")),
        scalar => serde_json::to_string(scalar).unwrap(),
    }
}
