//! From the previous release to today's tree and back, with the programs of both. `cargo xtask upgrade` runs these tests.

mod full_stop;
pub(crate) mod mixed;
mod moving_shards;
mod refusals;
mod rolling;
mod writers;
