//! The export from Mnesia, on databases of a real Mnesia.

mod names;
mod sample;
mod script;
mod tables;
mod terms;
mod values;
mod warnings;
