//! What differs between families of databases. Each capability answers one question.

use super::Pool;
use super::rules::{DatabaseRules, NeutralRules};
use super::version::UpgradeGate;
use protocol::admin::{AdminReport, Goal};
use protocol::regroup::{Group, GroupReport, Standing};
use protocol::report::DatabaseReport;
use std::fmt;

/// The properties of a family of databases.
///
/// They are declared, not inferred from reports, because a cluster in an outage reports little. A family has a static value,
/// built from [`DatabaseTraits::neutral`]. Values are equal if their names and upgrade gates are.
#[derive(Clone, Copy)]
pub struct DatabaseTraits {
    /// The family's name, such as `cassandra`.
    pub name: &'static str,
    /// Membership changes through admin calls. Pilots report the goals that are due, and the coordinator commands them. They also
    /// report `available`, without which the cluster is not ready.
    pub takes_admin_calls: bool,
    /// The database moves and rebuilds replicas on its own, as a search cluster does. If true:
    ///
    /// - A serving member is restarted only after it reports `dispensable`, so the driver must report that.
    /// - A granted decommission is never withdrawn without admin calls, because the database keeps draining the member.
    /// - A join or decommission does not need every other member, and goes on when one loses its data.
    /// - A replacement needs no cleanup or repair first.
    /// - Several members are not declared lost at once, because the rest may have no database quorum.
    pub rebalances_itself: bool,
    /// Joins, decommissions and replacements wait until every member reports `schema_agreed`.
    pub needs_schema_agreement: bool,
    /// The versions that an upgrade has to pass through, besides one of each major version.
    pub upgrade_gates: &'static [UpgradeGate],
    /// What must stay up for the database to serve.
    pub quorum: Quorum,
    /// How a member that has lost its data is replaced.
    pub replacement: Replacement,
    /// Who takes a backup.
    pub backup: BackupBy,
    /// The one member that takes a backup stops replicating meanwhile, so it is a secondary unless it is alone.
    pub backs_up_secondary: bool,
    /// Pools give their members different roles. They are not balanced against each other, and not every member holds data.
    pub has_roles: bool,
    /// Writes go through one member.
    pub has_primary: bool,
    /// A member must reach `Goal::Drain` before it is removed. Only applies with admin calls.
    pub drains: bool,
    /// A restore and the recovery of a lost majority start the cluster again from one member's staged data. See
    /// [`protocol::reseed`].
    pub reseeds: bool,
    /// A member that reports [`AdminReport::stale`] is replaced on its own PVC, like one that has lost its data.
    pub resyncs: bool,
    /// Members serve only in a group that the coordinator has had one of them start, and that forgets members that are down. A lost
    /// majority is recovered in the same way, not by a reseed. See [`protocol::regroup`].
    pub regroups: bool,
    /// The primary learns what is committed only from its standbys, so they stop after it has archived its last commits.
    pub archives_through_standbys: bool,
    /// No member can go back once all run a new release line, so an upgrade waits for an approval before the last.
    pub last_restart_finalizes: bool,
    /// The family's words in messages.
    pub terms: Terms,
    /// The rules that only this family has. Families with such rules live in this crate, so the trait is free to change.
    pub(crate) rules: &'static dyn DatabaseRules,
}

impl DatabaseTraits {
    /// The start for a new family: a database that elects its own leader, keeps all data on every member and takes admin calls.
    ///
    /// Assign the fields that differ in the initializer of a `static`.
    pub const fn neutral(name: &'static str) -> Self {
        Self {
            name,
            takes_admin_calls: true,
            rebalances_itself: false,
            needs_schema_agreement: true,
            upgrade_gates: &[],
            quorum: Quorum::Voters,
            replacement: Replacement::RemoveThenAdd,
            backup: BackupBy::OneMember,
            backs_up_secondary: false,
            has_roles: false,
            has_primary: false,
            drains: true,
            reseeds: false,
            resyncs: false,
            regroups: false,
            archives_through_standbys: false,
            last_restart_finalizes: false,
            terms: Terms::NEUTRAL,
            rules: &NeutralRules,
        }
    }

    /// Whether a spare takes over the tokens of the member that it replaces. Otherwise it joins like any new member.
    pub fn spare_takes_over(&self) -> bool {
        self.replacement == Replacement::TakeOver && !self.rebalances_itself
    }

    /// Changes a member's reports as they would be after `event`. `pilot plan` uses this in place of a database.
    pub fn predict(&self, event: Predicted<'_>, database: &mut DatabaseReport, mut admin: Option<&mut AdminReport>) {
        self.rules.predict(event, database, admin.as_deref_mut());
        if self.regroups
            && matches!(event, Predicted::Serving)
            && let Some(admin) = admin
        {
            // A forecast does not know the group, so it assumes one that no promise rules out.
            let report = GroupReport {
                standing: Standing::Active,
                last: Some(Group { generation: u32::MAX, lineage: 0 }),
                ..GroupReport::default()
            };
            admin.group = Some(report);
        }
    }
}

impl PartialEq for DatabaseTraits {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.upgrade_gates == other.upgrade_gates
    }
}

impl Eq for DatabaseTraits {}

impl fmt::Debug for DatabaseTraits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DatabaseTraits").field("name", &self.name).finish_non_exhaustive()
    }
}

/// What must stay up for a database to serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quorum {
    /// A majority of the replicas of each piece of data. Sizes and restarts depend on the reported replication factor.
    Replicas,
    /// A majority of the members that vote in the database's elections. No replication factor is needed.
    Voters,
}

/// How a member that has lost its data is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replacement {
    /// The new member takes over the old one's place and streams from the other replicas. This needs an approval, because the old
    /// process could take its place back.
    TakeOver,
    /// The database drops the old member and admits a new one. This needs an elected leader, and no approval while all data is
    /// available.
    RemoveThenAdd,
}

/// Who takes a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupBy {
    /// Each member saves its own data, so membership must not change meanwhile.
    EveryMember,
    /// One member saves the whole cluster's data, or asks the database to.
    OneMember,
}

/// What happens to a member in a forecast.
#[derive(Debug, Clone, Copy)]
pub enum Predicted<'a> {
    /// A pod is created in this pool. Its reports are copies of a serving member's.
    NewPod(Option<&'a Pool>),
    /// Its database serves, after a join or a restart.
    Serving,
    /// The admin calls for this goal have succeeded.
    Reached(Goal),
    /// Its database has stopped after its decommission.
    Stopped,
}

/// A family's words in messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// A StatefulSet of the cluster, such as `pool` or `rack`.
    pub pool: &'static str,
    /// The elected member, such as `primary` or `leader`.
    pub leader: &'static str,
    /// What a member holds, as in "moving its data to the other members".
    pub data: &'static str,
    /// The command that lists the database's members.
    pub list_members: &'static str,
    /// How a user drops a dead member, as an instruction.
    pub drop_dead_member: &'static str,
    /// The command that compares the members' schema versions, if there is one.
    pub compare_schemas: Option<&'static str>,
    /// What has its own replication factor, as in "no data has a second replica".
    pub replicated_unit: &'static str,
    /// What is wrong with a cluster that does not report `available`.
    pub unavailable: &'static str,
}

impl Terms {
    /// Words that fit any database.
    pub const NEUTRAL: Self = Self {
        pool: "pool",
        leader: "primary",
        data: "data",
        list_members: "pilot status",
        drop_dead_member: "remove it by hand",
        compare_schemas: None,
        replicated_unit: "data",
        unavailable: "the cluster does not serve all of its data",
    };
}
