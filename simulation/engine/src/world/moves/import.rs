//! The pilots' task of an import, and what its calls do to both servers.

use crate::world::World;
use crate::world::agents::Life;
use crate::world::racks::OnMachine;
use protocol::admin::MemberRole;
use protocol::record::import_claim::Answer;
use steps::import::{Import, Reply, Step, Survey};
use steps::pilot::Measurement;

/// How long a copy and the last changes take, in milliseconds. Other work has time to begin meanwhile.
const LONG_CALL: u64 = 25_000;
/// A pilot that is not the primary's reads the import in one of so many probes.
const READS_EVERY: u64 = 5;

/// An import's ConfigMap, and the true state of both servers.
#[derive(Debug, Clone, Default)]
pub struct ImportModel {
    /// What the pilots and the user change.
    pub stored: Import,
    /// The server that is imported.
    pub source: SourceModel,
    /// Whether the copy admits clients.
    pub is_open: bool,
    /// Whether `follow` has been removed, so that no pilot reads the ConfigMap.
    pub is_removed: bool,
    /// A planted bug: the pilots neither report the import nor wait for a claim.
    pub claims_nothing: bool,
    call: Option<Call>,
}

/// What an import has done to its source.
#[derive(Debug, Clone, Default)]
pub struct SourceModel {
    /// Whether it refuses writes.
    pub is_fenced: bool,
    /// Whether it keeps its log for the import.
    pub has_slot: bool,
    replicates: bool,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    life: Life,
    sequence: u64,
    ends: u64,
}

impl ImportModel {
    /// A call takes effect as it begins, so one that is interrupted leaves its traces.
    fn begin_call(&mut self, step: Step, life: Life, now: u64) {
        match step {
            Step::Copy => self.source.has_slot = self.source.replicates,
            Step::Fence => self.source.is_fenced = true,
            Step::Unfence => self.source.is_fenced = false,
            Step::Open => self.is_open = true,
            Step::Release | Step::Discard => self.source.has_slot = false,
            Step::Check | Step::Compare | Step::Ready | Step::Prepare | Step::Finish | Step::Done | Step::Cancelled => {
            }
        }
        let takes = if matches!(step, Step::Copy | Step::Finish) { LONG_CALL } else { 0 };
        self.call = Some(Call { life, sequence: self.stored.sequence, ends: now + takes });
    }

    fn end_call(&mut self, term: Option<u64>, is_fenced: bool) {
        let reply = Reply {
            survey: Some(Survey { online: self.source.replicates, ..Survey::default() }),
            incarnation: term.map(|term| term.to_string()),
            unfence: vec!["lift the fence".to_owned()],
            ..Reply::default()
        };
        self.call = None;
        if is_fenced {
            self.stored.record_fenced(self.stored.sequence, Ok(reply));
        } else {
            self.stored.record(self.stored.sequence, Ok(reply));
        }
    }
}

impl World {
    /// Gives the cluster `follow.server`, unless it has that.
    pub fn follow_server(&mut self, online: bool) {
        let source = SourceModel { replicates: online, ..SourceModel::default() };
        self.moves.import.get_or_insert(ImportModel { source, ..ImportModel::default() });
    }

    /// The cluster's import.
    pub fn import(&self) -> Option<&ImportModel> {
        self.moves.import.as_ref()
    }

    /// The same for a user's request. No CLI checks it, as if it had lost every race.
    pub fn import_mut(&mut self) -> Option<&mut ImportModel> {
        self.moves.import.as_mut()
    }

    /// One pass of this pilot's task.
    pub(crate) fn run_import(&mut self, life: Life) {
        let (Some(model), Some(agent)) = (&self.moves.import, self.agents.get(&life)) else { return };
        let pod = agent.place().clone();
        if pod.machine().is_none_or(|ordinal| self.broken.hinders_calls(self.now, ordinal)) {
            return;
        }
        let is_primary = agent.admin.as_ref().is_some_and(|admin| admin.role == Some(MemberRole::Primary));
        if is_primary && !model.is_removed && self.serving_process(&pod).is_some() {
            self.work_on_import(life);
        } else if !(self.now / 1_000 + life).is_multiple_of(READS_EVERY) {
            return;
        }
        let reported = self.moves.import.as_ref().filter(|model| !model.is_removed && !model.claims_nothing);
        let report = reported.map(|model| model.stored.report());
        let local = self.reads(&pod);
        if let Some(agent) = self.agents.get_mut(&life) {
            agent.pilot.measure(local, Measurement::Import(report));
        }
    }

    fn work_on_import(&mut self, life: Life) {
        let (Some(model), Some(agent)) = (&mut self.moves.import, self.agents.get(&life)) else { return };
        let Some(record) = self.cluster.record() else { return };
        let wanted = model.stored.source.clone();
        let Some(admin) = &agent.admin else { return };
        let is_fenced = admin.standby.as_ref().is_some_and(|standby| standby.fenced);
        let due = if is_fenced {
            model.stored.claim_fenced(agent.place().as_str(), &wanted);
            model.stored.fenced_call()
        } else {
            model.stored.claim(agent.place().as_str(), record.cluster.as_str(), &wanted);
            Some(model.stored.step)
        };
        let Some(due) = due else { return };
        let Import { step, sequence, .. } = model.stored;
        match model.call.filter(|call| call.life == life && call.sequence == sequence) {
            Some(call) if self.now < call.ends => {}
            Some(_) => model.end_call(admin.term, is_fenced),
            None if model.claims_nothing => model.begin_call(due, life, self.now),
            None => match model.stored.report().answer(&record) {
                Answer::Granted => model.begin_call(due, life, self.now),
                answer @ (Answer::Pending | Answer::Waits(_) | Answer::Refused(_)) => {
                    model.stored.heed(sequence, &answer)
                }
            },
        }
        let next = model.stored.step;
        if next != step {
            self.tell(format!("the import is {}", next.describe()));
        }
        self.judge_overlap(&record);
    }
}
