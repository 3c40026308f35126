//! How pods, pilots and databases respond in a plan: at once, and with success. Nothing here decides.

use super::Snapshot;
use policies::database::Predicted;
use policies::world::version::refuse_start;
use policies::world::{ClaimFacts, ObjectRead, ObservedState, PilotFacts, PodFacts, ResourceVersion};
use protocol::admin::{AdminReport, Drain};
use protocol::database::{DatabasePhase, RingMember, RingStatus, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{DatabaseIdentity, Generation, PilotName, Uid};
use protocol::report::{Report, Role};
use protocol::view::Liveness;
use std::sync::Arc;

impl Snapshot {
    pub(crate) fn report(&mut self, name: &PilotName) -> Option<&mut Report> {
        self.world.pilots.get_mut(name).map(|pilot| Arc::make_mut(&mut pilot.report))
    }

    /// Does the StatefulSet controller's work. Returns the members whose pods it starts to terminate.
    pub(super) fn follow_replicas(&mut self, seen: &ObservedState) -> Vec<PilotName> {
        let is_member =
            |name: &PilotName| seen.record.as_ref().is_some_and(|facts| facts.record.members.contains_key(name));
        let mut terminated = Vec::new();
        // A pod on a dead node neither ends nor is recreated.
        let stays_down: Vec<PilotName> = self.world.down_for.keys().cloned().collect();
        for (name, pod) in seen.pods.iter().filter(|(name, pod)| pod.terminating || !seen.declares(name)) {
            if stays_down.contains(name) {
                continue;
            }
            if !is_member(name) && seen.live_report(name).is_none_or(|report| report.database.phase.is_down()) {
                self.world.pods.remove(name);
                self.world.pilots.remove(name);
                self.world.admin.remove(name);
            } else if !pod.terminating {
                self.world.pods.insert(name.clone(), PodFacts { terminating: true, ..pod.clone() });
                if let Some(report) = self.report(name) {
                    report.database.terminating = true;
                }
                terminated.push(name.clone());
            }
        }
        for name in seen.declared() {
            if !is_member(&name) && !self.world.pods.contains_key(&name) && !stays_down.contains(&name) {
                self.recreate(seen, &name);
            }
        }
        terminated
    }

    /// Changes the member's reports as the database's rules predict.
    pub(super) fn predict(&mut self, name: &PilotName, event: Predicted<'_>) {
        let Some(pilot) = self.world.pilots.get_mut(name) else { return };
        let term = self.world.admin.values().filter_map(|report| report.term).max();
        let mut admin = self.world.admin.get_mut(name).map(Arc::make_mut);
        self.world.traits.predict(event, &mut Arc::make_mut(&mut pilot.report).database, admin.as_deref_mut());
        if let Some(admin) = admin
            && admin.role.is_some()
        {
            admin.term = term;
        }
    }

    /// Whether this member's drain has begun.
    pub(super) fn is_draining(&self, name: &PilotName) -> bool {
        let Some(report) = self.world.live_report(name) else { return false };
        match AdminReport::derived_facts(&report.database) {
            Some(derived) => derived.drain != Drain::None,
            None => self.world.admin.get(name).is_some_and(|sent| sent.drain != Drain::None),
        }
    }

    /// Gives this name a pod from the current template. A member starts in it, and any other pod waits to join.
    pub(super) fn recreate(&mut self, seen: &ObservedState, name: &PilotName) {
        let (Some(set), Some(facts)) = (seen.set_of(name), &seen.record) else { return };
        let member = facts.record.members.get(name);
        let report = match member {
            Some(_) => seen.pilots.get(name).map(|pilot| Report::clone(&pilot.report)),
            None => self.newcomer(seen, name),
        };
        let Some(mut report) = report else { return };
        let object = self.new_object(name.to_string());
        report.about.pod = object.uid.clone();
        report.mesh.obeyed = None;
        report.database.terminating = false;
        report.database.versions.program = self.version.clone().or(report.database.versions.program);
        let may_start = version_fits(seen, name, &report.database.versions);
        report.database.phase = DatabasePhase::Held;
        if let (Some(facts), Some(mode)) = (&mut report.jobs.facts, seen.next_storage_mode()) {
            facts.storage_mode = Some(mode);
            facts.pinned_mode = Some(mode);
        }
        let pod = PodFacts {
            revision: set.revision.clone(),
            template: set.template.clone(),
            role: seen.pods.get(name).and_then(|old| old.role),
            ..PodFacts::of(object)
        };
        self.world.pods.insert(name.clone(), pod);
        self.world
            .pilots
            .insert(name.clone(), PilotFacts { life: Generation(1), liveness: Liveness::Live, report: report.into() });
        match member {
            Some(member) if may_start => self.serve(name, member.identity.clone()),
            Some(_) => {}
            None => self.predict(name, Predicted::NewPod(seen.pool_of(name))),
        }
    }

    /// The report of a new pod, modelled on a serving member's. Its PVC is created unless one was kept.
    fn newcomer(&mut self, seen: &ObservedState, name: &PilotName) -> Option<Report> {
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
            expansion: policies::world::Expansion::default(),
        };
        let claim = self.world.claims.entry(name.clone()).or_insert(new);
        let (model, report) = serving(seen)?;
        let mut report = report.clone();
        report.about.claim = Some(claim.object.uid.clone());
        report.mesh.role = Role::Follower;
        report.ring = None;
        report.jobs.own = None;
        let database = &mut report.database;
        database.identity = None;
        database.version = None;
        database.leave = None;
        database.wants_start = true;
        database.volume = Some(claim.identity.clone().map_or(VolumeState::Empty, VolumeState::Holds));
        database.versions = Versions { program: database.versions.program.take(), ..Versions::default() };
        if let Some(admin) = self.world.admin.get(model).cloned() {
            self.world.admin.insert(name.clone(), admin);
        }
        if let Some(health) = self.world.health.get(model).cloned() {
            self.world.health.insert(name.clone(), health);
        }
        Some(report)
    }

    /// The member serves, and all others see it up.
    pub(super) fn serve(&mut self, name: &PilotName, identity: DatabaseIdentity) {
        let peer = serving(&self.world).map(|(_, report)| report.clone());
        let Some(report) = self.report(name) else { return };
        let database = &mut report.database;
        if let Some(peer) = peer {
            report.ring = peer.ring;
            database.replication = peer.database.replication;
            database.schema_agreed = peer.database.schema_agreed;
        }
        database.phase = DatabasePhase::Serving;
        database.wants_start = false;
        database.identity = Some(identity.clone());
        database.version = database.versions.program.clone().or(database.version.take());
        database.versions.last.clone_from(&database.version);
        self.predict(name, Predicted::Serving);
        self.update_rings(&identity, true);
    }

    /// Removes a bootstrapping member from the rings. Its peers know its host ID before its own pilot does.
    pub(super) fn forget_joiners(&mut self, seen: &ObservedState) {
        let ring = serving(seen).and_then(|(_, report)| report.ring.as_deref()).unwrap_or_default();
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

/// The first member that serves.
fn serving(world: &ObservedState) -> Option<(&PilotName, &Report)> {
    world
        .pods
        .keys()
        .filter_map(|name| Some((name, world.live_report(name)?)))
        .find(|(_, report)| report.database.phase == DatabasePhase::Serving)
}

/// Whether the pilot of this member would start its database.
fn version_fits(world: &ObservedState, member: &PilotName, versions: &Versions) -> bool {
    let Some(rules) = world.versions else { return true };
    let others = world.pods.keys().filter(|name| *name != member);
    let others: Vec<_> = others.filter_map(|name| Some((name, &world.live_report(name)?.database))).collect();
    let record = world.record.as_ref().map(|facts| &facts.record);
    refuse_start(rules, world.traits.upgrade_gates, record, versions, &others).is_none()
}
