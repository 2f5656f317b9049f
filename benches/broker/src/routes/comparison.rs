//! What is measured of the route tables, in turns.

use std::cell::RefCell;

use compare_lines::callers::{self, Caller};
use compare_lines::{Failure, Line};

use super::cluster::{Cluster, Store};
use super::topics;
use crate::Options;
use crate::mqtt::{Brokers, Client, Contestant};
use crate::report::{bytes, heading, median, rate, ratio, time};

const CALLERS: usize = 64;
/// Look-ups wait for memory, whose latency on a shared host changes from second to second. So they get more rounds.
const LOOKUP_REPEATS: usize = 5;

pub(crate) async fn compare(options: &Options) -> Result<(), Failure> {
    let columns = ["figure", "Tabularaft", "Mnesia", "ratio (rounds)"];
    for (name, has_wildcard) in [("exact routes", false), ("wildcard routes", true)] {
        if !name.contains(&options.only) {
            continue;
        }
        heading(&format!("{} {name}, three nodes", options.routes), &columns);
        let (ours, mnesia) = (Cluster::form(Store::Tabularaft).await?, Cluster::form(Store::Mnesia).await?);
        let mut comparison = Comparison { options, ours, mnesia };
        comparison.load(has_wildcard).await?;
        comparison.lookups().await?;
        if has_wildcard {
            comparison.subscriptions().await?;
        }
        comparison.joins().await?;
    }
    if "SUBACK".contains(&options.only) {
        subacks(options).await?;
    }
    Ok(())
}

struct Comparison<'a> {
    options: &'a Options,
    ours: Cluster,
    mnesia: Cluster,
}

impl Comparison<'_> {
    async fn load(&mut self, has_wildcard: bool) -> Result<(), Failure> {
        let ours = self.ours.load(self.options.routes, has_wildcard).await?;
        let mnesia = self.mnesia.load(self.options.routes, has_wildcard).await?;
        print_costs("memory per route, after the writes", bytes, &[ours], &[mnesia]);
        Ok(())
    }

    async fn lookups(&mut self) -> Result<(), Failure> {
        let ([mut ours, mut dirty, mut ets], seconds) = (<[Vec<_>; 3]>::default(), self.options.seconds);
        for turn in (0..LOOKUP_REPEATS).flat_map(|_| self.options.turns(3)) {
            match turn {
                0 => ours.push(self.ours.lookup("view", seconds).await?),
                1 => dirty.push(self.mnesia.lookup("dirty", seconds).await?),
                _ => ets.push(self.mnesia.lookup("ets", seconds).await?),
            }
        }
        print_rates("look-ups, beside `dirty_read` and `dirty_next`", &ours, &dirty);
        print_rates("look-ups, beside `ets` on Mnesia's tables", &ours, &ets);
        Ok(())
    }

    async fn subscriptions(&mut self) -> Result<(), Failure> {
        self.mnesia.ask_one(&Line::new("create-trie")).await?;
        let ([mut ours, mut trie, mut dirty], seconds) = (<[Vec<_>; 3]>::default(), self.options.seconds);
        for turn in self.options.turns(3) {
            match turn {
                0 => ours.push(self.ours.subscribe("writer", CALLERS, seconds).await?),
                1 => trie.push(self.mnesia.subscribe("trie", CALLERS, seconds).await?),
                _ => dirty.push(self.mnesia.subscribe("dirty", CALLERS, seconds).await?),
            }
        }
        print_rates("subscribes and unsubscribes, beside bag and trie in a transaction", &ours, &trie);
        print_rates("subscribes and unsubscribes, beside unconfirmed dirty writes", &ours, &dirty);
        Ok(())
    }

    async fn joins(&mut self) -> Result<(), Failure> {
        let [mut ours, mut mnesia] = <[(Vec<_>, Vec<_>); 2]>::default();
        for turn in self.options.turns(2) {
            match turn {
                0 => ours.extend([self.ours.join().await?]),
                _ => mnesia.extend([self.mnesia.join().await?]),
            }
        }
        print_costs("a fourth node joins and has the routes", time, &ours.0, &mnesia.0);
        print_costs("memory per route on that node", bytes, &ours.1, &mnesia.1);
        Ok(())
    }
}

fn print_rates(name: &str, ours: &[f64], mnesia: &[f64]) {
    let cell = |rounds: &[f64]| rate(median(rounds.iter().copied()));
    println!("| {name} | {} | {} | {} |", cell(ours), cell(mnesia), ratio(ours, mnesia));
}

fn print_costs(name: &str, unit: fn(f64) -> String, ours: &[f64], mnesia: &[f64]) {
    let cell = |rounds: &[f64]| unit(median(rounds.iter().copied()));
    println!("| {name} | {} | {} | {} |", cell(ours), cell(mnesia), ratio(mnesia, ours));
}

/// The same callers as clients of three whole brokers.
async fn subacks(options: &Options) -> Result<(), Failure> {
    heading(
        "SUBSCRIBE and UNSUBSCRIBE over MQTT, three brokers",
        &["clients", "SUBACKs", "p50 of both", "p99"],
    );
    let brokers = Brokers::start(Contestant::ThreeNodes, options).await?;
    let command = Line::new("subscribe").with("callers", CALLERS).with("seconds", options.seconds);
    let mut rounds = Vec::new();
    for round in 0..options.rounds.get() {
        let clients = RefCell::new(brokers.connect_all(&format!("round{round}"), 0..CALLERS, false).await?);
        let caller = |number| {
            Ok(Subscriber { client: clients.borrow_mut().pop().ok_or("no client")?, number, turn: 0 })
        };
        rounds.push(callers::run(&command, caller).await?);
    }
    println!(
        "| {CALLERS} | {} | {} | {} |",
        rate(median(rounds.iter().map(|round| round.per_second))),
        time(median(rounds.iter().map(|round| round.p50_micros / 1e6))),
        time(median(rounds.iter().map(|round| round.p99_micros / 1e6))),
    );
    Ok(())
}

struct Subscriber {
    client: Client,
    number: usize,
    turn: usize,
}

impl Caller for Subscriber {
    async fn call(&mut self) -> Result<(), Failure> {
        self.turn += 1;
        let filter = topics::subscribed(self.number, self.turn);
        self.client.subscribe(&filter, 1).await?;
        self.client.unsubscribe(&filter).await
    }
}
