//! Care for the own member: what needs nobody, and the gate before its start.

use super::join_retry::JoinRetry;
use crate::durable::{Accepted, PROGRAMS_REVISION};
use crate::effect::{Effect, JoinCleanup, LocalAct, StartAs};
use crate::kubernetes::call::{Answer, Call, Failure};
use crate::pilot::pause::{Chore, Pauses};
use crate::pilot::{CALL, Pilot, Purpose};
use policies::plan::{Reason, Rule, Verdict};
use policies::world::SetFacts;
use protocol::command::CommandName;
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, OperationPurpose};
use protocol::launcher::ProcessState;
use protocol::message::Message;
use protocol::report::ApiReach;
use protocol::time::{Millis, Timestamp};
use std::time::Duration;

/// A returning member waits so long for the addresses of others before it starts with those it has.
const GATHER: Duration = Duration::from_secs(10);
/// An ending member that has heard nothing for so long asks whether its set is still there, and again after as long.
const UNANSWERED: Duration = Duration::from_secs(3);
/// Between two readings of what could not be read.
const AGAIN: Duration = Duration::from_secs(2);
/// Between two reads of the cluster state while a joiner waits to be recorded.
const AWAIT_RECORD_EVERY: Duration = Duration::from_millis(500);

/// What the set means for the ending pod of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SetSays {
    /// There is no StatefulSet, or the cluster is stopped: no coordinator will answer, and no member is decommissioned.
    Gone,
    /// It asks for a pod of this name: the member is to return.
    Return,
    /// It asks for none: a coordinator decides whether the member leaves.
    Beyond,
    /// The pilot may not read it, as after `helm uninstall` has deleted the Role and the ServiceAccount.
    Forbidden,
}

/// What is under way for the own member.
#[derive(Debug, Clone, Default)]
pub(crate) struct Local {
    /// When this process was told to end.
    told_to_end: Option<Timestamp>,
    /// When the launcher was seen to end.
    ending_since: Option<Timestamp>,
    grace_asked: bool,
    /// Since when this member may start as it did before; none as soon as that holds no more.
    may_return: Option<Timestamp>,
    /// When the launcher of a crashed database was told the present addresses.
    refreshed: Option<Timestamp>,
    /// When the launcher was last asked to replace the programs of an earlier release.
    renewed: Option<Timestamp>,
    /// Whether the last program that the launcher accepted from this process asked for the start gate.
    gate_requested: Option<bool>,
    /// The same for the last request, which may have failed.
    gate_pending: Option<bool>,
    /// The record had been read when this life of the launcher was asked for a start.
    started_by_record: bool,
    /// Since when the ending member has known of nobody who coordinates: the next one takes over within seconds.
    unled_since: Option<Timestamp>,
    /// Since when the launcher waits to start a crashed database again.
    crashed_since: Option<Timestamp>,
    /// When it was looked at last whether the database sees all others that serve.
    looked_around: Option<Timestamp>,
    /// It did not then.
    misses: bool,
    /// The start that was asked of the launcher last.
    started: Option<(StartAs, Option<DatabaseIdentity>)>,
    /// The join that begins when the old data has been moved aside.
    pub(crate) then_join: Option<OperationId>,
    pub(crate) join_retry: JoinRetry,
    told_coordinator: Option<Timestamp>,
    /// When it was asked last whether the set of the ending pod is still there.
    asked_for_set: Option<Timestamp>,
    /// What it was told then.
    set_says: Option<SetSays>,
    drained: bool,
    /// The ID of the last action on the database.
    last_act: u64,
    /// Acts under way.
    acts: Vec<(u64, LocalAct)>,
    /// What failed is tried again after these.
    pub(crate) pauses: Pauses,
    /// The life of the launcher in which it was ordered to drain and return.
    pub(crate) return_in: Option<u64>,
    /// What failed last, until it is done or seen to be done.
    pub(crate) trouble: Option<(Chore, String)>,
    /// The pod was told to end before this process, and perhaps the launcher, could hear of it: when that was read, and how long it may
    /// take.
    ends_unheard: Option<(Timestamp, Duration)>,
    /// Why the database was not started when it was looked at last, where its version was the reason.
    pub(crate) version_refused: Option<String>,
}

impl Local {
    /// Another life of the launcher may have started its database alone; and what was learnt when the one before it ended says nothing of
    /// how this one will.
    pub(crate) fn forget_life(&mut self) {
        self.started_by_record = false;
        (self.grace_asked, self.drained) = (false, false);
        (self.asked_for_set, self.set_says) = (None, None);
    }

    /// Whether no action on the database is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.acts.is_empty()
    }

    pub(crate) fn is_making_named_call(&self) -> bool {
        self.acts.iter().any(|(_, act)| matches!(act, LocalAct::Call(_)))
    }

    pub(crate) fn began_to_end(&mut self, at: Timestamp) {
        self.ending_since = Some(at);
    }

    /// The API alone says that the pod ends.
    pub(crate) fn ends_unheard(&self) -> bool {
        self.ends_unheard.is_some()
    }

    pub(crate) fn forget_looks(&mut self) {
        self.told_coordinator = None;
    }

    /// The identity here has left for good: whatever allowed it to start does not any more.
    pub(crate) fn has_left(&mut self) {
        self.may_return = None;
        self.pauses.forget(Chore::Start);
    }

    pub(crate) fn told_to_end(&mut self, now: Timestamp) {
        self.told_to_end.get_or_insert(now);
    }

    pub(crate) fn told_to_end_at(&self) -> Option<Timestamp> {
        self.told_to_end
    }
}

impl Pilot {
    /// Reads from the API what a new life must know before it promises or starts anything.
    pub(crate) fn learn(&mut self, now: Timestamp) {
        let holds_data = matches!(&self.member.volume, Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown));
        let held_member = self.is_held() && (self.durable.identity.is_some() || holds_data);
        let learning = &self.learning;
        let done =
            learning.lease_read && learning.record.is_some() && learning.claim_read.is_some() && learning.pod_read;
        // A held member asks again now and then: it may have become startable. So does one that runs and has lost its memory
        // while it joined: the record names it as soon as peers have confirmed it.
        let nameless = self.runs() && self.durable.identity.is_none() && self.member.database.identity.is_some();
        let unrecorded = self.runs() && self.may_be_adopted();
        let behind = self.local.version_refused.is_some();
        // For how long it has been away is in the record.
        let crashes = self.phase() == DatabasePhase::CrashLooping;
        let outlived = self.has_missed_too_much();
        let unsure = nameless || unrecorded || behind || crashes || outlived || self.memory_is_older();
        let claim_due = self.claim_is_due(now);
        let awaits_record = self.awaits_record();
        let wait = if !done {
            AGAIN
        } else if awaits_record && self.calls.api != ApiReach::Unreachable {
            AWAIT_RECORD_EVERY
        } else {
            Duration::from_secs(5)
        };
        // It may have been retired while it was outside its group, and must then admit no clients.
        let may_be_retired = self.setup.traits.regroups && self.runs() && self.phase() != DatabasePhase::Serving;
        let record_due = !done || held_member || unsure || may_be_retired || awaits_record || self.stays_out();
        let record_due = record_due || self.gate_needs_state(now);
        if !record_due && !claim_due {
            return;
        }
        if self.learning.next.is_some_and(|n| now < n) || self.calls.in_flight(|p| *p == Purpose::Learn) {
            return;
        }
        self.learning.next = Some(now.plus(wait));
        // First of all whether another pod has the name: then nothing is started here.
        if !self.learning.pod_read {
            self.call(now, Purpose::Learn, Call::GetOwnPod);
        }
        if !self.learning.lease_read {
            self.call(now, Purpose::Learn, Call::GetLease);
        }
        if record_due {
            self.call(now, Purpose::Learn, Call::GetRecord);
        }
        if claim_due {
            self.call(now, Purpose::Learn, Call::GetOwnClaim);
        }
    }

    pub(crate) fn learnt(&mut self, now: Timestamp, sent: Timestamp, result: Result<Answer, Failure>) {
        match result {
            Ok(Answer::Lease(lease)) => self.lease_learnt(lease.as_ref()),
            Ok(Answer::Record(record)) => {
                if let Some(facts) = &record {
                    let record = &facts.record;
                    if record.members.contains_key(self.own()) || self.durable.roster.is_empty() {
                        self.durable.roster = record.roster.clone();
                    }
                }
                // Whom the record has kept from starting stays held when somebody deletes it.
                let held_back =
                    self.has_missed_too_much() || self.durable.identity.as_ref().is_some_and(|i| self.is_retired(i));
                if record.is_some() || !held_back {
                    self.learning.record = Some(record);
                    self.learning.record_asked = Some(sent);
                }
                self.record_read_where_no_pod_was();
            }
            Ok(Answer::OwnClaim(Some(claim))) => self.claim_learnt(now, claim),
            Ok(Answer::OwnClaim(None)) => {
                // The set makes it in a moment; without it this pilot counts for nothing.
                self.learning.next = Some(now.plus(Duration::from_millis(500)));
            }
            Ok(Answer::OwnPod(pod)) => {
                self.learning.pod_read = self.own_pod_shown(sent, pod.as_ref());
                // Told to end later, the processes here hear of it from their kubelet: where that one is away, the database runs on.
                if let Some(own) = pod.filter(|pod| pod.uid == self.setup.pod && !self.learning.end_known) {
                    self.learning.end_known = true;
                    self.local.ends_unheard = own.grace.map(|grace| (now, Duration::from(grace)));
                }
            }
            Ok(
                Answer::Set(_)
                | Answer::Pods(..)
                | Answer::Claims(..)
                | Answer::Document(_)
                | Answer::Outside(_)
                | Answer::Owned(_)
                | Answer::Sets(..)
                | Answer::Revision(_)
                | Answer::Pilots(_)
                | Answer::Written,
            )
            | Err(_) => {}
        }
        if !self.learning.floor_known && self.learning.lease_read && self.learning.record.is_some() {
            self.learning.floor_known = true;
            self.keep_then(Vec::new());
        }
    }

    pub(crate) fn is_held(&self) -> bool {
        self.member.launcher.as_ref().is_some_and(|s| matches!(s.process, ProcessState::Held | ProcessState::Stopped))
    }

    pub(crate) fn is_ending(&self) -> bool {
        self.member.launcher.as_ref().is_some_and(|s| s.terminating)
    }

    pub(crate) fn care(&mut self, now: Timestamp) {
        if self.is_replaced() {
            return self.care_replaced(now);
        }
        self.care_unheard_end(now);
        self.take_copys_id(now);
        self.recall_join(now);
        self.recall_identity(now);
        self.adopt_identity(now);
        self.take_adoption(now);
        self.recall_cluster(now);
        self.learn_identity(now);
        if self.is_ending() {
            self.local.may_return = None;
            self.care_ending(now);
        } else {
            self.notice_start();
            self.care_outlived(now);
            self.stop_retired(now);
            self.care_held(now);
            self.retry_join(now);
            self.care_crashed(now);
            self.shorten_backoff(now);
            self.care_unseen(now);
            self.renew_stored_programs(now);
        }
        self.keep_at_orders(now);
    }

    /// A process that is number one of its container never hears of a signal that comes before it has said what it does with it. Then
    /// the API alone knows that the pod ends, and the kubelet would wait for all of its grace period.
    fn care_unheard_end(&mut self, now: Timestamp) {
        let Some((since, grace)) = self.local.ends_unheard else { return };
        match self.member.launcher.as_ref().map(|status| status.terminating) {
            Some(false) if self.local.acts.is_empty() && self.local.pauses.over(Chore::Deadline, now) => {
                let left = Millis::from(grace.saturating_sub(now.since(since)));
                let effect = self.local_effect(LocalAct::Deadline(left));
                self.out.push(effect);
            }
            // Where the launcher's container has not started by now, it never does.
            None if now.since(since) >= GATHER && !self.leaving => self.terminate(now),
            Some(_) | None => {}
        }
    }

    pub(crate) fn runs(&self) -> bool {
        self.member.launcher.as_ref().is_some_and(|s| matches!(s.process, ProcessState::Running { .. }))
    }

    /// The own claim, from the API in this life; or as remembered, where the pod is the one remembered with it: a pod
    /// never changes its claim.
    pub(crate) fn claim_is_known(&self) -> bool {
        self.learning.claim_read.is_some()
            || (self.durable.claim.is_some() && self.durable.pod.as_ref() == Some(&self.setup.pod))
    }

    /// An obeyed order whose act the launcher does not show was refused, or lost with an earlier life of this pilot: asked
    /// again, with a pause, until the launcher shows it.
    fn keep_at_orders(&mut self, now: Timestamp) {
        let Some(status) = &self.member.launcher else {
            return;
        };
        if !self.local.acts.is_empty() || self.leaving {
            return;
        }
        // What was begun here under an operation that is not remembered is another member than the one that obeyed: the memory is older.
        let first = status.permission.as_ref().filter(|p| p.pod == self.setup.pod && p.identity.is_none());
        if first.is_some_and(|p| p.begun_under.is_some() && p.begun_under != self.durable.begun_under) {
            return;
        }
        let runs_or_will = matches!(status.process, ProcessState::Running { .. } | ProcessState::Backoff { .. });
        let act = match self.last_accepted() {
            Some((operation, CommandName::Decommission)) => {
                let taken = status.leave.as_ref().is_some_and(|l| l.operation == operation);
                (!taken && !self.durable.left).then_some(LocalAct::Leave { operation })
            }
            Some((operation, CommandName::EndAfterLeave)) => {
                (runs_or_will || status.permission.is_some()).then_some(LocalAct::EndAfterLeave { operation })
            }
            Some((_, CommandName::DrainForRestart)) => {
                let still = status.terminating && self.local.return_in == Some(status.life);
                (still && runs_or_will).then_some(LocalAct::DrainAndStop)
            }
            // Whether a start is still wanted is for the coordinator to say again.
            Some((_, CommandName::Initialize | CommandName::Join | CommandName::Administer)) | None => None,
        };
        if let Some(act) = act
            && self.local.pauses.over(Chore::from(&act), now)
        {
            let effect = self.local_effect(act);
            self.out.push(effect);
        }
    }

    /// Whether a start that was ordered before may be tried again: nothing is under way, and no pause runs.
    pub(crate) fn may_try_to_start(&self, now: Timestamp) -> bool {
        self.local.acts.is_empty()
            && !self.local.join_retry.is_active()
            && !self.stays_out()
            && self.local.pauses.over(Chore::Start, now)
            && self.local.pauses.over(Chore::MoveAside, now)
    }

    /// Likewise for draining.
    pub(crate) fn may_try_to_drain(&self, now: Timestamp) -> bool {
        self.local.acts.is_empty() && self.local.pauses.over(Chore::Drain, now)
    }

    /// The identity the database gave itself is remembered, and the permission on disk is made out to it.
    fn learn_identity(&mut self, now: Timestamp) {
        if !self.local.pauses.over(Chore::Memory, now) || !self.local.pauses.over(Chore::Start, now) {
            return;
        }
        let Some(identity) = self.member.database.identity.clone() else {
            return;
        };
        let running = self.runs();
        let knows_whose = self.durable.begun_under.is_some() || self.tells_who_lies_here();
        if self.durable.identity.is_none() && running && knows_whose {
            self.durable.identity = Some(identity.clone());
            self.keep_then(Vec::new());
        }
        let permitted = self
            .member
            .launcher
            .as_ref()
            .and_then(|s| s.permission.as_ref())
            .map(|p| (p.pod.clone(), p.identity.clone()));
        // Done is what the launcher shows, also where the word that it was done got lost.
        if running
            && self.local.acts.is_empty()
            && permitted == Some((self.setup.pod.clone(), self.durable.identity.clone()))
            && self.local.trouble.as_ref().is_some_and(|(chore, _)| *chore == Chore::Start)
        {
            self.local.trouble = None;
        }
        // Not before it serves: a member that returns names itself as a seed, and one that crashed while it still joined
        // would then skip the streaming and own data that it does not have. Nor to anybody but who runs: an older copy of the memory
        // names another.
        let serves = matches!(self.member.database.phase, DatabasePhase::Serving | DatabasePhase::Leaving);
        if running
            && serves
            && self.durable.identity.as_ref() == Some(&identity)
            && permitted == Some((self.setup.pod.clone(), None))
            && self.local.started != Some((self.comes_back_as(), self.durable.identity.clone()))
            && !self.is_ending()
            && self.local.acts.is_empty()
        {
            let effects = self.start_effect(self.comes_back_as());
            self.keep_then(effects);
        }
    }

    /// The gate: a member that was one before may start again by the API's word, or that of a majority of peers.
    fn care_held(&mut self, now: Timestamp) {
        if !self.may_return() && !self.may_start_as_before() {
            self.local.may_return = None;
            self.local.version_refused = None;
            return;
        }
        let since = *self.local.may_return.get_or_insert(now);
        if self.leaving || !self.may_try_to_start(now) || !self.local.pauses.over(Chore::Memory, now) {
            return;
        }
        if self.durable.identity.as_ref().is_some_and(|identity| !self.passes_gate(now, identity)) {
            return;
        }
        let role = self.comes_back_as();
        let gathers = self.gathers(role, since, now);
        let unheard = || if gathers { None } else { self.may_leave_one_behind() };
        let paused = || if gathers { None } else { self.awaits_upgrade_approval() };
        let refused = self.version_refused().or_else(unheard).or_else(paused);
        if self.told_of_version(now, refused) || gathers {
            return;
        }
        self.durable.pod = Some(self.setup.pod.clone());
        let effects = self.start_effect(role);
        self.keep_then(effects);
    }

    /// Whether a returning member waits for the addresses of others, as it may since then.
    fn gathers(&self, role: StartAs, since: Timestamp, now: Timestamp) -> bool {
        let others = self.others_of_the_roster().count();
        role == StartAs::Returner && self.view.live().count() < others && now.since(since) < GATHER
    }

    /// Whether there is such a reason. It is told when it is found: the coordinator tells people what is refused, and stops the
    /// roll.
    fn told_of_version(&mut self, now: Timestamp, refused: Option<String>) -> bool {
        if refused != self.local.version_refused
            && let Some(fact) = refused.clone()
        {
            let reason =
                Reason { verdict: Verdict::Refuse, subject: self.own().to_string(), rule: Rule::VersionFits, fact };
            self.tell(now, self.durable.floor, vec![reason]);
        }
        self.local.version_refused = refused;
        self.local.version_refused.is_some()
    }

    /// A launcher starts its database alone after a crash, or when the machine is there again, and knows nothing of the others. Where it
    /// has missed too much it is stopped before it serves; and who was replaced, as its old disk was away for a while, would take its part
    /// back from its replacement.
    fn care_outlived(&mut self, now: Timestamp) {
        let replaced = self.runs_what_was_replaced();
        let in_vain = matches!(self.phase(), DatabasePhase::Restarting | DatabasePhase::CrashLooping);
        // Whom this launcher was told to start, by a record that said nothing of the kind, was in time then.
        let unasked = self.phase() == DatabasePhase::Starting && !self.local.started_by_record;
        let outlived = (in_vain || unasked) && self.has_missed_too_much();
        if (outlived || replaced) && !self.leaving && self.may_try_to_drain(now) {
            let effect = self.local_effect(LocalAct::DrainAndStop);
            self.out.push(effect);
        }
    }

    /// The launcher starts a crashed database with the addresses it was given once, and all of them may be gone: it is
    /// told the present ones now and then. Where they are the same it changes nothing.
    fn care_crashed(&mut self, now: Timestamp) {
        let Some(status) = &self.member.launcher else { return };
        let Some(permission) = status.permission.as_ref().filter(|p| p.pod == self.setup.pod) else { return };
        let waits = matches!(status.process, ProcessState::Backoff { .. });
        if !waits {
            // Each start at the old address is one more crash.
            if self.phase() == DatabasePhase::Serving {
                self.local.crashed_since = None;
            }
            return;
        }
        let due = self.local.refreshed.is_none_or(|at| now.since(at) >= GATHER);
        let older = self.memory_is_older();
        if !due
            || status.leave.as_ref().is_some_and(|leave| leave.done || leave.running)
            || self.leaving
            || (self.database_left() && !older)
            || self.has_missed_too_much()
            || !self.may_try_to_start(now)
        {
            return;
        }
        if permission.identity.as_ref().is_some_and(|identity| !self.passes_gate(now, identity)) {
            return;
        }
        let forgot = self.durable.begun_under.is_none() || older;
        // Its join is over, though it has not served since: who is recorded owns its data.
        let joined = !older && self.durable.identity.as_ref().is_some_and(|identity| self.api_says_current(identity));
        if permission.identity.is_none() && !self.awaits_adoption() && !joined && forgot {
            // Whose part it takes over is remembered with that: where both are forgotten it might begin as somebody else.
            let Some((operation, replaces)) = self.joins_by_record() else { return };
            (self.durable.begun_under, self.durable.replaces) = (Some(operation), replaces);
        }
        let Some(permission) = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref()) else {
            return;
        };
        let founds = |o: &Accepted| {
            o.command == CommandName::Initialize && Some(&o.operation) == self.durable.begun_under.as_ref()
        };
        let role = match &permission.identity {
            Some(_) => self.comes_back_as(),
            None if joined => self.comes_back_as(),
            None if self.awaits_adoption() => StartAs::Adoptee,
            None if self.durable.accepted.iter().any(founds) => StartAs::Founder,
            None => StartAs::Joiner,
        };
        // Whom the launcher starts it knows better than a memory that was lost, or is an older one.
        let identity = permission.identity.clone().or_else(|| self.durable.identity.clone());
        // After a power cut of all nodes each comes back at another address, and is told of none if it is told at once.
        let since = *self.local.crashed_since.get_or_insert(now);
        if self.gathers(role, since, now) {
            return;
        }
        self.local.refreshed = Some(now);
        let effects = self.start_effect_of(role, identity);
        self.keep_then(effects);
    }

    /// Replaces the programs that an earlier release left with the launcher, while the database keeps running. This cannot wait for
    /// a decommission: a terminating launcher accepts no new programs.
    fn renew_stored_programs(&mut self, now: Timestamp) {
        // A launcher may be of a release that accepts the start gate without heeding it, so it is asked only once.
        let wanted = Some(self.wants_start_gate());
        let gate_is_due = self.has_gate() != wanted && self.local.gate_requested != wanted;
        let is_current = self.durable.programs_revision == PROGRAMS_REVISION && !gate_is_due;
        if is_current || !self.runs() || self.leaving || self.database_left() {
            return;
        }
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        let permitted = permission.filter(|p| p.pod == self.setup.pod).and_then(|p| p.identity.as_ref());
        // A new member gets new programs anyway when it first serves.
        if permitted.is_none() || permitted != self.durable.identity.as_ref() || self.memory_is_older() {
            return;
        }
        let must_stop = self.has_missed_too_much() || self.runs_what_was_replaced() || self.local.ends_unheard();
        // The programs name the seeds, so the peers' addresses should be known first.
        let role = self.comes_back_as();
        let gathers = self.gathers(role, self.clock.started.unwrap_or(now), now);
        if must_stop || gathers || !self.local.acts.is_empty() || !self.local.pauses.over(Chore::Memory, now) {
            return;
        }
        if self.local.renewed.is_none_or(|at| now.since(at) >= GATHER) {
            self.local.renewed = Some(now);
            let effects = self.start_effect(role);
            self.keep_then(effects);
        }
    }

    /// Members whose addresses have all changed while none of them ran find nobody at those that they remember, and go on alone for ever. So
    /// a database that does not see another one which serves is told where that is.
    fn care_unseen(&mut self, now: Timestamp) {
        if self.local.looked_around.is_some_and(|at| now.since(at) < GATHER) {
            return;
        }
        self.local.looked_around = Some(now);
        // Its gossip takes some seconds to find them.
        let misses = self.misses_somebody();
        let missed = std::mem::replace(&mut self.local.misses, misses);
        if missed
            && misses
            && !self.leaving
            && self.local.acts.is_empty()
            && self.local.pauses.over(Chore::TellSeeds, now)
            && let Some(cluster) = self.durable.cluster.clone()
        {
            let effect = self.local_effect(LocalAct::TellSeeds { cluster });
            self.out.push(effect);
        }
    }

    /// Whether a member serves, as its pilot says, that this one which serves as well has for down.
    fn misses_somebody(&self) -> bool {
        let Some(ring) = self.member.database.ring.as_deref().filter(|_| self.phase() == DatabasePhase::Serving) else {
            return false;
        };
        let sees = |other: &DatabaseIdentity| {
            let line = ring.binary_search_by(|line| line.identity.cmp(other)).ok().and_then(|at| ring.get(at));
            line.is_some_and(|line| line.up != Some(false))
        };
        self.view.live().any(|(_, _, report)| {
            report.database.phase == DatabasePhase::Serving
                && report.about.cluster == self.durable.cluster
                && report.database.identity.as_ref().is_some_and(|other| !sees(other))
        })
    }

    /// The pod, or the database's container, is ending: the coordinator says whether for good.
    fn care_ending(&mut self, now: Timestamp) {
        if self.leadership.is_some() {
            self.hand_over(now, "its pod is terminating");
        }
        if !self.local.grace_asked && self.local.pauses.over(Chore::Deadline, now) {
            self.local.grace_asked = true;
            self.call(now, Purpose::Grace, Call::GetOwnPod);
        }
        let (held, obeyed) = (self.is_held(), self.last_accepted().map(|(_, order)| order));
        let leaves = matches!(obeyed, Some(CommandName::Decommission | CommandName::EndAfterLeave));
        // Where nothing runs, nothing has to be drained; and a set deleted as a whole keeps its claims, for a set of
        // that name to come: no member of it leaves, and nobody is there who would say so. Where nobody coordinates, as
        // when all pods are deleted at once and none of their pilots stands, whom the set asks for needs no word to return.
        let unled = self.coordinator(now).is_none().then(|| self.local.unled_since.unwrap_or(now));
        self.local.unled_since = unled;
        let returns = match self.local.set_says {
            Some(SetSays::Gone) => true,
            Some(SetSays::Return | SetSays::Forbidden) => unled.is_some_and(|since| now.since(since) >= GATHER),
            Some(SetSays::Beyond) | None => false,
        };
        // Who has left and stands is still a pilot of the roster: until the others have recorded that, its voice may be
        // the one they need.
        let unrecorded = held && obeyed == Some(CommandName::Decommission) && self.database_left();
        let alone = match unrecorded {
            true => self.local.set_says == Some(SetSays::Gone),
            false => held || (returns && !leaves) || self.ends_unasked(),
        };
        let primary_goes_first = !held && self.local.ending_since.is_some_and(|since| self.awaits_primary(now, since));
        if alone && !primary_goes_first && !self.local.drained && self.may_try_to_drain(now) {
            self.local.drained = true;
            let effect = self.local_effect(LocalAct::DrainAndStop);
            self.out.push(effect);
            return;
        }
        let due = self.local.told_coordinator.is_none_or(|at| now.since(at) >= CALL);
        if due && let Some((id, _)) = self.coordinator(now) {
            self.local.told_coordinator = Some(now);
            self.out.push(Effect::Send(id.name, Message::LookAtMe));
        }
        // A coordinator would have answered by now.
        let last = self.local.asked_for_set.or(self.local.ending_since);
        if !alone
            && (!leaves || unrecorded)
            && last.is_some_and(|at| now.since(at) >= UNANSWERED)
            && !self.calls.in_flight(|p| *p == Purpose::Whole)
        {
            self.local.asked_for_set = Some(now);
            self.call(now, Purpose::Whole, Call::GetSet);
        }
    }

    pub(crate) fn set_known(&mut self, now: Timestamp, result: &Result<Answer, Failure>) {
        if let Ok(Answer::Set(Some(first))) = result
            && self.notice_stop(now, first)
        {
            self.local.set_says = Some(SetSays::Gone);
            return;
        }
        let says = |set: &SetFacts| match self.own().ordinal() {
            Some(ordinal) if !set.is_beyond(ordinal) => SetSays::Return,
            Some(_) | None => SetSays::Beyond,
        };
        self.local.set_says = Some(match result {
            Ok(Answer::Set(None)) => SetSays::Gone,
            Ok(Answer::Set(Some(first))) if first.object.name == self.own().set() => says(first),
            Ok(Answer::Set(Some(_))) => return self.call(now, Purpose::Whole, Call::ListSets),
            // That of a further rack is made again as long as the first is there.
            Ok(Answer::Sets(sets, _)) => sets.own.get(self.own().set()).map_or(SetSays::Return, |(set, _)| says(set)),
            Err(Failure::Refused { status: 401 | 403, .. }) => self.local.set_says.unwrap_or(SetSays::Forbidden),
            Ok(_) | Err(_) => return,
        });
    }

    pub(crate) fn grace_known(&mut self, now: Timestamp, sent: Timestamp, result: Result<Answer, Failure>) {
        if let Ok(Answer::OwnPod(pod)) = &result {
            // It may be another one's by now.
            self.learning.pod_read |= self.own_pod_shown(sent, pod.as_ref());
        }
        match result {
            Ok(Answer::OwnPod(Some(pod))) if pod.uid == self.setup.pod => {
                if let (Some(grace), Some(since)) = (pod.grace, self.local.ending_since) {
                    let left = Duration::from(grace).saturating_sub(now.since(since));
                    let effect = self.local_effect(LocalAct::Deadline(Millis::from(left)));
                    self.out.push(effect);
                }
            }
            Err(Failure::Ambiguous(_)) => {
                self.local.pauses.failed(Chore::Deadline, now);
                self.local.grace_asked = false;
            }
            Ok(_) | Err(Failure::Conflict(_) | Failure::Refused { .. } | Failure::Unreadable(_)) => {}
        }
    }

    /// Asks the launcher to start, as this.
    pub(crate) fn start_effect(&mut self, role: StartAs) -> Vec<Effect> {
        self.start_effect_of(role, self.durable.identity.clone())
    }

    fn start_effect_of(&mut self, role: StartAs, identity: Option<DatabaseIdentity>) -> Vec<Effect> {
        // Only a permission made out to an identity says that it has served as that.
        let identity = match role {
            StartAs::Returner | StartAs::Adoptee => identity,
            StartAs::Founder | StartAs::Joiner => None,
        };
        let begun_under = match role {
            StartAs::Founder | StartAs::Joiner => self.durable.begun_under.clone(),
            StartAs::Returner | StartAs::Adoptee => None,
        };
        self.durable.pod = Some(self.setup.pod.clone());
        self.local.started = Some((role, identity.clone()));
        self.local.gate_pending = identity.is_some().then(|| self.wants_start_gate());
        let record = self.learning.record.as_ref().and_then(|facts| Some(&facts.as_ref()?.record));
        self.local.started_by_record = record.is_some();
        // No database can be started without it. It is not remembered by this: that would say whose the data here is.
        let cluster = self.durable.cluster.clone().or_else(|| Some(record?.cluster.clone()));
        let replaces = match role {
            StartAs::Joiner => self.durable.replaces.clone(),
            StartAs::Founder | StartAs::Returner | StartAs::Adoptee => None,
        };
        // The cluster state may have been read long ago, or not at all. A running database cannot change its mode.
        let peers = self.view.live().filter(|(_, _, report)| report.about.cluster == cluster);
        let pinned = peers.filter_map(|(_, _, report)| report.jobs.facts?.pinned_mode).max();
        let recorded = record.and_then(|record| record.jobs.upgrade.as_ref()?.mode);
        let storage_mode = if self.runs() { None } else { recorded.max(pinned) };
        vec![self.local_effect(LocalAct::Start { role, identity, begun_under, cluster, replaces, storage_mode })]
    }

    pub(crate) fn local_effect(&mut self, act: LocalAct) -> Effect {
        self.local.last_act += 1;
        self.local.acts.push((self.local.last_act, act.clone()));
        Effect::Local(self.local.last_act, act)
    }

    pub(crate) fn take_local(&mut self, now: Timestamp, id: u64, result: Result<(), String>) {
        let Some(at) = self.local.acts.iter().position(|(i, _)| *i == id) else {
            return;
        };
        let (_, act) = self.local.acts.remove(at);
        if result.is_ok() && matches!(act, LocalAct::Start { .. }) {
            // Persisted with the next write. If it is lost, the programs are only sent once more.
            self.durable.programs_revision = PROGRAMS_REVISION;
            self.local.gate_requested = self.local.gate_pending;
        }
        match (result, act) {
            (result, LocalAct::Switchover(_)) => return self.hand_over_ended(now, result),
            (result, LocalAct::CleanUpJoin(step)) => {
                self.join_cleanup_ended(now, step, result.is_ok());
                // A check that finds nothing to delete is no fault.
                if let (Err(why), JoinCleanup::Stop | JoinCleanup::Discard) = (result, step) {
                    self.local.trouble =
                        Some((Chore::Restart, format!("{}: {why}", act_word(&LocalAct::CleanUpJoin(step)))));
                }
            }
            (Err(why), act) => {
                self.local.trouble = Some((Chore::from(&act), format!("{}: {why}", act_word(&act))));
                self.local.pauses.failed(Chore::from(&act), now);
                match act {
                    LocalAct::MoveAside { .. } => self.local.then_join = None,
                    LocalAct::DrainAndStop => self.local.drained = false,
                    LocalAct::Start { .. } => self.local.started = None,
                    LocalAct::Deadline(_) => self.local.grace_asked = false,
                    LocalAct::Leave { .. }
                    | LocalAct::EndAfterLeave { .. }
                    | LocalAct::Stop
                    | LocalAct::Restart
                    | LocalAct::CleanUpJoin(_)
                    | LocalAct::Administer(_)
                    | LocalAct::Call(_)
                    | LocalAct::Switchover(_)
                    | LocalAct::TellSeeds { .. } => {}
                }
            }
            (Ok(()), LocalAct::MoveAside { .. }) => {
                self.local.trouble = None;
                self.local.pauses.forget(Chore::MoveAside);
                self.member.volume = Some(VolumeState::Empty);
                self.durable.identity = None;
                self.durable.left = false;
                if let Some(operation) = self.local.then_join.take() {
                    let role = match operation.purpose() {
                        OperationPurpose::Recover | OperationPurpose::Restore => StartAs::Founder,
                        OperationPurpose::Replace | OperationPurpose::Retire | OperationPurpose::Other => {
                            StartAs::Joiner
                        }
                    };
                    self.durable.begun_under = Some(operation);
                    let effects = self.start_effect(role);
                    self.keep_then(effects);
                }
            }
            (
                Ok(()),
                act @ (LocalAct::Start { .. }
                | LocalAct::Leave { .. }
                | LocalAct::EndAfterLeave { .. }
                | LocalAct::DrainAndStop
                | LocalAct::Stop
                | LocalAct::Restart
                | LocalAct::TellSeeds { .. }
                | LocalAct::Administer(_)
                | LocalAct::Call(_)
                | LocalAct::Deadline(_)),
            ) => {
                self.local.trouble = None;
                self.local.pauses.accepted(Chore::from(&act), now);
            }
        }
        self.poke(now);
    }

    /// Whether this member waits for a coordinator's grant.
    pub(crate) fn wants_start(&self, now: Timestamp) -> bool {
        if !self.is_held()
            || self.is_ending()
            || self.leaving
            || self.is_replaced()
            || !self.may_try_to_start(now)
            || self.learning.claim_read.is_none()
        {
            return false;
        }
        // It is preloading restored data, which spares it a clone.
        if self.member.database.streaming.is_some() {
            return false;
        }
        if self.local.then_join.is_some() || self.may_return() || self.may_start_as_before() {
            return false;
        }
        match (&self.member.volume, &self.durable.identity) {
            (Some(VolumeState::Empty), _) => true,
            // A member's data waits for the API's word or that of peers; a retired identity's asks to come in anew.
            (Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown | VolumeState::Begun(_)), _) => {
                matches!(&self.learning.record, Some(Some(_)))
            }
            (Some(VolumeState::Unreadable) | None, _) => false,
        }
    }
}

fn act_word(act: &LocalAct) -> &'static str {
    match act {
        LocalAct::Start { .. } => "starting the database",
        LocalAct::Leave { .. } => "decommissioning",
        LocalAct::EndAfterLeave { .. } => "stopping after the decommission",
        LocalAct::DrainAndStop => "draining",
        LocalAct::Stop => "stopping the database",
        LocalAct::Restart => "restarting the database",
        LocalAct::CleanUpJoin(_) => "deleting the data of an unfinished bootstrap",
        LocalAct::TellSeeds { .. } => "reloading seeds",
        LocalAct::Administer(_) | LocalAct::Call(_) | LocalAct::Switchover(_) => "making an admin call",
        LocalAct::Deadline(_) => "setting the shutdown deadline",
        LocalAct::MoveAside { .. } => "moving old data aside",
    }
}
