//! Nodes with `expect(N)` start at random times, with a discovery whose answers are partial and foreign.

use std::thread::sleep;
use std::time::{Duration, Instant};

use rand::seq::SliceRandom;
use rustix::process::Signal;
use tabularaft::Secret;
use tabularaft_processes::{NodeProcess, await_one_cluster, await_ready, on_loopback};

const START_DELAY_MS_MAX: u64 = 400;

/// A process that is stopped while the cluster forms.
#[derive(Debug, Clone, Copy)]
pub struct Freeze {
    /// Its number. Node 0 has the lowest name, and is the founder.
    pub node: usize,
    /// For how long.
    pub length: Duration,
}

/// Checks that exactly one cluster forms. Returns the time from the last start, or from the end of the freeze, until
/// all nodes are ready.
pub fn run(count: usize, freeze: Option<Freeze>) -> Duration {
    let dir = tempfile::tempdir().expect("a temporary folder can be made");
    let [mut other_name, mut other_secret, absent] = [100, 101, 102].map(NodeProcess::new);
    let secret_file = other_secret.secret_file.insert(dir.path().join("secret"));
    Secret::generate().and_then(|secret| secret.save_new(secret_file)).expect("the folder is writable");
    other_secret.start();
    other_name.start_with(&[], "cluster_name = 'other'");
    let foreign = [other_name, other_secret];
    await_ready(&foreign);

    let mut nodes = on_loopback(count);
    let flags =
        [random_discovery(nodes.iter().chain(&foreign).chain([&absent])), format!("--form=expect({count})")];
    let mut order: Vec<_> = nodes.iter_mut().collect();
    order.shuffle(&mut rand::rng());
    for node in order {
        random_delay();
        node.flags = flags.to_vec();
        node.start();
    }
    if let Some(Freeze { node, length }) = freeze {
        let process = nodes.get(node).expect("the frozen node is one of the nodes").process();
        // The freeze begins during the last probes, the founding or the joins.
        random_delay();
        random_delay();
        process.signal(Signal::STOP);
        sleep(length);
        process.signal(Signal::CONT);
    }
    let began = Instant::now();
    await_ready(&nodes);
    let took = began.elapsed();
    await_one_cluster(&nodes);
    for alone in foreign.chunks(1) {
        await_one_cluster(alone);
    }
    took
}

/// Each call of this command draws a random number of the addresses, with repetition.
fn random_discovery<'a>(nodes: impl Iterator<Item = &'a NodeProcess>) -> String {
    let addresses: Vec<&str> = nodes.map(|node| node.address.as_str()).collect();
    format!("--discovery=command:shuf -r -n $(shuf -n 1 -i 0-{}) -e {}", addresses.len(), addresses.join(" "))
}

fn random_delay() {
    sleep(Duration::from_millis(rand::random_range(0..START_DELAY_MS_MAX)));
}
