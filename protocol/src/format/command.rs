//! A switchover and a named call are sent as an admin call for [`Goal::Unknown`], with their data in the operation's name.

use super::{stored_as, stored_as_text};
use crate::cause::{JOIN_IN_PROGRESS, Refusal};
use crate::command::{Command, CommandKind, OldData};
use crate::datacenter::ClaimId;
use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotName, Uid};
use crate::named_call::NamedCall;
use crate::primary::{HandOverStatus, Switchover};
use crate::record::ClusterState;
use crate::regroup::Group;
use crate::removal::RemovalCall;
use crate::search::Goal;
use serde::{Deserialize, Deserializer, Serialize};
use std::fmt;

/// Separates the cause of a switchover from the successor.
const BEFORE_SUCCESSOR: &str = "-hand-over-to-";

#[derive(Clone, Serialize, Deserialize)]
struct SentCommand {
    epoch: Epoch,
    sequence: u64,
    operation: OperationId,
    pod: Uid,
    kind: SentKind,
}

/// bincode sends a variant's position, so a new one goes last.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum SentKind {
    Found { cluster: ClusterId },
    Join { cluster: ClusterId, move_aside: Option<OldData> },
    Leave { identity: DatabaseIdentity },
    EndAfterLeave,
    EndAndReturn,
    Replace { cluster: ClusterId, identity: DatabaseIdentity, move_aside: Option<OldData> },
    Administer { goal: Goal },
}

stored_as!(Command, SentCommand);

impl From<Command> for SentCommand {
    fn from(Command { epoch, sequence, operation, pod, kind }: Command) -> Self {
        let kind = match kind {
            CommandKind::Initialize { cluster } => SentKind::Found { cluster },
            CommandKind::Join { cluster, move_aside } => SentKind::Join { cluster, move_aside },
            CommandKind::Decommission { identity } => SentKind::Leave { identity },
            CommandKind::EndAfterLeave => SentKind::EndAfterLeave,
            CommandKind::DrainForRestart => SentKind::EndAndReturn,
            CommandKind::Replace { cluster, identity, move_aside } => {
                SentKind::Replace { cluster, identity, move_aside }
            }
            CommandKind::Administer { goal } => SentKind::Administer { goal },
            CommandKind::Switchover(_) | CommandKind::Call(_) | CommandKind::Unknown => {
                SentKind::Administer { goal: Goal::Unknown }
            }
        };
        Self { epoch, sequence, operation, pod, kind }
    }
}

impl From<SentCommand> for Command {
    fn from(SentCommand { epoch, sequence, operation, pod, kind }: SentCommand) -> Self {
        let kind = match kind {
            SentKind::Found { cluster } => CommandKind::Initialize { cluster },
            SentKind::Join { cluster, move_aside } => CommandKind::Join { cluster, move_aside },
            SentKind::Leave { identity } => CommandKind::Decommission { identity },
            SentKind::EndAfterLeave => CommandKind::EndAfterLeave,
            SentKind::EndAndReturn => CommandKind::DrainForRestart,
            SentKind::Replace { cluster, identity, move_aside } => {
                CommandKind::Replace { cluster, identity, move_aside }
            }
            SentKind::Administer { goal: Goal::Unknown } => named_command(&operation),
            SentKind::Administer { goal } => CommandKind::Administer { goal },
        };
        Self { epoch, sequence, operation, pod, kind }
    }
}

fn named_command(operation: &OperationId) -> CommandKind {
    // Calls come first, because their arguments may look like a switchover.
    if let Some(call) = read_call(operation) {
        return CommandKind::Call(call);
    }
    read_switchover(operation).map_or(CommandKind::Unknown, CommandKind::Switchover)
}

impl NamedCall {
    /// The name of the command that makes this call.
    pub fn operation(&self, state: &ClusterState) -> OperationId {
        state.name_operation("call", self)
    }
}

impl fmt::Display for NamedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemoveMember(identity) => write!(f, "remove-{identity}"),
            Self::Maintain(name) => write!(f, "maintain-{name}"),
            Self::StageRecovery(recovery) => write!(f, "stage-{recovery}"),
            Self::ClaimTopology(id) => write!(f, "claim-{id}"),
            Self::ReleaseTopology(id) => write!(f, "release-{id}"),
            Self::Removal(call) => write!(f, "removal-{}", call.word()),
            Self::PrepareRegroup(generation) => write!(f, "prepare-{generation}"),
            Self::StartGroup { group, digest } => write!(f, "start-{}-{:x}-{digest}", group.generation, group.lineage),
        }
    }
}

fn read_call(operation: &OperationId) -> Option<NamedCall> {
    let (_, rest) = operation.as_str().split_once('-')?;
    match rest.strip_prefix("call-")?.split_once('-')? {
        ("remove", identity) => Some(NamedCall::RemoveMember(DatabaseIdentity::new(identity))),
        ("maintain", name) => Some(NamedCall::Maintain(name.to_owned())),
        ("stage", recovery) => Some(NamedCall::StageRecovery(OperationId::new(recovery))),
        ("prepare", generation) => Some(NamedCall::PrepareRegroup(generation.parse().ok()?)),
        ("claim", id) => ClaimId::parse(id).map(NamedCall::ClaimTopology),
        ("release", id) => ClaimId::parse(id).map(NamedCall::ReleaseTopology),
        ("removal", word) => {
            let calls = [RemovalCall::Begin, RemovalCall::Prepare, RemovalCall::End];
            calls.into_iter().find(|call| call.word() == word).map(NamedCall::Removal)
        }
        ("start", arguments) => {
            let (generation, rest) = arguments.split_once('-')?;
            let (lineage, digest) = rest.split_once('-')?;
            let group = Group { generation: generation.parse().ok()?, lineage: u64::from_str_radix(lineage, 16).ok()? };
            Some(NamedCall::StartGroup { group, digest: digest.to_owned() })
        }
        _ => None,
    }
}

impl Switchover {
    /// A switchover for a `cause` such as `restart`.
    pub fn new(state: &ClusterState, cause: &str, successor: &PilotName) -> Self {
        Self::numbered(state.next_operation, cause, successor)
    }

    pub(crate) fn numbered(number: u64, cause: &str, successor: &PilotName) -> Self {
        let operation = OperationId::new(format!("{number}-{cause}{BEFORE_SUCCESSOR}{successor}"));
        Self { operation, cause: cause.to_owned(), successor: successor.clone() }
    }
}

fn read_switchover(operation: &OperationId) -> Option<Switchover> {
    let (numbered_cause, successor) = operation.as_str().split_once(BEFORE_SUCCESSOR)?;
    let (_, cause) = numbered_cause.split_once('-').unwrap_or_default();
    let successor = PilotName::parse(successor).ok()?;
    Some(Switchover { operation: operation.clone(), cause: cause.to_owned(), successor })
}

impl HandOverStatus {
    /// The status of the switchover with this name.
    pub fn new(operation: OperationId, error: Option<String>, failed: Vec<PilotName>) -> Self {
        Self { switchover: read_switchover(&operation), operation, error, failed }
    }
}

impl<'de> Deserialize<'de> for HandOverStatus {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Sent {
            operation: OperationId,
            error: Option<String>,
            #[serde(default)]
            failed: Vec<PilotName>,
        }
        let sent = Sent::deserialize(deserializer)?;
        Ok(Self::new(sent.operation, sent.error, sent.failed))
    }
}

stored_as_text!(Refusal);

impl From<String> for Refusal {
    fn from(text: String) -> Self {
        if text == JOIN_IN_PROGRESS { Self::JoinInProgress } else { Self::Other(text) }
    }
}

impl From<&str> for Refusal {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}
