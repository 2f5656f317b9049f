//! Simulated nodes that find each other by a discovery: formation, membership, failure detection, downing, drain.

mod harness;
mod observer;
pub(super) mod pods;
mod registry;
pub(crate) mod service_trials;
mod split_votes;
pub(crate) mod trials;
mod upkeep_trial;
mod views_trial;

#[cfg(test)]
mod downing_tests;
#[cfg(test)]
mod drain_tests;
#[cfg(test)]
mod formation_tests;
#[cfg(test)]
mod member_tests;
#[cfg(test)]
mod removal_tests;
#[cfg(test)]
mod script;
#[cfg(test)]
mod singleton_tests;
#[cfg(test)]
mod stop_tests;
#[cfg(test)]
mod two_node_tests;
#[cfg(test)]
mod unknown_change_tests;
#[cfg(test)]
mod views_tests;
