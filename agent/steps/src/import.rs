//! The procedure that imports databases from another server.
//!
//! The primary's pilot makes the one driver call of the recorded step, and records what follows from its reply. The CLI records
//! approvals and cancellations in the same object, so the decision to open and a cancellation exclude each other.

mod claim;
mod fenced;
mod origin;
mod stored;

pub use origin::Origin;

use bootstrap::access::follow::SourceServer;
use policies::reconcile::conditions::{IMPORT_BLOCKED, IMPORTED, IMPORTING, SOURCE_WRITTEN};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// Each copy loads the source, so an import gives up after this many were discarded in a row.
const MOST_COPIES: u32 = 3;
/// Fewer failures in a row are usual in a failover or a restart.
const REPORTED_FAILURES: u32 = 3;

/// What an import does now. Every step can be repeated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Step {
    /// Reads the source, and tries its schema in a scratch database.
    #[default]
    Check,
    /// Replaces any earlier copy, and starts the replication of an online import.
    Copy,
    /// Compares all rows while the source serves.
    Compare,
    /// Keeps replicating or checking, until an approval.
    Ready,
    /// Proves that the source can be fenced, and records how to undo that.
    Prepare,
    /// Stops the source's writes.
    Fence,
    /// Takes the last changes, and completes the proof.
    Finish,
    /// Admits clients. From here on, the fence is never lifted.
    Open,
    /// Removes what the import has put on the source.
    Release,
    /// Watches the source for writes.
    Done,
    /// Lets the source take writes again.
    Unfence,
    /// Drops the copy, and releases the source.
    Discard,
    /// Does nothing.
    Cancelled,
}

impl Step {
    /// What users read.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Check => "checking the source",
            Self::Copy => "copying the data",
            Self::Compare => "catching up, and comparing all rows",
            Self::Ready => "ready for `pilot promote`",
            Self::Prepare => "preparing the cut-over",
            Self::Fence => "stopping the source's writes",
            Self::Finish => "proving that both sides are equal",
            Self::Open => "admitting clients",
            Self::Release => "open, and cleaning up the source",
            Self::Done => "complete",
            Self::Unfence => "letting the source take writes again",
            Self::Discard => "dropping the copy, and cleaning up the source",
            Self::Cancelled => "cancelled",
        }
    }

    /// Whether clients are admitted.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Release | Self::Done)
    }

    fn is_decided(self) -> bool {
        self == Self::Open || self.is_open()
    }
}

/// The result of a check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Survey {
    /// Tells the source from any other server.
    pub identity: String,
    /// The source's version.
    pub version: String,
    /// The size of the databases.
    pub bytes: u64,
    /// Whether they are copied while the source serves.
    pub online: bool,
    /// What prevents the import, each with its remedy.
    pub blockers: Vec<String>,
    /// What does not arrive as it is, each with its remedy.
    pub warnings: Vec<String>,
}

/// The options of `pilot promote`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Approval {
    /// Compare all rows again under the fence.
    pub compare_fenced: bool,
    /// The user has stopped all writers, in the place of the fence.
    pub writers_stopped: bool,
}

/// How far a long call is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    /// An estimate, of [`Survey::bytes`].
    pub bytes: u64,
    /// The time that those took.
    pub seconds: u64,
}

/// What a successful call has found.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reply {
    /// Of a check.
    pub survey: Option<Survey>,
    /// Changes if either side restarts or fails over, which may lose a change unnoticed.
    pub incarnation: Option<String>,
    /// How long a change took to arrive.
    pub lag_millis: Option<u64>,
    /// See [`Import::unfence`].
    pub unfence: Vec<String>,
    /// Whether the source has changed since the cut-over.
    pub source_written: bool,
    /// Replaces [`Import::differences`], if the call has looked for them.
    pub differences: Option<Vec<String>>,
    /// Adds to [`Import::left_out`].
    pub left_out: Vec<String>,
    /// Why a part of the copy must be made and compared again.
    pub outdated: Option<String>,
    /// Replaces [`Import::setback`].
    pub setback: Option<String>,
    /// See [`Import::driver`].
    pub driver: Value,
}

/// Why a call failed. Each message has a remedy if there is one, and no password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Failure {
    /// Another attempt may succeed.
    Transient(String),
    /// It needs the user.
    Refused(String),
    /// The copy differs from the source, or can no longer follow it.
    Diverged(String),
}

/// Why a user's request does not apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WrongStep(pub Step);

/// The stored state of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Import {
    /// The ID of the importing cluster.
    pub cluster: String,
    /// What is imported.
    pub source: SourceServer,
    /// What happens now.
    pub step: Step,
    /// Rises with each change of the step or the worker. A reply counts only for the sequence of its call.
    pub sequence: u64,
    /// The pod that makes the calls.
    pub worker: String,
    /// The result of the last check.
    pub survey: Survey,
    /// The incarnation in which all rows were equal.
    pub proof: Option<String>,
    /// Present from `pilot promote` on, unless the cut-over is called off.
    pub approval: Option<Approval>,
    /// The statements that lift the fence. Present whenever the source may be fenced.
    pub unfence: Vec<String>,
    /// The step that follows [`Step::Unfence`].
    pub resume: Step,
    /// Whether [`Step::Discard`] ends the import.
    pub cancelling: bool,
    /// The copies that were discarded in a row.
    pub discarded: u32,
    /// The failures of this step in a row.
    pub failures: u32,
    /// The last of those.
    pub problem: Option<String>,
    /// Why a copy or a part of it was last discarded, or a cut-over called off.
    pub setback: Option<String>,
    /// Of the current call.
    pub progress: Option<Progress>,
    /// See [`Reply::lag_millis`].
    pub lag_millis: Option<u64>,
    /// See [`Reply::source_written`].
    pub source_written: bool,
    /// What the driver keeps between its calls.
    pub driver: Value,
    /// The ID of an earlier cluster of this name that has opened one of these databases.
    pub opened_by: Option<String>,
    /// Whether the [`Origin`] has been judged. A retry keeps this, and so overrides that judgement.
    pub origin_checked: bool,
    /// Whether it was cancelled on a fenced site, which drops the copy only once it takes writes again.
    pub copy_left: bool,
    /// How the copy differs from the source in other things than rows. An approval covers only these.
    pub differences: Vec<String>,
    /// What has failed after the decision to open, each with its remedy.
    pub left_out: Vec<String>,
    /// The fields of a newer pilot.
    #[serde(flatten)]
    pub unknown_fields: BTreeMap<String, Value>,
}

impl Import {
    /// Whether the source has nothing of this import that would have to be removed.
    pub fn is_at_rest(&self) -> bool {
        matches!(self.step, Step::Check | Step::Done | Step::Cancelled) || self.only_checks()
    }

    /// Whether the current call is a check.
    pub fn only_checks(&self) -> bool {
        self.step == Step::Check || (self.step == Step::Ready && !self.survey.online)
    }

    /// Whether [`Step::Finish`] compares all rows.
    pub fn compares_fenced(&self) -> bool {
        !self.survey.online || self.approval.is_some_and(|approval| approval.compare_fenced || approval.writers_stopped)
    }

    /// Whether the approved cut-over fences the source.
    pub fn fences(&self) -> bool {
        self.approval.is_some_and(|approval| !approval.writers_stopped)
    }

    fn enter(&mut self, step: Step) {
        self.step = step;
        self.sequence += 1;
        self.failures = 0;
        self.problem = None;
        self.progress = None;
        self.lag_millis = None;
    }

    fn start(&mut self, cluster: String, source: SourceServer) {
        let opened_by = self.opener_of(&cluster, &source);
        *self = Self { cluster, source, opened_by, sequence: self.sequence + 1, ..Self::default() };
    }

    /// Whether the spec asks for what this import does.
    fn is_for(&self, wanted: &SourceServer) -> bool {
        let is_same_mode = self.step.is_decided() || self.source.offline == wanted.offline;
        self.source.databases == wanted.databases && self.source.rename == wanted.rename && is_same_mode
    }

    /// Makes this pod the worker, and follows the spec. A reinstalled cluster first cleans up after its predecessor.
    pub fn claim(&mut self, pod: &str, cluster: &str, wanted: &SourceServer) {
        if std::mem::take(&mut self.copy_left) {
            self.enter(Step::Discard);
        }
        let is_foreign = self.cluster != cluster;
        if is_foreign || !self.is_for(wanted) {
            if self.is_at_rest() {
                self.start(cluster.to_owned(), wanted.clone());
            } else if !self.step.is_decided() && (is_foreign || self.approval.is_none()) {
                self.give_up();
            }
        }
        self.take_over(pod, wanted);
    }

    fn take_over(&mut self, pod: &str, wanted: &SourceServer) {
        self.source.secret.clone_from(&wanted.secret);
        if self.worker != pod {
            pod.clone_into(&mut self.worker);
            self.sequence += 1;
        }
    }

    /// Records the result of the call that was made at this sequence.
    pub fn record(&mut self, sequence: u64, result: Result<Reply, Failure>) {
        if sequence != self.sequence {
            return;
        }
        self.progress = None;
        match result {
            Ok(reply) => self.advance(reply),
            Err(failure) => self.fail(failure),
        }
    }

    fn advance(&mut self, reply: Reply) {
        self.failures = 0;
        self.problem = None;
        self.driver = reply.driver;
        if let Some(survey) = reply.survey {
            self.survey = survey;
        }
        if reply.setback.is_some() {
            self.setback = reply.setback;
        }
        for object in reply.left_out {
            if !self.left_out.contains(&object) {
                self.left_out.push(object);
            }
        }
        if let Some(found) = reply.differences {
            let unlisted = found.iter().find(|difference| !self.differences.contains(difference)).cloned();
            self.differences = found;
            if let (Some(difference), Step::Prepare) = (unlisted, self.step) {
                return self.call_off(format!("a difference is new ({difference}): promote again to accept it"));
            }
        }
        if reply.outdated.is_some() && matches!(self.step, Step::Compare | Step::Ready | Step::Prepare | Step::Finish) {
            self.setback = reply.outdated;
            self.proof = None;
            return self.retreat(Step::Compare);
        }
        let is_proven = self.proof.is_some() && self.proof == reply.incarnation;
        let online = self.survey.online;
        match self.step {
            Step::Check if !self.survey.blockers.is_empty() => {}
            Step::Check if online => self.enter(Step::Copy),
            Step::Check => self.enter(Step::Ready),
            Step::Copy if online => self.enter(Step::Compare),
            Step::Compare => {
                self.proof = reply.incarnation;
                self.discarded = 0;
                self.enter(Step::Ready);
            }
            Step::Ready if !self.survey.blockers.is_empty() => self.enter(Step::Check),
            Step::Ready if online && !is_proven => self.enter(Step::Compare),
            Step::Ready => self.lag_millis = reply.lag_millis,
            Step::Prepare | Step::Finish if !is_proven && !self.compares_fenced() => {
                self.setback = Some("a server has restarted or failed over since the rows were compared".to_owned());
                self.retreat(Step::Compare);
            }
            Step::Prepare => {
                self.unfence = reply.unfence;
                self.enter(Step::Fence);
            }
            Step::Fence if !online => self.enter(Step::Copy),
            Step::Fence | Step::Copy => self.enter(Step::Finish),
            Step::Finish => self.enter(Step::Open),
            Step::Open => self.enter(Step::Release),
            Step::Release => self.enter(Step::Done),
            Step::Done => self.source_written |= reply.source_written,
            Step::Unfence => {
                self.unfence.clear();
                self.enter(self.resume);
            }
            Step::Discard => {
                self.proof = None;
                self.driver = Value::Null;
                self.differences.clear();
                self.enter(if self.cancelling { Step::Cancelled } else { Step::Check });
            }
            Step::Cancelled => {}
        }
    }

    fn fail(&mut self, failure: Failure) {
        let is_cutting_over = self.approval.is_some() && !self.step.is_decided();
        let has_copy = is_cutting_over || matches!(self.step, Step::Copy | Step::Compare | Step::Ready);
        match failure {
            Failure::Diverged(why) if has_copy => {
                self.setback = Some(why);
                self.discarded += 1;
                self.cancelling = self.discarded >= MOST_COPIES;
                self.retreat(Step::Discard);
            }
            Failure::Refused(why) if is_cutting_over => self.call_off(why),
            // A retry could stop the source's writes long after the approval.
            Failure::Transient(why) if self.step == Step::Prepare => self.call_off(why),
            Failure::Refused(why) if self.step == Step::Copy => {
                self.setback = Some(why);
                self.give_up();
            }
            Failure::Transient(why) | Failure::Refused(why) | Failure::Diverged(why) => {
                self.failures = REPORTED_FAILURES.min(self.failures + 1);
                self.problem = Some(why);
                self.lag_millis = None;
            }
        }
    }

    /// Shows why the call of this sequence is not made yet.
    pub fn hold(&mut self, sequence: u64, why: &str) {
        if sequence == self.sequence {
            self.failures = REPORTED_FAILURES;
            self.problem = Some(why.to_owned());
            self.lag_millis = None;
        }
    }

    fn call_off(&mut self, why: String) {
        let keeps_all = self.survey.online || self.step == Step::Prepare;
        self.setback = Some(why);
        self.retreat(if keeps_all { Step::Ready } else { Step::Discard });
    }

    fn give_up(&mut self) {
        if !std::mem::replace(&mut self.cancelling, true) {
            self.retreat(if self.only_checks() { Step::Cancelled } else { Step::Discard });
        }
    }

    /// Withdraws the approval, and lifts the fence before anything else.
    fn retreat(&mut self, to: Step) {
        self.approval = None;
        self.resume = to;
        self.enter(if self.unfence.is_empty() { to } else { Step::Unfence });
    }

    fn require(&self, condition: bool) -> Result<(), WrongStep> {
        if condition { Ok(()) } else { Err(WrongStep(self.step)) }
    }

    /// Starts the cut-over.
    pub fn promote(&mut self, approval: Approval) -> Result<(), WrongStep> {
        self.require(self.step == Step::Ready)?;
        self.approval = Some(approval);
        self.setback = None;
        self.enter(Step::Prepare);
        Ok(())
    }

    /// Calls the cut-over off, and keeps the import.
    pub fn abort(&mut self) -> Result<(), WrongStep> {
        self.require(!self.step.is_decided())?;
        if self.approval.is_some() {
            self.call_off("`pilot promote --abort` was run".to_owned());
        }
        Ok(())
    }

    /// Ends the import, and leaves the source as it was.
    pub fn cancel(&mut self) -> Result<(), WrongStep> {
        self.require(!self.step.is_decided())?;
        if !self.cancelling {
            self.setback = None;
        }
        self.give_up();
        Ok(())
    }

    /// Starts a cancelled import again.
    pub fn retry(&mut self) -> Result<(), WrongStep> {
        self.require(self.step == Step::Cancelled)?;
        if std::mem::take(&mut self.copy_left) {
            self.cancelling = false;
            self.enter(Step::Discard);
            return Ok(());
        }
        let origin_checked = self.origin_checked;
        self.start(self.cluster.clone(), self.source.clone());
        self.origin_checked = origin_checked;
        Ok(())
    }

    /// The time between two calls of this step.
    pub fn pause(&self) -> Duration {
        let seconds = match self.step {
            Step::Done | Step::Cancelled => 30,
            Step::Copy if self.failures >= REPORTED_FAILURES && self.approval.is_none() => 60,
            Step::Check | Step::Ready if self.only_checks() => 10,
            Step::Check | Step::Copy | Step::Compare | Step::Ready | Step::Release | Step::Discard => 5,
            Step::Prepare | Step::Fence | Step::Finish | Step::Open | Step::Unfence => 1,
        };
        Duration::from_secs(seconds)
    }

    /// The type and message of the cluster's condition.
    pub fn condition(&self) -> (&'static str, String) {
        let doing = self.step.describe();
        if self.source_written {
            let message = "the source was written to after the cut-over, and those changes are missing here. Point every \
                application to this cluster, copy the changes by hand, and remove `follow`";
            return (SOURCE_WRITTEN, message.to_owned());
        }
        if let (Some(first), Step::Done) = (self.left_out.first(), self.step) {
            let message = format!(
                "the data is open, but not all has arrived: {first}. See `pilot follow status`, and then remove `follow`"
            );
            return (IMPORTED, message);
        }
        if self.step == Step::Done {
            return (IMPORTED, "the import is complete. Remove `follow` once the source is retired".to_owned());
        }
        if self.step == Step::Cancelled {
            let why = self.setback.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            return (
                IMPORT_BLOCKED,
                format!("the import is cancelled{why}. Run `pilot follow retry`, or remove `follow`"),
            );
        }
        if let Some(problem) = &self.problem
            && self.failures >= REPORTED_FAILURES
        {
            return (IMPORT_BLOCKED, format!("the import is held up ({doing}): {problem}"));
        }
        if let (Some(why), 0) = (&self.problem, self.failures) {
            return (IMPORTING, format!("the import waits: {why}"));
        }
        match self.survey.blockers.first() {
            Some(first) => (IMPORT_BLOCKED, format!("the import cannot start: {first}. See `pilot follow status`")),
            None => (
                IMPORTING,
                format!(
                    "the import is {doing}. Declared users of its databases are applied at the cut-over. See `pilot follow status`"
                ),
            ),
        }
    }
}
