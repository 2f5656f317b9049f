//! The clients. They are state machines on a machine of their own, and share no code with the broker.

pub(crate) mod device;
pub(crate) mod machine;
pub(crate) mod quitter;
pub(crate) mod subscriber;
