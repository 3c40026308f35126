//! Orders: announced, fetched with a nonce, valid from the sending of the nonce, obeyed once.

use super::{FRESH_ORDER, Pilot};
use crate::durable::Accepted;
use crate::effect::{Effect, LocalAct, StartAs};
use policies::plan::{Reason, Rule, Verdict};
use protocol::cause::Refusal;
use protocol::command::{Command, CommandKind, CommandName, OldData, Outcome};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, OperationPurpose, PilotId, PilotName, Uid};
use protocol::message::Message;
use protocol::promise::{Promise, may_promise};
use protocol::record::ClusterState;
use protocol::time::{Millis, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;

/// Both sides of orders.
#[derive(Debug, Clone)]
pub(crate) struct Orders {
    next_sequence: u64,
    next_nonce: u64,
    /// Given by this pilot as coordinator.
    given: BTreeMap<u64, Given>,
    /// Fetched by this pilot, by nonce.
    fetched: BTreeMap<u64, Fetched>,
    counts: CommandCounts,
}

/// How many commands a pilot has sent and received.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommandCounts {
    /// Those that it sent as coordinator, also to itself.
    pub given: BTreeMap<CommandName, u64>,
    /// Those that it received, by whether it accepted them.
    pub taken: BTreeMap<(CommandName, bool), u64>,
}

#[derive(Debug, Clone)]
struct Given {
    to: PilotName,
    command: Command,
    announced: Timestamp,
    /// The nonce to answer, and the round whose majority must be there first.
    fetched: Option<(u64, u64)>,
}

#[derive(Debug, Clone)]
struct Fetched {
    from: PilotId,
    epoch: Epoch,
    sent: Timestamp,
}

impl Orders {
    pub(crate) fn new(nonce: u64) -> Self {
        Self {
            next_sequence: 0,
            next_nonce: nonce,
            given: BTreeMap::new(),
            fetched: BTreeMap::new(),
            counts: CommandCounts::default(),
        }
    }
}

impl Pilot {
    /// The commands since the last call, for the metrics.
    pub fn take_command_counts(&mut self) -> CommandCounts {
        std::mem::take(&mut self.orders.counts)
    }

    /// As coordinator: an order lies ready for its target.
    pub(crate) fn announce(
        &mut self,
        now: Timestamp,
        to: PilotName,
        pod: Uid,
        operation: OperationId,
        kind: CommandKind,
    ) {
        let Some(epoch) = self.leadership.as_ref().map(|l| l.epoch) else {
            return;
        };
        self.orders.next_sequence += 1;
        let sequence = self.orders.next_sequence;
        let command = Command { epoch, sequence, operation, pod, kind };
        if to == self.setup.id.name {
            // The coordinator's own member obeys by the same rule; the majority was fresh an instant ago.
            let id = self.setup.id.clone();
            *self.orders.counts.given.entry(command.kind.name()).or_default() += 1;
            self.obey(now, &id, command);
            return;
        }
        self.orders.given.retain(|_, g| now.since(g.announced) < Duration::from_secs(10) && g.command.epoch == epoch);
        self.orders.given.insert(sequence, Given { to: to.clone(), command, announced: now, fetched: None });
        self.out.push(Effect::Send(to, Message::Announce { epoch, sequence }));
    }

    /// As target: the order is fetched with a number never used before.
    pub(crate) fn announced(&mut self, now: Timestamp, from: &PilotId, epoch: Epoch, sequence: u64) {
        if self.durable.promise.as_ref().is_some_and(|p| p.epoch > epoch) {
            return;
        }
        self.orders.next_nonce = self.orders.next_nonce.wrapping_add(1);
        let nonce = self.orders.next_nonce;
        self.orders.fetched.retain(|_, f| now.since(f.sent) < Duration::from_secs(10));
        if self.orders.fetched.len() >= 64 {
            return;
        }
        self.orders.fetched.insert(nonce, Fetched { from: from.clone(), epoch, sent: now });
        self.out.push(Effect::Send(from.name.clone(), Message::Fetch { epoch, sequence, nonce }));
    }

    /// As coordinator: before the order goes out, a majority must promise once more.
    pub(crate) fn fetched(&mut self, now: Timestamp, from: &PilotId, epoch: Epoch, sequence: u64, nonce: u64) {
        if !self.leadership.as_ref().is_some_and(|l| l.epoch == epoch && l.is_valid(now)) {
            return;
        }
        let known = self.orders.given.get(&sequence).is_some_and(|g| g.to == from.name && g.fetched.is_none());
        if !known {
            return;
        }
        let round = self.ask(now);
        if let Some(given) = self.orders.given.get_mut(&sequence) {
            given.fetched = Some((nonce, round));
        }
        self.deliver_ready(now);
    }

    /// As coordinator: delivers what was fetched and has its majority.
    pub(crate) fn deliver_ready(&mut self, now: Timestamp) {
        let Some(leading) = &self.leadership else {
            self.orders.given.clear();
            return;
        };
        if !leading.is_valid(now) || leading.hears_nobody(&self.view) {
            return;
        }
        let left = leading.valid_until.since(now).min(FRESH_ORDER);
        let ready: Vec<u64> = self
            .orders
            .given
            .iter()
            .filter(|(_, g)| {
                g.fetched.is_some_and(|(_, round)| leading.has_majority_since(round))
                    && g.command.epoch == leading.epoch
            })
            .map(|(s, _)| *s)
            .collect();
        for sequence in ready {
            if let Some(Given { to, command, fetched: Some((nonce, _)), announced, .. }) =
                self.orders.given.remove(&sequence)
                && now.since(announced) < FRESH_ORDER
            {
                *self.orders.counts.given.entry(command.kind.name()).or_default() += 1;
                self.out.push(Effect::Send(to, Message::Deliver { nonce, valid_for: Millis::from(left), command }));
            }
        }
    }

    /// As target: an order arrives, for a nonce of ours, in time.
    pub(crate) fn delivered(
        &mut self,
        now: Timestamp,
        from: &PilotId,
        nonce: u64,
        valid_for: Millis,
        command: Command,
    ) {
        let Some(fetched) = self.orders.fetched.remove(&nonce) else {
            return;
        };
        let in_time = now < fetched.sent.plus(valid_for.into());
        if fetched.from != *from || fetched.epoch != command.epoch || !in_time {
            return;
        }
        self.obey(now, from, command);
    }

    /// Obeys an order, or says why not. What it obeys is on disk first.
    fn obey(&mut self, now: Timestamp, from: &PilotId, command: Command) {
        let (epoch, sequence) = (command.epoch, command.sequence);
        let answer = |outcome| Effect::Send(from.name.clone(), Message::Outcome { epoch, sequence, outcome });
        let asked = Promise { epoch, holder: from.clone() };
        let name = command.kind.name();
        let verdict =
            may_promise(&asked, self.durable.promise.as_ref(), self.learning.floor_known.then_some(self.durable.floor))
                .map_err(|error| Refusal::Other(error.to_string()))
                .and_then(|()| self.may_obey(&command));
        *self.orders.counts.taken.entry((name, verdict.is_ok())).or_default() += 1;
        if let Err(why) = verdict {
            if why == Refusal::JoinInProgress {
                self.out.push(answer(Outcome::Refused(why)));
                return;
            }
            let subject = self.own().to_string();
            self.tell(
                now,
                epoch,
                vec![Reason {
                    verdict: Verdict::Refuse,
                    subject,
                    rule: Rule::UnknownHolds,
                    fact: format!("rejected the {name} command of operation {}: {why}", command.operation),
                }],
            );
            self.out.push(answer(Outcome::Refused(why)));
            return;
        }
        if name == CommandName::Administer {
            return self.administer(now, asked, command.kind, answer(Outcome::Obeyed));
        }
        if self.durable.has_accepted(&command.operation, name, &command.pod)
            && !self.is_to_be_done_again(now, &command.kind)
        {
            self.out.push(answer(Outcome::Obeyed));
            return;
        }
        self.durable.promise = Some(asked);
        self.raise_floor(epoch);
        self.durable.accept(Accepted {
            operation: command.operation.clone(),
            command: name,
            pod: command.pod.clone(),
            epoch,
        });
        let mut effects = vec![answer(Outcome::Obeyed)];
        match command.kind {
            CommandKind::Initialize { cluster } => {
                self.durable.cluster = Some(cluster);
                self.durable.replaces = None;
                effects.extend(self.found(command.operation));
            }
            CommandKind::Join { cluster, move_aside } => {
                effects.extend(self.join(cluster, command.operation, move_aside, None));
            }
            CommandKind::Replace { cluster, identity, move_aside } => {
                effects.extend(self.join(cluster, command.operation, move_aside, Some(identity)));
            }
            CommandKind::Decommission { .. } => {
                let operation = command.operation;
                effects.push(self.local_effect(LocalAct::Leave { operation }));
            }
            CommandKind::EndAfterLeave => {
                let operation = command.operation;
                self.durable.left = true;
                self.local.has_left();
                effects.push(self.local_effect(LocalAct::EndAfterLeave { operation }));
            }
            CommandKind::DrainForRestart => {
                self.local.return_in = self.member.launcher.as_ref().map(|s| s.life);
                effects.push(self.local_effect(LocalAct::DrainAndStop));
            }
            CommandKind::Administer { .. }
            | CommandKind::Switchover(_)
            | CommandKind::Call(_)
            | CommandKind::Unknown => {}
        }
        self.local.forget_looks();
        self.keep_then(effects);
    }

    /// Starts as the first member. In a reseed, the retired member's data is moved aside first.
    fn found(&mut self, operation: OperationId) -> Vec<Effect> {
        let is_old = |identity: &&DatabaseIdentity| self.durable.left || self.is_retired(identity);
        let on_volume =
            if let Some(VolumeState::Holds(identity)) = &self.member.volume { Some(identity) } else { None };
        let old = self.durable.identity.as_ref().or(on_volume).filter(is_old).cloned();
        if let Some(identity) = old
            && operation.purpose().is_reseed()
        {
            self.local.then_join = Some(operation.clone());
            return vec![self.local_effect(LocalAct::MoveAside { data: OldData::Of(identity), operation })];
        }
        self.durable.begun_under = Some(operation);
        self.start_effect(StartAs::Founder)
    }

    /// Starts as a new member, after what lies here has been moved aside.
    fn join(
        &mut self,
        cluster: ClusterId,
        operation: OperationId,
        move_aside: Option<OldData>,
        replaces: Option<DatabaseIdentity>,
    ) -> Vec<Effect> {
        self.durable.cluster = Some(cluster);
        self.durable.replaces = replaces;
        // What was begun with a version that this one cannot follow is begun anew.
        let begun = self.durable.begun_under.as_ref() == Some(&operation) && self.version_refused().is_none();
        match move_aside.filter(|_| !begun) {
            Some(data) => {
                self.local.then_join = Some(operation.clone());
                vec![self.local_effect(LocalAct::MoveAside { data, operation })]
            }
            None if begun && self.member.volume != Some(VolumeState::Empty) => self.clean_up_then_join(),
            None => {
                if !begun {
                    // Nothing lies here: whoever is remembered is not who will.
                    self.durable.identity = None;
                    self.durable.left = false;
                }
                self.durable.begun_under = Some(operation);
                self.start_effect(StartAs::Joiner)
            }
        }
    }

    /// Whether an order that was obeyed before means another try. A start may have failed, and a container may end more
    /// than once in the life of a pod. The others are kept at by this pilot itself, see `keep_at_orders`.
    fn is_to_be_done_again(&self, now: Timestamp, kind: &CommandKind) -> bool {
        match kind {
            CommandKind::Initialize { .. } | CommandKind::Join { .. } | CommandKind::Replace { .. } => {
                self.may_try_to_start(now)
            }
            CommandKind::DrainForRestart => self.may_try_to_drain(now),
            CommandKind::Decommission { .. }
            | CommandKind::EndAfterLeave
            | CommandKind::Administer { .. }
            | CommandKind::Switchover(_)
            | CommandKind::Call(_)
            | CommandKind::Unknown => false,
        }
    }

    fn may_obey(&self, command: &Command) -> Result<(), Refusal> {
        if self.is_replaced() {
            return Err("this pod has been replaced by another pod of the same name".into());
        }
        if command.pod != self.setup.pod {
            return Err(Refusal::Other(format!(
                "the command is for pod UID {}, but this pod's UID is {}",
                command.pod, self.setup.pod
            )));
        }
        let begun = self.durable.begun_under.as_ref() == Some(&command.operation);
        let held = self.is_held();
        let unfit = self.version_refused();
        let purpose = command.operation.purpose();
        let reseeds = purpose.is_reseed();
        match &command.kind {
            CommandKind::Initialize { cluster } => {
                if let Some(why) = unfit {
                    return Err(Refusal::Other(why));
                }
                if self.durable.cluster.as_ref().is_some_and(|c| c != cluster) {
                    return Err("this volume belongs to another cluster".into());
                }
                match &self.member.volume {
                    Some(VolumeState::Empty) if held => Ok(()),
                    Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown) if held && reseeds => Ok(()),
                    Some(VolumeState::Empty | VolumeState::Holds(_) | VolumeState::HoldsUnknown) if begun => Ok(()),
                    Some(_) if !held => Err("the database is already running".into()),
                    Some(_) | None => Err("the volume is not known to be empty".into()),
                }
            }
            CommandKind::Join { cluster, move_aside } | CommandKind::Replace { cluster, move_aside, .. } => {
                if self.durable.cluster.as_ref().is_some_and(|c| c != cluster) {
                    return Err("this volume belongs to another cluster".into());
                }
                if !held && self.durable.has_accepted(&command.operation, command.kind.name(), &command.pod) {
                    return Err(Refusal::JoinInProgress);
                }
                if !held {
                    return Err("the database is already running".into());
                }
                if let Some(why) = unfit.filter(|_| move_aside.is_none()) {
                    return Err(Refusal::Other(why));
                }
                match &self.member.volume {
                    Some(VolumeState::Empty) => Ok(()),
                    Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown) if begun => Ok(()),
                    Some(VolumeState::Holds(identity)) if matches!(move_aside, Some(OldData::Of(old)) if old == identity) => {
                        Ok(())
                    }
                    // Who has lost its memory takes the coordinator's word for what this very operation began.
                    Some(VolumeState::HoldsUnknown)
                        if matches!(move_aside, Some(OldData::BegunUnder(old))
                            if self.durable.begun_under.as_ref() == Some(old) || *old == command.operation) =>
                    {
                        Ok(())
                    }
                    Some(_) | None => Err("the volume holds data that the command does not expect".into()),
                }
            }
            CommandKind::Decommission { identity } if self.durable.identity.as_ref() != Some(identity) => {
                Err(Refusal::Other(format!("this member's host ID is not {identity}")))
            }
            // An order that was under way while its database ended: the leave may have been withdrawn since.
            CommandKind::Decommission { .. } if held => Err("the database is not running".into()),
            CommandKind::Decommission { .. } => Ok(()),
            // A late command must not stop the member that this reseed has started.
            CommandKind::EndAfterLeave if reseeds && begun => Err("the member is not retired".into()),
            CommandKind::EndAfterLeave if reseeds => Ok(()),
            CommandKind::EndAfterLeave if purpose == OperationPurpose::Retire => {
                let joined = self.durable.begun_under.as_ref().and_then(ClusterState::operation_number);
                if joined > ClusterState::operation_number(&command.operation) {
                    return Err("the member has joined again since".into());
                }
                Ok(())
            }
            // A group does not tell a member that it has been replaced, so this one runs on outside of it.
            CommandKind::EndAfterLeave
                if self.setup.traits.regroups && purpose == OperationPurpose::Replace && !begun =>
            {
                Ok(())
            }
            // Who has left runs and says so, or does not run. One that was killed while it announced that it had left comes up
            // as a member: that it is a full one again is for its peers to hear, and then it leaves anew.
            CommandKind::EndAfterLeave if self.runs() && !self.durable.left => match self.member.database.phase {
                DatabasePhase::Held
                | DatabasePhase::Starting
                | DatabasePhase::Joining
                | DatabasePhase::Serving
                | DatabasePhase::Restarting
                | DatabasePhase::CrashLooping
                | DatabasePhase::Stopped
                | DatabasePhase::JoinFailed => Err("the database is running and may rejoin the cluster".into()),
                DatabasePhase::Unknown
                | DatabasePhase::Leaving
                | DatabasePhase::Left
                | DatabasePhase::Draining
                | DatabasePhase::Unresponsive => Ok(()),
            },
            // It may have died with its database while that was leaving once more.
            CommandKind::EndAfterLeave if self.member.launcher.is_none() && !self.durable.left => {
                Err("the launcher is unreachable".into())
            }
            CommandKind::EndAfterLeave
            | CommandKind::DrainForRestart
            | CommandKind::Administer { .. }
            | CommandKind::Switchover(_)
            | CommandKind::Call(_)
            | CommandKind::Unknown => Ok(()),
        }
    }

    /// As coordinator: what became of an order is read from the reports; this only makes it look at once.
    pub(crate) fn outcome(&mut self, now: Timestamp, from: &PilotId, epoch: Epoch, sequence: u64, outcome: &Outcome) {
        self.orders.given.remove(&sequence);
        if let Some(leading) = self.leadership.as_mut().filter(|l| l.epoch == epoch) {
            leading.order_came_to(outcome);
            if let Outcome::Refused(Refusal::Other(why)) = outcome {
                self.tell(
                    now,
                    epoch,
                    vec![Reason {
                        verdict: Verdict::Refuse,
                        subject: from.name.to_string(),
                        rule: Rule::UnknownHolds,
                        fact: format!("rejected the coordinator's command: {why}"),
                    }],
                );
            }
        }
        self.poke(now);
    }
}
