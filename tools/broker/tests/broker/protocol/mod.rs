//! What a broker answers to each packet, byte for byte, and what it withstands.

mod access;
mod delivery;
mod flood;
mod limits;
mod operation;
mod peer;
mod slow_clients;
mod transports;
mod violations;
