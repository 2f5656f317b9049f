//! Brokers that share a store.

use std::ops::{Deref, DerefMut};
use std::path::Path;

use tabularaft_processes::S3Server;
use tabularaft_tests::network::namespaces::Machines;

use super::Broker;
use super::network::Network;
use super::process::Machine;
use crate::commands::shell::ctl;

/// A slice of brokers: `cluster[0]` is `n1@localhost`.
pub(crate) struct Cluster {
    brokers: Vec<Broker>,
    settings: String,
    /// It is dropped after the processes on it.
    network: Option<Network>,
}

impl Cluster {
    /// Three brokers that are ready and vote, so any one of them may fail.
    pub(crate) async fn start(settings: &str) -> Self {
        Self::start_of(&Broker::program(), settings).await
    }

    /// As [`Cluster::start`], with this build of the broker.
    pub(crate) async fn start_of(program: &Path, settings: &str) -> Self {
        Self::start_in(None, program, &[], settings).await
    }

    /// As [`Cluster::start`], with the address and the credentials of this server in the environment.
    pub(crate) async fn start_with_s3(server: &S3Server, settings: &str) -> Self {
        Self::start_in(None, &Broker::program(), &server.runner(), settings).await
    }

    /// Each broker has a network namespace, so that links can be cut. `None`: the test is reported as skipped.
    pub(crate) async fn start_on_machines(settings: &str) -> Option<Self> {
        Some(Self::start_in(Some(Network::start()?), &Broker::program(), &[], settings).await)
    }

    /// They are numbered from 0, in the order in which their brokers were added.
    pub(crate) fn machines(&self) -> &Machines {
        &self.network.as_ref().expect("it was started on machines").machines
    }

    async fn start_in(network: Option<Network>, program: &Path, runner: &[String], settings: &str) -> Self {
        let mut cluster = Self { brokers: Vec::new(), settings: settings.to_owned(), network };
        for _ in 0..3 {
            let broker = cluster.add();
            broker.program = program.to_owned();
            broker.runner = runner.to_vec();
            broker.restart().await;
        }
        cluster.ready().await;
        cluster
    }

    /// One more broker. It joins when it is started.
    pub(crate) fn add(&mut self) -> &mut Broker {
        let machine =
            self.network.as_ref().map_or(Machine::THIS, |network| network.machine(self.len() as u8));
        let mut broker = Broker::on(machine, self.len() + 1, self.first().map(|first| first.advertised));
        broker.configure(&self.settings);
        self.brokers.push(broker);
        self.last_mut().unwrap()
    }

    /// Waits until each broker is ready and knows three voters.
    pub(crate) async fn ready(&self) {
        for broker in self.iter() {
            broker.ready().await;
            // The broker may be of another release, which only its own program can ask.
            let voters = async || {
                let status = ctl(broker, "cluster status --json").await.json();
                status["nodes"].as_array().unwrap().iter().filter(|node| node["role"] != "learner").count()
            };
            broker.until("three nodes vote", async || voters().await >= 3).await;
        }
    }

    /// Waits for a figure on each broker.
    pub(crate) async fn until_metric(&self, name: &str, wanted: u64) {
        for broker in self.iter() {
            broker.until_metric(name, wanted).await;
        }
    }
}

impl Deref for Cluster {
    type Target = [Broker];

    fn deref(&self) -> &[Broker] {
        &self.brokers
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut [Broker] {
        &mut self.brokers
    }
}
