//! What the schedule does to the world, and how all of it is healed.

use super::front;
use super::schedule::{Action, Whom};
use crate::world::agents::Life;
use crate::world::{Broken, Happening, RESTARTED_AFTER, World, cluster, marks};
use std::cmp::Reverse;

impl World {
    /// Carries an action out.
    pub fn act(&mut self, action: &Action) {
        self.tell(format!("fault: {action}"));
        let during = match self.cluster.record() {
            None => "founding",
            Some(record) => record.intent.as_ref().map_or(marks::AT_REST, |intent| intent.kind.word()),
        };
        self.marks.mark(format!("fault {}", action.family()));
        self.marks.mark(marks::during(action.family(), during));
        match action {
            Action::KillAgent(whom) => {
                if let Some(life) = self.whom(*whom) {
                    self.end_agent(life, false);
                }
            }
            Action::Pause(whom, length) => {
                if let Some(life) = self.whom(*whom) {
                    self.pause(life, *length);
                }
            }
            Action::Cut(side, length) => {
                self.broken.cuts.push((side.iter().copied().collect(), self.now + length));
            }
            Action::Part(pairs, length) => {
                let until = self.now + length;
                self.broken.parted.extend(pairs.iter().map(|(a, b)| ((*a.min(b), *a.max(b)), until)));
            }
            Action::CutApi(whom, length) => {
                if let Some(ordinal) = self.ordinal_of(*whom) {
                    self.broken.api_cuts.insert(ordinal, self.now + length);
                }
            }
            Action::ApiOutage(length) => self.broken.outage_until = self.now + length,
            Action::ApiFates(per_mille, length) => self.broken.fates = (*per_mille, self.now + length),
            Action::HoldWrite(whom, length) => {
                if let Some(life) = self.whom(*whom) {
                    self.broken.held.insert(life, *length);
                }
            }
            Action::DeleteLease => {
                self.cluster.delete_lease(self.now);
                self.oracle.lease_is_gone();
            }
            Action::EmptyLease => {
                self.cluster.empty_lease(self.now);
                self.oracle.lease_is_gone();
            }
            Action::DeleteRecord { lease } => {
                self.oracle.record_is_gone(self.cluster.record().as_deref());
                self.cluster.delete_record(self.now);
                if *lease {
                    self.act(&Action::DeleteLease);
                }
            }
            Action::WallJump(ordinal, by) => {
                if let Some(clock) = self.clocks.get_mut(ordinal) {
                    clock.jump(*by);
                }
            }
            Action::Scale(size) => {
                // Somebody who does not know of the document sets the size at the set: every fourth.
                let knows = self.options.document.is_some() && !self.now.is_multiple_of(4);
                if !(knows && self.cluster.ask_for_size(self.now, Some(*size))) {
                    self.cluster.scale(self.now, *size);
                }
            }
            Action::Declare(size) => {
                self.cluster.ask_for_size(self.now, *size);
            }
            Action::DeletePod(ordinal) => {
                if let Some(pod) = cluster::pod_name(*ordinal) {
                    self.cluster.delete_pod(self.now, pod.as_str());
                }
            }
            Action::Drain(machine, length) => self.nodes.drain(*machine, self.now + length),
            Action::Racks(further) => self.cluster.name_racks(self.now, further),
            Action::Pools(sizes) => self.cluster.list_pools(self.now, *sizes),
            Action::ToRack(rack, done) => self.cluster.meddle_with_rack(self.now, *rack, *done),
            Action::Drift { deleted } => self.cluster.meddle_with_service(self.now, *deleted),
            Action::DeleteByForce(ordinal, frozen, runs) => self.delete_by_force(*ordinal, *frozen, *runs),
            Action::ForeignPod(ordinal) => self.cluster.make_foreign_pod(self.now, *ordinal),
            Action::Template(version) => self.cluster.change_template(self.now, *version),
            Action::Pilots(pilots) => self.cluster.bring_pilots(self.now, *pilots),
            Action::PilotImage(version) => self.cluster.change_pilot(self.now, *version),
            Action::KillDatabase(ordinal) => {
                if let Some(pod) = cluster::pod_name(*ordinal) {
                    self.kill_database(&pod, None);
                }
            }
            Action::Deaf(ordinal, length) => {
                self.broken.deaf.insert(*ordinal, self.now + length);
            }
            Action::Clog(a, b, length) => self.broken.clogs.push(((*a.min(b), *a.max(b)), self.now + length)),
            Action::LoseReply(whom) => {
                if let Some(life) = self.whom(*whom) {
                    self.broken.replies_lost.insert(life);
                }
            }
            Action::HangDatabase(ordinal, length) => {
                if let Some(pod) = cluster::pod_name(*ordinal) {
                    self.databases.hang(self.now, &pod, *length);
                }
            }
            Action::ChangeSchema(ordinal, length) => {
                if let Some(pod) = cluster::pod_name(*ordinal) {
                    self.databases.change_schema(self.now, &pod, *length);
                }
            }
            Action::FailMove(ordinal) => {
                if let Some(pod) = cluster::pod_name(*ordinal) {
                    self.model.break_off(self, &pod);
                }
            }
            Action::LoseVolume(ordinal) => self.lose_volume(*ordinal),
            Action::LoseClaim(ordinal) => self.lose_claim(*ordinal),
            Action::Approve => self.approve(),
            Action::LoseMemory(ordinal) => self.ruin_memory(*ordinal, false),
            Action::RollBackMemory(ordinal) => self.ruin_memory(*ordinal, true),
            Action::StaleReads(whom, length) => self.stand_still(*whom, *length, None),
            Action::StaleObjects(whom, kind, length) => self.stand_still(*whom, *length, Some(*kind)),
            Action::LaggingFront(whom, length) => {
                if let Some(ordinal) = self.ordinal_of(*whom) {
                    self.broken.fronts.lag(ordinal, self.cluster.clone(), self.now + length);
                }
            }
            Action::StaleRestart(whom, length) => {
                self.stand_still(*whom, *length, None);
                if let Some(ordinal) = self.ordinal_of(*whom) {
                    let killed = Action::KillAgent(Whom::Ordinal(ordinal));
                    self.after(RESTARTED_AFTER, Happening::Act(Box::new(killed)));
                }
            }
            Action::NoStoreQuorum(length) => {
                self.broken.fronts.lose_quorum(self.cluster.clone(), self.now + length);
            }
            Action::Refuse(door, length) => self.broken.fronts.refuse(*door, self.now + length),
            Action::SlowWrites(door, delay, length) => self.broken.fronts.slow_writes(*door, *delay, self.now + length),
            Action::SlowReads(door, delay, length) => self.broken.fronts.slow_reads(*door, *delay, self.now + length),
            Action::LoseNode(ordinal, length) => self.lose_node(*ordinal, *length),
            Action::CutMemberCall(cut) => self.consensus.cut_next(*cut),
            Action::FillDisk(..) | Action::Replicas(_) => self.model.act(self, action),
            Action::Strip => self.cluster.strip(self.now),
            Action::SecondBudget(made) => self.cluster.budget_twice(self.now, *made),
            Action::Budget(most) => self.cluster.change_budget(self.now, *most),
            Action::Recreate(size) => {
                self.cluster.delete_all(self.now);
                self.cluster.reconcile(self.now);
                self.oracle.new_set(self.cluster.claims());
                self.rows_of_another_cluster();
                self.agreement_is_gone();
                self.cluster.make_set(self.now, *size, self.options.grace);
            }
        }
    }

    /// What this pilot reads of the API stands still.
    pub(crate) fn stand_still(&mut self, whom: Whom, length: u64, only: Option<front::Door>) {
        if let Some(ordinal) = self.ordinal_of(whom) {
            self.broken.fronts.stand_still(ordinal, self.cluster.clone(), self.now + length, only);
        }
    }

    /// Heals everything: from here on the cluster has to come to rest.
    pub fn heal(&mut self) {
        self.tell("all is healed");
        if self.cluster.is_broken() {
            // That is the user's to mend.
            self.act(&Action::Template(0));
        }
        if self.cluster.pilot() == Some(cluster::NO_IMAGE) {
            self.act(&Action::PilotImage(0));
        }
        self.broken = Broken::default();
        // The second half of a fault whose first half was just before.
        self.heap.retain(|Reverse(entry)| !matches!(entry.happening, Happening::Act(_)));
        self.consensus.heal();
        self.model.heal(self);
        self.nodes.come_back();
        self.end_strays();
        self.cluster.delete_foreign_pods(self.now);
        self.databases.heal();
        let paused: Vec<Life> = self.agents.values().filter(|a| a.paused).map(|a| a.life).collect();
        for life in paused {
            self.resume(life);
        }
    }
}
