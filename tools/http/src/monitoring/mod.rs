//! The routes for Prometheus and for probes.

pub(crate) mod probes;

pub(crate) mod scrape;
