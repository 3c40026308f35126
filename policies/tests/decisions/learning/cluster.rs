//! A coarse simulator: a PostgreSQL cluster under the coordinator's real decisions, in steps of a minute.
//!
//! Pods, pilots and servers do what they are commanded at once. Only a join takes time.

use crate::world::{healthy, name, newcomer, pilot, plan_under, record};
use policies::automation::Tracker;
use policies::database::{Predicted, postgresql};
use policies::plan::{Action, Verdict};
use policies::policy::automation::Outcome;
use policies::policy::{Limits, Policy};
use policies::world::amounts::{Amount, Amounts, Container};
use policies::world::automation::SCALED_UNDER;
use policies::world::{ObservedState, SCALED_BY_RULE, Scaled};
use protocol::admin::{AdminReport, Lag, MemberRole};
use protocol::command::CommandKind;
use protocol::database::{DatabasePhase, RingMember, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid};
use protocol::record::ClusterState;
use protocol::scaling::{Reading, RuleStatus};
use protocol::time::Timestamp;
use std::sync::Arc;

/// Monday 2027-03-15, 00:00 in Berlin. Summer time begins there 13 days later.
pub(super) const START: u64 = 1_805_065_200;
/// In minutes, as are all times here.
pub(super) const HOUR: u64 = 60;
pub(super) const DAY: u64 = 24 * HOUR;
pub(super) const JOIN: u64 = 20;

pub(super) fn parse(scale: &str) -> Result<Policy, String> {
    let file = format!(
        "{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: t}}, spec: {{scale: {{{scale}}}}}}}"
    );
    Policy::parse(&file, "p.yaml").map_err(|faults| faults.to_string())
}

pub(super) struct Cluster {
    pub(super) world: ObservedState,
    /// The minutes since [`START`].
    pub(super) minute: u64,
    /// The CPU request of each member, in millicores.
    pub(super) request: u64,
    /// The millicores that a join costs the replicas.
    pub(super) donor_cpu: f64,
    /// Each size that a rule has chosen, with its minute.
    pub(super) resizes: Vec<(u64, u32)>,
    /// The minutes in which the history was written.
    pub(super) history_writes: Vec<u64>,
    tracker: Tracker,
    /// The member that copies its data, and the minute in which it is done.
    joining: Option<(u32, u64)>,
    /// Numbers the PVCs and host IDs.
    serial: u32,
}

impl Cluster {
    /// Three members, of which the first is the primary.
    pub(super) fn new(scale: &str) -> Self {
        let mut world = healthy(&[0, 1, 2], 3);
        world.policy = parse(scale).expect("valid").into();
        world.traits = &postgresql::TRAITS;
        world.set.requests.insert("members".into(), "3".into());
        record(&mut world).size_declared_on = Some(world.set.object.uid.clone());
        for ordinal in 0..3 {
            let admin = AdminReport {
                role: Some(if ordinal == 0 { MemberRole::Primary } else { MemberRole::Secondary }),
                voter: true,
                available: Some(true),
                lag: (ordinal > 0).then(|| Lag::new(0, true)),
                ..AdminReport::default()
            };
            world.admin.insert(name(ordinal), Arc::new(admin));
        }
        world.apply_rule_sizes();
        Self {
            world,
            minute: 0,
            request: 1_000,
            donor_cpu: 0.0,
            resizes: Vec::new(),
            history_writes: Vec::new(),
            tracker: Tracker::default(),
            joining: None,
            serial: 0,
        }
    }

    pub(super) fn record(&self) -> &ClusterState {
        &self.world.record.as_ref().expect("a cluster state").record
    }

    /// The members that take reads.
    pub(super) fn replicas(&self) -> usize {
        self.record().members.len() - 1
    }

    /// The status of the rule `forecast`.
    pub(super) fn status(&self) -> RuleStatus {
        let statuses = self.tracker.statuses(self.now(), &self.world, Limits::from(&*self.world.policy));
        statuses.into_iter().find(|status| status.name == "forecast").expect("a status")
    }

    /// Another pilot takes over, and knows only what is stored.
    pub(super) fn change_coordinator(&mut self) {
        self.tracker = Tracker::default();
        let stored = self.record().encode().expect("encodable");
        *record(&mut self.world) = ClusterState::decode(&stored).expect("readable");
    }

    /// One minute in which the clients send so many reads a second. Each costs a millicore.
    pub(super) fn step(&mut self, reads: f64) {
        self.world.clock = Some(START + self.minute * 60);
        if let Some((ordinal, _)) = self.joining.take_if(|(_, done)| *done <= self.minute) {
            self.serve(ordinal);
        }
        for _ in 0..100 {
            self.share(reads);
            self.world.rules = self.tracker.update(self.now(), &self.world);
            if self.is_at_rest() || !self.decide() {
                self.minute += 1;
                return;
            }
        }
        panic!("the decisions do not settle in minute {}", self.minute);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.minute * 60_000)
    }

    /// Most minutes need no decision, and leaving it out makes weeks affordable.
    fn is_at_rest(&self) -> bool {
        let world = &self.world;
        let members = self.record().members.len();
        self.record().intent.is_none()
            && world.pods.len() == members
            && world.requested_size() == u32::try_from(members).ok()
            && world.pods.values().all(|pod| pod.role.is_some())
            && world.rules.forecast.history.is_none()
            && !world.rules.outcomes.values().any(|outcome| *outcome == Outcome::Due)
    }

    fn share(&mut self, reads: f64) {
        let replicas = self.replicas() as f64;
        let millicores = reads + if self.joining.is_some() { self.donor_cpu } else { 0.0 };
        let cpu = Amount { request: Some(self.request), limit: None };
        for (member, pod) in &mut self.world.pods {
            pod.container = Container::running("database".to_owned(), Amounts { cpu, ..Amounts::default() });
            let part = if member.ordinal() == Some(0) { 0.0 } else { 1.0 / replicas };
            let percent = 100.0 * millicores / self.request as f64;
            let facts = &mut self.world.health.entry(member.clone()).or_default().facts;
            for (fact, total) in [("requests.perSecond", reads), ("cpu.usedPercent", percent)] {
                facts.insert(fact.to_owned(), Reading::rounded(total * part).expect("finite"));
            }
        }
    }

    /// Decides, and performs the action. Returns whether there was one.
    fn decide(&mut self) -> bool {
        let plan = plan_under(Limits::from(&*self.world.policy), &self.world);
        let Some(action) = plan.act.filter(|action| !action.only_tells()) else { return false };
        match action {
            Action::WriteRecord(_, written) => {
                if written.load_history != self.record().load_history {
                    assert!(plan.reasons.iter().all(|reason| reason.verdict != Verdict::Act), "an Event");
                    self.history_writes.push(self.minute);
                }
                *record(&mut self.world) = *written;
            }
            Action::Correct(_, _, patch) => {
                let annotations = &patch["metadata"]["annotations"];
                let automation = &mut self.world.set.automation;
                automation.scaled = annotations[SCALED_BY_RULE].as_str().and_then(Scaled::parse);
                automation.scaled_under = annotations[SCALED_UNDER].as_str().map(str::to_owned);
                self.resizes.extend(automation.scaled.map(|scaled| (self.minute, scaled.to)));
            }
            Action::Scale(_, size) => {
                self.world.set.replicas = size.now;
                self.world.set.noted = size.note();
            }
            Action::LabelPod { pod, role } => {
                let pod = PilotName::parse(pod.name()).expect("a pod's name");
                self.world.pods.get_mut(&pod).expect("a pod").role = role;
            }
            Action::MarkClaim(target, marks) => {
                let claim = self.world.claims.values_mut().find(|claim| claim.object.uid == *target.uid());
                let claim = claim.expect("a PVC");
                claim.cluster = Some(marks.cluster);
                claim.identity = marks.identity;
                claim.retired = marks.retired;
            }
            Action::Command { to, operation, kind, .. } => {
                self.obey(to.ordinal().expect("an ordinal"), operation, &kind);
            }
            other @ (Action::CreateRecord(_)
            | Action::StampSet(_)
            | Action::Make(..)
            | Action::StampPod(_)
            | Action::RecordResize { .. }
            | Action::MarkMemoryLowered { .. }
            | Action::ResizePod { .. }
            | Action::Evict(_)
            | Action::GiveImage { .. }
            | Action::Tell(..)
            | Action::TellPilot { .. }) => panic!("scaling needs no {other:?}"),
        }
        self.follow_replicas();
        true
    }

    fn obey(&mut self, ordinal: u32, operation: OperationId, command: &CommandKind) {
        let report = pilot(&mut self.world, ordinal);
        report.mesh.obeyed = Some((operation, command.name()));
        if let CommandKind::Join { .. } = command {
            report.database.phase = DatabasePhase::Joining;
            report.database.wants_start = false;
            self.joining = Some((ordinal, self.minute + JOIN));
        } else if let CommandKind::Decommission { identity } = command {
            report.database.phase = DatabasePhase::Left;
            self.change_ring(|ring| ring.retain(|line| line.identity != *identity));
        } else {
            assert_eq!(*command, CommandKind::EndAfterLeave);
            report.database.phase = DatabasePhase::Stopped;
            self.predict(ordinal, Predicted::Stopped);
        }
    }

    /// The StatefulSet controller's work, with PVCs that go with their pods.
    fn follow_replicas(&mut self) {
        let replicas = self.world.set.replicas;
        let pods = u32::try_from(self.world.pods.len()).expect("few");
        for ordinal in replicas..pods {
            let pod = name(ordinal);
            assert!(!self.record().members.contains_key(&pod), "{pod} lost its pod as a member");
            self.world.pods.remove(&pod);
            self.world.claims.remove(&pod);
            self.world.pilots.remove(&pod);
            self.world.admin.remove(&pod);
            self.world.health.remove(&pod);
        }
        for ordinal in pods..replicas {
            self.serial += 1;
            let claim = Uid::new(format!("new-claim-{}", self.serial));
            newcomer(&mut self.world, ordinal, VolumeState::Empty);
            pilot(&mut self.world, ordinal).about.claim = Some(claim.clone());
            self.world.claims.get_mut(&name(ordinal)).expect("a PVC").object.uid = claim;
            self.world.admin.insert(name(ordinal), Arc::default());
        }
    }

    fn serve(&mut self, ordinal: u32) {
        self.serial += 1;
        let identity = DatabaseIdentity::new(format!("new-host-{}", self.serial));
        let ring = pilot(&mut self.world, 0).ring.clone();
        let report = pilot(&mut self.world, ordinal);
        report.ring = ring;
        report.database.phase = DatabasePhase::Serving;
        report.database.identity = Some(identity.clone());
        report.database.volume = None;
        self.predict(ordinal, Predicted::Serving);
        let line = RingMember { identity, status: RingStatus::Normal, up: Some(true) };
        self.change_ring(|ring| ring.push(line));
    }

    fn predict(&mut self, ordinal: u32, event: Predicted<'_>) {
        let mut admin = AdminReport::default();
        postgresql::TRAITS.predict(event, &mut pilot(&mut self.world, ordinal).database, Some(&mut admin));
        self.world.admin.insert(name(ordinal), Arc::new(admin));
    }

    /// Changes the list of members that every running server has.
    fn change_ring(&mut self, change: impl FnOnce(&mut Vec<RingMember>)) {
        let mut lines = pilot(&mut self.world, 0).ring.as_ref().expect("a ring").to_vec();
        change(&mut lines);
        let changed = RingMember::in_order(lines);
        for facts in self.world.pilots.values_mut().filter(|facts| facts.report.ring.is_some()) {
            Arc::make_mut(&mut facts.report).ring = Some(changed.clone());
        }
    }
}
