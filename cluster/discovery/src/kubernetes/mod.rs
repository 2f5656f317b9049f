//! Discovery from the EndpointSlices of a Kubernetes service.

mod slices;
mod strategy;

pub(crate) use strategy::Kubernetes;
