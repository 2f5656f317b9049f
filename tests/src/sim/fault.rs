//! The faults that a simulation knows.

use super::data_dirs::Losable;
use super::network::Host;

/// A fault, or the end of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fault {
    /// The process dies.
    Kill(Host),
    /// The process of a node that is about to become a member, or has just become one, dies.
    KillJoiner(Host),
    /// The machine loses power, and with it what was not synced.
    LosePower(Host),
    /// It loses power between a write and its sync, soon.
    LosePowerAtSync(Host),
    /// A dead process is started again.
    Restart(Host),
    /// The process stops where it is, as by SIGSTOP.
    Stop(Host),
    /// The process resumes.
    Resume(Host),
    /// These machines are cut off from all others.
    Split(Vec<Host>),
    /// What the first sends to the second does not arrive.
    BlockOneWay(Host, Host),
    /// The network is whole again.
    Heal,
    /// Two machines do not reach each other, but both reach all others.
    Part(Host, Host),
    /// Links are left only from this machine to each other one.
    Star(Host),
    /// No machine reaches any other.
    CutAll,
    /// Connections between two machines break.
    Break(Host, Host),
    /// Packets take `slow_ms` longer, and one in `loses_one_in` is lost.
    Disturb { slow_ms: u64, loses_one_in: u64 },
    /// The link between two machines has a low bandwidth and a high latency.
    Narrow { between: (Host, Host), bytes_per_ms: u64, delay_ms: u64 },
    /// All links of a machine take this many milliseconds.
    Lag(Host, u64),
    /// All links are fast again.
    Widen,
    /// Every disk operation takes this many milliseconds longer.
    SlowDisk(Host, u64),
    /// There is no space left.
    FullDisk(Host),
    /// There is space again.
    Space(Host),
    /// There is no space left on any machine.
    FillAll,
    /// There is space again on all machines.
    SpaceForAll,
    /// The next sync fails.
    FailSync(Host),
    /// A sync that was to fail, and has not happened yet, succeeds.
    AllowSyncs(Host),
    /// Of the steps by which data is retired and restored, some succeed, and then some fail.
    FailDataDir { host: Host, after: u64, times: u64 },
    /// The time of day jumps.
    Jump(i64),
    /// The process dies, and listens at another address when it is started again.
    Move(Host),
    /// The process dies, and advertises an address at which no node listens when it is started again.
    Misadvertise(Host),
    /// It is started again, and advertises its own address.
    Readvertise(Host),
    /// A machine that is no member joins the cluster.
    Join(Host),
    /// A node leaves.
    Leave(Host),
    /// Others remove a node.
    Remove(Host),
    /// A table is created, or dropped if it exists.
    Table(u64),
    /// A node gets another copy mode for a table.
    Copy(Host, u64),
    /// Every machine loses power at once.
    Blackout,
    /// Every machine loses power at once, except those whose nodes never vote.
    BlackoutOfVoters,
    /// Clients write only to ram tables, until the voters lose power.
    RamWritesOnly,
    /// Every process dies at once.
    KillAll,
    /// A node gets no CPU time to propose what it has decided.
    Starve(Host),
    /// No node is starved any more.
    Feed,
    /// The leader is cut off from all others.
    Depose,
    /// A node drops records from the table copies that it sends to others.
    Forget(Host),
    /// Table copies are complete again.
    Remember,
    /// A backup of a machine's files is taken.
    CopyData(Host),
    /// The process dies, and its files are replaced by that backup.
    PutDataBack(Host),
    /// A machine that is no member starts on a copy of a running node's files, under its name.
    CloneData { of: Host, on: Host },
    /// That copy is gone.
    EndClone(Host),
    /// The process dies, and its identity file is gone.
    LoseIdentity(Host),
    /// The process dies, and another part of its data directory is gone.
    LoseFile(Host, Losable),
    /// A bit flips in a page of a running node's checkpoint.
    DamagePage(Host),
    /// A machine whose disk still has that damage starts again with an empty disk.
    ReplaceDamagedDisk(Host),
    /// The node stops cleanly.
    Shutdown(Host),
    /// The next read of a file fails.
    FailRead(Host),
    /// The reads of the node's disk do not return, so it applies no entry.
    HangReads(Host),
    /// All reads return.
    EndHungReads,
    /// The links of a machine drop the large packets that it sends, and perhaps those for it, until the network is whole.
    DropLargePackets { of: Host, both_ways: bool },
    /// The node's sequencer ends.
    EndSequencer(Host),
    /// The disk completes work only this often, in milliseconds.
    DiskPeriod(Host, u64),
    /// This many bytes of the volume are left.
    SmallVolume(Host, u64),
}

impl Fault {
    /// What kind of fault it is; `None` for the end of one.
    pub(super) fn kind(&self) -> Option<&'static str> {
        Some(match self {
            Self::Kill(_) => "kill",
            Self::KillJoiner(_) => "kill of a joiner",
            Self::LosePower(_) => "loss of power",
            Self::LosePowerAtSync(_) => "loss of power before a sync",
            Self::Restart(_) => "restart",
            Self::Stop(_) => "pause",
            Self::Split(_) => "partition",
            Self::Depose => "partition of the leader",
            Self::BlockOneWay(..) => "one-way partition",
            Self::Part(..) => "partial partition",
            Self::Star(_) => "star-shaped partition",
            Self::CutAll => "all links cut",
            Self::Break(..) => "broken connections",
            Self::Disturb { loses_one_in: 0, .. } => return None,
            Self::Disturb { .. } => "delay and loss",
            Self::Narrow { .. } | Self::Lag(..) => "narrow link",
            Self::SlowDisk(_, 0) => return None,
            Self::SlowDisk(..) => "slow disk",
            Self::FullDisk(_) => "full disk",
            Self::FillAll => "full disks of all",
            Self::FailSync(_) => "failing sync",
            Self::FailDataDir { .. } => "failing data directory",
            Self::Jump(_) => "clock jump",
            Self::Move(_) => "move to another address",
            Self::Misadvertise(_) => "wrong advertised address",
            Self::Readvertise(_) => return None,
            Self::Join(_) => "join",
            Self::Leave(_) => "leave",
            Self::Remove(_) => "removal",
            Self::Table(_) => "table created or dropped",
            Self::Copy(..) => "copy mode",
            Self::Blackout => "loss of power of all",
            Self::BlackoutOfVoters => "loss of power of all voters",
            Self::KillAll => "kill of all",
            Self::Starve(_) => "starved sequencer",
            Self::Forget(_) => "forgetful source of copies",
            Self::CopyData(_) => "backup of a data directory",
            Self::CloneData { .. } => "data directory copied to another machine",
            Self::LoseIdentity(_) => "lost identity file",
            Self::LoseFile(..) => "missing file or folder",
            Self::DamagePage(_) => "damaged page",
            Self::ReplaceDamagedDisk(_) => return None,
            Self::Shutdown(_) => "clean stop",
            Self::FailRead(_) => "failing read",
            Self::HangReads(_) => "hung reads",
            Self::EndHungReads => return None,
            Self::DropLargePackets { .. } => "lost large packets",
            Self::EndSequencer(_) => "end of a sequencer",
            Self::DiskPeriod(_, 1) => return None,
            Self::DiskPeriod(..) => "very slow or hung disk",
            Self::SmallVolume(..) => "small volume",
            // Counted when it can be done.
            Self::PutDataBack(_) | Self::EndClone(_) => return None,
            Self::Resume(_)
            | Self::Heal
            | Self::Widen
            | Self::RamWritesOnly
            | Self::Feed
            | Self::Remember => return None,
            Self::Space(_) | Self::SpaceForAll | Self::AllowSyncs(_) => return None,
        })
    }
}
