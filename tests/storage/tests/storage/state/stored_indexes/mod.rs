//! Indexes in the checkpoint under crashes, full volumes, read errors and damage, against a model of their entries.

mod damage;
mod disk_faults;
mod formats;
mod leases;
mod script;
