//! The decisions about members. Each is a pure function, whose caller gathers the facts and acts.
//!
//! | question | rule | caller |
//! |---|---|---|
//! | Does a start obey its `--join`? | `starting` | `server/bring_up.rs` |
//! | Which members vote? | `voting` | `changes/vote_changes.rs` |
//! | May a member give up a copy? | `engine/copy_safety.rs`, below the code that changes tables | `removal`, `data/ddl/copies.rs`, `admin/gateway/copy_review.rs` |
//! | May a member go, or lose its vote? | `removal` | `changes/departure_check.rs` for the leader and the drain; `removal_forecast` for the advice |
//! | From which survivor is a cluster recovered? | `recovering` | `advising`, `recover/plan.rs` |
//! | What should the operator do next? | `advising` | `admin/advice/` |
//!
//! `check` tries the rules in every state of a small cluster. Change a rule here, instead of adding a case to its caller.
//!
//! # Invariants
//!
//! If just one of two nodes has a disk, only that node keeps a vote (`voting.rs`; decision 0006).

pub(crate) mod advice_steps;
pub(crate) mod advising;
#[cfg(test)]
mod advising_tests;
#[cfg(test)]
mod check;
pub(crate) mod cluster_facts;
pub(crate) mod recovering;
pub(crate) mod removal;
mod removal_forecast;
pub(crate) mod starting;
pub(crate) mod voting;
