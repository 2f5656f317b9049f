//! The data directory and the identity in it, driven from outside.

mod identity;
mod lock;
mod retirement;
