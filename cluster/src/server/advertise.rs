//! The address that a node advertises to its peers, which dial it unchanged.

use std::net::SocketAddr;

use tabularaft_engine::error::StartError;
use tabularaft_engine::transport::check_address;
use tabularaft_schema::NodeName;

/// The address to advertise: the given one, or else the listen address. If that stands for every address of the
/// machine, it is the host of the node's name with the same port.
pub(crate) fn to_advertise(
    given: Option<&str>,
    name: &NodeName,
    listening: SocketAddr,
) -> Result<String, StartError> {
    if let Some(given) = given {
        return check(given).map(|()| given.to_owned());
    }
    if !listening.ip().is_unspecified() {
        return Ok(listening.to_string());
    }
    let host = name.host();
    let address = match host.contains(':') {
        true => format!("[{host}]:{}", listening.port()),
        false => format!("{host}:{}", listening.port()),
    };
    check(&address).map(|()| address)
}

/// Rejects an address that no peer could dial. Whether it leads to this node is checked by the peers.
pub(crate) fn check(address: &str) -> Result<(), StartError> {
    check_address(address)
        .map_err(|why| StartError::Configuration(format!("the address to advertise cannot be dialed: {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advertised(given: Option<&str>, name: &str, listening: &str) -> Result<String, String> {
        to_advertise(given, &name.parse().unwrap(), listening.parse().unwrap())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn a_node_that_listens_everywhere_is_found_at_the_host_of_its_name() {
        let address = |name, listening| advertised(None, name, listening).unwrap();
        assert_eq!(address("n1@db1.example", "0.0.0.0:7100"), "db1.example:7100");
        assert_eq!(address("n1@10.0.0.1", "[::]:7100"), "10.0.0.1:7100");
        assert_eq!(address("n1@db1", "127.0.0.1:7100"), "127.0.0.1:7100", "it is said where");
        assert_eq!(advertised(Some("front:1"), "n1@db1", "0.0.0.0:7100").unwrap(), "front:1");
        assert!(advertised(None, "n1@0.0.0.0", "0.0.0.0:7100").unwrap_err().contains("every address"));
    }

    #[test]
    fn an_address_that_no_peer_could_dial_is_refused_with_the_reason() {
        let wrong = [
            ("db1", "has no port"),
            ("db1:", "invalid port, which must be a number"),
            ("db1:0", "port 0"),
            ("db1:70000", "up to 65535"),
            ("db1:http", "invalid port, which must be a number"),
            (":7100", "no host"),
            ("a b:7100", "no host"),
            ("0.0.0.0:7100", "every address"),
            ("[::]:7100", "every address"),
            ("::1", "brackets"),
            ("fe80::1:7100", "brackets"),
            ("[db1]:7100", "brackets"),
            ("", "empty"),
            ("7100", "such as localhost:7100"),
            ("http://db1:7100/", "such as db1:7100"),
        ];
        for (address, why) in wrong {
            let said = advertised(Some(address), "n1@h", "127.0.0.1:1").unwrap_err();
            assert!(
                said.contains(why) && (said.contains("HOST:PORT") || said.contains("give the port")),
                "{address}: {said}"
            );
        }
        for right in ["db1:1", "db1.example:65535", "[::1]:7100", "10.0.0.1:7100", "localhost:7100"] {
            assert_eq!(check(right).map_err(|error| error.to_string()), Ok(()), "{right}");
        }
    }
}
