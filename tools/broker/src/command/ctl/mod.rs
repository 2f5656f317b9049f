//! `broker ctl`

mod args;
mod output;
mod remote;
mod run;
mod show;
mod status;
mod trace;
mod users;

pub(super) use args::CtlArgs;
pub(super) use run::run;
