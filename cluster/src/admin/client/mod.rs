//! The client of the administrative protocol, with one file of methods for each topic.

pub(crate) mod access;
pub(crate) mod admin_client;
pub(crate) mod coordination;
mod copies;
mod example;
pub(crate) mod indexes;
pub(crate) mod layouts;
pub(crate) mod link;
mod local_link;
pub(crate) mod member_answer;
pub(crate) mod members;
pub(crate) mod replies;
pub(crate) mod tables;
pub(crate) mod watch;
