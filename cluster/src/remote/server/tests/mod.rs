//! Requests as a client with a token can send them, against one node.

mod audit;
mod fixture;
mod hostile;
mod rights;
mod subscriptions;
