//! Services, needs, locks and singletons, one behaviour at a time. Those with faults or times run in the simulation.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod calls;
mod clients;
mod harness;
mod locks;
mod names;
mod needs;
mod runtimes;
mod singletons;
mod wakes;
