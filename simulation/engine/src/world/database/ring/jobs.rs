//! The jobs that the ring's driver declares, and what a piece of each does.

use crate::world::database::jobs::PIECES;
use crate::world::fault::planted::Planted;
use crate::world::run::Options;
use crate::world::{World, marks};
use protocol::id::PilotName;
use protocol::job::{Job, JobKind};
use protocol::maintenance::StorageMode;

/// Larger clusters run no cleanup: cleaning a thousand members one at a time takes hours of simulated time.
const MOST_MEMBERS: u32 = 50;

/// Whether the cluster is small enough for a cleanup. Otherwise the client deletes no rows.
pub(super) fn is_small(options: &Options) -> bool {
    options.members <= MOST_MEMBERS
}

pub(super) fn kinds(options: &Options) -> Vec<JobKind> {
    if !is_small(options) {
        // They need a repair only for a replacement.
        if options.approves { vec![JobKind::Repair] } else { Vec::new() }
    } else if options.planted == Some(Planted::CleanupOff) {
        vec![JobKind::Repair]
    } else if options.maintained {
        vec![JobKind::Cleanup, JobKind::Repair, JobKind::FullRepair, JobKind::UpgradeSstables]
    } else {
        vec![JobKind::Cleanup, JobKind::Repair]
    }
}

impl World {
    pub(super) fn run_ring_piece(&mut self, pod: &PilotName, job: &Job, piece: u32) -> Result<(), String> {
        let covers = |row: u32| row % PIECES == piece;
        match job.kind {
            JobKind::Cleanup => self.drop_unowned_rows(pod, covers),
            JobKind::Repair if self.options.planted == Some(Planted::ApprovedUnrepaired) => Ok(()),
            JobKind::Repair => {
                self.marks.mark(marks::REPAIRED);
                self.repair_among_survivors(pod, &job.lost, covers)
            }
            JobKind::FullRepair if self.is_partitioned_from_datacenters() => {
                Err("the replicas in other datacenters do not answer".to_owned())
            }
            JobKind::FullRepair => self.repair_piece(pod, job, piece, covers),
            JobKind::UpgradeSstables => self.rewrite_sstables(pod, job, piece),
            JobKind::Rebuild => self.rebuild_piece(pod, job, covers),
            JobKind::Unknown => Err("the model has no such job".to_owned()),
        }
    }

    fn repair_piece(
        &mut self,
        pod: &PilotName,
        job: &Job,
        piece: u32,
        covers: impl Fn(u32) -> bool,
    ) -> Result<(), String> {
        self.repair_among_survivors(pod, &[], covers)?;
        self.maintenance.finished.insert((job.id.clone(), pod.clone(), piece));
        Ok(())
    }

    fn rewrite_sstables(&mut self, pod: &PilotName, job: &Job, piece: u32) -> Result<(), String> {
        // In the old mode, Cassandra finds nothing to rewrite and succeeds.
        if self.storage_mode(pod) != Some(StorageMode::Compatible) {
            self.maintenance.finished.insert((job.id.clone(), pod.clone(), piece));
        }
        Ok(())
    }
}
