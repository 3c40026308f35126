//! What a user or a fault does to bring each activity about.

use super::{MEMBERS, WITHIN, record, role, step};
use crate::support::{pass, size};
use engine::internal::{change_site, follow_server, import_mut, primary};
use engine::world::World;
use engine::world::schedule::Action;
use policies::internal::Activity;
use protocol::internal::standby::{Change, PromotionGoal, Site, SiteRole};
use protocol::request::{PAUSE, SWITCHOVER};
use serde_json::{Value, json};
use steps::internal::import::{Approval, Step};

/// For how long a node is down, in milliseconds: too short for a spare, and long enough.
const BRIEFLY: u64 = 30_000;
const LONG: u64 = 150_000;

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
}

impl Doing {
    pub(super) fn causing(activity: Activity) -> &'static [Self] {
        match activity {
            Activity::CutOver => &[Self::CutOver, Self::OfflineImport],
            Activity::Restore(_) | Activity::Formation | Activity::Schedule => &[Self::Restore],
            Activity::Restart | Activity::HealingRestart | Activity::TlsChange => &[Self::Rollout],
            Activity::Demotion => &[Self::Demote],
            Activity::Import => &[Self::Import],
            Activity::Standby => &[Self::Follow],
            Activity::Promotion => &[Self::Promote],
            Activity::Cancellation => &[Self::Cancel],
            Activity::Switchover => &[Self::Switchover],
            Activity::Failover => &[Self::Failover],
            Activity::Join | Activity::RingChange | Activity::Cleanup => &[Self::ScaleOut],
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
            // These need another model or layout, and have scenarios of their own.
            Activity::Recovery
            | Activity::Regroup
            | Activity::Maintenance
            | Activity::UpgradePause
            | Activity::TopologyLock
            | Activity::Rebuild
            | Activity::RebuildAwaited
            | Activity::Deletion => &[],
            // These act on files and Secrets, which the simulator does not have.
            Activity::MajorUpgrade | Activity::OldDataRemoval | Activity::Rotation | Activity::AdoptionUndo => &[],
        }
    }

    pub(super) fn needs_primary(self) -> bool {
        let moves =
            [Self::CutOver, Self::Import, Self::OfflineImport, Self::Demote, Self::Follow, Self::Promote, Self::Cancel];
        moves.contains(&self) || [Self::Switchover, Self::Failover].contains(&self)
    }

    /// Brings about the state that it starts from, unless the other doing's state prevents that.
    pub(super) fn prepare(self, world: &mut World) {
        if self == Self::CutOver || self == Self::OfflineImport {
            follow_server(world, self == Self::CutOver);
            world.run_while_not(60_000, |world| step(world) == Some(Step::Ready));
        } else if self == Self::Promote {
            change_site(world, Change::Follow);
            pass(world, 15_000);
        }
    }

    /// A request may be refused: the invariants say whether it had to be.
    pub(super) fn begin(self, world: &mut World) {
        let primary = primary(world).unwrap_or(0);
        let serial = u32::try_from(world.now() / 1_000).expect("a short run");
        match self {
            Self::CutOver | Self::OfflineImport => {
                _ = import_mut(world).expect("an import").stored.promote(Approval::default());
            }
            Self::Import => follow_server(world, true),
            Self::Demote => change_site(world, Change::Demote(None)),
            Self::Follow => change_site(world, Change::Follow),
            Self::Promote => change_site(world, Change::Promote(PromotionGoal::AtLeast(1))),
            Self::Cancel => match import_mut(world) {
                Some(import) => _ = import.stored.cancel(),
                None => step_back(world),
            },
            Self::Restore => request_task(world, json!({ "action": "replace" })),
            Self::DryRun => request_task(world, json!({ "action": "replace", "dryRun": true })),
            Self::Backup => request_task(world, json!({ "action": "create" })),
            Self::Verify => request_task(world, json!({ "action": "verify" })),
            Self::Drill => request_task(world, json!({ "action": "drill" })),
            Self::Rollout => world.act(&Action::Template(1)),
            Self::PilotUpgrade => world.act(&Action::PilotImage(1)),
            Self::ScaleOut => world.act(&Action::Scale(MEMBERS + 1)),
            Self::ScaleIn => world.act(&Action::Scale(MEMBERS - 1)),
            Self::Failover => world.act(&Action::LoseNode(primary, BRIEFLY)),
            Self::LoseNode => world.act(&Action::LoseNode(1, LONG)),
            Self::LoseVolume => world.act(&Action::LoseVolume(1)),
            Self::Switchover => world.request(SWITCHOVER, Some(&format!("{serial} from=db-{primary}"))),
            Self::Repair => world.request("repair", Some(&serial.to_string())),
            Self::Pause => world.request(PAUSE, Some("test")),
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
                Self::Promote => Site::of(&new.jobs).completed.is_some(),
                Self::Restore => new.awaited().next().is_some(),
                Self::DryRun | Self::Backup | Self::Verify | Self::Drill => {
                    outcomes.any(|outcome| outcome.request.is_some() && outcome.error.is_none())
                }
                Self::Rollout | Self::LoseNode => new.next_operation > old.next_operation,
                Self::LoseVolume => new.members != old.members || new.awaited().next().is_some(),
                Self::PilotUpgrade => new.epoch > old.epoch,
                Self::ScaleOut | Self::ScaleIn => size(world) != size(before),
                Self::Failover | Self::Switchover => primary(world).is_some_and(|now| Some(now) != primary(before)),
                Self::Repair => new.jobs.repair.is_some(),
                Self::Pause => new.condition("Paused").is_some(),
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
        SiteRole::Promoting => change_site(world, Change::Abort),
        SiteRole::Standby => change_site(world, Change::Cancel),
        SiteRole::Demoted => change_site(world, Change::Reopen),
        SiteRole::Primary => {}
    }
}
