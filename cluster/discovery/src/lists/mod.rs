//! The strategies whose lists have an order: static seeds, a file, a command.

mod command;
mod file;
mod seeds;

pub(crate) use command::CommandList;
pub(crate) use file::FileList;
pub(crate) use seeds::Seeds;
