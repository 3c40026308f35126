//! A cluster that has been there for long, with its power just back: pods, claims, a record, and on each volume what its
//! pilot and its database left there. To form hundreds of members one by one would take hours of simulated time.

use super::World;
use super::api::names;
use super::cluster::pod_name;
use super::database::Data;
use super::volumes::Volume;
use policies::plan::ClaimMarks;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, PilotName, Voter};
use protocol::record::{ClusterState, MemberRecord};
use std::collections::{BTreeMap, BTreeSet};
use steps::durable::Durable;
use steps::kubernetes::call::{Answer, Call, Failure};
use steps::kubernetes::translate::{Names, decode, encode};

impl World {
    /// Puts it there.
    pub(crate) fn prepare(&mut self) {
        let Some(names) = pod_name(0).map(|first| names(&first)) else { return };
        // The set makes its claims and pods; nobody has looked at them yet.
        self.cluster.reconcile(0);
        let cluster = ClusterId::new("prepared");
        let members: BTreeMap<PilotName, MemberRecord> = (0..self.options.members)
            .filter_map(pod_name)
            .filter_map(|name| {
                let claim = self.cluster.claim(&name)?;
                Some((name.clone(), MemberRecord { claim, identity: DatabaseIdentity::new(format!("h-{name}")) }))
            })
            .collect();
        let roster: Vec<Voter> =
            members.iter().map(|(name, member)| Voter { name: name.clone(), claim: member.claim.clone() }).collect();
        let identities: BTreeSet<DatabaseIdentity> = members.values().map(|m| m.identity.clone()).collect();
        let long_ago = members.iter().map(|(name, member)| (name.clone(), member.identity.clone()));
        let directory = self.model.prepare(self, long_ago.collect());
        for member in members.values() {
            let durable = Durable {
                claim: Some(member.claim.clone()),
                floor: Epoch(1),
                cluster: Some(cluster.clone()),
                identity: Some(member.identity.clone()),
                roster: roster.clone(),
                ..Durable::default()
            };
            let data = Data {
                bootstrapped: true,
                peers: identities.clone(),
                ..Data::new(member.identity.clone(), directory.clone())
            };
            self.volumes.insert(member.claim.clone(), Volume::prepared(durable, data));
        }
        self.mark_claims(&names, &cluster, &members);
        let mut record = ClusterState { roster, ..ClusterState::of_members(cluster, Epoch(1), members) };
        // One in four has the record of a release that ran no cleanup.
        if self.options.seed % 4 != 3 && !self.job_kinds().is_empty() {
            let mut cleanup = policies::job::cleanup::new_record(&record);
            cleanup.members.values_mut().for_each(|done| *done = true);
            record.jobs.cleanup = Some(cleanup);
        }
        let outcome = match self.ask_as_user(&names, &Call::CreateRecord(Box::new(record))) {
            Ok(_) => "and are recorded".to_owned(),
            Err(failure) => format!("and cannot be recorded: {failure:?}"),
        };
        self.tell(format!("{} members have been there before, {outcome}", self.options.members));
    }

    /// Writes on the claims what coordinators did as the members joined: otherwise the first thing that the next one does is a write
    /// for each of them, and a thousand members are not at rest for minutes.
    fn mark_claims(&mut self, names: &Names, cluster: &ClusterId, members: &BTreeMap<PilotName, MemberRecord>) {
        let Ok(Answer::Claims(claims, _)) = self.ask_as_user(names, &Call::ListClaims) else { return };
        for (name, claim) in claims {
            let identity = members.get(&name).map(|member| member.identity.clone());
            let marks = ClaimMarks { cluster: cluster.clone(), identity, retired: false };
            if let Ok(target) = claim.object.target(Epoch(1))
                && let Err(failure) = self.ask_as_user(names, &Call::MarkClaim(target, marks))
            {
                self.tell(format!("the claim of {name} is not marked: {failure:?}"));
            }
        }
    }

    fn ask_as_user(&mut self, names: &Names, call: &Call) -> Result<Answer, Failure> {
        let http = encode(super::cluster::PROFILE, names, call, "")?;
        let answer = self.cluster.handle(0, "user", &http);
        decode(names, call, answer.status, &answer.value())
    }
}
