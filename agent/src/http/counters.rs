//! What happened how often since this process began. Every key comes from an enum of ours, so the number of series is bounded.

use policies::plan::{Rule, Verdict};
use protocol::command::CommandName;
use std::collections::BTreeMap;
use steps::decisions::Entry;
use steps::kubernetes::call::Call;

/// The tasks that are started again when they end unasked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    /// The gossip layer.
    Gossip,
    /// The streams to other pilots.
    Streams,
    /// The look at the database.
    Database,
}

impl Task {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Gossip => "gossip",
            Self::Streams => "streams",
            Self::Database => "database",
        }
    }
}

/// The counts.
#[derive(Debug, Clone, Default)]
pub(super) struct Counters {
    /// By call and whether it was answered as hoped.
    pub(super) calls: BTreeMap<(&'static str, bool), u64>,
    pub(super) decisions: BTreeMap<(Verdict, Rule), u64>,
    pub(super) given: BTreeMap<CommandName, u64>,
    pub(super) taken: BTreeMap<(CommandName, bool), u64>,
    pub(super) restarts: BTreeMap<Task, u64>,
}

impl Counters {
    pub(super) fn call(&mut self, call: &Call, answered: bool) {
        add(&mut self.calls, (verb(call), answered));
    }

    pub(super) fn decision(&mut self, entry: &Entry) {
        for reason in &entry.reasons {
            add(&mut self.decisions, (reason.verdict, reason.rule));
        }
    }

    pub(super) fn given(&mut self, command: CommandName) {
        add(&mut self.given, command);
    }

    pub(super) fn taken(&mut self, command: CommandName, accepted: bool) {
        add(&mut self.taken, (command, accepted));
    }

    pub(super) fn restart(&mut self, task: Task) {
        add(&mut self.restarts, task);
    }
}

fn add<K: Ord>(counts: &mut BTreeMap<K, u64>, key: K) {
    let count = counts.entry(key).or_default();
    *count = count.saturating_add(1);
}

/// The API's verb for a call.
fn verb(call: &Call) -> &'static str {
    match call {
        Call::GetLease
        | Call::GetRecord
        | Call::GetSet
        | Call::GetOwned(_)
        | Call::GetRevision(_)
        | Call::GetOwnPod
        | Call::GetOwnClaim
        | Call::GetDocument(_)
        | Call::GetOutside(_) => "get",
        Call::ListSets | Call::ListPods | Call::ListClaims | Call::ListPilots => "list",
        Call::TellPilot { read: None, .. }
        | Call::CreateLease(_)
        | Call::Make(..)
        | Call::CreateRecord(_)
        | Call::EvictPod(_)
        | Call::PostEvent(_) => "create",
        Call::ReplaceLease { .. } | Call::ReplaceRecord(..) => "update",
        Call::StampSet(_)
        | Call::Scale(..)
        | Call::Correct(..)
        | Call::MarkClaim(..)
        | Call::StampPod(_)
        | Call::LabelPod { .. }
        | Call::AnnotatePod { .. }
        | Call::ResizePod { .. }
        | Call::GiveImage { .. }
        | Call::TellDocument(..)
        | Call::TellPilot { read: Some(_), .. } => "patch",
    }
}
