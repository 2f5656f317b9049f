//! A gateway is a process on the client library of another project.
//!
//! The programs `gateway.*` take a host, a port, a version (`311` or `5`), a name, and a number of points. They use QoS 1.
//! At each connect, a program subscribes to `orders`, and publishes all `up/NAME/point/NUMBER` at once, retained.
//! Five times a second, connected or not, it publishes the next number to `up/NAME/reading`. It prints these lines:
//!
//! | line | when |
//! |---|---|
//! | `connected` | a CONNACK has accepted the connection |
//! | `disconnected WHY` | a connection or an attempt has ended |
//! | `heard PAYLOAD` | an order has arrived |
//! | `sent ID NUMBER` | the library has taken a reading, and calls that message `ID` |
//! | `acknowledged ID` | a PUBACK has accepted a message; this line may precede `sent` |

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use tabularaft_processes::OwnedChild;
use tabularaft_tests::network::reserved_port::ReservedPort;

use crate::harness::{Broker, text};

/// The size of a burst. The broker's Receive Maximum is 128.
pub(super) const POINTS: usize = 500;
const COMPILED_PROGRAM: &str = "gateway";
const EVENTS_SHOWN: usize = 6;

#[derive(Clone, Copy, Debug)]
pub(super) enum Library {
    Libmosquitto,
    /// A mosquitto with a bridge to the broker. `gateway.py` is the client of that mosquitto.
    Bridge,
    MqttJs,
    Paho,
}

impl Library {
    pub(super) const ALL: [Self; 4] = [Self::Libmosquitto, Self::Bridge, Self::MqttJs, Self::Paho];
}

pub(super) struct Gateway {
    /// It is also the client id.
    pub(super) name: String,
    program: OwnedChild,
    site: Option<Site>,
}

/// What a gateway has printed so far.
pub(super) struct Report {
    /// Those to the broker under test.
    pub(super) connections: usize,
    pub(super) orders: BTreeSet<String>,
    pub(super) last_reading: u64,
    pub(super) acknowledged_readings: BTreeSet<u64>,
    /// About its connections, and its errors.
    pub(super) last_events: Vec<String>,
}

/// Builds the program on libmosquitto in the folder that [`Gateway::start`] gets.
pub(super) fn compile(dir: &Path) {
    let mut command = Command::new("cc");
    command.arg(source("gateway.c")).args(["-lmosquitto", "-o"]).arg(dir.join(COMPILED_PROGRAM));
    let output = command.output().expect("a C compiler is installed");
    assert!(output.status.success(), "gateway.c needs libmosquitto-dev: {}", text(&output.stderr));
}

impl Gateway {
    pub(super) fn start(library: Library, version: &str, broker: &Broker, dir: &Path) -> Self {
        let name = format!("{library:?}-{version}").to_lowercase();
        let site = matches!(library, Library::Bridge).then(|| Site::start(&name, version, broker.mqtt, dir));
        let server = site.as_ref().map_or(broker.mqtt, |site| site.port.address());

        let mut command = match library {
            Library::Libmosquitto => Command::new(dir.join(COMPILED_PROGRAM)),
            Library::MqttJs => script("node", "gateway.js"),
            Library::Paho | Library::Bridge => script("python3", "gateway.py"),
        };
        command.args([
            &server.ip().to_string(),
            &server.port().to_string(),
            version,
            &name,
            &POINTS.to_string(),
        ]);
        let program = OwnedChild::spawn(&mut command).unwrap_or_else(|why| panic!("{command:?}: {why}"));

        Self { name, program, site }
    }

    pub(super) fn report(&self) -> Report {
        let stdout = self.program.stdout();
        // The program may be in the middle of its last line.
        let lines = || stdout.rsplit_once('\n').unwrap_or_default().0.lines();
        let after = |word: &'static str| lines().filter_map(move |line| line.strip_prefix(word));

        let acknowledged: BTreeSet<_> = after("acknowledged ").collect();
        let sent = after("sent ").map(|rest| rest.split_once(' ').unwrap());
        let readings: Vec<(&str, u64)> = sent.map(|(id, number)| (id, number.parse().unwrap())).collect();

        let mut events: Vec<_> = match &self.site {
            Some(site) => site.events(),
            None => lines().filter(|line| is_event(line)).map(str::to_owned).collect(),
        };
        let connections = events.iter().filter(|event| *event == "connected").count();
        events.extend(self.program.stderr().lines().map(str::to_owned));
        events.dedup();

        Report {
            connections,
            orders: after("heard ").map(str::to_owned).collect(),
            last_reading: readings.last().map_or(0, |(_, number)| *number),
            acknowledged_readings: readings
                .iter()
                .filter_map(|(id, number)| acknowledged.contains(id).then_some(*number))
                .collect(),
            last_events: events.split_off(events.len().saturating_sub(EVENTS_SHOWN)),
        }
    }
}

fn is_event(line: &str) -> bool {
    line == "connected" || line.starts_with("disconnected")
}

/// The mosquitto of a bridge. At each connect, the bridge sends the retained points again.
struct Site {
    mosquitto: OwnedChild,
    port: ReservedPort,
}

impl Site {
    fn start(name: &str, version: &str, broker: SocketAddr, dir: &Path) -> Self {
        let port = ReservedPort::take().unwrap();
        let settings = fs::read_to_string(source("bridge.conf"))
            .unwrap()
            .replace("$LISTENER", &format!("{} {}", port.address().port(), port.address().ip()))
            .replace("$BROKER", &broker.to_string())
            .replace("$NAME", name)
            .replace("$VERSION", if version == "5" { "mqttv50" } else { "mqttv311" });
        let file = dir.join(format!("{name}.conf"));
        fs::write(&file, settings).unwrap();

        // Debian keeps the server outside of a plain user's path.
        let path = format!("{}:/usr/sbin", env::var("PATH").unwrap_or_default());
        let mosquitto = OwnedChild::spawn(Command::new("mosquitto").env("PATH", path).arg("-c").arg(file));
        Self { mosquitto: mosquitto.expect("mosquitto is installed"), port }
    }

    /// The lines of the log that concern the connection of the bridge.
    fn events(&self) -> Vec<String> {
        let event = |line: &str| {
            // The log has the same line for each CONNACK, but the bridge subscribes only if it was accepted.
            if line.contains("sending SUBSCRIBE") {
                return Some("connected".to_owned());
            }
            let words = ["DISCONNECT", "closed its connection", "dropped", "Error"];
            words.iter().any(|word| line.contains(word)).then(|| line.to_owned())
        };
        self.mosquitto.stderr().lines().filter_map(event).collect()
    }
}

fn script(interpreter: &str, file: &str) -> Command {
    let mut command = Command::new(interpreter);
    command.arg(source(file));
    command
}

fn source(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/broker/scenarios/other_clients/gateways").join(file)
}
