//! The primary of a database that writes through one member: the label that routes to it, and moving the role to another member.

use crate::admin::Goal;
use crate::id::{DatabaseIdentity, OperationId, PilotName};
use crate::order::OrderKind;
use crate::record::ClusterState;
use crate::request::MAX_BYTES;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// The pod label that the write and read Services select on. Only the coordinator sets it.
pub const ROLE_LABEL: &str = "pilotmesh.io/role";

/// A value of [`ROLE_LABEL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleLabel {
    /// The pod gets the traffic of the write Service.
    Primary,
    /// The pod gets the traffic of the read Service.
    Replica,
}

impl RoleLabel {
    /// The label's value.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Replica => "replica",
        }
    }
}

/// Separates the cause of a hand-over from the successor, in the name of its operation.
const BEFORE_SUCCESSOR: &str = "-hand-over-to-";

/// A command to the primary to make another member the primary.
///
/// The released commands cannot grow, so this one travels as an admin call for [`Goal::Unknown`], and the name of its operation
/// carries the successor. An older pilot makes no call for that goal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandOver {
    /// The name of the command. A member reports the result under it.
    pub operation: OperationId,
    /// The member that is to become the primary.
    pub successor: PilotName,
}

impl HandOver {
    /// The goal under which the command travels.
    pub const GOAL: Goal = Goal::Unknown;

    /// A hand-over for a `cause` such as `restart`.
    pub fn new(record: &ClusterState, cause: &str, successor: &PilotName) -> Self {
        Self::numbered(record.next_operation, cause, successor)
    }

    pub(crate) fn numbered(number: u64, cause: &str, successor: &PilotName) -> Self {
        let operation = OperationId::new(format!("{number}-{cause}{BEFORE_SUCCESSOR}{successor}"));
        Self { operation, successor: successor.clone() }
    }

    /// The command to send under [`Self::operation`].
    pub fn order(&self) -> OrderKind {
        OrderKind::Administer { goal: Self::GOAL }
    }

    /// The hand-over that this operation names, if it names one.
    pub fn parse(operation: &OperationId) -> Option<Self> {
        let (_, successor) = operation.as_str().split_once(BEFORE_SUCCESSOR)?;
        let successor = PilotName::parse(successor).ok()?;
        Some(Self { operation: operation.clone(), successor })
    }

    /// The cause that was given to [`Self::new`].
    pub fn cause(&self) -> &str {
        let name = self.operation.as_str();
        let before_successor = name.split_once(BEFORE_SUCCESSOR).map_or(name, |(before, _)| before);
        before_successor.split_once('-').map_or("", |(_, cause)| cause)
    }
}

/// The member that a driver hands the primary role to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Successor {
    /// Its pod.
    pub name: PilotName,
    /// Its ID in the database.
    pub identity: DatabaseIdentity,
    /// The address of its database.
    pub address: IpAddr,
    /// Whether the primary stops even if the hand-over is refused.
    pub is_urgent: bool,
    /// The tables whose rows may be lost, each a name or a prefix with `*`. `None` if the hand-over cannot wait for any.
    pub given_up: Option<Vec<String>>,
}

impl Successor {
    /// The member with this pod name, ID and address.
    pub fn new(name: PilotName, identity: DatabaseIdentity, address: IpAddr) -> Self {
        Self { name, identity, address, is_urgent: false, given_up: None }
    }
}

/// A recent switchover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HandOverStatus {
    /// The name of the command.
    pub operation: OperationId,
    /// Why it failed. Absent while it runs, and after it has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The members to which a switchover for the same cause has failed. None is tried again while this status is reported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<PilotName>,
}

impl HandOverStatus {
    /// The status of this command.
    pub fn new(operation: OperationId, error: Option<String>, failed: Vec<PilotName>) -> Self {
        Self { operation, error, failed }
    }

    /// Whether the command was given for this cause.
    #[allow(clippy::disallowed_methods, reason = "part of the released parser")]
    pub fn has_cause(&self, cause: &str) -> bool {
        HandOver::parse(&self.operation).is_some_and(|hand_over| hand_over.cause() == cause)
    }
}

/// The value of the annotation [`crate::request::SWITCHOVER`]: `ID [from=POD] [to=POD]`, with at least one of the pods.
///
/// It names the wanted result, so a coordinator that takes over halfway cannot move the primary twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwitchoverRequest {
    /// Any word that no earlier request had.
    pub id: String,
    /// The member that is to stop being the primary.
    pub from: Option<PilotName>,
    /// The member that is to become the primary. Without it, the coordinator chooses one.
    pub to: Option<PilotName>,
}

/// An annotation that is no [`SwitchoverRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("write `ID from=POD`, `ID to=POD` or `ID from=POD to=POD` with different pods, in at most {MAX_BYTES} bytes")]
pub struct MalformedSwitchover;

impl SwitchoverRequest {
    /// A request to make this member the primary.
    pub fn to(id: String, member: PilotName) -> Self {
        Self { id, from: None, to: Some(member) }
    }

    /// A request to make any other member the primary.
    pub fn away_from(id: String, member: PilotName) -> Self {
        Self { id, from: Some(member), to: None }
    }

    /// Whether the request is fulfilled if this member is the primary.
    pub fn is_met_by(&self, primary: &PilotName) -> bool {
        match &self.to {
            Some(to) => to == primary,
            None => self.from.as_ref() != Some(primary),
        }
    }
}

impl FromStr for SwitchoverRequest {
    type Err = MalformedSwitchover;

    fn from_str(value: &str) -> Result<Self, Self::Err> {
        let mut words = value.split_whitespace();
        let id = words.next().ok_or(MalformedSwitchover)?;
        if value.len() > MAX_BYTES || id.contains('=') {
            return Err(MalformedSwitchover);
        }
        let mut request = Self { id: id.to_owned(), from: None, to: None };
        for word in words {
            let (field, pod) = match word.split_once('=') {
                Some(("from", pod)) => (&mut request.from, pod),
                Some(("to", pod)) => (&mut request.to, pod),
                Some(_) | None => return Err(MalformedSwitchover),
            };
            if field.is_some() {
                return Err(MalformedSwitchover);
            }
            *field = Some(PilotName::parse(pod).map_err(|_| MalformedSwitchover)?);
        }
        if request.from == request.to {
            return Err(MalformedSwitchover);
        }
        Ok(request)
    }
}

impl fmt::Display for SwitchoverRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.id)?;
        if let Some(from) = &self.from {
            write!(f, " from={from}")?;
        }
        if let Some(to) = &self.to {
            write!(f, " to={to}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests the released parser")]
mod tests {
    use super::*;

    fn pod(name: &str) -> PilotName {
        PilotName::parse(name).expect("a pod name")
    }

    #[test]
    fn operation_names_its_cause_and_any_successor() {
        for name in ["orders-1", "a-hand-over-to-b-0"] {
            let operation = OperationId::new(format!("7-switchover-ab12-hand-over-to-{name}"));
            let hand_over = HandOver::parse(&operation).expect("a hand-over");
            assert_eq!(hand_over.successor, pod(name));
            assert_eq!(hand_over.cause(), "switchover-ab12");
        }
        assert_eq!(HandOver::parse(&OperationId::new("7-restart-orders-1")), None);
    }

    #[test]
    fn request_reads_back_as_written() {
        for value in ["a from=orders-0", "a to=orders-1", "a from=orders-0 to=orders-1"] {
            let request: SwitchoverRequest = value.parse().expect("valid");
            assert_eq!(request.to_string(), value);
        }
    }

    #[test]
    fn request_without_a_clear_result_is_malformed() {
        let long = format!("{} to=orders-1", "x".repeat(MAX_BYTES));
        let values =
            ["", "a", "to=orders-1", "a orders-1", "a to=", "a to=o-1 to=o-2", "a from=o-1 to=o-1", "a now", &long];
        for value in values {
            assert_eq!(value.parse::<SwitchoverRequest>(), Err(MalformedSwitchover), "{value}");
        }
    }
}
