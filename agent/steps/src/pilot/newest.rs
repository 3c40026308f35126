//! The newest state of each object that this pilot has been shown. A front end of the API that has lost touch with its
//! store shows older ones, and decides for whoever believes it. (S-CACHE)

use crate::kubernetes::call::{Answer, Failure};
use policies::world::ResourceVersion;

/// Versions seen. Each write of any object gives it a higher one than there was before, so that also what was deleted is known to be of
/// before: by the version of what is there under its name now, or by that of the list that it is not in any more.
#[derive(Debug, Clone, Default)]
pub(crate) struct Newest {
    lease: Option<u64>,
    record: Option<u64>,
    set: Option<u64>,
    sets: Option<u64>,
    pods: Option<u64>,
    claims: Option<u64>,
    own_claim: Option<u64>,
}

impl Newest {
    /// That of the Lease as it is known now: what a question that is sent now must be answered with at least.
    pub(crate) fn lease(&self) -> Option<u64> {
        self.lease
    }

    /// The answer; or that it cannot be used, where it shows an object as it was before something that was seen already.
    /// Of the Lease that is what was seen when the question was sent: a renewal may overtake it on the way.
    pub(crate) fn check(&mut self, answer: Answer, mut when_sent: Option<u64>) -> Result<Answer, Failure> {
        match &answer {
            Answer::Lease(Some(lease)) => {
                rise(&mut when_sent, "the Lease", &lease.version)?;
                self.lease = self.lease.max(when_sent);
            }
            Answer::Record(Some(facts)) => rise(&mut self.record, &facts.object.name, &facts.object.version)?,
            Answer::Set(Some(set)) => rise(&mut self.set, &set.object.name, &set.object.version)?,
            Answer::Sets(_, version) => {
                // The first set is taken from it, too.
                self.sets = self.sets.max(self.set);
                rise(&mut self.sets, "the StatefulSet list", version)?;
            }
            Answer::Pods(_, version) => rise(&mut self.pods, "the pod list", version)?,
            Answer::Claims(_, version) => rise(&mut self.claims, "the PVC list", version)?,
            Answer::OwnClaim(Some(claim)) => rise(&mut self.own_claim, &claim.object.name, &claim.object.version)?,
            Answer::Lease(None)
            | Answer::Record(None)
            | Answer::Set(None)
            | Answer::OwnPod(_)
            | Answer::OwnClaim(None)
            | Answer::Document(_)
            | Answer::Outside(_)
            | Answer::Owned(_)
            | Answer::Revision(_)
            | Answer::Pilots(_)
            | Answer::Written => {}
        }
        Ok(answer)
    }
}

/// Versions that are no numbers cannot be compared; Kubernetes promises that they are, from 1.35 on.
fn number(version: &ResourceVersion) -> Option<u64> {
    version.0.parse().ok()
}

fn lags(name: &str, shown: u64, seen: u64) -> Failure {
    Failure::Unreadable(format!(
        "{name} has resourceVersion {shown}, but {seen} was seen earlier: the API server is serving stale data"
    ))
}

/// Takes this in as the newest there is; refuses what is older than what was seen.
fn rise(seen: &mut Option<u64>, name: &str, shown: &ResourceVersion) -> Result<(), Failure> {
    let Some(number) = number(shown) else { return Ok(()) };
    if let Some(before) = seen.filter(|before| *before > number) {
        return Err(lags(name, number, before));
    }
    *seen = Some(number);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::call::{LeaseContent, LeaseFacts};
    use protocol::epoch::Epoch;
    use protocol::id::Uid;
    use protocol::time::Millis;
    use std::collections::BTreeMap;

    fn lease(version: &str) -> Answer {
        let content =
            LeaseContent { holder: None, epoch: Epoch(1), cluster: None, duration: Millis(10_000), transitions: 0 };
        let version = ResourceVersion(version.to_owned());
        Answer::Lease(Some(LeaseFacts { uid: Uid::new("a"), version, content }))
    }

    #[test]
    fn an_object_shown_as_it_was_before_what_was_seen_is_refused() {
        let mut newest = Newest::default();
        let mut shown = |version| {
            let known = newest.lease();
            newest.check(lease(version), known)
        };
        assert!(shown("9").is_ok());
        assert!(shown("9").is_ok());
        assert!(shown("10").is_ok());
        let failure = shown("9").expect_err("older");
        assert!(matches!(&failure, Failure::Unreadable(why) if why.contains("resourceVersion 9, but 10 was seen")));
        assert!(shown("11").is_ok(), "a refusal forgets nothing");
    }

    #[test]
    fn a_lease_read_before_a_renewal_and_heard_after_it_is_no_older_than_it_has_to_be() {
        let mut newest = Newest::default();
        assert!(newest.check(lease("9"), None).is_ok());
        let asked = newest.lease();
        assert!(newest.check(lease("10"), asked).is_ok(), "the renewal");
        assert!(newest.check(lease("9"), asked).is_ok(), "what was asked before it");
        let asked = newest.lease();
        assert!(newest.check(lease("9"), asked).is_err(), "what was asked after it");
    }

    #[test]
    fn a_list_of_before_is_refused_whatever_is_in_it() {
        let mut newest = Newest::default();
        let mut shown = |version: &str| {
            newest.check(Answer::Pods(BTreeMap::new(), ResourceVersion(version.to_owned())), None).is_ok()
        };
        assert_eq!([shown("9"), shown("9"), shown("12"), shown("11"), shown("12")], [true, true, true, false, true]);
    }

    #[test]
    fn versions_that_are_no_numbers_are_not_compared() {
        let mut newest = Newest::default();
        for version in ["9", "opaque", "9"] {
            let known = newest.lease();
            assert!(newest.check(lease(version), known).is_ok());
        }
    }
}
