//! The primary of a database that writes through one member: the label that routes to it, and moving the role to another member.

use crate::id::{DatabaseIdentity, OperationId, PilotName};
use crate::request::MAX_BYTES;
use schemars::JsonSchema;
use serde::Serialize;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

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

/// How long a primary goes on after its successor has begun to hold logins. The coordinator moves the label meanwhile, and
/// kube-proxy may delay that change by a second.
pub const REROUTED_WITHIN: Duration = Duration::from_millis(1_500);

/// The cause of a switchover from a terminating pod.
pub const TERMINATION: &str = "termination";

/// A command to the primary to make another member the primary. Build it with [`Switchover::new`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switchover {
    /// The name of the command. A member reports the result under it.
    pub operation: OperationId,
    /// What it is for, such as `restart`.
    pub cause: String,
    /// The member that is to become the primary.
    pub successor: PilotName,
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HandOverStatus {
    /// The name of the command.
    pub operation: OperationId,
    /// The command. `None` if a newer pilot has named it.
    #[serde(skip)]
    pub switchover: Option<Switchover>,
    /// Why it failed. Absent while it runs, and after it has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The members to which a switchover for the same cause has failed. None is tried again while this status is reported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<PilotName>,
}

impl HandOverStatus {
    /// Whether the command was given for this cause.
    pub fn has_cause(&self, cause: &str) -> bool {
        self.switchover.as_ref().is_some_and(|switchover| switchover.cause == cause)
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
mod tests {
    use super::*;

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
