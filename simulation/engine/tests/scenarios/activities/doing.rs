//! What a user or a fault does to bring each activity about.

use super::setting::Setting;
use super::{MEMBERS, WITHIN, record, role, step};
use crate::support::{pass, size, until};
use engine::world::World;
use engine::world::schedule::Action;
use engine::world::versions::holding;
use policies::assess::activity::Activity;
use policies::plan::condition::{REBUILD_NEEDED, UPGRADE_PAUSED};
use protocol::rebuild::REBUILD;
use protocol::request::{PAUSE, SWITCHOVER};
use protocol::standby::{Change, PromotionGoal, SiteRole};
use serde_json::{Value, json};
use steps::import::{Approval, Step};

/// For how long a node is down, in milliseconds: too short for a spare, and long enough.
const BRIEFLY: u64 = 30_000;
pub(super) const LONG: u64 = 150_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doing {
    CutOver,
    Restore,
    Rollout,
    Demote,
    Import,
    OfflineImport,
    Follow,
    Promote,
    Cancel,
    Switchover,
    Failover,
    ScaleOut,
    ScaleIn,
    PilotUpgrade,
    LoseVolume,
    LoseNode,
    Backup,
    Verify,
    Drill,
    DryRun,
    Repair,
    Pause,
    Delete,
    LoseMajority,
    KillAll,
    Defragment,
    FinishUpgrade,
    Rebuild,
}

impl Doing {
    pub(super) fn causing(activity: Activity) -> &'static [Self] {
        match activity {
            Activity::CutOver => &[Self::CutOver, Self::OfflineImport],
            Activity::Restore(_) | Activity::Formation | Activity::Schedule => &[Self::Restore],
            Activity::Restart | Activity::HealingRestart | Activity::RackRestart | Activity::TlsChange => {
                &[Self::Rollout]
            }
            Activity::Demotion => &[Self::Demote],
            Activity::Import => &[Self::Import],
            Activity::Standby => &[Self::Follow],
            Activity::Promotion => &[Self::Promote],
            Activity::Cancellation => &[Self::Cancel],
            Activity::Switchover => &[Self::Switchover],
            Activity::Failover => &[Self::Failover],
            Activity::Join | Activity::RingChange | Activity::Cleanup | Activity::TopologyLock => &[Self::ScaleOut],
            Activity::Decommission => &[Self::ScaleIn],
            Activity::PilotUpdate => &[Self::PilotUpgrade],
            Activity::Replacement => &[Self::LoseVolume],
            Activity::Spare | Activity::Takeover => &[Self::LoseNode],
            Activity::Backup | Activity::Snapshot => &[Self::Backup],
            Activity::Verification => &[Self::Verify],
            Activity::Drill => &[Self::Drill],
            Activity::SideRestore => &[Self::DryRun],
            Activity::Repair => &[Self::Repair],
            Activity::Pause => &[Self::Pause],
            Activity::Deletion => &[Self::Delete],
            Activity::Recovery => &[Self::LoseMajority],
            Activity::Regroup => &[Self::KillAll],
            Activity::Maintenance => &[Self::Defragment],
            Activity::UpgradePause => &[Self::FinishUpgrade],
            Activity::Rebuild | Activity::RebuildAwaited => &[Self::Rebuild],
            // These need a policy with rules: see `autoscaling` and `settling`.
            Activity::ScaleOut | Activity::ScaleIn => &[],
            // The model ring has no declared keyspaces.
            Activity::ReplicationChange => &[],
            // These act on files and Secrets, which the simulator does not have.
            Activity::MajorUpgrade | Activity::OldDataRemoval | Activity::Rotation | Activity::AdoptionUndo => &[],
        }
    }

    /// Whether the simulator can bring it about there.
    pub(super) fn applies(self, setting: Setting) -> bool {
        match self {
            Self::CutOver | Self::Import | Self::OfflineImport | Self::Cancel => setting == Setting::Postgresql,
            Self::Demote | Self::Follow | Self::Promote | Self::LoseMajority => setting == Setting::Postgresql,
            Self::Restore => setting == Setting::Postgresql || setting.is_ring(),
            Self::Switchover | Self::Failover => !setting.is_ring(),
            Self::Repair => setting.is_ring(),
            Self::KillAll | Self::Defragment | Self::FinishUpgrade | Self::Rebuild => setting.purpose() == Some(self),
            Self::Rollout | Self::PilotUpgrade | Self::ScaleOut | Self::ScaleIn | Self::Pause => true,
            Self::LoseVolume | Self::LoseNode => true,
            Self::Backup | Self::Verify | Self::Drill | Self::DryRun | Self::Delete => true,
        }
    }

    /// Brings about the state that it starts from, unless the other doing's state prevents that.
    pub(super) fn prepare(self, world: &mut World) {
        if self == Self::CutOver || self == Self::OfflineImport {
            world.follow_server(self == Self::CutOver);
            world.run_while_not(60_000, |world| step(world) == Some(Step::Ready));
        } else if self == Self::Promote {
            world.change_site(Change::Follow);
            pass(world, 15_000);
        } else if self == Self::Delete {
            Self::Backup.begin(world);
            world.run_while_not(60_000, |world| world.backups.complete.len() > 1);
        } else if self == Self::FinishUpgrade {
            world.act(&Action::Template(holding(1)));
            until(world, WITHIN, "the upgrade's pause", |world| record(world).condition(UPGRADE_PAUSED.name).is_some());
        }
    }

    /// A request may be refused: the invariants say whether it had to be.
    pub(super) fn begin(self, world: &mut World) {
        let primary = world.primary_ordinal().unwrap_or(0);
        let serial = u32::try_from(world.now() / 1_000).expect("a short run");
        match self {
            Self::CutOver | Self::OfflineImport => {
                _ = world.import_mut().expect("an import").stored.promote(Approval::default());
            }
            Self::Import => world.follow_server(true),
            Self::Demote => world.change_site(Change::Demote(None)),
            Self::Follow => world.change_site(Change::Follow),
            Self::Promote => world.change_site(Change::Promote(PromotionGoal::AtLeast(1))),
            Self::Cancel => match world.import_mut() {
                Some(import) => _ = import.stored.cancel(),
                None => step_back(world),
            },
            Self::Restore => request_task(world, json!({ "action": "replace" })),
            Self::DryRun => request_task(world, json!({ "action": "replace", "dryRun": true })),
            Self::Backup => request_task(world, json!({ "action": "create" })),
            Self::Verify => request_task(world, json!({ "action": "verify" })),
            Self::Drill => request_task(world, json!({ "action": "drill" })),
            Self::Rollout => {
                let release = world.releases().into_values().max().unwrap_or(0);
                world.act(&Action::Template(holding(release) + 1));
            }
            Self::PilotUpgrade => world.act(&Action::PilotImage(1)),
            Self::ScaleOut => world.act(&Action::Scale(MEMBERS + 1)),
            Self::ScaleIn => world.act(&Action::Scale(MEMBERS - 1)),
            Self::Failover => world.act(&Action::LoseNode(primary, BRIEFLY)),
            Self::LoseNode => world.act(&Action::LoseNode(1, LONG)),
            Self::LoseVolume => world.act(&Action::LoseVolume(1)),
            Self::Switchover => world.request(SWITCHOVER, Some(&format!("{serial} from=db-{primary}"))),
            Self::Repair => world.request("repair", Some(&serial.to_string())),
            Self::Pause => world.request(PAUSE, Some("test")),
            Self::Delete => {
                if let [oldest, _, ..] = &world.backups.complete[..] {
                    let request = json!({ "action": "delete", "backup": oldest });
                    request_task(world, request);
                }
            }
            Self::LoseMajority => {
                world.act(&Action::LoseVolume(0));
                world.act(&Action::LoseVolume(2));
            }
            Self::KillAll => (0..MEMBERS).for_each(|ordinal| world.act(&Action::KillDatabase(ordinal))),
            Self::Defragment => world.fragment_etcd(),
            Self::FinishUpgrade => world.act(&Action::Approve),
            Self::Rebuild => world.request(REBUILD, Some(&format!("{serial} now from=dc1"))),
        }
    }

    /// Waits until it has had its effect, or is well on the way to it.
    pub(super) fn takes_effect(self, before: &World, world: &mut World) -> bool {
        let old = record(before);
        world.run_while_not(WITHIN, |world| {
            let new = record(world);
            let mut outcomes = new.jobs.backups.iter().flat_map(|backups| &backups.outcomes);
            match self {
                Self::CutOver | Self::OfflineImport => step(world) == Some(Step::Done),
                Self::Import => step(world) == Some(Step::Ready),
                Self::Cancel => step(world).is_none_or(|step| step == Step::Cancelled),
                Self::Demote => role(world) == SiteRole::Demoted,
                Self::Follow => role(world) == SiteRole::Standby,
                Self::Promote => new.jobs.site.completed.is_some(),
                Self::Restore => new.awaited().next().is_some(),
                Self::DryRun | Self::Backup | Self::Verify | Self::Drill => {
                    outcomes.any(|outcome| outcome.request.is_some() && outcome.error.is_none())
                }
                Self::Rollout | Self::LoseNode => new.next_operation > old.next_operation,
                Self::LoseVolume => new.members != old.members || new.awaited().next().is_some(),
                Self::PilotUpgrade => new.epoch > old.epoch,
                Self::ScaleOut | Self::ScaleIn => size(world) != size(before),
                Self::Failover | Self::Switchover => {
                    world.primary_ordinal().is_some_and(|now| Some(now) != before.primary_ordinal())
                }
                Self::Repair => new.jobs.repair.is_some(),
                Self::Pause => new.condition("Paused").is_some(),
                Self::Delete => !world.backups.complete.contains(&before.backups.complete[0]),
                Self::LoseMajority => {
                    new.awaited().any(|(_, approval)| approval.operation.as_str().contains("recover"))
                }
                Self::KillAll => new.regroup.open.is_some(),
                Self::Defragment => world.marks.count("maintenance defragment") > 0,
                Self::FinishUpgrade => world.compatibility_of_mongodb() == 1,
                Self::Rebuild => new.condition(REBUILD_NEEDED.name).is_none(),
            }
        })
    }
}

fn request_task(world: &mut World, mut request: Value) {
    request["id"] = json!(world.now().to_string());
    world.request("backup", Some(&request.to_string()));
}

/// Requests the next change on the way back to a site that serves its own data.
pub(super) fn step_back(world: &mut World) {
    match role(world) {
        SiteRole::Promoting => world.change_site(Change::Abort),
        SiteRole::Standby => world.change_site(Change::Cancel),
        SiteRole::Demoted => world.change_site(Change::Reopen),
        SiteRole::Primary => {}
    }
}
