//! Where the members that advertise host names were last seen. After a member has moved, caches of the name servers give its
//! former IP address for a while.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use litemap::LiteMap;
use tokio::sync::watch;

use crate::transport::split_address;

const SIGHTINGS_MAX: usize = 1_024;

/// For each advertised `HOST:PORT`, other addresses at which its member may answer. Nothing of this is stored.
#[derive(Default)]
pub struct Sightings(watch::Sender<LiteMap<String, Places>>);

/// Neither place replaces the other: a connection may leave from an address at which nobody listens, and a discovery may lag.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Places {
    pub(super) discovered: Option<String>,
    pub(super) connected_from: Option<String>,
}

impl Sightings {
    /// The member that advertises this address has answered at `place`.
    pub fn note(&self, advertised: &str, place: &str) {
        self.note_in(advertised, place, |places| &mut places.discovered);
    }

    /// The member that advertises this address has connected from `ip`.
    pub fn note_connection(&self, advertised: &str, ip: IpAddr) {
        if let Ok((_, port)) = split_address(advertised) {
            let place = SocketAddr::new(ip.to_canonical(), port).to_string();
            self.note_in(advertised, &place, |places| &mut places.connected_from);
        }
    }

    /// This node advertises this address, and listens at `listening`. A leader dials itself, and its own name can be outdated too.
    pub fn note_own_listener(&self, advertised: &str, mut listening: SocketAddr) {
        if listening.ip().is_unspecified() {
            listening.set_ip(match listening {
                SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
                SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
            });
        }

        // The place is free, since a node does not note its own connections.
        self.note_in(advertised, &listening.to_string(), |places| &mut places.connected_from);
    }

    fn note_in(&self, advertised: &str, place: &str, slot: fn(&mut Places) -> &mut Option<String>) {
        if advertised == place || !has_host_name(advertised) {
            return;
        }

        self.0.send_if_modified(|all| {
            let mut places = all.remove(advertised).unwrap_or_default();
            if all.len() >= SIGHTINGS_MAX
                && let Some(first) = all.first().map(|(name, _)| name.clone())
            {
                all.remove(&first);
            }

            let is_news = slot(&mut places).replace(place.to_owned()).as_deref() != Some(place);
            all.insert(advertised.to_owned(), places);
            is_news
        });
    }

    pub(super) fn of(&self, advertised: &str) -> Option<Places> {
        self.0.borrow().get(advertised).cloned()
    }

    /// Waits until the member is seen at another place than the `known` places.
    pub(super) async fn until_other_than(&self, advertised: &str, known: Option<&Places>) {
        let _ = self.0.subscribe().wait_for(|all| all.get(advertised) != known).await;
    }
}

/// An IP address leads where the operator has said, so only a name can be outdated.
pub fn has_host_name(address: &str) -> bool {
    split_address(address).is_ok_and(|(host, _)| host.parse::<IpAddr>().is_err())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_place_of_each_kind_is_kept_for_a_host_name() {
        let sightings = Sightings::default();
        sightings.note("a.test:7100", "10.0.0.9:7200");
        sightings.note("a.test:7100", "10.0.0.1:7200");
        sightings.note_connection("a.test:7100", "::ffff:10.0.0.2".parse().unwrap());
        let Places { discovered, connected_from } = sightings.of("a.test:7100").unwrap();
        assert_eq!([discovered.unwrap(), connected_from.unwrap()], ["10.0.0.1:7200", "10.0.0.2:7100"]);

        sightings.note("10.0.0.3:7100", "10.0.0.4:7100");
        assert_eq!(sightings.of("10.0.0.3:7100"), None);

        (0..2 * SIGHTINGS_MAX).for_each(|number| sightings.note(&format!("n{number}:1"), "10.0.0.1:1"));
        assert_eq!(sightings.0.borrow().len(), SIGHTINGS_MAX);
    }

    #[test]
    fn a_node_finds_its_own_listener_at_an_address_that_can_be_dialed() {
        for (listening, place) in [
            ("10.0.0.1:7200", "10.0.0.1:7200"),
            ("0.0.0.0:7200", "127.0.0.1:7200"),
            ("[::]:7200", "[::1]:7200"),
        ] {
            let sightings = Sightings::default();
            sightings.note_own_listener("a.test:7100", listening.parse().unwrap());
            assert_eq!(sightings.of("a.test:7100").unwrap().connected_from.unwrap(), place);
        }
    }
}
