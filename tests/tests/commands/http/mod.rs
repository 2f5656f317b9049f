//! Metrics, health, the HTTP API, the console, tokens, and the files for deployment.

mod access;
mod api;
mod batches;
mod chromium;
mod console;
mod console_states;
mod deployment;
mod fleet;
mod leaks;
mod limits;
mod memory;
mod monitoring;
mod nginx;
mod openapi;
mod patches;
mod sharded;
mod support;
mod tunnel_client;
mod typed_rights;
