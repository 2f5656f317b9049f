//! Certificates from openssl, so that no key is in the repository.

use std::net::IpAddr;
use std::path::Path;

use crate::harness::command;

/// Writes a new `ca.crt`, and `leaf.crt` with `leaf.key` for a server at `ip` or for a client.
pub(crate) fn issue(dir: &Path, ip: IpAddr) {
    let request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -config /dev/null";
    let ca = "-subj /CN=ca -keyout ca.key -out ca.crt -addext basicConstraints=critical,CA:TRUE";
    let leaf = format!(
        "-subj /O=leaf -keyout leaf.key -out leaf.crt -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:{ip}"
    );
    for arguments in [ca, &leaf] {
        let output = command(&format!("{request} {arguments}")).current_dir(dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
