//! Decodes admin commands. A hand-over and the named calls travel as [`Goal::Unknown`], in the name of their operation.

use crate::admin::Goal;
use crate::datacenter::ClaimId;
use crate::id::{DatabaseIdentity, OperationId};
use crate::named_call::NamedCall;
use crate::primary::HandOver;
use crate::regroup::Group;
use crate::removal::RemovalCall;

/// What an [`OrderKind::Administer`](crate::order::OrderKind::Administer) commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminCommand {
    /// Make one call towards this goal, which is never [`Goal::Unknown`].
    Goal(Goal),
    /// Make another member the primary.
    HandOver(HandOver),
    /// Make this call. Match on it through [`Call`].
    Call(NamedCall),
    /// A command of a newer pilot.
    Unknown,
}

impl AdminCommand {
    /// The command that was sent with this goal and operation.
    pub fn decode(goal: Goal, operation: &OperationId) -> Self {
        if goal == Goal::Unknown { Self::named(operation) } else { Self::Goal(goal) }
    }

    /// The command in the name of an operation that has no goal.
    #[allow(clippy::disallowed_methods, reason = "this is the decoder")]
    pub fn named(operation: &OperationId) -> Self {
        // Calls come first, because their arguments may look like a hand-over.
        if let Some(call) = NamedCall::parse(operation) {
            return Self::Call(call);
        }
        HandOver::parse(operation).map_or(Self::Unknown, Self::HandOver)
    }

    /// The hand-over, if this is one.
    pub fn into_hand_over(self) -> Option<HandOver> {
        match self {
            Self::HandOver(hand_over) => Some(hand_over),
            Self::Goal(_) | Self::Call(_) | Self::Unknown => None,
        }
    }
}

/// A [`NamedCall`] that other crates can match without a wildcard, so that a new call needs an answer from each driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Call<'a> {
    /// See [`NamedCall::RemoveMember`].
    RemoveMember(&'a DatabaseIdentity),
    /// See [`NamedCall::Maintain`].
    Maintain(&'a str),
    /// See [`NamedCall::StageRecovery`].
    StageRecovery(&'a OperationId),
    /// See [`NamedCall::PrepareRegroup`].
    PrepareRegroup(u32),
    /// See [`NamedCall::StartGroup`].
    StartGroup {
        /// The group.
        group: Group,
        /// The digest that the member's holdings must still have.
        digest: &'a str,
    },
    /// See [`NamedCall::ClaimTopology`].
    ClaimTopology(&'a ClaimId),
    /// See [`NamedCall::ReleaseTopology`].
    ReleaseTopology(&'a ClaimId),
    /// See [`NamedCall::Removal`].
    Removal(RemovalCall),
}

impl<'a> From<&'a NamedCall> for Call<'a> {
    fn from(call: &'a NamedCall) -> Self {
        match call {
            NamedCall::RemoveMember(identity) => Self::RemoveMember(identity),
            NamedCall::Maintain(name) => Self::Maintain(name),
            NamedCall::StageRecovery(recovery) => Self::StageRecovery(recovery),
            NamedCall::PrepareRegroup(generation) => Self::PrepareRegroup(*generation),
            NamedCall::StartGroup { group, digest } => Self::StartGroup { group: *group, digest },
            NamedCall::ClaimTopology(id) => Self::ClaimTopology(id),
            NamedCall::ReleaseTopology(id) => Self::ReleaseTopology(id),
            NamedCall::Removal(step) => Self::Removal(*step),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use crate::epoch::Epoch;
    use crate::id::{ClusterId, PilotName, Uid};
    use crate::order::{Order, OrderKind};
    use crate::record::ClusterState;
    use std::collections::BTreeMap;

    fn record() -> ClusterState {
        let mut record = ClusterState::of_members(ClusterId::new("c"), Epoch(1), BTreeMap::new());
        record.next_operation = 7;
        record
    }

    /// Checks that a command is encoded as released pilots encode `name`, and decodes those bytes.
    #[track_caller]
    fn round_trip(operation: OperationId, kind: OrderKind, name: &str) -> AdminCommand {
        // The format's version, the epoch, the sequence number and the length of the name.
        let mut released = vec![1, 2, 3, u8::try_from(name.len()).unwrap()];
        released.extend_from_slice(name.as_bytes());
        // The pod, and the positions of `Administer` and `Unknown`.
        released.extend_from_slice(&[1, b'p', 6, 9]);

        let sent = Order { epoch: Epoch(2), sequence: 3, operation, pod: Uid::new("p"), kind };
        assert_eq!(codec::encode(&sent).unwrap(), released, "{name}");
        let received: Order = codec::decode(&released).unwrap();
        let OrderKind::Administer { goal } = received.kind else { panic!("{name} is no admin command") };
        AdminCommand::decode(goal, &received.operation)
    }

    #[test]
    fn every_call_keeps_its_released_bytes_and_reads_back() {
        let identity = DatabaseIdentity::new("a-b");
        let recovery = OperationId::new("7-recover-orders-1");
        let group = Group { generation: 12, lineage: 0xab };
        let claim = ClaimId::parse("c_1").unwrap();
        let removal = |name, step| (name, NamedCall::Removal(step), Call::Removal(step));
        let calls = [
            ("7-call-remove-a-b", NamedCall::RemoveMember(identity.clone()), Call::RemoveMember(&identity)),
            ("7-call-maintain-compact", NamedCall::Maintain("compact".to_owned()), Call::Maintain("compact")),
            (
                "7-call-stage-7-recover-orders-1",
                NamedCall::StageRecovery(recovery.clone()),
                Call::StageRecovery(&recovery),
            ),
            ("7-call-prepare-12", NamedCall::PrepareRegroup(12), Call::PrepareRegroup(12)),
            (
                "7-call-start-12-ab-00ff",
                NamedCall::StartGroup { group, digest: "00ff".to_owned() },
                Call::StartGroup { group, digest: "00ff" },
            ),
            ("7-call-claim-c_1", NamedCall::ClaimTopology(claim.clone()), Call::ClaimTopology(&claim)),
            ("7-call-release-c_1", NamedCall::ReleaseTopology(claim.clone()), Call::ReleaseTopology(&claim)),
            removal("7-call-removal-begin", RemovalCall::Begin),
            removal("7-call-removal-prepare", RemovalCall::Prepare),
            removal("7-call-removal-end", RemovalCall::End),
        ];
        for (name, call, matched) in calls {
            assert_eq!(Call::from(&call), matched);
            let decoded = round_trip(call.operation(&record()), NamedCall::ORDER, name);
            assert_eq!(decoded, AdminCommand::Call(call));
        }
    }

    #[test]
    fn hand_over_keeps_its_released_bytes_and_reads_back() {
        let sent = HandOver::new(&record(), "restart", &PilotName::parse("orders-1").unwrap());
        let decoded = round_trip(sent.operation.clone(), sent.order(), "7-restart-hand-over-to-orders-1");
        assert_eq!(decoded, AdminCommand::HandOver(sent));
    }

    #[test]
    fn name_of_a_pod_makes_no_command_a_hand_over() {
        let drain = OperationId::new("7-leave-a-hand-over-to-b-0");
        assert_eq!(AdminCommand::decode(Goal::Drain, &drain), AdminCommand::Goal(Goal::Drain));

        let call = NamedCall::StageRecovery(OperationId::new("7-recover-a-hand-over-to-b-0"));
        let decoded = AdminCommand::decode(Goal::Unknown, &call.operation(&record()));
        assert_eq!(decoded, AdminCommand::Call(call));
    }

    #[test]
    fn newer_or_malformed_command_is_unknown() {
        for name in ["", "7-call-newer-1", "7-call-prepare-x", "7-call-removal-newer", "7-restart-hand-over-to-"] {
            assert_eq!(AdminCommand::decode(Goal::Unknown, &OperationId::new(name)), AdminCommand::Unknown, "{name}");
        }
    }
}
