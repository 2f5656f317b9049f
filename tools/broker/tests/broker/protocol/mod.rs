//! What a broker answers to each packet, byte for byte, and what it withstands.

mod access;
mod bridge;
mod delivery;
mod flood;
mod full_queues;
mod limits;
mod log;
mod operation;
mod peer;
mod slow_clients;
mod transports;
mod violations;
