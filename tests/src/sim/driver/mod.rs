//! What all simulations share: the passing of time, the watchdog, the trace, and the faults of machines and links.
//!
//! A simulation owns a [`WorldDriver`] and implements [`Simulation`]. It supplies its own events, its ledger, and its choice
//! of faults.

mod apply;
mod disturbances;
mod simulation;
mod world_driver;

pub(super) use simulation::Simulation;
pub(super) use world_driver::WorldDriver;
