//! Three voters and disposable members as pods: `cargo xtask sim --trial pods`. Each pod gets any free IP address, and a voter's
//! host name leads to its former address for a while. The oracle knows only which pods run, and which writes were acknowledged.

mod checks;
mod platform;
#[cfg(test)]
mod scenarios;
mod trial;

pub(in crate::sim) use trial::{BUGS, run_with};
