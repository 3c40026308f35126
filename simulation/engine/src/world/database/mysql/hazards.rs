//! The hazards of Group Replication that scenarios can set up, and what they can read back.

use crate::world::agents::Life;
use crate::world::cluster::pod_name;
use crate::world::fault::schedule::{Action, Whom};
use crate::world::racks::OnMachine;
use crate::world::{Happening, World};
use protocol::regroup::Group;

/// What a scenario has set up.
#[derive(Debug, Clone, Default)]
pub(super) struct Hazards {
    pub(super) appliers_stall: bool,
    pub(super) clone_takes: Option<u64>,
    pub(super) interrupts_bootstrap: bool,
    pub(super) unsupported_tables: Vec<String>,
}

impl World {
    /// The group that takes writes, and the ordinal of its primary.
    pub fn mysql_primary(&self) -> Option<(Group, u32)> {
        let (name, pod) = self.writable_mysql_group()?;
        Some((name.group(), pod.machine()?))
    }

    /// The ordinals of the servers that call themselves the primary.
    pub fn mysql_claimants(&self) -> Vec<u32> {
        let pods = self.databases.processes.keys();
        let claimants = pods.filter(|pod| self.observe_mysqld(pod).is_some_and(|seen| seen.claims_primary()));
        claimants.filter_map(|pod| pod.machine()).collect()
    }

    /// Secondaries keep writing their relay logs, and apply them only when they are elected or prepared for a group.
    pub fn stall_mysql_appliers(&mut self, stall: bool) {
        self.states.mysql.hazards.appliers_stall = stall;
    }

    /// Every later clone takes so many milliseconds.
    pub fn lengthen_mysql_clones(&mut self, length: u64) {
        self.states.mysql.hazards.clone_takes = Some(length);
    }

    /// The next pilot that is commanded to bootstrap a group is killed after it has persisted that.
    pub fn interrupt_mysql_bootstrap(&mut self) {
        self.states.mysql.hazards.interrupts_bootstrap = true;
    }

    /// Sets the tables of an adopted server that Group Replication cannot take.
    pub fn set_unsupported_mysql_tables(&mut self, tables: &[&str]) {
        self.states.mysql.hazards.unsupported_tables = tables.iter().map(|table| (*table).to_owned()).collect();
    }

    /// Every running server purges all of its binary logs.
    pub fn purge_mysql_binary_logs(&mut self) {
        let pods: Vec<_> = self.databases.processes.keys().cloned().collect();
        for pod in pods {
            if let Some((_, disk)) = self.mysqld_mut(&pod) {
                disk.purged = disk.executed.clone();
            }
        }
    }

    /// This server leaves its group, as at a clean shutdown.
    pub fn leave_group_cleanly(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        self.stop_group_replication(&pod);
    }

    /// A user takes this server out of its group, and writes to it.
    pub fn write_errant_mysql_transaction(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        self.stop_group_replication(&pod);
        self.commit_outside_group(&pod);
    }

    /// A user bootstraps this server's group again, on this server.
    pub fn bootstrap_mysql_by_hand(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        let Some(name) = self.mysqld(&pod).and_then(|server| server.view.group) else { return };
        self.stop_group_replication(&pod);
        self.bootstrap_mysql_group(&pod, name);
    }

    /// Kills a pilot once its current step has ended.
    pub(super) fn kill_pilot_soon(&mut self, life: Life) {
        if let Some(ordinal) = self.agents.get(&life).and_then(|agent| agent.place().machine()) {
            self.after(0, Happening::Act(Box::new(Action::KillAgent(Whom::Ordinal(ordinal)))));
        }
    }
}
