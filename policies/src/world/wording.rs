//! The sentences of shared decisions that a family of databases may put in its own words.

use protocol::datacenter::ClaimId;
use protocol::id::DatabaseIdentity;

/// A family's sentences. It starts from [`Wording::NEUTRAL`] and replaces those that it has better words for.
pub(crate) struct Wording {
    /// The reason for commanding `Goal::Admit`.
    pub(crate) admit: &'static str,
    /// The reason for `Goal::CancelDrain`.
    pub(crate) cancel_drain: &'static str,
    /// The reason for `Goal::Remove`, for a member that is back after its decommission.
    pub(crate) remove_again: &'static str,
    /// The reason for `Goal::PrepareRestart`.
    pub(crate) prepare_restart: &'static str,
    /// The reason for `Goal::FinishRestart`.
    pub(crate) finish_restart: &'static str,
    /// What the next restart waits for while `Goal::FinishRestart` is due.
    pub(crate) awaiting_finish_restart: &'static str,
    /// The reason for `Goal::Enrol`.
    pub(crate) enrol: &'static str,
    /// The reason for `Goal::Tidy`.
    pub(crate) tidy: &'static str,
    /// The reason for `Goal::Configure`.
    pub(crate) configure: &'static str,
    /// Why the cluster is not ready although all members serve.
    pub(crate) unhealthy: &'static str,
    /// The members that vote in the database's elections.
    pub(crate) voters: &'static str,
    /// What a new cluster is restored from.
    pub(crate) backup: &'static str,
    /// Why a lost member took no data with it.
    pub(crate) nothing_lost: &'static str,
    /// The data of users that has its own replication factor.
    pub(crate) user_data: &'static str,
    /// How a user drops a dead member.
    pub(crate) remove_member: &'static str,
    /// The same for the member with this ID, as an instruction.
    pub(crate) remove_this_member: fn(&DatabaseIdentity) -> String,
    /// How a user drops this claim on the topology lock, as an instruction.
    pub(crate) drop_claim: fn(&ClaimId) -> String,
    /// What a survivor at this position has, after "has".
    pub(crate) applied: fn(u64) -> String,
    /// What to run to repair a member.
    pub(crate) repair: &'static str,
    /// What to run on a member to delete the data that it no longer owns.
    pub(crate) cleanup: &'static str,
    /// The setting for how long deletions are remembered.
    pub(crate) tombstone_lifetime: &'static str,
    /// The database's own scheduler of repairs.
    pub(crate) own_repairs: &'static str,
    /// The storage mode that the previous major version can read.
    pub(crate) old_storage_mode: &'static str,
    /// The setting that selects a storage mode.
    pub(crate) storage_mode_setting: &'static str,
    /// What leaving the old storage mode involves.
    pub(crate) leaving_old_storage_mode: &'static str,
    /// The reason for starting the job that rewrites the data files after an upgrade.
    pub(crate) rewriting_files: &'static str,
    /// How to return to the old version from the pause of an upgrade.
    pub(crate) going_back: &'static str,
    /// The tables that the database does not replicate.
    pub(crate) unreplicated_tables: &'static str,
    /// How to make it replicate them, as an instruction.
    pub(crate) replicate_tables: &'static str,
}

impl Wording {
    /// Sentences that fit any database.
    pub(crate) const NEUTRAL: Self = Self {
        admit: "it has found the cluster: admitting it as a member",
        cancel_drain: "it is not being decommissioned: cancelling its drain",
        remove_again: "it reappeared after its decommission: removing it again",
        prepare_restart: "preparing the cluster for its restart",
        finish_restart: "undoing the preparations for the last restart",
        awaiting_finish_restart: "waiting until the preparations for the last restart are undone",
        enrol: "recording the list of members in the database",
        tidy: "clearing what former members left in the database",
        configure: "applying the dynamic cluster settings",
        unhealthy: "the cluster does not serve all of its data",
        voters: "voting members",
        backup: "backup",
        nothing_lost: "the other members have all data",
        user_data: "user data",
        remove_member: "a manual removal",
        remove_this_member: |identity| format!("remove {identity} with the database's own tools"),
        drop_claim: |id| format!("drop the claim {id} with the database's own tools"),
        applied: |position| format!("applied {position} log entries"),
        repair: "a repair",
        cleanup: "a cleanup",
        tombstone_lifetime: "the time for which deletions are remembered",
        own_repairs: "the database's own repair schedule",
        old_storage_mode: "the old storage mode",
        storage_mode_setting: "storage mode",
        leaving_old_storage_mode: "it restarts every member twice, and rewrites the data files",
        rewriting_files: "all members run in the new storage mode: rewriting the data files",
        going_back: "To go back, revert the image",
        unreplicated_tables: "tables",
        replicate_tables: "move the rows into replicated tables",
    };
}
