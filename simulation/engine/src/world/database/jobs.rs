//! The model driver's jobs. Each has a few pieces, and a piece covers every row whose number leaves the same remainder.
//!
//! As in Cassandra, a piece runs inside the database: it outlives the agent that started it, and ends with the database process.

use super::{Kind, Process, Stage};
use crate::world::agents::Life;
use crate::world::fault::planted::Planted;
use crate::world::run::Options;
use crate::world::{Happening, World, marks};
use protocol::id::PilotName;
use protocol::job::{Job, JobKind, Piece};
use std::collections::BTreeMap;
use steps::event::Event;
use steps::job::{JobCall, JobReply};

pub(super) const PIECES: u32 = 2;
/// How long the driver takes to answer, and how long a piece runs, in milliseconds.
const ANSWER_TAKES: u64 = 100;
const PIECE_TAKES: u64 = 1_200;
/// Larger clusters run no jobs: cleaning a thousand members one at a time takes hours of simulated time.
const MOST_MEMBERS: u32 = 50;

/// The piece that each pod's database is running.
pub(crate) type RunningPieces = BTreeMap<PilotName, RunningPiece>;

#[derive(Debug, Clone)]
pub(crate) struct RunningPiece {
    /// The agent that waits for the result.
    agent: Life,
    /// When the database process started.
    process: u64,
    job: Job,
    number: u32,
    cancelled: bool,
}

impl Options {
    /// The kinds of job that the drivers of this run declare.
    pub(crate) fn job_kinds(&self) -> Vec<JobKind> {
        if self.database != Kind::Ring || self.members > MOST_MEMBERS {
            Vec::new()
        } else if self.planted == Some(Planted::CleanupOff) {
            vec![JobKind::Repair]
        } else if self.maintained {
            vec![JobKind::Cleanup, JobKind::Repair, JobKind::FullRepair, JobKind::UpgradeSstables]
        } else {
            vec![JobKind::Cleanup, JobKind::Repair]
        }
    }
}

impl World {
    /// Carries out what a pilot asks of its driver.
    pub(crate) fn call_job(&mut self, life: Life, call: JobCall) {
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        let reply = match (call, self.serving_process(&pod).map(|process| process.began)) {
            (JobCall::Cancel(_), _) => {
                if let Some(piece) = self.pieces.get_mut(&pod) {
                    piece.cancelled = true;
                }
                return;
            }
            (JobCall::Plan(_) | JobCall::Run(..), None) => JobReply::Failed("the database does not answer".to_owned()),
            (JobCall::Plan(_), Some(_)) => JobReply::Planned((0..PIECES).map(piece).collect()),
            (JobCall::Run(..), Some(_)) if self.pieces.contains_key(&pod) => JobReply::Busy,
            (JobCall::Run(job, piece), Some(process)) => {
                self.tell(format!("{pod} starts piece {} of {}", piece.key, job.id));
                let number = piece.key.parse().unwrap_or_default();
                self.pieces.insert(pod.clone(), RunningPiece { agent: life, process, job, number, cancelled: false });
                return self.after(PIECE_TAKES, Happening::PieceEnds(pod));
            }
        };
        self.after(ANSWER_TAKES, Happening::Hear(life, Box::new(Event::Job(reply))));
    }

    /// The piece on this pod has had its time.
    pub(crate) fn end_piece(&mut self, pod: &PilotName) {
        let Some(piece) = self.pieces.remove(pod) else { return };
        let result = self.apply_piece(pod, &piece);
        self.tell(format!("{pod} ends piece {} of {}: {result:?}", piece.number, piece.job.id));
        self.hear(piece.agent, Event::Job(result.map_or_else(JobReply::Failed, |()| JobReply::Finished)));
    }

    /// The pods whose database is running a piece, with its job.
    pub fn running_jobs(&self) -> impl Iterator<Item = (&PilotName, &Job)> {
        self.pieces.iter().map(|(pod, piece)| (pod, &piece.job))
    }

    fn apply_piece(&mut self, pod: &PilotName, piece: &RunningPiece) -> Result<(), String> {
        if piece.cancelled || self.serving_process(pod).is_none_or(|process| process.began != piece.process) {
            return Err("it was interrupted".to_owned());
        }
        let covers = |row: u32| row % PIECES == piece.number;
        match piece.job.kind {
            JobKind::Cleanup => self.drop_unowned_rows(pod, covers),
            JobKind::Repair if self.options.planted == Some(Planted::ApprovedUnrepaired) => Ok(()),
            JobKind::Repair => {
                self.marks.mark(marks::REPAIRED);
                self.repair_among_survivors(pod, &piece.job.lost, covers)
            }
            JobKind::FullRepair => self.repair_piece(pod, &piece.job, piece.number, covers),
            JobKind::UpgradeSstables => self.rewrite_sstables(pod, &piece.job, piece.number),
            JobKind::Unknown => Err("the model has no such job".to_owned()),
        }
    }

    pub(crate) fn serving_process(&self, pod: &PilotName) -> Option<&Process> {
        self.databases.processes.get(pod).filter(|process| process.stage == Stage::Serving && !process.hangs(self.now))
    }
}

fn piece(number: u32) -> Piece {
    Piece { key: number.to_string(), description: format!("piece {number}"), arguments: Vec::new() }
}
