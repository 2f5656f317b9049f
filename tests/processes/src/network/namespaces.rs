//! Machines with a network of their own, as network namespaces of Linux: programs in them have their own address,
//! and links between two of them can be cut in one direction without notifying either side. Needs root and the
//! program `ip`.

use std::io;
use std::net::Ipv4Addr;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

/// The prefix of all these namespaces; the id of the process that created them follows.
const PREFIX: &str = "tbr";
/// A MAC address that no machine has: frames to it are lost.
const NOWHERE: &str = "02:00:00:00:00:00";

/// Counts the networks of this process.
static NETWORKS: AtomicU32 = AtomicU32::new(0);

/// Machines on one switch. Dropping it removes them; the programs on them must have ended.
#[derive(Debug)]
pub struct Machines {
    /// The namespace of the switch.
    hub: String,
    names: Vec<String>,
}

impl Machines {
    /// Creates a network of `count` machines.
    ///
    /// # Errors
    ///
    /// When this system or this user has no network namespaces.
    pub fn start(count: u8) -> io::Result<Self> {
        take_away_forgotten();
        let network = format!("{PREFIX}-{}-{}", std::process::id(), NETWORKS.fetch_add(1, Ordering::Relaxed));
        let mut machines = Self { hub: format!("{network}-hub"), names: Vec::new() };
        ip(&["netns", "add", &machines.hub])?;
        ip(&["-n", &machines.hub, "link", "add", "switch", "type", "bridge"])?;
        ip(&["-n", &machines.hub, "link", "set", "switch", "up"])?;
        for number in 0..count {
            machines.names.push(format!("{network}-{number}"));
            machines.plug_in(number)?;
        }
        Ok(machines)
    }

    fn plug_in(&self, number: u8) -> io::Result<()> {
        let (hub, machine) = (self.hub.as_str(), self.namespace(number)?);
        let port = format!("port{number}");
        ip(&["netns", "add", machine])?;
        ip(&["-n", hub, "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", machine])?;
        ip(&["-n", hub, "link", "set", &port, "master", "switch", "up"])?;
        ip(&["-n", machine, "link", "set", "lo", "up"])?;
        ip(&["-n", machine, "addr", "add", &format!("{}/24", Self::address(number)), "dev", "eth0"])?;
        ip(&["-n", machine, "link", "set", "eth0", "up"])
    }

    /// Gives each machine a second address, which this process reaches whatever is cut. `network` must be unique on
    /// this host, as the number of a reserved port is. The addresses are from 240.0.0.0/4, which no real network has.
    ///
    /// # Errors
    ///
    /// When `ip` fails.
    pub fn connect_host(&self, network: u16) -> io::Result<Vec<Ipv4Addr>> {
        let ([high, low], link) = (network.to_be_bytes(), format!("{PREFIX}{network}"));
        let address = |number: u8| Ipv4Addr::new(240, high, low, number + 1);
        ip(&["link", "add", &link, "type", "veth", "peer", "name", "host", "netns", &self.hub])?;
        ip(&["-n", &self.hub, "link", "set", "host", "master", "switch", "up"])?;
        ip(&["addr", "add", &format!("{}/24", address(self.count())), "dev", &link])?;
        ip(&["link", "set", &link, "up"])?;
        for (number, machine) in (0..).zip(&self.names) {
            ip(&["-n", machine, "addr", "add", &format!("{}/24", address(number)), "dev", "eth0"])?;
        }
        Ok((0..self.count()).map(address).collect())
    }

    /// How many machines there are.
    pub fn count(&self) -> u8 {
        self.names.len() as u8
    }

    /// The address of a machine.
    pub fn address(number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, number.saturating_add(1))
    }

    /// Replaces the address of a machine by another one of the same /24 network. [`Machines::cut`] knows only the
    /// first address.
    ///
    /// # Errors
    ///
    /// When `ip` fails.
    pub fn set_address(&self, number: u8, address: Ipv4Addr) -> io::Result<()> {
        let machine = self.namespace(number)?;
        ip(&["-n", machine, "-4", "addr", "flush", "dev", "eth0"])?;
        ip(&["-n", machine, "addr", "add", &format!("{address}/24"), "dev", "eth0"])
    }

    /// The name of a machine's namespace.
    ///
    /// # Errors
    ///
    /// When there is no such machine.
    pub fn namespace(&self, number: u8) -> io::Result<&str> {
        let name = self.names.get(usize::from(number)).map(String::as_str);
        name.ok_or_else(|| io::Error::other(format!("there is no machine {number}")))
    }

    /// The program and the arguments that run something on a machine.
    ///
    /// # Errors
    ///
    /// As [`Machines::namespace`].
    pub fn runner(&self, number: u8) -> io::Result<Vec<String>> {
        Ok(["ip", "netns", "exec", self.namespace(number)?].map(str::to_owned).to_vec())
    }

    /// Everything that `from` sends to `to` is lost from now on.
    ///
    /// # Errors
    ///
    /// When `ip` fails.
    pub fn cut(&self, from: u8, to: u8) -> io::Result<()> {
        let to = Self::address(to).to_string();
        let neighbour = ["neigh", "replace", &to, "lladdr", NOWHERE, "dev", "eth0", "nud", "permanent"];
        ip(&[&["-n", self.namespace(from)?], &neighbour[..]].concat())
    }

    /// Ends [`Machines::cut`]; does nothing if the link is not cut.
    ///
    /// # Errors
    ///
    /// As [`Machines::cut`].
    pub fn unblock(&self, from: u8, to: u8) -> io::Result<()> {
        let to = Self::address(to).to_string();
        let shown = ip_says(&["-n", self.namespace(from)?, "neigh", "show", &to, "nud", "permanent"])?;
        if shown.stdout.is_empty() {
            return Ok(());
        }
        ip(&["-n", self.namespace(from)?, "neigh", "del", &to, "dev", "eth0"])
    }

    /// Cuts the link between two machines, in both directions.
    ///
    /// # Errors
    ///
    /// As [`Machines::cut`].
    pub fn part(&self, one: u8, other: u8) -> io::Result<()> {
        self.cut(one, other)?;
        self.cut(other, one)
    }

    /// Cuts a machine off from all others, in both directions.
    ///
    /// # Errors
    ///
    /// As [`Machines::cut`].
    pub fn isolate(&self, number: u8) -> io::Result<()> {
        for other in (0..self.count()).filter(|other| *other != number) {
            self.part(number, other)?;
        }
        Ok(())
    }

    /// Limits the traffic to a machine to 10 Mbit/s, or removes the limit.
    ///
    /// # Errors
    ///
    /// When `tc` fails.
    pub fn narrow(&self, number: u8, is_narrow: bool) -> io::Result<()> {
        self.namespace(number)?;
        let (hub, port) = (self.hub.as_str(), format!("port{number}"));
        let tc = |arguments: &[&str]| says("tc", &[&["-n", hub, "qdisc"], arguments].concat());
        if is_narrow {
            let bucket = ["rate", "10mbit", "burst", "64kb", "latency", "400ms"];
            return tc(&[&["replace", "dev", &port, "root", "tbf"], &bucket[..]].concat()).map(drop);
        }
        let shown = tc(&["show", "dev", &port])?;
        if !String::from_utf8_lossy(&shown.stdout).contains("tbf") {
            return Ok(());
        }
        tc(&["del", "dev", &port, "root"]).map(drop)
    }

    /// Unblocks all links.
    ///
    /// # Errors
    ///
    /// As [`Machines::cut`].
    pub fn restore_links(&self) -> io::Result<()> {
        for from in 0..self.count() {
            self.narrow(from, false)?;
            for to in (0..self.count()).filter(|to| *to != from) {
                self.unblock(from, to)?;
            }
        }
        Ok(())
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        for name in self.names.iter().chain([&self.hub]) {
            // What is left is removed by the next process that creates a network.
            let _ = ip(&["netns", "del", name]);
        }
    }
}

/// Removes the networks of processes that were killed.
fn take_away_forgotten() {
    let Ok(folder) = std::fs::read_dir("/run/netns") else { return };
    for name in folder.flatten().filter_map(|entry| entry.file_name().into_string().ok()) {
        let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').nth(1));
        let is_forgotten =
            |owner: &str| matches!(std::path::Path::new("/proc").join(owner).try_exists(), Ok(false));
        if owner.is_some_and(is_forgotten) {
            let _ = ip(&["netns", "del", &name]);
        }
    }
}

fn ip(arguments: &[&str]) -> io::Result<()> {
    ip_says(arguments).map(drop)
}

fn ip_says(arguments: &[&str]) -> io::Result<Output> {
    says("ip", arguments)
}

fn says(program: &str, arguments: &[&str]) -> io::Result<Output> {
    let failed = |why: String| io::Error::other(format!("{program} {}: {}", arguments.join(" "), why.trim()));
    let output = Command::new(program).args(arguments).output().map_err(|error| failed(error.to_string()))?;
    if output.status.success() {
        return Ok(output);
    }
    Err(failed(String::from_utf8_lossy(&output.stderr).into_owned()))
}
