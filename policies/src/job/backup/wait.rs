//! Why a queued task has no members to run it yet.

use crate::assess::activity::Conflict;
use protocol::id::PilotName;

/// What a task waits for. A variant with only a text has it from the assessment of the same name.
#[derive(Debug, thiserror::Error)]
pub(super) enum TaskWait {
    #[error(transparent)]
    Conflict(Conflict),
    #[error("{0}")]
    MissingMembers(String),
    #[error("{0}")]
    MixedVersions(String),
    #[error("{0}")]
    NotAllServing(String),
    #[error("{0}")]
    SchemaUnsettled(String),
    #[error("{0}")]
    Datacenters(String),
    #[error("the pilot of {0} has no backup destination")]
    NoDestination(PilotName),
    #[error("no member is serving")]
    NoServingMember,
    #[error(
        "no member is serving, and a restore needs one. If none can start on its data, run `pilot backup cancel`, and create a \
         new cluster with `restoreFrom`"
    )]
    NothingToRestoreInto,
    #[error("no healthy member is serving")]
    NoHealthyMember,
    #[error("no healthy secondary has caught up")]
    NoHealthySecondary,
    #[error("no member is the primary")]
    NoPrimary,
    #[error("no secondary has caught up")]
    NoSecondary,
    #[error("only {0} has data that the old version can open, and it is not serving")]
    OldVersionNotServing(PilotName),
    #[error("writes would stop while {0} takes it: waiting until more members have caught up")]
    VotersBehind(PilotName),
    #[error("writes would stop while {0} takes it: bring the missing members back, or raise `health.backupPause`")]
    VotersDown(PilotName),
    #[error("{down} of {members} members are down")]
    MostMembersDown { down: usize, members: usize },
    #[error("{0} is down, and some data may have no other replica")]
    OnlyReplicaDown(PilotName),
    #[error("no serving member has a copy: see `pilot follow status`")]
    NoCopy,
}
