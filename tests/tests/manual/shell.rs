//! A shell for the commands of a page: with the `store-admin` under test, and with free ports.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tabularaft_tests::PATIENCE;
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::network::reserved_port::ReservedPort;

/// How long the commands that a shell is given at once may take on a busy machine.
pub(crate) const SESSION: Duration = PATIENCE.saturating_mul(4);

const LOOPBACK: &str = "127.0.0.1:";

/// A shell and all that it has started, which ends with it.
pub(crate) struct Shell(pub(crate) Child);

impl Shell {
    /// A bash that prints to the file `output` in `scratch`.
    pub(crate) fn command(scratch: &Path, ports: &Ports) -> Command {
        let bin = scratch.join("bin");
        fs::create_dir(&bin).unwrap();
        symlink(store_admin(), bin.join("store-admin")).unwrap();
        let output = File::create(scratch.join("output")).unwrap();

        let mut bash = Command::new("bash");
        bash.env("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()))
            // The address of the default node of `store-admin`.
            .env("STORE_NODE", ports.substitute("127.0.0.1:7100"))
            .env_remove("STORE_SECRET_FILE")
            .env("no_proxy", "127.0.0.1")
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .process_group(0);
        bash
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // No process is left if all went well.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

/// Each port that a page may name, with the free port that takes its place.
pub(crate) struct Ports(Vec<(u16, ReservedPort)>);

impl Ports {
    pub(crate) fn reserve() -> Self {
        let printed = (7100..7110).chain(7180..7183);
        Self(printed.map(|number| (number, ReservedPort::take().unwrap())).collect())
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.0.iter().map(|(_, free)| free.address())
    }

    /// The commands of a page, with the free ports.
    pub(crate) fn substitute(&self, commands: &str) -> String {
        let mut commands = commands.to_owned();
        for (printed, free) in &self.0 {
            commands = commands.replace(&format!("{LOOPBACK}{printed}"), &free.address().to_string());
        }
        assert!(
            !commands.contains(":71"),
            "ports are written 127.0.0.1:7100 to 127.0.0.1:7109, or 127.0.0.1:7180 to 127.0.0.1:7182 for HTTP:\n{commands}"
        );
        commands
    }

    /// The output of commands, with the ports of the page.
    pub(crate) fn restore(&self, output: &str) -> String {
        let mut output = output.to_owned();
        for (printed, free) in &self.0 {
            output = output.replace(&free.address().to_string(), &format!("{LOOPBACK}{printed}"));
        }
        output
    }
}
