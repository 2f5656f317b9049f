//! Faults that last until the operator ends them.

use tabularaft::CopyMode;

use super::site::Site;
use crate::sim::driver::Simulation;
use crate::sim::fault::Fault;
use crate::sim::machine::Machine;
use crate::sim::network::Host;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LastingFault {
    WrongSecret,
    FullDisk,
    HungDisk,
    /// A snapshot or a copy does not fit.
    SmallVolume,
    LostLargePackets,
    CutOff,
    Stopped,
    /// The machine never returns.
    Lost,
}

impl LastingFault {
    /// Whether an action with this code and text leads the operator to the fault.
    pub(super) fn is_named_by(self, code: &str, text: &str) -> bool {
        match self {
            Self::WrongSecret => text.contains("secret"),
            Self::FullDisk | Self::SmallVolume => code == "remove-cause" && text.contains("space"),
            Self::HungDisk => code == "remove-cause" && text.contains("fsync"),
            Self::LostLargePackets | Self::CutOff => true,
            Self::Stopped => code == "start",
            Self::Lost => false,
        }
    }
}

/// Whether the machine's disk has ever refused a write for lack of space.
pub(super) fn has_refused_a_write(machine: &Machine) -> bool {
    machine.disk.tally().of("write refused by a full disk") > 0
}

impl Site {
    pub(super) fn suffer_faults(&mut self) -> Result<(), String> {
        use LastingFault::{CutOff, FullDisk, HungDisk, Lost, LostLargePackets, Stopped, WrongSecret};

        let victims = self.random.between(1, self.members.len() as u64 - 1) as usize;
        if self.random.once_in(6) {
            self.outgrow_absent_member()?;
        }

        let loses_all = self.random.once_in(4);
        while self.faults.len() < victims {
            let host = self.any_sound_member();
            let drawn = self
                .random
                .pick(&[WrongSecret, FullDisk, HungDisk, LostLargePackets, CutOff, Stopped, Lost])
                .copied();
            self.begin_fault(host, drawn.filter(|_| !loses_all).unwrap_or(Lost))?;

            let pause_ms = self.random.below(2) * self.random.below(3_000);
            self.pass(pause_ms)?;
        }

        self.follow_status()?;
        self.audit()
    }

    /// A member returns when the log has moved on, and has too little room for the snapshot.
    fn outgrow_absent_member(&mut self) -> Result<(), String> {
        let host = self.any_sound_member();
        self.begin_fault(host, LastingFault::Stopped)?;
        self.pass(3_000)?;
        let mode = if self.random.once_in(2) { CopyMode::Disc } else { CopyMode::DiscOnly };
        let pages = self.fill_pages(mode)?;

        self.shrink_volume(host, pages.bytes * 9 / 10);
        self.faults.insert(host, LastingFault::SmallVolume);
        self.start(host, None)?;
        self.pass(10_000)?;

        self.count("snapshots without room");
        self.check_no_volume_was_full()
    }

    pub(super) fn begin_fault(&mut self, host: Host, fault: LastingFault) -> Result<(), String> {
        self.world.note(format_args!("machine {host}: {fault:?}"));
        self.faults.insert(host, fault);

        match fault {
            LastingFault::WrongSecret => return self.start(host, None),
            LastingFault::FullDisk => self.world.apply_untraced(&Fault::FullDisk(host)),
            LastingFault::HungDisk => self.world.apply_untraced(&Fault::DiskPeriod(host, u64::MAX)),
            LastingFault::Stopped => self.world.machine(host).kill(),
            LastingFault::Lost if self.random.once_in(2) => self.world.machine(host).kill(),
            LastingFault::Lost => self.world.machine(host).lose_power(),
            LastingFault::LostLargePackets | LastingFault::CutOff | LastingFault::SmallVolume => {
                self.rewire()
            }
        }
        Ok(())
    }

    pub(super) fn end_fault(&mut self, host: Host) -> Result<(), String> {
        match self.faults.remove(&host) {
            Some(LastingFault::WrongSecret | LastingFault::Stopped) => return self.start(host, None),
            Some(LastingFault::FullDisk) => self.world.apply_untraced(&Fault::Space(host)),
            Some(LastingFault::HungDisk) => self.world.apply_untraced(&Fault::DiskPeriod(host, 1)),
            Some(LastingFault::SmallVolume) => self.world.machine(host).disk.leave_free(None),
            Some(LastingFault::LostLargePackets | LastingFault::CutOff) => self.rewire(),
            Some(LastingFault::Lost) | None => {}
        }
        Ok(())
    }

    pub(super) fn note_unnoticed_full_disks(&mut self) {
        let full = self.faults.iter().filter(|(_, fault)| **fault == LastingFault::FullDisk);
        self.unnoticed_full_disks = full
            .map(|(host, _)| *host)
            .filter(|host| !has_refused_a_write(self.world.machine(*host)))
            .collect();
    }

    /// Makes the network show the present faults, and no others.
    fn rewire(&mut self) {
        self.world.apply_untraced(&Fault::Heal);
        for (&host, fault) in &self.faults {
            match fault {
                LastingFault::CutOff => self.world.partition(&[host]),
                LastingFault::LostLargePackets => {
                    self.world.apply_untraced(&Fault::DropLargePackets { of: host, both_ways: true })
                }
                _ => {}
            }
        }
    }
}
