//! The engine's background tasks, which the node starts. Behind these plain functions, the tasks are compiled in this crate.

use std::sync::Weak;

use futures::future::BoxFuture;

use super::Replica;
use super::clock_comparisons::ClockComparisons;
use super::commit_index::CommitIndex;
use super::copy_loader::CopyLoader;
use super::log_purge::LogPurge;
use super::migration::Migrations;
use super::owner_cleanup::OwnerCleanup;
use super::postponed_loads::PostponedLoads;
use super::reconcile::run;
use super::record_ends::RecordEnds;
use super::ttl::Expiry;
use super::unsaved_copies::UnsavedCopies;
use super::view_ages::ViewAges;

pub fn clock_comparisons(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(ClockComparisons, replica)
}

pub fn commit_index(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(CommitIndex::default(), replica)
}

pub fn copy_loader(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(CopyLoader::default(), replica)
}

pub fn log_purge(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(LogPurge::new(&replica), replica)
}

pub fn migrations(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(Migrations::default(), replica)
}

pub fn owner_cleanup(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(OwnerCleanup::default(), replica)
}

pub fn postponed_loads(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(PostponedLoads::default(), replica)
}

pub fn record_ends(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(RecordEnds, replica)
}

pub fn expiry(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(Expiry::default(), replica)
}

pub fn unsaved_copies(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(UnsavedCopies, replica)
}

pub fn view_ages(replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    run(ViewAges::default(), replica)
}
