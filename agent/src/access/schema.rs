//! The pass over the declared objects of a database that has no primary.

use super::{AccessError, within};
use bootstrap::access::AccessSpec;
use bootstrap::access::schema::SchemaObject;
use driver_core::accounts::{Applied, Need, UsersDriver};
use protocol::record::ClusterState;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// What a pass has to report.
#[derive(Default)]
pub(crate) struct Outcome {
    /// Each object that has failed, with the reason.
    pub(crate) failures: Vec<String>,
    /// The objects that a client had changed.
    pub(crate) reverted: Vec<String>,
    /// Whether an object only waits for members that are requested, and have yet to join.
    pub(crate) awaits_members: bool,
}

impl Outcome {
    fn note_error(&mut self, object: SchemaObject<'_>, error: &AccessError, requested: u32) {
        if let Some(Need::Members(needed)) = error.need()
            && needed <= requested
        {
            tracing::info!("{object} waits until {needed} members have joined");
            self.awaits_members = true;
        } else {
            self.failures.push(format!("{object}: {error}"));
        }
    }
}

/// The size that the cluster is meant to have. The initial one counts only until a coordinator reports one, which may be less.
fn requested_size(spec: &AccessSpec, wanted_members: u32) -> u32 {
    if wanted_members == 0 { spec.members.unwrap_or_default() } else { wanted_members }
}

/// Applies every object through the member at this address.
pub(crate) async fn apply_all(
    spec: &AccessSpec,
    driver: &dyn UsersDriver,
    address: IpAddr,
    record: &ClusterState,
    wanted_members: u32,
) -> Outcome {
    let requested = requested_size(spec, wanted_members);
    let wanted_members = wanted_members.max(spec.members.unwrap_or_default());
    let members = record.members.len().max(wanted_members as usize);
    let mut objects = spec.schema.objects();
    for name in BTreeSet::from_iter(spec.users.iter().map(|user| user.database.as_str())) {
        if !spec.schema.lists(name) {
            objects.push(SchemaObject::UserDatabase { name, members });
        }
    }
    let mut outcome = Outcome::default();
    for object in objects {
        match within(driver.apply_object(address, object)).await {
            Ok(Applied::AsDeclared) => {}
            Ok(Applied::Reverted) => outcome.reverted.push(object.to_string()),
            Err(error) => outcome.note_error(object, &error, requested),
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::accounts::Unmet;

    const STORE: SchemaObject<'static> = SchemaObject::UserDatabase { name: "store", members: 3 };

    fn outcome_of(error: &AccessError, requested: u32) -> Outcome {
        let mut outcome = Outcome::default();
        outcome.note_error(STORE, error, requested);
        outcome
    }

    fn needs_three() -> AccessError {
        AccessError::Server(Box::new(Unmet { need: Need::Members(3), message: "too few".to_owned() }))
    }

    #[test]
    fn object_waits_for_members_that_are_requested() {
        for requested in [3, 6] {
            let outcome = outcome_of(&needs_three(), requested);
            assert!(outcome.failures.is_empty());
            assert!(outcome.awaits_members);
        }
    }

    #[test]
    fn object_fails_if_the_requested_size_does_not_help() {
        let outcome = outcome_of(&needs_three(), 2);
        assert_eq!(outcome.failures, ["database \"store\": too few"]);
        assert!(!outcome.awaits_members);
        assert_eq!(outcome_of(&AccessError::TimedOut, 3).failures.len(), 1);
    }

    #[test]
    fn reported_size_outranks_the_initial_one() {
        let spec = AccessSpec { members: Some(3), ..AccessSpec::default() };
        assert_eq!(requested_size(&spec, 0), 3);
        assert_eq!(requested_size(&spec, 2), 2);
        assert_eq!(requested_size(&spec, 6), 6);
    }
}
