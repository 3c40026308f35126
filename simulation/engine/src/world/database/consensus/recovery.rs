//! The recovery of a lost majority: a survivor's staged copy, the new cluster that starts from it, and their invariants.

use super::Configuration;
use crate::world::agents::Life;
use crate::world::database::Data;
use crate::world::database::versions::Written;
use crate::world::invariant::oracle::Rule;
use crate::world::{Happening, World};
use policies::plan::record::DATA_LOST;
use protocol::id::{DatabaseIdentity, OperationId, OperationPurpose, PilotName, Uid, Voter};
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use std::collections::{BTreeMap, BTreeSet};
use steps::event::Event;

/// How long it takes to copy a member's data and to check the copy, in milliseconds.
const STAGES_FOR: u64 = 4_000;

/// A copy of a member's data, beside that data.
#[derive(Debug, Clone)]
struct Staged {
    operation: OperationId,
    /// The number of log entries that the member had applied.
    entries: u64,
    written: Written,
    /// The pilot that makes the copy, and when it will be done.
    pilot: Life,
    ready: u64,
}

/// What the model remembers about recoveries.
#[derive(Debug, Clone, Default)]
pub(super) struct Recovery {
    /// The copies, by volume.
    staged: BTreeMap<Uid, Staged>,
    /// The members that recoveries have retired.
    retired: BTreeSet<DatabaseIdentity>,
    /// The minority that a restore has gone on without. Such a member may start once more, but finds no majority.
    left_out: BTreeSet<DatabaseIdentity>,
    /// The number of entries that the chosen survivor had when it was retired.
    promised: u64,
    /// The first member of the recovered cluster, once its data is installed.
    first: Option<DatabaseIdentity>,
    /// The cluster that it has replaced.
    old_cluster: Option<u64>,
}

impl World {
    /// Copies the data of this pod's member.
    pub(crate) fn stage_recovery(&mut self, pod: &PilotName, life: Life, local: u64, operation: &OperationId) {
        let Some(claim) = self.pods.get(pod).map(|own| own.claim.clone()) else { return };
        let data = self.volumes.get(&claim).and_then(|volume| volume.data.as_ref());
        let Some((entries, written)) = data.and_then(|data| Some((data.log.as_ref()?.entries, data.written))) else {
            return self.end_admin_call(life, local, Err("the volume holds no data".to_owned()));
        };
        if let Some(copy) = self.consensus.recovery.staged.get_mut(&claim)
            && copy.operation == *operation
            && copy.entries == entries
            && self.now >= copy.ready
        {
            copy.pilot = life;
            return self.end_admin_call(life, local, Ok(()));
        }
        let copy = Staged { operation: operation.clone(), entries, written, pilot: life, ready: self.now + STAGES_FOR };
        self.consensus.recovery.staged.insert(claim, copy);
        self.marks.mark("a survivor copies its data");
        self.after(STAGES_FOR, Happening::Hear(life, Box::new(Event::Local { id: local, result: Ok(()) })));
    }

    /// Records that this volume has the data of a restore.
    pub(crate) fn note_staged_restore(&mut self, claim: &Uid, life: Life, task: &OperationId) {
        let Some(data) = self.volumes.get(claim).and_then(|volume| volume.data.as_ref()) else { return };
        let entries = data.log.as_ref().map_or(0, |log| log.entries);
        let copy = Staged { operation: task.clone(), entries, written: data.written, pilot: life, ready: self.now };
        self.consensus.recovery.staged.insert(claim.clone(), copy);
    }

    /// The recovery for which this volume has a complete copy.
    pub(crate) fn staged_recovery(&self, claim: &Uid) -> Option<&OperationId> {
        let copy = self.consensus.recovery.staged.get(claim)?;
        (self.now >= copy.ready).then_some(&copy.operation)
    }

    /// The recovery that this pod's pilot reports as staged. It knows only of its own copy, and only while that is current.
    pub(crate) fn reported_recovery(&self, pod: &PilotName) -> Option<&OperationId> {
        let own = self.pods.get(pod)?;
        let copy = self.consensus.recovery.staged.get(&own.claim)?;
        let is_current = own.agent == Some(copy.pilot) && self.directory_of(&own.claim)?.entries == copy.entries;
        self.staged_recovery(&own.claim).filter(|_| is_current)
    }

    /// Forgets the copies whose pilot exited before they were complete.
    pub(crate) fn drop_interrupted_copies(&mut self) {
        let (now, agents) = (self.now, &self.agents);
        self.consensus.recovery.staged.retain(|_, copy| now >= copy.ready || agents.contains_key(&copy.pilot));
    }

    /// Forgets the copy on a volume that is lost.
    pub(crate) fn lose_staged_copy(&mut self, claim: &Uid) {
        self.consensus.recovery.staged.remove(claim);
    }

    /// Makes the copy the data of a new cluster's only member. It is safe to repeat.
    pub(crate) fn install_recovery(&mut self, pod: &PilotName, claim: &Uid) -> Result<(), String> {
        if let Some(data) = self.volumes.get(claim).and_then(|volume| volume.data.as_ref()) {
            let is_installed = self.consensus.recovery.first.as_ref() == Some(&data.identity);
            return if is_installed { Ok(()) } else { Err("the volume holds other data".to_owned()) };
        }
        let copy = self.consensus.recovery.staged.remove(claim).ok_or("nothing is staged")?;
        self.give_up_writes_after(pod, copy.entries);
        let identity = self.consensus.mint(pod);
        self.consensus.recovery.first = Some(identity.clone());
        self.consensus.recovery.old_cluster = self.consensus.cluster;
        let directory = self.consensus.begin_after(copy.entries, Configuration::default().with(&identity, pod, true));
        if let Some(volume) = self.volumes.get_mut(claim) {
            volume.data = Some(Data { written: copy.written, ..Data::new(identity, Some(directory)) });
        }
        self.marks.mark("the copy is installed");
        self.judge_retired_members_are_stopped();
        Ok(())
    }

    /// D-REG: a recovery loses only the writes that its survivor had not applied.
    fn give_up_writes_after(&mut self, pod: &PilotName, entries: u64) {
        let promised = self.consensus.recovery.promised;
        if entries < promised {
            let why = format!("{pod} recovers {entries} entries, but it had applied {promised}");
            self.oracle.broken(Rule::Register, why);
        }
        for row in self.consensus.writes.split_off(&(entries + 1)).into_values() {
            self.rows.delete(row);
            self.marks.mark("a recovery loses a write");
        }
    }

    /// Whether a reseed has retired this member, although the old cluster may still list it.
    pub(crate) fn is_retired_by_recovery(&self, identity: &DatabaseIdentity) -> bool {
        self.consensus.recovery.retired.contains(identity) || self.consensus.recovery.left_out.contains(identity)
    }

    /// Whether the first member of the open recovery has lost both its data and the copy.
    pub(crate) fn recovery_has_lost_its_data(&self, record: &ClusterState) -> bool {
        let Some(intent) = record.intent.as_ref().filter(|open| open.operation.purpose().is_reseed()) else {
            return false;
        };
        let claim = &intent.kind.subject().claim;
        let is_wiped = self.volumes.get(claim).is_some_and(|volume| volume.lost && volume.data.is_none());
        is_wiped && self.staged_recovery(claim).is_none()
    }

    /// S-APPROVE and D-STOP, for the write that opens a recovery.
    pub(crate) fn judge_recovery(&mut self, before: &ClusterState, after: &ClusterState) {
        let Some(intent) = after.intent.as_ref().filter(|open| open.operation.purpose().is_reseed()) else {
            return;
        };
        let (operation, first) = (&intent.operation, intent.kind.subject());
        if before.intent.as_ref().is_some_and(|open| open.operation == *operation) {
            return;
        }
        // A restore is approved as a task, and goes back in time on purpose.
        let mut promised = 0;
        if operation.purpose() == OperationPurpose::Recover {
            if !self.oracle.approved.contains(operation.as_str()) {
                self.oracle.broken(Rule::Approve, format!("{operation} begins without an approval"));
            }
            if let Some(why) = self.why_recovery_is_wrong(before, operation, first) {
                self.oracle.broken(Rule::DataStays, format!("{operation} retires all members, but {why}"));
            }
            promised = self.directory_of(&first.claim).map_or(0, |directory| directory.entries);
        } else {
            let left_out = vacancies(after).into_values().map(|(identity, _)| identity.clone());
            self.consensus.recovery.left_out.extend(left_out);
        }
        let retired = after.retired.iter().filter(|(_, retirement)| retirement.operation == *operation);
        let recovery = &mut self.consensus.recovery;
        recovery.retired.extend(retired.map(|(identity, _)| identity.clone()));
        recovery.promised = promised;
        recovery.first = None;
        self.marks.mark(format!("a recovery starts from {}", first.name));
    }

    fn why_recovery_is_wrong(&self, before: &ClusterState, operation: &OperationId, first: &Voter) -> Option<String> {
        // A volume that is lost while the write is in flight is not the coordinator's fault.
        let chosen = self.directory_of(&first.claim)?.entries;
        if self.staged_recovery(&first.claim) != Some(operation) {
            return Some(format!("{} has no complete copy", first.name));
        }
        let configuration = self.consensus.committed_configuration()?;
        let data = self.volumes.values().filter_map(|volume| volume.data.as_ref());
        let intact = data.filter(|data| configuration.is_voter(&data.identity) && !data.handed_over).count();
        if intact * 2 > configuration.votes() && !self.model.has_lost_its_quorum(self, before) {
            return Some(format!("{intact} of {} voters still have their data", configuration.votes()));
        }
        let message = before.condition(DATA_LOST).map_or("", |condition| condition.message.as_str());
        before.members.iter().find_map(|(name, member)| {
            let entries = self.directory_of(&member.claim)?.entries;
            let user_was_warned = message.contains(&format!("{name} is in a crash loop"));
            (entries > chosen && !user_was_warned).then(|| format!("{name} has {entries} entries, not {chosen}"))
        })
    }

    /// D-NEW: no voter of the old cluster runs beside the recovered one, so none can accept a write.
    pub(crate) fn judge_retired_members_are_stopped(&mut self) {
        let Some(old_cluster) = self.consensus.recovery.old_cluster else { return };
        let running = self.databases.processes.iter().find(|(name, process)| {
            // A user who deletes a pod by force vouches that nothing runs in it.
            let is_stray = self.pods.get(*name).is_some_and(|pod| pod.stray.is_some());
            let data = self.volumes.get(&process.claim).and_then(|volume| volume.data.as_ref());
            let is_old = self.directory_of(&process.claim).is_some_and(|directory| directory.cluster == old_cluster);
            let is_left_out = self.consensus.recovery.left_out.contains(&process.identity);
            is_old && !is_left_out && !is_stray && data.is_some_and(Data::is_full_member)
        });
        if let Some((name, process)) = running {
            let why = format!("{name} runs as {} of the old cluster, beside the recovered one", process.identity);
            self.oracle.broken(Rule::NewOnce, why);
        }
    }
}
