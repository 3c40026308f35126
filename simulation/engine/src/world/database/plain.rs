//! Databases that run without pilots, as their image starts them: what pilots may take over.

use super::{Data, Stage};
use crate::world::agents::database_program;
use crate::world::cluster::{PodSeen, pod_name};
use crate::world::invariant::oracle::Rule;
use crate::world::pods::BY_NAME;
use crate::world::volumes::Volume;
use crate::world::{World, marks};
use protocol::id::{DatabaseIdentity, PilotId, PilotName, Uid};
use protocol::record::ClusterState;
use std::collections::BTreeSet;

/// A database that ended is started again after so long, in milliseconds.
const AGAIN: u64 = 3_000;
/// Told to end, it does within so long.
const ENDS_WITHIN: u64 = 2_000;

impl World {
    /// A cluster that has been there for long and has never had pilots.
    pub(crate) fn prepare_without_pilots(&mut self) {
        self.cluster.bring_pilots(0, false);
        self.cluster.reconcile(0);
        let members: Vec<(PilotName, Uid)> = (0..self.options.members)
            .filter_map(pod_name)
            .filter_map(|name| self.cluster.claim(&name).map(|claim| (name, claim)))
            .collect();
        let identity = |name: &PilotName| DatabaseIdentity::new(format!("h-{name}"));
        let identities: BTreeSet<DatabaseIdentity> = members.iter().map(|(name, _)| identity(name)).collect();
        let directory =
            self.model.prepare(self, members.iter().map(|(name, _)| (name.clone(), identity(name))).collect());
        for (name, claim) in members {
            let data =
                Data { bootstrapped: true, peers: identities.clone(), ..Data::new(identity(&name), directory.clone()) };
            self.volumes.insert(claim, Volume::without_pilot(data));
        }
    }

    /// What a kubelet does with a pod in which there is only a database.
    pub(crate) fn tend_plain_pod(&mut self, seen: &PodSeen) {
        let (now, name) = (self.now, &seen.name);
        let runs = self.databases.processes.contains_key(name);
        let Some(pod) = self.pods.get_mut(name) else { return };
        if seen.ending.is_some() {
            match pod.dies {
                None => {
                    pod.dies = Some(now + ENDS_WITHIN);
                    self.databases.drain(now, name);
                }
                Some(at) if now >= at => {
                    self.databases.processes.remove(name);
                    self.pods.remove(name);
                    self.cluster.finish_pod(now, name, &seen.uid);
                }
                Some(_) => {}
            }
            return;
        }
        let holds = self.volumes.get(&pod.claim).is_some_and(|volume| volume.data.is_some());
        // On a lost disk it would begin as somebody new, which is its user's to prevent.
        if !runs && holds && pod.launcher_again.is_some_and(|at| now >= at) {
            pod.launcher_again = Some(now + AGAIN);
            let uid = pod.uid.clone();
            self.permitted.insert(uid);
            let mut words = vec!["returner".to_owned()];
            words.extend(self.seeds_of_the_user());
            self.start_database(name, &database_program(words).run);
        }
        let ready = self.databases.processes.get(name).is_some_and(|p| !p.hangs(now) && p.stage == Stage::Serving);
        let Some(pod) = self.pods.get_mut(name).filter(|pod| ready != pod.ready || !pod.running) else { return };
        (pod.running, pod.ready) = (true, ready);
        self.cluster.set_status(now, name, &seen.uid, (true, ready), None);
    }

    /// Through whom a database finds the others where no pilot says it: all names, its own among them, as the user has written them down.
    pub(crate) fn seeds_of_the_user(&self) -> Vec<String> {
        self.pods.keys().map(|name| format!("{name}@{BY_NAME}")).collect()
    }

    /// S-ADOPT: a cluster that ran without pilots is recorded as it is: every member as who it is, and nobody else.
    pub(crate) fn judge_whole_adoption(&mut self, by: &PilotId, record: &ClusterState) {
        self.marks.mark(marks::ADOPTED);
        let recorded: BTreeSet<(Uid, DatabaseIdentity)> =
            record.members.values().map(|member| (member.claim.clone(), member.identity.clone())).collect();
        let true_ones: BTreeSet<(Uid, DatabaseIdentity)> =
            self.full_members().into_iter().map(|member| (member.claim, member.identity)).collect();
        if recorded != true_ones {
            let why = format!("{by} adopts {recorded:?}, and the members are {true_ones:?}");
            self.oracle.broken(Rule::Adopt, why);
        }
        if record.roster.len() != record.members.len() {
            self.oracle.broken(Rule::Adopt, format!("{by} adopts a cluster whose roster is {:?}", record.roster));
        }
    }
}
