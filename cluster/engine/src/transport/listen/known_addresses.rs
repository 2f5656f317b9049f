//! The addresses from which members connect.

use std::net::IpAddr;

use litemap::LiteMap;
use parking_lot::Mutex;

/// How many addresses are remembered: those noted last.
const ADDRESSES_MAX: usize = 1_024;

/// The addresses that this node has dialed (those of members), and those from which a member or an operator has
/// connected. Thousands of clients would displace these addresses, so theirs are left out.
#[derive(Debug, Default)]
pub struct KnownAddresses {
    noted: Mutex<Noted>,
}

#[derive(Debug, Default)]
struct Noted {
    last: u64,
    by_address: LiteMap<IpAddr, u64>,
}

impl KnownAddresses {
    pub(crate) fn note(&self, address: IpAddr) {
        let mut noted = self.noted.lock();
        noted.last += 1;
        let now = noted.last;
        noted.by_address.insert(address.to_canonical(), now);
        if noted.by_address.len() > ADDRESSES_MAX {
            let oldest = noted.by_address.iter().min_by_key(|(_, at)| **at).map(|(address, _)| *address);
            oldest.map(|address| noted.by_address.remove(&address));
        }
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        let noted = self.noted.lock();
        noted.by_address.contains_key(&address.to_canonical())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_addresses_that_were_noted_last_are_known() {
        let known = KnownAddresses::default();
        let address = |number: usize| IpAddr::from(u32::try_from(number).unwrap().to_be_bytes());
        (0..ADDRESSES_MAX).for_each(|number| known.note(address(number)));
        known.note(address(0));
        known.note(address(ADDRESSES_MAX));
        assert!(known.contains(address(0)) && known.contains(address(ADDRESSES_MAX)));
        assert!(!known.contains(address(1)));
    }

    #[test]
    fn an_address_is_the_same_in_both_families() {
        let known = KnownAddresses::default();
        known.note("::ffff:10.0.0.1".parse().unwrap());
        assert!(known.contains("10.0.0.1".parse().unwrap()));
    }
}
