//! Clients of every kind that stay connected as long as they can, and the roll call that checks them after a fault.

mod resident;
mod roll_call;
mod ticker;

pub(crate) use roll_call::Residents;
