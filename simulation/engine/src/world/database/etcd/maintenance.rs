//! The maintenance that the model has: defragmentation, and the removal of an abandoned learner.

use crate::world::agents::Life;
use crate::world::invariant::oracle::Rule;
use crate::world::{Happening, World};
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::BTreeSet;
use steps::database::etcd::maintenance::{DEFRAGMENT, REMOVE_LEARNER, Storage};
use steps::event::Event;

/// How long a member answers nothing while it defragments, in milliseconds.
const DEFRAGMENTS_FOR: u64 = 8_000;
/// The bytes of live data in every database file.
const IN_USE: u64 = 100 << 20;

/// The members' database files.
#[derive(Debug, Clone, Default)]
pub(super) struct Files {
    /// The members whose files are mostly free pages.
    fragmented: BTreeSet<DatabaseIdentity>,
    /// When the last defragmentation ends.
    busy_until: u64,
}

impl Files {
    /// The figures of this member's file.
    pub(super) fn storage(&self, identity: &DatabaseIdentity, revision: u64) -> Storage {
        Storage {
            size: if self.fragmented.contains(identity) { 4 * IN_USE } else { IN_USE },
            in_use: IN_USE,
            revision,
            may_defragment: true,
            defragment_above: IN_USE,
            ..Storage::default()
        }
    }
}

impl World {
    /// A client deletes most keys, so that the file of every member of etcd needs to be defragmented.
    pub fn fragment_etcd(&mut self) {
        let voters = self.consensus.committed_configuration().into_iter().flat_map(|members| members.voters());
        self.states.etcd.files.fragmented = voters.cloned().collect();
    }

    /// Does the maintenance of this name, if it is still due.
    pub(super) fn maintain_etcd(&mut self, pod: &PilotName, life: Life, local: u64, name: &str) {
        let Some(seen) = self.databases.processes.get(pod).and_then(|process| self.observe_etcd(pod, process)) else {
            return self.end_admin_call(life, local, Err("the database does not answer".to_owned()));
        };
        if seen.maintenance().iter().all(|due| due.name != name) {
            return self.end_admin_call(life, local, Ok(()));
        }
        self.marks.mark(format!("maintenance {name}"));
        match (name, seen.abandoned_learner()) {
            (_, Some(learner)) if name.starts_with(REMOVE_LEARNER) => {
                self.remove_listed_member(pod, life, local, &learner.id)
            }
            (DEFRAGMENT, _) => {
                self.judge_defragmentation(pod, seen.is_leader && seen.members.len() > 1);
                self.states.etcd.files.fragmented.remove(&seen.id);
                self.states.etcd.files.busy_until = self.now + DEFRAGMENTS_FOR;
                self.databases.hang(self.now, pod, DEFRAGMENTS_FOR);
                let done = Event::Local { id: local, result: Ok(()) };
                self.after(DEFRAGMENTS_FOR, Happening::Hear(life, Box::new(done)));
            }
            (_, _) => self.end_admin_call(life, local, Err(format!("the model has no maintenance `{name}`"))),
        }
    }

    /// D-QUORUM: one member defragments at a time, and no leader that could have handed over.
    fn judge_defragmentation(&mut self, pod: &PilotName, leads_others: bool) {
        if self.now < self.states.etcd.files.busy_until {
            self.oracle.broken(Rule::VoterQuorum, format!("{pod} defragments while another member does"));
        }
        if leads_others {
            self.oracle.broken(Rule::VoterQuorum, format!("{pod} defragments while it is the leader"));
        }
    }
}
