//! The table of running work: what must hold for all of it, and its page in the manual.

use crate::reference::check;
use policies::assess::activity::{Activity, Admission, RestorePhase, admit};
use policies::policy::reference::REGENERATE;

const INTRODUCTION: &str = "\
# What can run at the same time

Work that *waits* starts by itself later. Work that is *refused* changes nothing: the message names the remedy, and you
request it again. Any pair that the table does not list can run at the same time.

- An *operation* is a formation, join, decommission, restart, replacement or recovery. Most backups, verifications and
  deletions wait at most two minutes for one. Cassandra's wait until it ends, unless it concerns a dead member.
- A *backup task* is a backup, verification, deletion or drill. One that you request also queues behind a promotion.
- A *restore* counts from its request to its end. Its download and its switch also have rows of their own.
- An *online import* counts from the start of its copy. A *cut-over* counts from `pilot promote` until the data is proven equal.
- A repair that you request does not wait for a datacenter's first rebuild to start. The removal of a datacenter waits for
  no rebuild or cleanup.
- Cassandra's decommission also waits for a backup or verification in which its member takes part.
- The data that a decommission has left on a volume is removed during the next join on that volume.

Each kind of work also has preconditions, such as serving members, one database version or an approval. `pilot why` names
the one that is not met.
";

fn title(activity: Activity) -> &'static str {
    match activity {
        Activity::Formation => "Formation",
        Activity::Join => "Join",
        Activity::Decommission => "Decommission",
        Activity::RingChange => "Cassandra's join or decommission",
        Activity::ScaleOut => "Rule that adds members",
        Activity::ScaleIn => "Rule that removes members",
        Activity::Restart => "Rolling restart",
        Activity::HealingRestart => "Restart of a member that is down",
        Activity::RackRestart => "Restart of a whole rack (instead of waiting, the rollout takes one member)",
        Activity::Replacement => "Replacement",
        Activity::Recovery => "Recovery of a lost majority",
        Activity::TopologyLock => "Claim on the topology lock",
        Activity::UpgradePause => "Approval of an upgrade",
        Activity::MajorUpgrade => "Restart for `pg_upgrade`",
        Activity::TlsChange => "Restart for a TLS step",
        Activity::PilotUpdate => "Pilot upgrade",
        Activity::Switchover => "Switchover",
        Activity::Maintenance => "Database maintenance",
        Activity::Spare => "Spare",
        Activity::Takeover => "Cassandra's spare",
        Activity::Cleanup => "Cleanup",
        Activity::Repair => "Repair or SSTable upgrade",
        Activity::ReplicationChange => "Change of a replication factor",
        Activity::Rebuild => "Rebuild",
        Activity::RebuildAwaited => "Datacenter without data",
        Activity::OldDataRemoval => "Removal of old data",
        Activity::Schedule => "Backup schedules and retention",
        Activity::Backup => "Backup",
        Activity::Snapshot => "Backup that takes snapshots",
        Activity::Verification => "Verification",
        Activity::Deletion => "Deletion of a backup",
        Activity::Drill => "Drill",
        Activity::SideRestore => "Dry run, or restore with `--only` and without `--replace`",
        Activity::Standby => "Standby",
        Activity::Demotion => "Demotion",
        Activity::Promotion => "Promotion of a standby",
        Activity::Import => "Online import",
        Activity::CutOver => "Cut-over or offline copy",
        Activity::AdoptionUndo => "`pilot adopt --undo`",
        Activity::Failover => "Failover",
        Activity::Regroup => "Regroup",
        Activity::Rotation => "New certificate or password",
        Activity::Cancellation => "`pilot follow cancel`, `promote --abort` and `demote --undo`",
        Activity::Pause => "Pause",
        Activity::Restore(RestorePhase::Awaited) => "Pending `restoreFrom`",
        Activity::Restore(RestorePhase::Queued) => "Restore",
        Activity::Restore(RestorePhase::Staging) => "Restore's download",
        Activity::Restore(RestorePhase::Approval) => "Restore's approval",
        Activity::Restore(RestorePhase::Switching) => "Restore's switch",
        Activity::Restore(RestorePhase::Incomplete) => "Incomplete restore",
    }
}

/// The sets of activities that the introduction names.
const GROUPS: [(&str, &[Activity]); 3] = [
    ("operation", Activity::OPERATIONS),
    ("backup task", &[Activity::Backup, Activity::Verification, Activity::Deletion, Activity::Drill]),
    (
        "restore",
        &[
            Activity::Restore(RestorePhase::Queued),
            Activity::Restore(RestorePhase::Staging),
            Activity::Restore(RestorePhase::Approval),
            Activity::Restore(RestorePhase::Switching),
        ],
    ),
];

/// States and steps that nothing requests.
const WITHOUT_ROW: [Activity; 5] = [
    Activity::RebuildAwaited,
    Activity::Snapshot,
    Activity::Restore(RestorePhase::Awaited),
    Activity::Restore(RestorePhase::Approval),
    Activity::Restore(RestorePhase::Incomplete),
];

fn cell(wanted: Activity, is_listed: fn(Admission) -> bool) -> String {
    let mut listed = Activity::ALL.to_vec();
    listed.retain(|running| is_listed(admit(wanted, *running)));
    let mut names = Vec::new();
    for (name, group) in GROUPS {
        if group.iter().all(|member| listed.contains(member)) {
            listed.retain(|activity| !group.contains(activity));
            names.push(name.to_owned());
        }
    }
    for activity in listed {
        let (initial, rest) = title(activity).split_at(1);
        names.push(initial.to_lowercase() + rest);
    }
    if names.is_empty() { "nothing".to_owned() } else { names.join(", ") }
}

#[test]
fn reference_of_running_work_is_not_stale() {
    let mut page =
        format!("<!-- Generated from policies/src/assess/activity/table.rs. Regenerate: {REGENERATE} -->\n\n");
    page += INTRODUCTION;
    page += "\n| Work | Waits for | Is refused during |\n| --- | --- | --- |\n";
    for &wanted in Activity::ALL.iter().filter(|activity| !WITHOUT_ROW.contains(activity)) {
        let waits = cell(wanted, |admission| matches!(admission, Admission::Waits(_)));
        let refused = cell(wanted, |admission| matches!(admission, Admission::Refused(_)));
        page += &format!("| {} | {waits} | {refused} |\n", title(wanted));
    }
    check("running-work.md", &page);
}

#[test]
fn failovers_and_cancellations_never_wait() {
    for wanted in [Activity::Failover, Activity::Regroup, Activity::Cancellation] {
        for &running in Activity::ALL {
            assert_eq!(admit(wanted, running), Admission::Beside, "{wanted:?} during {running:?}");
        }
    }
}

#[test]
fn no_claim_of_an_import_holds_up_healing() {
    let healing = [
        Activity::HealingRestart,
        Activity::Replacement,
        Activity::Recovery,
        Activity::Spare,
        Activity::Join,
        Activity::Promotion,
    ];
    for wanted in healing {
        for running in [Activity::Import, Activity::CutOver] {
            assert_eq!(admit(wanted, running), Admission::Beside, "{wanted:?} during {running:?}");
        }
    }
}
