//! Today's broker against those of the releases. `cargo xtask compat` and `upgrade` run the ignored tests.

mod interface;
mod sample;
mod stored;
mod upgrade;
