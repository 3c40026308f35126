//! The rules that are judged, by the names that the literature and the documentation give them.

use std::fmt;

/// The invariants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// S-FENCE: no write lands on an object with a higher stamp; all writes of an epoch come from one life.
    Fence,
    /// S-EPOCH: epochs never go back, those promised included, and each has one holder.
    Epoch,
    /// S-VALID: who believes that it coordinates holds an unexpired Lease; two never change membership at a time.
    Valid,
    /// S-CLAIM: nothing is scaled or evicted that does not carry the epoch of who does it.
    Claim,
    /// S-PRE: every write carries uid and resourceVersion.
    Pre,
    /// S-BOOT: one record, one founder.
    Boot,
    /// S-ADOPT: a cluster that ran without pilots is recorded as it is.
    Adopt,
    /// S-REUSE: no database starts on data of a retired identity.
    Reuse,
    /// S-EXACT: never two databases on one volume, nor for long two of one name.
    Exact,
    /// S-OWN: nothing is written that somebody else has made.
    Own,
    /// S-PROMISE: what is governed is written at an epoch that a majority has promised, each for the volume it speaks for.
    Promise,
    /// S-ORD: who leaves is one whose pod the set ends.
    Order,
    /// S-CACHE: nobody decides on what he has known for long to be otherwise.
    Cache,
    /// S-VERSION: no database starts on data that its version cannot read, nor skips one.
    Version,
    /// S-APPROVE: a member is given up as lost only when a person approved just that or every shard has another copy, and when no volume holds what it owned.
    Approve,
    /// S-INTENT: a database joins or leaves only under its durable intent.
    Intent,
    /// C-ONE: never two joining or leaving.
    One,
    /// C-RF: no leave that takes data below its number of copies.
    Copies,
    /// C-SEED: who never was a full member does not name itself as a seed.
    Seed,
    /// C-HOST: who was away for longer than others keep tombstones does not serve again on its data.
    Host,
    /// S-BUDGET: no eviction takes away one member more than the policy allows, or than a user's budget does.
    Budget,
    /// C-QUORUM: no eviction takes away the majority of the copies of a row.
    Quorum,
    /// C-DATA: every acknowledged row is read back.
    Data,
    /// C-STALE: no decommission makes a member a replica of a deleted row that it still holds.
    Stale,
    /// C-DRAIN: a leave is over only when others hold what the leaver held.
    Left,
    /// S-LOCAL: no pilot stops a database whose pod is not told to end, and none starts in a pod without its pilot's word.
    Local,
    /// S-QUIET: a cluster at rest is left alone.
    Quiet,
    /// S-COND: what people are told is true when all is at rest.
    Told,
    /// S-BOUND: no pilot asks the API more often than a client may, nor again and again for what comes to nothing.
    Bound,
    /// S-NORETRY: what was sent once is never sent again.
    NoRetry,
    /// D-QUORUM: no act of ours takes the healthy voters of etcd below the quorum that holds then.
    VoterQuorum,
    /// D-ONE: etcd's members change one at a time, and as learners first.
    LearnerFirst,
    /// D-ID: a member's identity ends with its directory.
    MemberIdentity,
    /// D-NEW: a new cluster is begun once.
    NewOnce,
    /// D-REG: what was acknowledged is read by whoever leads.
    Register,
    /// D-STOP: where a quorum is lost nothing is done that discards data.
    DataStays,
    /// E-SHARD: no act of ours takes away the last copy of a shard that serves.
    LastCopy,
    /// E-HEALTH: no node that is well is restarted while some data is not served.
    Health,
    /// E-VOTE: a node leaves without its vote, and no act of ours takes the voting configuration below its majority.
    VoteFirst,
    /// E-EXCL: exclusions are cleared when their nodes have left, not before, and always in the end.
    Exclusions,
    /// E-BOOT: a cluster is bootstrapped once.
    BootstrapOnce,
    /// E-DRAIN: a node leaves when no shard lies on it.
    Drained,
    /// E-DISK: no shard is moved to a node whose disk is over the high watermark.
    DiskRoom,
    /// E-ORDER: in a rolling restart, manager-eligible members come last.
    ManagersLast,
    /// What is said between pilots survives the codec.
    Codec,
    /// L-COORD: in the end one coordinator.
    Coordinator,
    /// L-ESR: in the end the size that is wanted, and rest.
    Rest,
    /// S-DET: the same seed gives the same run.
    Deterministic,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fence => "S-FENCE",
            Self::Epoch => "S-EPOCH",
            Self::Valid => "S-VALID",
            Self::Claim => "S-CLAIM",
            Self::Pre => "S-PRE",
            Self::Boot => "S-BOOT",
            Self::Adopt => "S-ADOPT",
            Self::Reuse => "S-REUSE",
            Self::Exact => "S-EXACT",
            Self::Own => "S-OWN",
            Self::Promise => "S-PROMISE",
            Self::Order => "S-ORD",
            Self::Cache => "S-CACHE",
            Self::Version => "S-VERSION",
            Self::Approve => "S-APPROVE",
            Self::Intent => "S-INTENT",
            Self::One => "C-ONE",
            Self::Copies => "C-RF",
            Self::Seed => "C-SEED",
            Self::Host => "C-HOST",
            Self::Budget => "S-BUDGET",
            Self::Quorum => "C-QUORUM",
            Self::Data => "C-DATA",
            Self::Stale => "C-STALE",
            Self::Left => "C-DRAIN",
            Self::Local => "S-LOCAL",
            Self::Quiet => "S-QUIET",
            Self::Told => "S-COND",
            Self::Bound => "S-BOUND",
            Self::NoRetry => "S-NORETRY",
            Self::VoterQuorum => "D-QUORUM",
            Self::LearnerFirst => "D-ONE",
            Self::MemberIdentity => "D-ID",
            Self::NewOnce => "D-NEW",
            Self::Register => "D-REG",
            Self::DataStays => "D-STOP",
            Self::LastCopy => "E-SHARD",
            Self::Health => "E-HEALTH",
            Self::VoteFirst => "E-VOTE",
            Self::Exclusions => "E-EXCL",
            Self::BootstrapOnce => "E-BOOT",
            Self::Drained => "E-DRAIN",
            Self::DiskRoom => "E-DISK",
            Self::ManagersLast => "E-ORDER",
            Self::Codec => "CODEC",
            Self::Coordinator => "L-COORD",
            Self::Rest => "L-ESR",
            Self::Deterministic => "S-DET",
        })
    }
}
