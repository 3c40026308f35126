//! One round of the ring: its processes gossip and advance, and rows move with them.

use crate::world::database::{Databases, Process, Seed, Stage, Turn};
use crate::world::invariant::oracle::Rule;
use crate::world::volumes::Volume;
use crate::world::{World, marks};
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::BTreeMap;

impl World {
    pub(super) fn turn_ring(&mut self) {
        let mut databases = std::mem::replace(&mut self.databases, Databases::new(0));
        databases.gossip(self.now, |a, b| self.reaches(a, b));
        let names: Vec<PilotName> = databases.processes.keys().cloned().collect();
        let mut turns = Vec::new();
        for name in names {
            let claim = databases.processes.get(&name).map(|p| p.claim.clone());
            let Some(mut data) = claim.as_ref().and_then(|c| self.volumes.get_mut(c)).map(|v| v.data.take()) else {
                continue;
            };
            let reaches = |(peer, address): &Seed| {
                self.reaches(&name, peer) && self.pods.get(peer).is_some_and(|p| p.is_at(address))
            };
            let together = databases.processes.get(&name).is_some_and(|own| match own.stage {
                Stage::Joining(_) => self.all_sources_serve(&databases, &name, own),
                Stage::Leaving(_) => databases
                    .processes
                    .iter()
                    .filter(|(_, p)| p.stage == Stage::Serving)
                    .all(|(peer, _)| self.reaches(&name, peer)),
                Stage::Starting(_)
                | Stage::JoinFailed
                | Stage::Serving
                | Stage::Announcing(_)
                | Stage::Left
                | Stage::Draining => true,
            });
            let turn = databases.turn(self.now, &name, &mut data, reaches, together);
            if let Some(volume) = claim.and_then(|c| self.volumes.get_mut(&c)) {
                volume.data = data;
            }
            turns.extend(turn.map(|t| (name, t)));
        }
        self.databases = databases;
        for (name, turn) in turns {
            self.tell(format!("database {name}: {turn:?}"));
            match turn {
                Turn::Exit(code) => self.kill_database(&name, Some(code)),
                Turn::Joining => {
                    if let Some(volume) = self.pods.get(&name).and_then(|pod| self.volumes.get_mut(&pod.claim)) {
                        volume.join_attempts += 1;
                    }
                    self.oracle.changes += 1;
                    self.judge_moving();
                }
                Turn::Serving => {
                    self.judge_return(&name);
                    self.writes_anew(&name);
                    self.owns_its_part(&name);
                }
                Turn::Joined => {
                    self.writes_anew(&name);
                    if let Some(identity) = self.databases.processes.get(&name).map(|p| p.identity.clone()) {
                        let process = self.databases.processes.get(&name);
                        let record = self.cluster.record();
                        // The lost one may have had another claim.
                        let replaces = process.and_then(|p| Some((p, p.replaces()?))).map(|(p, lost)| {
                            let old = record.as_ref().and_then(|r| r.retired.get(lost));
                            old.map_or_else(|| p.claim.clone(), |retirement| retirement.claim.clone())
                        });
                        self.rows_arrive(&identity, replaces.is_some());
                        if let Some(claim) = replaces {
                            self.rows_are_safe_again(&claim);
                            self.marks.mark(marks::REPLACED);
                        }
                        if self.broken_joins.remove(&identity) {
                            self.marks.mark(marks::JOINS_ANEW);
                        }
                    }
                }
                Turn::HandsOver if self.hand_rows_over(&name) => self.databases.announce(self.now, &name),
                Turn::HandsOver => self.break_off(&name),
                Turn::Left => {
                    // Who has lost its disk since was a member when the leave was granted.
                    let stays = |volume: &&Volume| match &volume.data {
                        Some(data) => data.is_full_member(),
                        None => volume.lost,
                    };
                    let stay = self.volumes.values().filter(stays).count();
                    if stay < self.members_needed_after(&name) as usize {
                        self.oracle.broken(Rule::Copies, format!("{name} left and {stay} members stay"));
                    }
                    self.end_leave(&name, 0);
                }
            }
        }
    }

    /// Whether all whom a joiner knows as full members serve where it reaches them: it takes over from all of them.
    fn all_sources_serve(&self, databases: &Databases, name: &PilotName, joiner: &Process) -> bool {
        let serving: BTreeMap<&DatabaseIdentity, &PilotName> = databases
            .processes
            .iter()
            .filter(|(_, p)| p.stage == Stage::Serving)
            .map(|(pod, p)| (&p.identity, pod))
            .collect();
        joiner.sources().all(|source| serving.get(source).is_some_and(|peer| self.reaches(name, peer)))
    }
}
