//! Backups: what was written is read back, and damage is detected.

mod damage;
mod files;
mod fixtures;
mod sources;
mod support;
