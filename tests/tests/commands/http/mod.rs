//! Metrics, health, the HTTP API, the console, tokens, and the files for deployment.

mod access;
mod api;
mod batches;
mod chromium;
mod console;
mod deployment;
mod fleet;
mod limits;
mod monitoring;
mod openapi;
mod support;
