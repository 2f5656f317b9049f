//! Where the members that advertise host names were last seen. After a member has moved, caches of the name servers give its
//! former IP address for a while.

use std::net::{IpAddr, SocketAddr};

use litemap::LiteMap;
use tokio::sync::watch;

use crate::transport::split_address;

const SIGHTINGS_MAX: usize = 1_024;

/// For each advertised `HOST:PORT`, another address at which its member may answer. Nothing of this is stored.
#[derive(Default)]
pub struct Sightings(watch::Sender<LiteMap<String, String>>);

impl Sightings {
    /// The member that advertises this address has answered at `place`.
    pub fn note(&self, advertised: &str, place: &str) {
        if advertised == place || !has_host_name(advertised) {
            return;
        }

        self.0.send_if_modified(|places| {
            if places.len() >= SIGHTINGS_MAX
                && !places.contains_key(advertised)
                && let Some(first) = places.first().map(|(name, _)| name.clone())
            {
                places.remove(&first);
            }
            places.insert(advertised.to_owned(), place.to_owned()).as_deref() != Some(place)
        });
    }

    /// The member that advertises this address has connected from `ip`.
    pub fn note_connection(&self, advertised: &str, ip: IpAddr) {
        if let Ok((_, port)) = split_address(advertised) {
            self.note(advertised, &SocketAddr::new(ip.to_canonical(), port).to_string());
        }
    }

    pub(super) fn of(&self, advertised: &str) -> Option<String> {
        self.0.borrow().get(advertised).cloned()
    }

    /// Waits until the member is seen at another place than the `known` place.
    pub(super) async fn until_other_than(&self, advertised: &str, known: Option<&String>) {
        let _ = self.0.subscribe().wait_for(|places| places.get(advertised) != known).await;
    }
}

/// An IP address leads where the operator has said, so only a name can be outdated.
pub(super) fn has_host_name(address: &str) -> bool {
    split_address(address).is_ok_and(|(host, _)| host.parse::<IpAddr>().is_err())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_place_of_a_host_name_is_kept() {
        let sightings = Sightings::default();
        sightings.note("a.test:7100", "10.0.0.1:7200");
        sightings.note_connection("a.test:7100", "::ffff:10.0.0.2".parse().unwrap());
        assert_eq!(sightings.of("a.test:7100").as_deref(), Some("10.0.0.2:7100"));

        sightings.note("10.0.0.3:7100", "10.0.0.4:7100");
        assert_eq!(sightings.of("10.0.0.3:7100"), None);

        (0..2 * SIGHTINGS_MAX).for_each(|number| sightings.note(&format!("n{number}:1"), "10.0.0.1:1"));
        assert_eq!(sightings.0.borrow().len(), SIGHTINGS_MAX);
    }
}
