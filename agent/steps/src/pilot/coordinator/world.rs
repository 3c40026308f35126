//! Builds the [`ObservedState`] that a reconcile pass decides on, from what it read, from gossip and from the coordinator's recent actions.

use super::leadership::{Leadership, Refused, Seen};
use super::looking::REFUSED_FOR;
use crate::pilot::{Pilot, Setup};
use policies::reconcile::sidecar::image_ignored;
use policies::world::{ObservedState, PilotFacts, Question, Told};
use protocol::id::{PilotName, Uid};
use protocol::record::OperationKind;
use protocol::time::Timestamp;
use protocol::view::Liveness;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How long the coordinator waits before it repeats a command to drain and restart.
const RESTART_COMMAND_TTL: Duration = Duration::from_secs(5);
/// How long a command to join or decommission may take effect unnoticed. The command waits to be fetched and is then valid, for
/// [`FRESH_ORDER`](crate::pilot::FRESH_ORDER) each, and a silent pilot still counts as live for a while.
const MEMBERSHIP_COMMAND_TTL: Duration = Duration::from_secs(12);
/// How long the coordinator waits for a report to show the result of an admin call before it commands the next for that goal.
const ADMIN_COMMAND_TTL: Duration = Duration::from_secs(2);
/// How long a node is assumed to be as it was last read.
const NODE_TTL: Duration = Duration::from_secs(30);
/// How long the coordinator waits before it repeats a status write that later reads do not show.
const STATUS_TTL: Duration = Duration::from_secs(60);

impl Pilot {
    /// The input of this pass's decision, or `None` if this pilot is no longer the coordinator.
    pub(super) fn build_world(&mut self, now: Timestamp, seen: Seen) -> Option<ObservedState> {
        let pilots = self.pilot_facts(now);
        let admin = self.admin_reports(now);
        let health = self.health_reports(now);
        let is_token_ring = self.is_token_ring();
        let leadership = self.leadership.as_mut()?;
        if seen.record.as_ref().is_some_and(|facts| facts.record.intent.is_some()) {
            leadership.quiet_since = now;
        }
        if is_token_ring && let Some(facts) = &seen.record {
            // A takeover waits until the start gate of the member has closed.
            if leadership.spares != facts.record.spares {
                leadership.spares.clone_from(&facts.record.spares);
                leadership.quiet_since = now;
            }
        }
        leadership.forget_deleted_objects(&seen);
        leadership.forget_finished_drains(&pilots);
        leadership.expire_writes(now);
        leadership.expire_reads(now, &seen);
        let mut world = leadership.world(now, &self.setup, seen, pilots);
        world.admin = admin;
        world.health = health;
        world.factors.clone_from(&self.member.database.factors);
        world.derive_admin_reports();
        world.apply_rule_sizes();
        self.silent_agents.follow(now, &mut world);
        if self.setup.traits.has_primary {
            leadership.routing.describe(now, &mut world);
            leadership.routing.unready.follow(now, &world, self.setup.rules.limits);
        }
        leadership.restarted_pilot.follow(now, &mut world);
        leadership.resizes.describe(now, &mut world);
        world.budget_raised_for = Some(leadership.corrections.raised_for(now));
        world.clock = self.clock.unix;
        world.rules = leadership.rules.update(now, &world);
        world.tables = self.member.database.maintenance.as_ref().map(|(_, tables)| tables.clone());
        world.was_stopped = self.durable.stopped_in.is_some();
        self.discovery.others_run = world.pods.iter().any(|(name, pod)| {
            *name != self.setup.id.name && !pod.pending && !pod.terminating && pod.sidecar.is_some()
        });
        world.uncounted = self.absences.follow(now, &world);
        world.down_for = self.downtimes.follow(now, &world);
        leadership.measure_durations(now, &mut world);
        Some(world)
    }

    /// The latest report of every pilot that has sent one, and a current report of this pilot.
    fn pilot_facts(&self, now: Timestamp) -> BTreeMap<PilotName, PilotFacts> {
        let mut pilots = BTreeMap::new();
        for (name, peer) in &self.view.peers {
            if let Some(report) = peer.report.clone() {
                pilots.insert(name.clone(), PilotFacts { life: peer.generation, liveness: peer.liveness, report });
            }
        }
        let report = Arc::new(self.report(now));
        pilots.insert(
            self.own().clone(),
            PilotFacts { life: self.setup.id.generation, liveness: Liveness::Live, report },
        );
        pilots
    }
}

impl Leadership {
    /// Drops the backoff of refused writes to StatefulSets and pods that no longer exist.
    fn forget_deleted_objects(&mut self, seen: &Seen) {
        let exists = |uid: &Uid| {
            seen.racks.sets.values().chain([&seen.set]).any(|set| set.object.uid == *uid)
                || seen.pods.values().any(|pod| pod.object.uid == *uid)
        };
        self.evictions_refused.retain(|uid, _| exists(uid));
        self.sizes_refused.retain(|uid, _| exists(uid));
        self.images_refused.retain(|(uid, _), _| exists(uid));
    }

    /// A command to drain is for one pod. Once the member reports from another, it must not hold up the next member's drain.
    fn forget_finished_drains(&mut self, pilots: &BTreeMap<PilotName, PilotFacts>) {
        self.told_to_return
            .retain(|name, (pod, _)| pilots.get(name).is_none_or(|pilot| pilot.report.about.pod == *pod));
    }

    /// Forgets commands and status writes that are old enough to be repeated.
    fn expire_writes(&mut self, now: Timestamp) {
        self.told_to_return.retain(|_, (_, at)| now.since(*at) < RESTART_COMMAND_TTL);
        self.told_to_leave.retain(|_, at| now.since(*at) < MEMBERSHIP_COMMAND_TTL);
        self.told_to_join.retain(|_, at| now.since(*at) < MEMBERSHIP_COMMAND_TTL);
        self.told_to_administer.retain(|_, at| now.since(*at) < ADMIN_COMMAND_TTL);
        self.told_document.take_if(|(at, _)| now.since(*at) >= STATUS_TTL);
        self.told_pilots.retain(|_, (at, _)| now.since(*at) < STATUS_TTL);
    }

    /// Forgets revisions that no pod uses, and refused revisions and nodes that are due to be read again.
    fn expire_reads(&mut self, now: Timestamp, seen: &Seen) {
        let in_use = |name: &String| seen.pods.values().any(|pod| pod.revision.as_ref() == Some(name));
        self.revisions
            .retain(|name, (at, template)| in_use(name) && (template.is_some() || now.since(*at) < REFUSED_FOR));
        self.outside.retain(|question, (at, _)| matches!(question, Question::Volume(_)) || now.since(*at) < NODE_TTL);
    }

    /// The members whose command to decommission may still take effect.
    fn pending_decommissions(&self, now: Timestamp, seen: &Seen) -> BTreeSet<PilotName> {
        let mut members: BTreeSet<PilotName> = self.told_to_leave.keys().cloned().collect();
        let intent = seen.record.as_ref().and_then(|facts| facts.record.intent.as_ref());
        let previous_coordinator_may_have_sent_one = now.since(self.began) < MEMBERSHIP_COMMAND_TTL;
        if let Some(OperationKind::Decommission { leaver, .. }) = intent.map(|intent| &intent.kind)
            && previous_coordinator_may_have_sent_one
        {
            members.insert(leaver.name.clone());
        }
        members
    }

    /// The world without the durations that are derived from it: `uncounted`, `steady_for` and `image_ignored_for`.
    fn world(
        &mut self,
        now: Timestamp,
        setup: &Setup,
        seen: Seen,
        pilots: BTreeMap<PilotName, PilotFacts>,
    ) -> ObservedState {
        let told_to_leave = self.pending_decommissions(now, &seen);
        let Seen { set, racks, pods, claims, record, document, objects } = seen;
        ObservedState {
            epoch: self.epoch,
            drift: self.corrections.drift.clone(),
            corrections_paused: self.corrections.paused(now, &racks),
            racks,
            pods,
            claims,
            document,
            pilot_objects: objects,
            record,
            pilots,
            lease_cluster: self.lease.content.cluster.clone(),
            told_to_return: self.told_to_return.keys().cloned().collect(),
            told_to_join: self.told_to_join.keys().cloned().collect(),
            told_to_leave,
            told_to_administer: self.told_to_administer.keys().cloned().collect(),
            told: Told {
                document: self.told_document.as_ref().map(|(_, status)| status.clone()),
                pilots: self.told_pilots.iter().map(|(name, (_, status))| (name.clone(), status.clone())).collect(),
            },
            evictions_refused: Refused::lately(now, &self.evictions_refused),
            sizes_refused: Refused::lately(now, &self.sizes_refused),
            images_refused: Refused::lately(now, &self.images_refused),
            patience: self.is_patient(now),
            quiet_for: now.since(self.quiet_since),
            policy: setup.rules.policy.clone(),
            versions: setup.versions,
            revisions: self
                .revisions
                .iter()
                .filter_map(|(name, (_, template))| Some((name.clone(), template.clone()?)))
                .collect(),
            outside: self.outside.iter().map(|(question, (_, finding))| (question.clone(), finding.clone())).collect(),
            ..ObservedState::of(set, setup.traits)
        }
    }

    /// Fills in how long the members have been steady, and how long a pilot has ignored its new image.
    fn measure_durations(&mut self, now: Timestamp, world: &mut ObservedState) {
        if world.is_unsteady() {
            self.steady_since = now;
        }
        world.steady_for = now.since(self.steady_since);
        if image_ignored(world).is_some() {
            world.image_ignored_for = now.since(*self.image_ignored_since.get_or_insert(now));
        } else {
            self.image_ignored_since = None;
        }
    }
}
