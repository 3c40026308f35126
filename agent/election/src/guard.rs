//! Names the conditions that the protocol depends on, so that the model check can remove one at a time.

/// A condition whose removal has a counterexample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guard {
    RefuseLowerTerm,
    OneProposer,
    RefuseOlderList,
    SealBeforeReport,
    MajorityReports,
    TimelineBeforeLsn,
    ChooseOnce,
    InheritList,
    Restamp,
    SingleStep,
    StoreBeforeChange,
    ProbeBeforeChange,
    FollowersBeforeChange,
    FreshFollowers,
    AddBeforeRemove,
    NarrowBeforeLowering,
    RefuseLateCommand,
    RefuseLateQuorum,
    PromoteOnce,
    PromoteUpwards,
    CheckHistory,
    RewindAfterOpen,
    CloneBeforeOpen,
    AbandonCatchUp,
    MarkRewind,
    CheckSource,
    AdmitAfterOpen,
}

#[cfg(test)]
thread_local! {
    /// The guard that the current test has removed.
    pub(crate) static REMOVED: std::cell::Cell<Option<Guard>> = const { std::cell::Cell::new(None) };
}

impl Guard {
    /// Always true outside this crate's tests.
    #[cfg(not(test))]
    pub(crate) const fn applies(self) -> bool {
        true
    }

    #[cfg(test)]
    pub(crate) fn applies(self) -> bool {
        REMOVED.get() != Some(self)
    }

    /// Whether the guarded step may be taken.
    pub(crate) fn allows(self, condition: bool) -> bool {
        condition || !self.applies()
    }
}
