//! How pods, pilots and databases respond in a plan: at once, and with success. Nothing here decides.

use super::snapshot::Snapshot;
use policies::version::skips_gate;
use policies::world::{ClaimFacts, ObjectRead, PilotFacts, PodFacts, ResourceVersion, World};
use protocol::database::{DatabasePhase, RingMember, RingStatus, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{DatabaseIdentity, Generation, PilotName, Uid};
use protocol::report::{Report, Role};
use protocol::search::{Goal, SearchReport};
use protocol::view::Liveness;
use std::sync::Arc;

impl Snapshot {
    pub(super) fn report(&mut self, name: &PilotName) -> Option<&mut Report> {
        self.world.pilots.get_mut(name).map(|pilot| Arc::make_mut(&mut pilot.report))
    }

    /// Does the StatefulSet controller's work. Returns the members whose pods it starts to terminate.
    pub(super) fn follow_replicas(&mut self, seen: &World) -> Vec<PilotName> {
        let is_member =
            |name: &PilotName| seen.record.as_ref().is_some_and(|facts| facts.record.members.contains_key(name));
        let mut terminated = Vec::new();
        for (name, pod) in seen.pods.iter().filter(|(name, pod)| pod.terminating || !seen.declares(name)) {
            if !is_member(name) && seen.live_report(name).is_none_or(|report| report.database.phase.is_down()) {
                self.world.pods.remove(name);
                self.world.pilots.remove(name);
            } else if !pod.terminating {
                self.world.pods.insert(name.clone(), PodFacts { terminating: true, ..pod.clone() });
                self.report(name).into_iter().for_each(|report| report.database.terminating = true);
                terminated.push(name.clone());
            }
        }
        for name in seen.declared() {
            if !is_member(&name) && !self.world.pods.contains_key(&name) {
                self.recreate(seen, &name);
            }
        }
        terminated
    }

    /// Gives this name a pod from the current template. A member starts in it, and any other pod waits to join.
    pub(super) fn recreate(&mut self, seen: &World, name: &PilotName) -> Option<()> {
        let set = seen.set_of(name)?;
        let member = seen.record.as_ref()?.record.members.get(name);
        let mut report = match member {
            Some(_) => Report::clone(&seen.pilots.get(name)?.report),
            None => self.newcomer(seen, name)?,
        };
        let object = self.new_object(name.to_string());
        (report.about.pod, report.mesh.obeyed, report.database.terminating) = (object.uid.clone(), None, false);
        report.database.versions.program = self.version.clone().or(report.database.versions.program);
        let may_start = version_fits(seen, &report.database.versions);
        report.database.phase = DatabasePhase::Held;
        if let Some((facts, mode)) = report.jobs.facts.as_mut().zip(seen.next_storage_mode()) {
            (facts.storage_mode, facts.pinned_mode) = (Some(mode), Some(mode));
        }
        let (revision, template) = (set.revision.clone(), set.template.clone());
        let pod = PodFacts {
            object,
            terminating: false,
            revision,
            template,
            sidecar: None,
            pending: false,
            untouched: false,
            stuck: None,
        };
        self.world.pods.insert(name.clone(), pod);
        self.world
            .pilots
            .insert(name.clone(), PilotFacts { life: Generation(1), liveness: Liveness::Live, report: report.into() });
        self.serve(name, member.filter(|_| may_start)?.identity.clone())
    }

    /// The report of a new pod, modelled on a serving member's. Its PVC is created unless one was kept.
    fn newcomer(&mut self, seen: &World, name: &PilotName) -> Option<Report> {
        let object = self.new_object(self.names.claim(name));
        let new = ClaimFacts {
            object,
            cluster: None,
            identity: None,
            retired: false,
            terminating: false,
            approved: None,
            volume: None,
            size: None,
        };
        let claim = self.world.claims.entry(name.clone()).or_insert(new);
        let mut report = serving(seen)?.clone();
        (report.about.claim, report.mesh.role, report.ring, report.jobs.own) =
            (Some(claim.object.uid.clone()), Role::Follower, None, None);
        let database = &mut report.database;
        (database.identity, database.version, database.leave, database.wants_start) = (None, None, None, true);
        database.volume = Some(claim.identity.clone().map_or(VolumeState::Empty, VolumeState::Holds));
        database.versions = Versions { program: database.versions.program.take(), ..Versions::default() };
        if let Some(search) = &mut database.search {
            let roles = seen.pool_of(name).map(|pool| pool.roles.clone()).unwrap_or_default();
            **search = SearchReport { roles, health: search.health.take(), shards: Some(0), ..SearchReport::default() };
        }
        Some(report)
    }

    /// The member serves, and all others see it up.
    pub(super) fn serve(&mut self, name: &PilotName, identity: DatabaseIdentity) -> Option<()> {
        let peer = serving(&self.world).cloned();
        let report = self.report(name)?;
        let database = &mut report.database;
        if let Some(peer) = peer {
            (report.ring, database.replication, database.schema_agreed) =
                (peer.ring, peer.database.replication, peer.database.schema_agreed);
        }
        (database.phase, database.wants_start, database.identity) =
            (DatabasePhase::Serving, false, Some(identity.clone()));
        database.version = database.versions.program.clone().or(database.version.take());
        database.versions.last.clone_from(&database.version);
        if let Some(search) = &mut database.search {
            (search.allocation_restricted, search.due, database.dispensable) = (false, vec![Goal::Drain], Some(true));
        }
        self.update_rings(&identity, true);
        Some(())
    }

    /// Removes a bootstrapping member from the rings. Its peers know its host ID before its own pilot does.
    pub(super) fn forget_joiners(&mut self, seen: &World) {
        let ring = serving(seen).and_then(|report| report.ring.as_deref()).unwrap_or_default();
        for line in ring.iter().filter(|line| line.status == RingStatus::Joining) {
            self.update_rings(&line.identity, false);
        }
    }

    /// Puts a host ID into every member's ring as up and normal, or removes it.
    pub(super) fn update_rings(&mut self, identity: &DatabaseIdentity, is_member: bool) {
        let line =
            is_member.then(|| RingMember { identity: identity.clone(), status: RingStatus::Normal, up: Some(true) });
        // Most members see the same ring, and sharing it keeps decisions quick.
        let mut last = None;
        for ring in self.world.pilots.values_mut().filter_map(|pilot| Arc::make_mut(&mut pilot.report).ring.as_mut()) {
            last.take_if(|(old, _)| old != ring);
            let (_, new) = last.get_or_insert_with(|| {
                let others = ring.iter().filter(|other| other.identity != *identity);
                (ring.clone(), RingMember::in_order(others.chain(&line).cloned().collect()))
            });
            ring.clone_from(new);
        }
    }

    fn new_object(&mut self, name: String) -> ObjectRead {
        ObjectRead { name, uid: Uid::new(self.next_id()), version: ResourceVersion("1".to_owned()), stamp: Epoch::NONE }
    }
}

fn serving(world: &World) -> Option<&Report> {
    world
        .pods
        .keys()
        .filter_map(|name| world.live_report(name))
        .find(|report| report.database.phase == DatabasePhase::Serving)
}

/// The check that a pilot makes before it starts its database.
fn version_fits(world: &World, versions: &Versions) -> bool {
    let others =
        || world.pods.keys().filter_map(|name| Some((name, world.live_report(name)?.database.version.as_deref()?)));
    world.versions.and_then(|rules| rules.refuse_beside(versions, others())).is_none()
        && skips_gate(world.capabilities.upgrade_gates, versions, others()).is_none()
}
