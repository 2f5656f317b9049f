//! The clients of a run that have a machine of their own: one with the cluster's secret, and one behind a load balancer.

use tabularaft::Node;
use tabularaft::admin::TokenRole;
use tabularaft::remote::Client;

use super::Run;
use crate::sim::client_log::Caller;
use crate::sim::clients::{BUSY_MS, IDLE_MS};
use crate::sim::driver::Simulation;
use crate::sim::load_balancer::{BalancerUrl, LoadBalancer};
use crate::sim::machine::Machine;
use crate::sim::random::Random;

impl Run {
    pub(super) fn start_outside_clients(&mut self) -> Result<(), String> {
        let world = &mut self.stage.world;
        // Its node stays alone, and only lends the simulated network to the clients.
        let mut machine = Machine::new(world.machines().len(), self.plan.seed, &world.network);
        machine.is_diskless = true;
        machine.start(u64::MAX, |builder| builder);
        world.client_machine = Some(machine);
        Simulation::wait(world, "the clients' machine starts", |world| {
            world.client_machine.as_ref().is_some_and(|it| it.node().is_some())
        })?;

        let token = world.run(0, "a token is created", create_token)?.map_err(|error| error.to_string())?;
        let balancer = LoadBalancer::new(token, Random::new(self.plan.seed, "load balancer"));
        self.start_caller(0, None);
        self.start_caller(1, Some(balancer.url.clone()));
        self.balancer = Some(balancer);
        Ok(())
    }

    /// Several tasks share one client.
    fn start_caller(&mut self, number: u64, url: Option<BalancerUrl>) {
        let seeds: Vec<String> =
            self.stage.world.machines().iter().map(|it| it.address.to_string()).collect();
        let cluster = self.stage.cluster;
        let clients = self.clients.clone();
        let seed = self.plan.seed;

        let machine = self.stage.world.client_machine.as_ref().expect("it has started");
        self.running.extend(machine.spawn(|node| async move {
            let connected = match url {
                Some(url) => {
                    Client::over(Box::new(url), "http://balancer", Some(&format!("{cluster:032x}"))).await
                }
                None => node.client().beside(&seeds, Some(cluster)),
            };
            // The faults may have begun.
            let Ok(client) = connected else { return };

            let tasks = [BUSY_MS, 5 * BUSY_MS, IDLE_MS].map(|pause_most_ms| {
                let random = Random::new(seed, &format!("outside client {number} {pause_most_ms}"));
                tokio::spawn(clients.client(
                    node.clone(),
                    Caller::Outside(number),
                    Some(client.clone()),
                    random,
                    pause_most_ms,
                ))
            });
            futures::future::join_all(tasks).await;
        }));
    }
}

async fn create_token(node: Node) -> Result<String, tabularaft::Error> {
    Ok(node.client().admin().await?.create_token("outside", TokenRole::Write).await?)
}
