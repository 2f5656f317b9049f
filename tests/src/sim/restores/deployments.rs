//! The events that change the running builds or the table's definition.

use tabularaft::schema::{CopyMode, IndexDef, TableOption};

use super::builds::{BUILDS, Build, CENTS, CORRECTIONS, NEWEST, UNMIGRATED};
use super::history::Rules;
use super::operator::{Operator, STAMP_INDEX};
use super::program::{Declare, table_name};
use super::site::admin_client;
use crate::sim::driver::Simulation as _;

impl Operator {
    /// Deploys a build on all machines, or only on the first.
    pub(super) fn deploy_any(&mut self) -> Result<(), String> {
        let running = self.site.build(0).version;
        let distance_max = if self.site.random.once_in(4) { u32::MAX } else { 1 };
        let mut choices = BUILDS.to_vec();
        choices.retain(|build| build.version.abs_diff(running) <= distance_max);
        if self.seen.lacks_migration && self.site.random.once_in(2) {
            choices = vec![CENTS, NEWEST];
        }

        let build = *self.site.random.pick(&choices).expect("the running build is among them");
        if self.site.random.once_in(5) {
            self.deploy_or_take_back(0, build).map(drop)
        } else {
            self.roll_out(build)
        }
    }

    /// Deploys a build with a rule by mistake on one machine, and then its correction on all.
    pub(super) fn correct_mistake(&mut self) -> Result<(), String> {
        let versions = CORRECTIONS.iter().map(|(mistake, _)| mistake.version);
        let nearest = versions.filter(|version| *version >= self.seen.record_version).min();
        let mut choices = CORRECTIONS.to_vec();
        choices.retain(|(mistake, _)| Some(mistake.version) == nearest);
        let Some(&(mistake, correction)) = self.site.random.pick(&choices) else { return self.deploy_any() };

        self.deploy_or_take_back(0, mistake)?;
        self.site.pass_up_to(100)?;
        self.roll_out(correction)
    }

    /// Deploys the migration's record version without the migration, and takes that build back.
    pub(super) fn forget_migration(&mut self) -> Result<(), String> {
        if self.has_tried_cents {
            return self.deploy_any();
        }
        let former = self.site.build(0);
        self.deploy_on(0, UNMIGRATED)?;
        self.site.pass_up_to(100)?;
        self.deploy_on(0, former).map(drop)
    }

    fn roll_out(&mut self, build: Build) -> Result<(), String> {
        for host in self.site.hosts() {
            if !self.deploy_or_take_back(host, build)? {
                break;
            }
        }
        Ok(())
    }

    fn deploy_or_take_back(&mut self, host: usize, build: Build) -> Result<bool, String> {
        let former = self.site.build(host);
        let has_started = self.deploy_on(host, build)?;
        if !has_started {
            self.deploy_on(host, former)?;
        }
        Ok(has_started)
    }

    /// Lets a program contract or transform the table. Its own declaration may take effect, and no other.
    pub(super) fn reshape(&mut self, how: Declare) -> Result<(), String> {
        let host = self.site.any_host();
        let build = self.site.build(host);
        self.authorize(build.rules);
        if build.has_cents {
            // These builds contract by the table's name, to the type of any running member.
            self.site.builds().into_iter().for_each(|other| self.authorize(other.rules));
        }

        let outcome =
            self.site.try_run(host, |node| async move { build.program.declare(&node, how).await })?;
        self.note_outcome("contractions and transformations", format!("{how:?} by {build:?}"), outcome);
        Ok(())
    }

    /// Contracts the table to the version of a running build, as `store-admin` does. Going back tightens no rule.
    pub(super) fn contract_to_running(&mut self) -> Result<(), String> {
        let host = self.site.any_host();
        let version = self.site.build(host).version;
        if version == self.seen.record_version {
            let builds = self.site.builds().into_iter().filter(|build| build.version == version);
            builds.for_each(|build| self.authorize(build.rules));
        }

        let outcome = self.site.try_run(host, |node| async move {
            admin_client(node).contract_table_to(&table_name(), version, |_| {}).await
        })?;
        self.note_outcome("contractions by the operator", format!("contract to version {version}"), outcome);
        Ok(())
    }

    pub(super) fn set_ttl(&mut self) -> Result<(), String> {
        let choices = match self.seen.rules.ttl_ms {
            Some(_) => [None, None, Some(60_000)],
            None => [Some(300), Some(900), Some(60_000)],
        };
        let ttl_ms = *self.site.random.pick(&choices).expect("there are choices");
        self.authorize(Rules { ttl_ms, ..Rules::NONE });

        let host = self.site.any_host();
        let outcome = self.site.try_run(host, |node| async move {
            node.set_table_option(&table_name(), TableOption::TtlMs(ttl_ms)).await.map(drop)
        })?;
        if matches!(outcome, Some(Ok(()))) {
            self.site.outside.lock().ledger.history.end_rules(self.site.world.now_ms());
        }
        self.note_outcome("changes of the ttl", format!("set the ttl to {ttl_ms:?} ms"), outcome);
        Ok(())
    }

    pub(super) fn toggle_index(&mut self) -> Result<(), String> {
        let has_index = self.seen.has_stamp_index;
        let host = self.site.any_host();
        let outcome = self.site.try_run(host, |node| async move {
            match has_index {
                true => node.drop_index(&table_name(), STAMP_INDEX).await.map(drop),
                false => node.add_index(&table_name(), IndexDef::on_field(STAMP_INDEX)).await,
            }
        })?;
        self.note_outcome(
            "changes of an index",
            format!("toggle the index, which exists: {has_index}"),
            outcome,
        );
        Ok(())
    }

    /// Gives one node a mode of its own.
    pub(super) fn copy_table(&mut self) -> Result<(), String> {
        let mode = if self.site.random.once_in(2) { CopyMode::Disc } else { CopyMode::DiscOnly };
        let host = self.site.any_host();
        let outcome = self.site.try_run(host, |node| async move {
            node.copy_table(&table_name(), node.name(), mode).await.map(drop)
        })?;
        self.note_outcome("changes of a copy mode", format!("machine {host} gets a {mode} copy"), outcome);
        Ok(())
    }
}
