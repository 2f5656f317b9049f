//! Bugs that the simulation puts back, to show that it finds them. Without the feature `test-hooks` the compiler removes each.

/// A bug that the broker has had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "test-hooks", derive(clap::ValueEnum), value(rename_all = "verbatim"))]
#[cfg_attr(not(feature = "test-hooks"), expect(unreachable_pub, reason = "the simulation names the bugs"))]
pub enum Bug {
    /// A client of MQTT 3.1.1 gets the return code 3.
    UnavailableAnswered,
    /// A retained message that has waited is committed again.
    CommittedTwice,
    /// A CONNECT without a packet behind it passes the earlier connections of its client id.
    LineSkipped,
    /// Backlogs are merged by the time of acceptance, and nothing checks the order at the exit.
    MergedByAcceptance,
    /// A stored message is not sent if its connection has lost its client id.
    StoredNotSent,
    /// A late CONNECT has its messages published, and its will discarded.
    LateWillDiscarded,
    /// A durable session's letters keep the order of their arrival.
    MailboxUnsorted,
    /// The routes of exact topics that a restarted broker writes are lost.
    RouteLostAtRestart,
    /// Messages of QoS 0 are not kept for an unreachable broker.
    BacklogLacksQos0,
    /// A CONNECT whose socket has ended takes its client id from a later connection.
    AbandonedConnectServed,
    /// Each broker stamps and expires by its own clock.
    OwnClockTrusted,
    /// A durable session keeps a retained message that a will or a replay has passed.
    StaleTopicKept,
    /// A large batch of retained messages has several commits, and one stamp.
    RetainedBatchSplit,
    /// A session keeps the jobs of a group that it has left.
    LeftJobsKept,
    /// A broker serves although another broker's messages do not reach it.
    BrokenLinkIgnored,
    /// A stored message whose publisher has lost its client id is queued without the retain flag.
    LateCopyQueuedAsNew,
}

#[cfg(feature = "test-hooks")]
thread_local! {
    /// The bug that the brokers on this thread have.
    pub static BUG: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

impl Bug {
    #[cfg(feature = "test-hooks")]
    pub(crate) fn is_back(self) -> bool {
        BUG.get() == Some(self)
    }

    #[cfg(not(feature = "test-hooks"))]
    pub(crate) fn is_back(self) -> bool {
        false
    }
}
