//! The faults that need to know only machines and links.

use super::WorldDriver;
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::pace::Pace;

impl WorldDriver {
    /// Traces a fault, and applies the fault.
    pub(in crate::sim) fn apply(&mut self, fault: &Fault) {
        self.note(format_args!("{fault:?}"));
        self.apply_untraced(fault);
    }

    /// # Panics
    ///
    /// For a fault that needs to know the members of a cluster. `FleetState` applies those faults.
    pub(in crate::sim) fn apply_untraced(&mut self, fault: &Fault) {
        match *fault {
            Fault::Kill(host) | Fault::KillJoiner(host) => self.machine(host).kill(),
            Fault::LosePower(host) => self.machine(host).lose_power(),
            Fault::LosePowerAtSync(host) => self.machine(host).disk.lose_power_at_sync(),
            Fault::Stop(host) => self.machine(host).stop(),
            Fault::Resume(host) => self.machine(host).resume(),
            Fault::Shutdown(host) => {
                drop(self.machine(host).spawn(|node| async move { node.shutdown().await }))
            }
            Fault::Jump(by_ms) => self.jump(by_ms),

            Fault::Split(ref cut) => self.partition(cut),
            Fault::BlockOneWay(from, to) => self.network.wires().block(from, to),
            Fault::Part(a, b) => self.part(a, b),
            Fault::Star(center) => self.cut_to_star(center),
            Fault::CutAll => (0..self.machines().len()).for_each(|host| self.partition(&[host])),
            Fault::DropLargePackets { of, both_ways } => self.drop_large_packets(of, both_ways),
            Fault::Heal => self.network.wires().heal(),
            Fault::Break(a, b) => self.network.wires().break_between(a, b),
            Fault::Disturb { slow_ms, loses_one_in } => self.network.wires().disturb(slow_ms, loses_one_in),
            Fault::Narrow { between: (a, b), bytes_per_ms, delay_ms } => {
                self.network.wires().paces.set(a, b, Some(Pace { bytes_per_ms, delay_ms }));
            }
            Fault::Lag(host, delay_ms) => self.lag(host, delay_ms),
            Fault::Widen => self.network.wires().widen(),

            Fault::SlowDisk(host, slow_ms) => self.machine(host).slow_down(slow_ms),
            Fault::DiskPeriod(host, ms) => self.machine(host).disk_period_ms = ms,
            Fault::FullDisk(host) => self.machine(host).disk.set_full(true),
            Fault::Space(host) => self.machine(host).disk.set_full(false),
            Fault::FillAll => self.machines().iter().for_each(|machine| machine.disk.set_full(true)),
            Fault::SpaceForAll => self.machines().iter().for_each(|machine| machine.disk.set_full(false)),
            Fault::SmallVolume(host, bytes) => self.machine(host).disk.leave_free(Some(bytes)),
            Fault::FailSync(host) => self.machine(host).disk.fail_next_sync(true),
            Fault::AllowSyncs(host) => self.machine(host).disk.fail_next_sync(false),
            Fault::FailRead(host) => self.machine(host).disk.fail_next_read(true),
            Fault::FailDataDir { host, after, times } => {
                self.machine(host).disk.fail_in_data_dir(after, times)
            }

            _ => panic!("{fault:?} is a fault of a cluster, not of a machine or a link"),
        }
    }

    fn part(&self, a: Host, b: Host) {
        let mut wires = self.network.wires();
        wires.block(a, b);
        wires.block(b, a);
    }

    fn drop_large_packets(&self, of: Host, both_ways: bool) {
        let mut wires = self.network.wires();
        for other in (0..self.machines().len()).filter(|other| *other != of) {
            wires.drop_large_packets(of, other);
            if both_ways {
                wires.drop_large_packets(other, of);
            }
        }
    }
}
