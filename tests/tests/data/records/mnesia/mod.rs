//! The export from Mnesia, on databases of a real Mnesia.

mod names;
mod sample;
mod script;
mod terms;
mod warnings;
