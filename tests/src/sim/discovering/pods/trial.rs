//! Random rollouts, scaling and faults, one after the other.

use tabularaft::RemoveOptions;
use tabularaft::internal::simulation::{self, Mutation};

use super::checks::is_ready;
use super::platform::{CACHED_MS, EDGES, Platform, VOTERS};
use crate::sim::discovering::trials::Figures;
use crate::sim::network::Host;

pub(in crate::sim) const BUGS: [Mutation; 2] = [Mutation::AddressesTakenForNodes, Mutation::NamesTrusted];

const EVENTS: usize = 5;
/// Far less than [`CACHED_MS`], and less than the time after which a killed pod is removed.
const START_MS_MAX: u64 = 10_000;
/// The hooks of all pods end within this time: the last voter waits 10 s for a quorum.
const STOP_OF_ALL_MS_MAX: u64 = 40_000;

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut platform = Platform::new(seed);
    simulation::mutate(bug);

    let outcome = platform.run_events();
    platform.fleet.world.conclude(outcome)
}

impl Platform {
    fn run_events(&mut self) -> Result<Figures, String> {
        // The disposable members come first, and are as many as `expect` asks for.
        EDGES.take(VOTERS.len()).for_each(|host| self.start_edge(host, None));
        self.fleet.advance(2_000)?;
        if !self.fleet.clusters.is_empty() {
            return Err("disposable members have formed a cluster".to_owned());
        }
        self.form()?;

        let mut figures = Figures::new();
        for _ in 0..EVENTS {
            let event = self.random_event()?;
            *figures.entry(event).or_default() += 1;

            self.await_members()?;
            let pods = Vec::from_iter(self.pods.keys().copied());
            let writer = self.random.pick(&pods).copied().unwrap_or_default();
            self.write(writer)?;
        }

        self.check_writes()?;
        self.check_commands(0)?;
        figures.extend(crate::sim::marks::counted());
        Ok(figures)
    }

    fn random_event(&mut self) -> Result<&'static str, String> {
        let (voter, edges) = (self.random.below(VOTERS.len() as u64) as Host, self.edges());
        let (kind, edge) = (self.random.below(10), self.random.pick(&edges).copied());
        self.fleet.world.note(format_args!("event {kind}, with voter {voter} or disposable member {edge:?}"));

        match (kind, edge) {
            (0 | 1, _) => self.restart_voter(voter, kind == 0).map(|()| "voters at new addresses"),
            (2, _) => self.roll_beside_missing_pod(voter).map(|()| "rollouts beside a missing pod"),
            (3, _) => self.stop_all().map(|()| "stops of all pods"),
            (4 | 5, Some(edge)) => self.replace_killed(edge, voter).map(|()| "killed pods"),
            (6, Some(edge)) => self.cut_off(edge).map(|()| "pods that were cut off until their removal"),
            (7, Some(edge)) => self.remove_by_hand(edge, voter).map(|()| "removals by an operator"),
            (8, Some(edge)) => self.scale_down(edge).map(|()| "pods that were stopped"),
            _ => {
                let free = Vec::from_iter(EDGES.filter(|host| !edges.contains(host)));
                free.into_iter().for_each(|host| self.start_edge(host, None));
                Ok("scalings up")
            }
        }
    }

    /// Limit: without a discovery that lists IP addresses, two members whose names are both outdated do not find each other
    /// (docs/reference/membership-rules.md, "A member at a new IP address").
    fn await_caches_if_needed(&mut self) -> Result<(), String> {
        self.fleet.advance(if self.lists_addresses { 0 } else { CACHED_MS })
    }

    fn restart_voter(&mut self, host: Host, is_planned: bool) -> Result<(), String> {
        if is_planned {
            self.stop(host)?;
            self.write((host + 1) % VOTERS.len())?;
        } else {
            self.delete(host);
        }

        self.start_voter(host, CACHED_MS);
        self.await_ready(host)?;
        self.await_caches_if_needed()
    }

    fn await_ready(&mut self, host: Host) -> Result<(), String> {
        let took_ms = self.fleet.try_until("the pod is ready", |fleet| is_ready(fleet, host))?;
        if took_ms > START_MS_MAX {
            return Err(format!("the pod on machine {host} is ready only after {took_ms} ms"));
        }
        Ok(())
    }

    fn roll_beside_missing_pod(&mut self, missing: Host) -> Result<(), String> {
        let [rolled, third] = [1, 2].map(|step| (missing + step) % VOTERS.len());
        self.stop(missing)?;
        // A drained voter has not been asked to stop.
        if self.random.once_in(2) {
            self.run(third, async |node| node.drain().await)?.map_err(|why| why.to_string())?;
        }

        let hook = self.prepare_stop(rolled)?;
        self.fleet.advance(15_000)?;
        if hook.is_finished() {
            return Err("the hook lets a second voter stop".to_owned());
        }
        self.write(third)?;

        self.run(third, async |node| node.undrain().await)?.map_err(|why| why.to_string())?;
        self.start_voter(missing, 0);
        self.finish_stop(rolled, hook)?;
        self.write(third)?;
        self.start_voter(rolled, 0);
        Ok(())
    }

    fn stop_all(&mut self) -> Result<(), String> {
        let hosts = Vec::from_iter(self.pods.keys().copied());
        let hooks: Vec<_> = hosts.iter().map(|host| self.prepare_stop(*host)).collect::<Result<_, _>>()?;

        let began_ms = self.fleet.world.now_ms();
        let mut hooks: Vec<_> = hosts.into_iter().zip(hooks).collect();
        while !hooks.is_empty() {
            self.fleet.try_until("a hook has ended", |_| hooks.iter().any(|(_, hook)| hook.is_finished()))?;
            let ended: Vec<_> = hooks.extract_if(.., |(_, hook)| hook.is_finished()).collect();
            ended.into_iter().try_for_each(|(host, hook)| self.finish_stop(host, hook))?;
        }
        let took_ms = self.fleet.world.now_ms() - began_ms;
        if took_ms > STOP_OF_ALL_MS_MAX {
            return Err(format!("the stop of all pods has taken {took_ms} ms"));
        }

        VOTERS.for_each(|host| self.start_voter(host, CACHED_MS));
        self.await_caches_if_needed()
    }

    /// The new pod has the address of the killed pod, which is still a member.
    fn replace_killed(&mut self, host: Host, asked: Host) -> Result<(), String> {
        if self.random.once_in(2) {
            self.fleet.world.machine(host).lose_power();
        }
        let address = self.delete(host);
        if self.random.once_in(4) {
            return self.check_commands(asked);
        }

        self.start_edge(host, address);
        self.await_ready(host)?;
        self.check_calm(5_000)?;
        self.check_commands(asked)
    }

    fn cut_off(&mut self, host: Host) -> Result<(), String> {
        let name = self.fleet.world.machine(host).name.clone();
        self.fleet.world.partition(&[host]);
        self.fleet.try_until("the pod is removed", |fleet| {
            fleet.world.nodes().any(|(_, node)| !node.members().contains(&name))
        })?;

        self.write(0)?;
        self.fleet.world.network.wires().heal();
        Ok(())
    }

    fn remove_by_hand(&mut self, host: Host, asked: Host) -> Result<(), String> {
        let name = self.fleet.world.machine(host).name.clone();
        let (removed, options) = (name.clone(), RemoveOptions { live: true, force: false });
        self.run(asked, async move |node| node.remove(&removed, options).await)?
            .map_err(|why| why.to_string())?;

        self.fleet.advance(8_000)?;
        if self.run(asked, async |node| node.members())?.contains(&name) {
            return Err(format!("{name} has joined again after an operator's removal"));
        }
        self.stop(host)
    }

    fn scale_down(&mut self, host: Host) -> Result<(), String> {
        let name = self.fleet.world.machine(host).name.clone();
        self.stop(host)?;

        self.fleet.advance(1_000)?;
        match self.run(0, async |node| node.members())?.contains(&name) {
            true => Err(format!("{name} has stopped cleanly, and is still a member")),
            false => Ok(()),
        }
    }
}
