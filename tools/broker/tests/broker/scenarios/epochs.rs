//! The history of one client id, and its checker.

use std::time::{Duration, Instant};

/// One accepted connection, by the clock of the test. `began <= accepted`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Holder {
    pub(super) epoch: u64,
    /// Before the CONNECT was sent.
    pub(super) began: Instant,
    /// After the CONNACK has come.
    pub(super) accepted: Instant,
    /// Before the last acknowledged write was sent. The connection had the id at some moment after this.
    pub(super) wrote: Instant,
}

pub(super) fn check(holders: &[Holder]) -> Result<(), String> {
    let mut holders = holders.to_vec();
    holders.sort_by_key(|holder| holder.epoch);
    for (position, high) in holders.iter().enumerate() {
        for low in &holders[..position] {
            let violations = [
                (low.epoch == high.epoch, "two connections have one epoch"),
                (high.accepted < low.began, "the later connection has the lower epoch"),
                (high.accepted < low.wrote, "both had the client id at once"),
            ];
            if let Some((_, what)) = violations.into_iter().find(|(is_found, _)| *is_found) {
                return Err(format!("{} and {}: {what}", low.epoch, high.epoch));
            }
        }
    }
    Ok(())
}

#[test]
fn the_checker_allows_concurrent_claims_in_any_order_and_finds_each_violation() {
    let zero = Instant::now();
    let holder = |epoch, seconds: [u64; 3]| {
        let [began, accepted, wrote] = seconds.map(|second| zero + Duration::from_secs(second));
        Holder { epoch, began, accepted, wrote }
    };
    let beside = |epoch, seconds| check(&[holder(5, [10, 20, 30]), holder(epoch, seconds)]);
    assert_eq!(beside(6, [0, 31, 40]), Ok(()));
    assert_eq!(beside(4, [15, 25, 15]), Ok(()));
    assert_eq!(beside(5, [31, 32, 33]).unwrap_err(), "5 and 5: two connections have one epoch");
    assert_eq!(beside(4, [31, 32, 33]).unwrap_err(), "4 and 5: the later connection has the lower epoch");
    assert_eq!(beside(6, [21, 29, 40]).unwrap_err(), "5 and 6: both had the client id at once");
}
