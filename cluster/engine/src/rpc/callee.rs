//! The receiver of a call between nodes.

use tabularaft_schema::{NodeId, NodeName};

use crate::transport::Wanted;

/// A member, with the newest address that this node knows of.
#[derive(Clone)]
pub struct KnownMember {
    pub id: NodeId,
    pub name: NodeName,
    pub address: String,
}

/// A call to a member names that member, since another node may have its address by now. A bare address is only for calls that
/// any node may answer, and for the leader, whose calls any other node refuses.
#[derive(Clone, Copy)]
pub struct Callee<'a> {
    pub(super) address: &'a str,
    member: Option<&'a NodeName>,
}

impl<'a> Callee<'a> {
    pub fn member(name: &'a NodeName, address: &'a str) -> Self {
        Self { address, member: Some(name) }
    }

    pub(super) fn wanted(self) -> Wanted {
        self.member.map_or(Wanted::Any, |name| Wanted::Name(name.clone()))
    }
}

impl<'a> From<&'a KnownMember> for Callee<'a> {
    fn from(member: &'a KnownMember) -> Self {
        Self::member(&member.name, &member.address)
    }
}

impl<'a> From<&'a str> for Callee<'a> {
    fn from(address: &'a str) -> Self {
        Self { address, member: None }
    }
}

impl<'a> From<&'a String> for Callee<'a> {
    fn from(address: &'a String) -> Self {
        address.as_str().into()
    }
}
