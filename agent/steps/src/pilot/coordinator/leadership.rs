//! What a coordinator has and knows for as long as it is one.

use super::burst::Burst;
use super::drift::Corrections;
use super::resizes::Resizes;
use super::resync::Resync;
use super::routing::Routing;
use super::slow_reads::Reads;
use crate::kubernetes::call::{Answer, Call, Failure, LeaseFacts};
use crate::pilot::election::promises::Promises;
use crate::pilot::pause::doubled;
use crate::pilot::report::overview::Review;
use bootstrap::owned::racks::Sets;
use policies::automation::Tracker;
use policies::plan::{Action, Plan, Reason};
use policies::world::{
    ClaimFacts, DocumentFacts, DocumentStatus, Finding, PilotObject, PilotStatus, PodFacts, PoolFacts, Question,
    RecordFacts, SetFacts, Template,
};
use protocol::admin::Goal;
use protocol::command::Outcome;
use protocol::epoch::Epoch;
use protocol::id::{PilotName, Uid, Voter};
use protocol::job::JobAssignment;
use protocol::maintenance::MaintenanceSummary;
use protocol::record::ClusterState;
use protocol::repair::RepairWish;
use protocol::report::OperationReport;
use protocol::time::Timestamp;
use protocol::view::View;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Between two looks at the world when nothing changes.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(10);
/// The same while something is under way.
pub(crate) const LOOK_OFTEN: Duration = Duration::from_secs(2);
/// Shortest time between two looks; doubled with each look or write in a row that came to nothing, up to `LOOK_OFTEN`,
/// and up to `LOOK_EVERY` where the API says no: a Role or a webhook does not change its mind within seconds.
pub(crate) const LOOK_AT_MOST: Duration = Duration::from_millis(250);

/// What the API has refused.
#[derive(Debug, Clone, Default)]
pub(crate) struct Refused {
    times: u32,
    /// It is not asked for again before.
    until: Option<Timestamp>,
    why: String,
}

impl Refused {
    /// Once more: the pause doubles each time.
    pub(crate) fn once_more(&mut self, now: Timestamp, why: &str, first: Duration, longest: Duration) {
        self.until = Some(now.plus(doubled(first, self.times, longest)));
        self.times = self.times.saturating_add(1);
        why.clone_into(&mut self.why);
    }

    /// Notes a refusal that does not lengthen the pauses after later ones.
    pub(crate) fn pause(&mut self, now: Timestamp, why: &str, pause: Duration) {
        self.until = Some(now.plus(pause));
        why.clone_into(&mut self.why);
    }

    /// Whether it is not asked for again yet.
    pub(crate) fn holds(&self, now: Timestamp) -> bool {
        self.until.is_some_and(|until| now < until)
    }

    /// Those that are not asked for again yet, and why.
    pub(crate) fn lately<K: Clone + Ord>(now: Timestamp, refused: &BTreeMap<K, Self>) -> BTreeMap<K, String> {
        let lately = refused.iter().filter(|(_, refused)| refused.holds(now));
        lately.map(|(what, refused)| (what.clone(), refused.why.clone())).collect()
    }
}

/// What a coordinator has.
#[derive(Debug, Clone)]
pub(crate) struct Leadership {
    pub(crate) epoch: Epoch,
    pub(crate) lease: LeaseFacts,
    /// It acts no more from here on.
    pub(crate) valid_until: Timestamp,
    pub(crate) renew_at: Timestamp,
    /// When the first of the renewals was sent whose fate is not known.
    pub(crate) unanswered: Option<Timestamp>,
    /// An order of the holder before may run until then.
    pub(crate) patience_until: Timestamp,
    pub(crate) round: u64,
    pub(crate) asked_at: Option<Timestamp>,
    pub(crate) promises: Promises,
    pub(crate) majority_at: Option<Timestamp>,
    /// Since then it hears nobody, though promises may come: they come over streams.
    pub(crate) alone_since: Option<Timestamp>,
    pub(crate) began: Timestamp,
    pub(crate) refusals: BTreeMap<PilotName, String>,
    /// Whom it has told this roster on the stream that stands, and since which round: whoever has promised in that round
    /// or later knows it. To tell all of it to all of them each second would grow with the square of their number.
    pub(crate) told: BTreeMap<PilotName, u64>,
    /// The set, as it was read last.
    pub(crate) set: Option<Uid>,
    /// Why the cluster's document was not read at the last look.
    pub(crate) unread: Option<Reason>,
    pub(crate) step: Step,
    pub(crate) observing: u64,
    pub(crate) poked: bool,
    pub(crate) looked_at: Timestamp,
    /// Shortest time before the next look.
    pub(crate) rest: Duration,
    /// Whether `rest` was lengthened by a failure, and so may not be skipped.
    pub(crate) backs_off: bool,
    pub(crate) burst: Burst,
    pub(crate) resync: Resync,
    pub(crate) review: Review,
    pub(crate) rules: Tracker,
    /// The state of the policy's rules at the last pass.
    pub(crate) rule_statuses: Vec<protocol::scaling::RuleStatus>,
    pub(crate) hurry: bool,
    pub(crate) operation: Option<OperationReport>,
    pub(crate) degraded: Option<String>,
    /// What it asks for before a member's part is taken over.
    pub(crate) repair: Option<RepairWish>,
    /// The unfinished job, and which member it is assigned to.
    pub(crate) job: Option<JobAssignment>,
    /// The state of the cluster's backups.
    pub(crate) backups: Option<protocol::backup::Overview>,
    /// The state of its automatic backups, drills and old data.
    pub(crate) protection: Option<protocol::backup::protection::ProtectionReport>,
    /// The change of a replication factor that is not repaired yet.
    pub(crate) unrepaired_step: Option<protocol::job::replication::FactorStep>,
    /// The pause and the state of repairs.
    pub(crate) summary: Option<MaintenanceSummary>,
    /// What the last look found that may be done without a majority, until it is done.
    pub(crate) harmless: Plan,
    /// The members that it commanded to drain and restart: in which pod, and when.
    pub(crate) told_to_return: BTreeMap<PilotName, (Uid, Timestamp)>,
    /// Whom it told to leave for good, and when.
    pub(crate) told_to_leave: BTreeMap<PilotName, Timestamp>,
    /// Whom it told to join, and when.
    pub(crate) told_to_join: BTreeMap<PilotName, Timestamp>,
    /// The admin calls that it commanded, and when. A switchover and a named call have no goal.
    pub(crate) told_to_administer: BTreeMap<(PilotName, Option<Goal>), Timestamp>,
    /// What it told people in the cluster's document, and when.
    pub(crate) told_document: Option<(Timestamp, DocumentStatus)>,
    /// Likewise in the pilots' objects.
    pub(crate) told_pilots: BTreeMap<PilotName, (Timestamp, PilotStatus)>,
    /// Evictions that were refused, by the pod's uid.
    pub(crate) evictions_refused: BTreeMap<Uid, Refused>,
    /// Likewise sizes, by the uid of the set.
    pub(crate) sizes_refused: BTreeMap<Uid, Refused>,
    /// What it knows of owned objects.
    pub(crate) corrections: Corrections,
    pub(crate) routing: Routing,
    pub(crate) resizes: Resizes,
    /// The record as it has read or written it last.
    pub(crate) record: Option<ClusterState>,
    /// Likewise images for pilots, by the uid of the pod.
    pub(crate) images_refused: BTreeMap<(Uid, String), Refused>,
    /// From which template the pods of a revision were made, and when that was read; none where it cannot be.
    pub(crate) revisions: BTreeMap<String, (Timestamp, Option<Template>)>,
    /// What it has read that belongs to no namespace, and when.
    pub(crate) outside: BTreeMap<Question, (Timestamp, Finding)>,
    /// When it was told last that it may not read volumes.
    pub(crate) volumes_refused: Option<Timestamp>,
    /// Since then it has seen no operation under way.
    pub(crate) quiet_since: Timestamp,
    /// In a token ring, the spares of the last cluster state that was read.
    pub(crate) spares: protocol::record::spares::Spares,
    /// Since then it has seen every member serve whose pod is of the set's present template.
    pub(crate) steady_since: Timestamp,
    /// Since when a pilot goes on that was given another image.
    pub(crate) image_ignored_since: Option<Timestamp>,
    pub(crate) restarted_pilot: policies::reconcile::restarted_pilot::RestartedPilot,
    /// Since then no look at the world has come to its end.
    pub(crate) blind_since: Option<Timestamp>,
    /// How long the slowest read of the last completed pass took.
    pub(crate) slowest_read: Duration,
}

/// Where a coordinator stands between looking and acting.
#[derive(Debug, Clone)]
pub(crate) enum Step {
    /// Nothing until something changes or the time has come.
    Idle,
    /// Reading the world.
    Looking(Box<Look>),
    /// Decided; waiting for promises younger than what was decided on.
    Asking { act: Box<Action>, reasons: Vec<Reason>, round: u64, since: Timestamp },
    /// Sent; waiting for the answer.
    Acting,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Look {
    /// The Lease shows the last renewal: the server that answers keeps up.
    pub(crate) keeps_up: bool,
    pub(crate) set: Option<SetFacts>,
    /// Those of all racks, or why they may not be read. Asked for only where the rest shows that there are racks.
    pub(crate) sets: Option<Result<Arc<Sets>, String>>,
    pub(crate) pods: Option<BTreeMap<PilotName, PodFacts>>,
    pub(crate) claims: Option<BTreeMap<PilotName, ClaimFacts>>,
    pub(crate) record: Option<Option<RecordFacts>>,
    pub(crate) document: Option<Option<DocumentFacts>>,
    pub(crate) objects: Option<Option<BTreeMap<PilotName, PilotObject>>>,
    pub(crate) reads: Reads,
}

/// All that a look has found.
pub(crate) struct Seen {
    pub(crate) set: SetFacts,
    pub(crate) racks: PoolFacts,
    pub(crate) pods: BTreeMap<PilotName, PodFacts>,
    pub(crate) claims: BTreeMap<PilotName, ClaimFacts>,
    pub(crate) record: Option<RecordFacts>,
    pub(crate) document: Option<DocumentFacts>,
    pub(crate) objects: Option<BTreeMap<PilotName, PilotObject>>,
}

impl Leadership {
    /// People have been told, or nobody lets them.
    pub(crate) fn has_told(&mut self, now: Timestamp, call: &Call) {
        if let Call::TellDocument(_, _, status) = call {
            self.told_document = Some((now, *status.clone()));
        }
        if let Call::TellPilot { name, status, .. } = call {
            self.told_pilots.insert(name.clone(), (now, *status.clone()));
        }
    }

    /// Nobody knows whether people have been told this: whatever they were told before it does not count any more.
    pub(crate) fn may_have_told(&mut self, call: &Call) {
        if let Call::TellDocument(..) = call {
            self.told_document = None;
        }
        if let Call::TellPilot { name, .. } = call {
            self.told_pilots.remove(name);
        }
    }

    /// Revisions never change: whichever look has asked for one, the answer holds for all.
    pub(crate) fn keep_revision(&mut self, now: Timestamp, call: &Call, result: &Result<Answer, Failure>) {
        let Call::GetRevision(name) = call else { return };
        let template = match result {
            Ok(Answer::Revision(template)) => template.clone(),
            Err(Failure::Refused { .. } | Failure::Unreadable(_)) => None,
            Ok(_) | Err(_) => return,
        };
        self.revisions.insert(name.clone(), (now, template));
    }

    pub(crate) fn begin(
        now: Timestamp,
        epoch: Epoch,
        lease: LeaseFacts,
        valid_until: Timestamp,
        renew_at: Timestamp,
        patience_until: Timestamp,
    ) -> Self {
        Self {
            epoch,
            lease,
            valid_until,
            renew_at,
            unanswered: None,
            patience_until,
            round: 0,
            asked_at: None,
            promises: Promises::default(),
            majority_at: None,
            alone_since: None,
            began: now,
            refusals: BTreeMap::new(),
            told: BTreeMap::new(),
            set: None,
            unread: None,
            step: Step::Idle,
            observing: 0,
            poked: true,
            looked_at: Timestamp::default(),
            rest: LOOK_AT_MOST,
            backs_off: false,
            review: Review::default(),
            rules: Tracker::default(),
            rule_statuses: Vec::new(),
            burst: Burst::default(),
            resync: Resync::default(),
            hurry: true,
            operation: None,
            degraded: None,
            repair: None,
            job: None,
            backups: None,
            protection: None,
            unrepaired_step: None,
            summary: None,
            harmless: Plan::default(),
            told_to_return: BTreeMap::new(),
            told_to_join: BTreeMap::new(),
            told_to_administer: BTreeMap::new(),
            told_to_leave: BTreeMap::new(),
            told_document: None,
            told_pilots: BTreeMap::new(),
            evictions_refused: BTreeMap::new(),
            sizes_refused: BTreeMap::new(),
            images_refused: BTreeMap::new(),
            record: None,
            corrections: Corrections::default(),
            routing: Routing::default(),
            resizes: Resizes::default(),
            revisions: BTreeMap::new(),
            outside: BTreeMap::new(),
            volumes_refused: None,
            quiet_since: now,
            spares: protocol::record::spares::Spares::default(),
            steady_since: now,
            image_ignored_since: None,
            restarted_pilot: Default::default(),
            blind_since: None,
            slowest_read: Duration::ZERO,
        }
    }

    pub(crate) fn is_valid(&self, now: Timestamp) -> bool {
        now < self.valid_until
    }

    /// Whether an order of the holder before may still run.
    pub(crate) fn is_patient(&self, now: Timestamp) -> bool {
        now < self.patience_until
    }

    /// Nobody is heard although others count: whatever is believed of them is from before, and nothing is acted on.
    pub(crate) fn hears_nobody(&self, view: &View) -> bool {
        view.lonely && self.roster().len() > 1
    }

    /// Something came to nothing: the next look is put off, so that an API that says no is not asked many times a second.
    pub(crate) fn rest_longer(&mut self, failure: &Failure) {
        let longest = match failure {
            Failure::Refused { .. } => LOOK_EVERY,
            Failure::Conflict(_) | Failure::Ambiguous(_) | Failure::Unreadable(_) => LOOK_OFTEN,
        };
        self.back_off(longest);
    }

    fn back_off(&mut self, longest: Duration) {
        (self.rest, self.backs_off) = (self.rest.saturating_mul(2).min(longest), true);
    }

    /// Sets the pause after a pass that met no failure.
    pub(crate) fn rest_for(&mut self, rest: Duration) {
        (self.rest, self.backs_off) = (rest, false);
    }

    /// An order that is refused would be given again at the next look.
    pub(crate) fn order_came_to(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Obeyed => self.rest_for(LOOK_AT_MOST),
            Outcome::Refused(_) => self.back_off(LOOK_OFTEN),
        }
    }

    /// Whether this pilot has said, since it was told of this roster, that it heard.
    pub(crate) fn knows_roster(&self, name: &PilotName) -> bool {
        self.told.get(name).is_some_and(|told| self.promises.has_answered_since(name, *told))
    }

    /// The stream to this pilot is another one, or gone: what was said over it may be lost.
    pub(crate) fn forget_told(&mut self, name: &PilotName) {
        self.told.remove(name);
    }

    pub(crate) fn has_majority_since(&self, round: u64) -> bool {
        self.promises.are_a_majority_since(round)
    }

    pub(crate) fn promises(&self) -> (usize, usize) {
        (self.promises.since(self.round.saturating_sub(2)), self.roster().len())
    }

    pub(crate) fn roster(&self) -> &[Voter] {
        self.promises.roster()
    }
}
