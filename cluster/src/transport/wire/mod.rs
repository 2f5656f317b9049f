//! The bytes of a connection, and the two halves that read and write them.

pub(crate) mod confirmed;
pub(crate) mod frame;
pub(crate) mod outbox;
pub(crate) mod parts;
pub(crate) mod preamble;
pub(crate) mod reader;
pub(crate) mod record;
pub(crate) mod window;
pub(crate) mod writer;
