//! One run: a few random events, each under writes, and each followed by its way out and an audit.

use tabularaft::internal::simulation::{self, Mutation};

use super::operator::Operator;
use super::site::Site;
use crate::sim::discovering::trials::Figures;
use crate::sim::random::Random;

/// The bugs that this trial finds.
pub(in crate::sim) const BUGS: [Mutation; 3] =
    [Mutation::BagCursorTrusted, Mutation::RestoredShardTrusted, Mutation::TargetTrusted];

const EVENTS_PER_RUN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    DisturbMove,
    AddShard,
    ChangeStructs,
    SetTable,
    IndexSomeShards,
    RestoreStrays,
    FillVolume,
    Drill,
    LoseOne,
    LoseTwo,
}

impl Event {
    /// Each as often as it is listed.
    const CHOICES: [Self; 15] = [
        Self::DisturbMove,
        Self::DisturbMove,
        Self::AddShard,
        Self::ChangeStructs,
        Self::ChangeStructs,
        Self::SetTable,
        Self::IndexSomeShards,
        Self::RestoreStrays,
        Self::FillVolume,
        Self::Drill,
        Self::LoseOne,
        Self::LoseOne,
        Self::LoseOne,
        Self::LoseTwo,
        Self::LoseTwo,
    ];
}

pub(in crate::sim) fn run(seed: u64) -> Result<Figures, String> {
    run_with(seed, None)
}

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut random = Random::new(seed, "events");
    let events = [(); EVENTS_PER_RUN].map(|()| *random.pick(&Event::CHOICES).expect("there are events"));
    run_events(seed, bug, &events)
}

fn run_events(seed: u64, bug: Option<Mutation>, events: &[Event]) -> Result<Figures, String> {
    let mut random = Random::new(seed, "clusters");
    let home = if random.once_in(2) { "a" } else { "home" };
    let trio = random.pick(&[home, "b"]).copied().filter(|_| random.once_in(5));
    let mut operator = Operator::new(Site::new(seed, home));
    simulation::mutate(bug);
    simulation::slow_rewrites();

    operator.site.note(format!("the home is {home}, and three voters are in {trio:?}"));
    let outcome = operator.begin(trio).and_then(|()| operator.carry_out_all(events));

    let site = &mut operator.site;
    site.world.conclude(outcome)?;
    let mut figures = site.outside.lock().counts.clone();
    figures.insert("simulated ms", site.world.now_ms());
    Ok(figures)
}

impl Operator {
    fn carry_out_all(&mut self, events: &[Event]) -> Result<(), String> {
        self.site.outside.lock().is_writing = true;
        for &event in events {
            // Copies that are taken now will be older than this event's changes.
            for name in self.cluster_names() {
                if self.site.random.once_in(3) {
                    self.save(name)?;
                }
            }
            let has_sessions = self.site.outside.lock().has_sessions;
            if !has_sessions && (event == Event::SetTable || !self.site.random.once_in(3)) {
                self.create_sessions()?;
            }

            self.site.note(format!("== {event:?}"));
            self.carry_out(event)?;
            self.audit()?;
        }

        self.back_up_all_shards()?;
        self.restore_every_backup()
    }

    fn carry_out(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::AddShard if !self.shards.contains(&"c") => self.add_third_shard(),
            Event::AddShard | Event::DisturbMove => self.disturb_move(),
            Event::ChangeStructs => self.change_structs(),
            Event::SetTable => self.set_table(),
            Event::IndexSomeShards => self.index_some_shards(),
            Event::RestoreStrays => self.restore_strays(),
            Event::FillVolume => self.fill_volume(),
            Event::Drill => self.drill(),
            Event::LoseOne => self.lose_clusters(1),
            Event::LoseTwo => self.lose_clusters(2),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn shards_keep_the_ledger_true_through_each_event() {
        let mut events = Event::CHOICES.to_vec();
        events.dedup();
        for (seed, events) in (0..).zip(events.chunks(EVENTS_PER_RUN)) {
            if let Err(why) = run_events(seed, None, events) {
                panic!("{why}");
            }
        }
    }

    /// Each bug meets only the event that shows it. Any change of the messages changes what a seed does, so the seed is only
    /// where the search begins.
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_trial_of_shard_losses_finds_its_bugs() {
        for (bug, event, first_seed, symptom) in [
            (Mutation::BagCursorTrusted, Event::ChangeStructs, 10, "is missing"),
            (Mutation::RestoredShardTrusted, Event::LoseOne, 4, "both serve"),
            (Mutation::TargetTrusted, Event::RestoreStrays, 0, "overwritten, deleted or never written"),
            (Mutation::TargetTrusted, Event::SetTable, 3, "a rule is in force"),
        ] {
            let finds = |seed: &u64| {
                run_events(*seed, Some(bug), &[event]).is_err_and(|why| why.contains(symptom))
                    && run_events(*seed, None, &[event]).is_ok()
            };
            let seed = (first_seed..first_seed + 100).find(finds);
            println!("{bug:?} in {event:?}: found by the seed {seed:?}");
            assert!(seed.is_some());
        }
    }
}
