//! How much a node logs when all is well, and when something stays broken.

use std::io;
use std::sync::{Arc, Mutex};

use tabularaft::NodeConfig;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::util::SubscriberInitExt as _;

use super::basics::form_of;
use super::dropped_calls::in_time;
use super::last_copies::{cluster, is_ready, write};

/// Keeps what is logged.
#[derive(Clone, Default)]
struct Kept(Arc<Mutex<Vec<u8>>>);

impl io::Write for Kept {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for Kept {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        self.clone()
    }
}

impl Kept {
    fn lines(&self) -> Vec<String> {
        let bytes = std::mem::take(&mut *self.0.lock().unwrap());
        String::from_utf8(bytes).unwrap().lines().map(str::to_owned).collect()
    }
}

/// Counts everything that the library logs at the level `info`, as a program that embeds it would see it.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_dead_peer_is_logged_at_once_and_then_once_a_minute_with_its_name_and_address() {
    let kept = Kept::default();
    let _here = tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new("info"))
        .with_ansi(false)
        .without_time()
        .with_writer(kept.clone())
        .set_default();
    let mut world = form_of(11, 3, 3);
    let (name, address) = (world.machines()[2].name.to_string(), world.machines()[2].address.to_string());
    kept.lines();
    world.machine(2).kill();
    world.wait(3_000, |_| false);
    let names_peer = |line: &&String| line.contains(&name) && line.contains(&address);
    let lines = kept.lines();
    let at_once = lines.iter().filter(names_peer).count();
    assert!((1..=6).contains(&at_once), "at once: {lines:#?}");
    let minutes = 3;
    world.wait(minutes * 60_000, |_| false);
    let lines = kept.lines();
    let warnings = lines.iter().filter(|line| line.contains("WARN") || line.contains("ERROR")).count();
    // Two nodes, each of which dials the peer; and the leader, which has no answer from it.
    assert!(warnings as u64 <= 3 * (minutes + 1), "{warnings} warnings in {minutes} minutes: {lines:#?}");
    assert!(lines.len() as u64 <= 20 * minutes, "{} lines in {minutes} minutes: {lines:#?}", lines.len());
    assert!(lines.iter().filter(names_peer).count() >= 2, "it is still said who is missing: {lines:#?}");
}

#[test]
fn a_start_a_join_and_a_rolling_restart_log_no_warning_and_nothing_of_openraft() {
    let kept = Kept::default();
    let _here = tracing_subscriber::fmt().with_ansi(false).with_writer(kept.clone()).set_default();
    let mut world = cluster(3, NodeConfig::default());

    for host in [0, 1, 2, 0] {
        in_time(&mut world, host, |node| async move { node.shutdown().await });
        world.machine(host).kill();
        world.wait(10_000, |_| false);
        world.start(host, None);
        assert!(world.wait(20_000, |world| (0..3).all(|host| is_ready(world, host))));
        write(&mut world, host, "second");
        world.wait(10_000, |_| false);
    }

    let lines = kept.lines();
    assert!(lines.iter().any(|line| line.contains("leadership changed")), "{lines:#?}");
    let is_noise = |line: &&String| ["WARN", "ERROR", "openraft"].iter().any(|word| line.contains(word));
    assert_eq!(lines.iter().filter(is_noise).collect::<Vec<_>>(), Vec::<&String>::new());
}
