//! The runs in which planted bugs can show.

use super::Planted;
use crate::world::database::{Kind, Model};
use crate::world::fault::schedule::{Action, Whom};
use crate::world::invariant::rule::Rule;
use crate::world::run::{Options, run};
use std::time::Duration;

impl Planted {
    /// Whether the same run keeps this rule when the bug is not there: only then the bug has been found by it. Another rule it may
    /// break: what a person has to mend does not come to rest by itself.
    pub fn is_the_cause(self, seed: u64, broken: Rule) -> bool {
        run(Options { planted: None, ..self.options(seed) }).verdict.is_none_or(|(rule, _)| rule != broken)
    }

    /// A run in which the bug can show.
    pub fn options(self, seed: u64) -> Options {
        let options = match self {
            // Somebody must lose its memory within the seconds in which two epochs have a coordinator each, and hear
            // only the older one: too narrow for the swarm, so the runs are drawn around it.
            Self::NoFloor => Options::forgotten(seed),
            // Likewise: just the eviction has to be the write that is late.
            Self::BlindEviction => Options::rolled(seed),
            // The database itself lets nobody join while somebody does; it lets others leave.
            Self::JoinedTooSoon => {
                let mut options = Options { approves: true, ..Options::large(seed, 5) };
                options.rules.limits.settle = Duration::from_secs(1);
                // As long as the data is lost nobody leaves.
                let fewer = 65_000 + seed % 40 * 2_000;
                options.schedule = vec![(60_000, Action::LoseVolume(1)), (fewer, Action::Scale(4))];
                Options { faults_end: 240_000, ..options }
            }
            // Somebody must hang while others are to be restarted.
            Self::PortIsEnough => {
                let mut options = Options::large(seed, 4);
                let hangs = 60_000 + seed % 60 * 1_000;
                options.schedule = vec![(60_000, Action::Template(1)), (hangs, Action::HangDatabase(0, 120_000))];
                Options { faults_end: 240_000, ..options }
            }
            // A member leaves, and its claim is used again.
            Self::NotMovedAside => Options::grown_again(seed),
            // Rows are deleted between a join and a decommission.
            Self::CleanupOff => Options::grown_again(seed),
            // A declared member must be away while the cluster is founded.
            Self::FoundingByMajority => {
                let mut options = Options::swarm(seed);
                options.schedule.push((0, Action::LoseNode(2, 90_000)));
                options
            }
            Self::ApprovedUnrepaired => Options::losing(seed),
            Self::DataVersionUnread => Options::upgraded(seed),
            Self::TombstonesUntold => Options::away(seed),
            Self::StatusUnsent => Options { document: Some(policies::world::Kept::Object), ..Options::standing(seed) },
            // A disk is lost, and nobody approves anything.
            Self::ApprovalAssumed => Options { approves: false, ..Options::losing(seed) },
            // No disk is lost, and a person believes what he reads.
            Self::EmptyUnlooked => {
                let mut options = Options::losing(seed);
                options.schedule.retain(|(_, action)| !matches!(action, Action::LoseVolume(_) | Action::Scale(_)));
                options
            }
            // A disk is lost before anybody has recorded whose it was.
            Self::DataUnlooked => {
                let mut options = Options::adopted(seed);
                options.schedule.insert(0, (20_000, Action::LoseVolume(1)));
                options
            }
            Self::AdoptsTheFirst => Options::adopted(seed),
            Self::RemovesUnasked
            | Self::AdoptsStarted
            | Self::AddsVoters
            | Self::BeginsNewAgain
            | Self::NoSync
            | Self::ForcesNew
            | Self::CopiesUncounted
            | Self::LeavesWithVote
            | Self::ClearsAtOnce
            | Self::ExclusionsForgotten
            | Self::DrainUncounted
            | Self::ThresholdOff
            | Self::NamesMastersAgain
            | Self::HealthUnread
            | Self::AllocatesEmpty => {
                // The model that has the bug knows where it shows.
                let run = Model::all().find_map(|model| model.0.planted_run(self, seed));
                run.unwrap_or_else(|| Options::swarm(seed))
            }
            Self::WallClock
            | Self::BlindRenewal
            | Self::PromiseBeforeDisk
            | Self::BlindRecord
            | Self::ShortLease
            | Self::SilentByOne
            | Self::ErrorIsAbsence
            | Self::LeaveUnasked
            | Self::RetiredIsEmpty
            | Self::StaleAsFresh
            | Self::LeavingIsGone
            | Self::CopiesUnread
            | Self::SeedsItself
            | Self::StampUnread
            | Self::SizeSeenOnce
            | Self::AwayUnseen
            | Self::LeaseAlwaysNew
            | Self::StepInsideOldLease
            | Self::UidLeftOut
            | Self::IntentBeforeRecord
            | Self::HashOrder
            | Self::PermissionForAnyPod
            | Self::FieldLost
            | Self::StopsWithoutApi
            | Self::StampAssumed
            | Self::ClientRetries
            | Self::RefusedIsDone
            | Self::JoiningIsServing
            | Self::EventsAgain => Options::swarm(seed),
            // All come up at once.
            Self::SeedsOthersOnly => Options::large(seed, 3),
            // Somebody goes on in a pod that was deleted by force.
            Self::VolumeUnlocked => of_three(seed, [(60_000, Action::DeleteByForce(1, 0, 120_000))]),
            Self::OwnerUnread => of_three(seed, [(60_000, Action::ForeignPod(3)), (61_000, Action::Scale(4))]),
            // Of two front ends one lags behind, while there is much to write.
            Self::VersionsOpaque => {
                let lags = Action::LaggingFront(Whom::Coordinator, 120_000);
                of_three(seed, [(60_000 + seed % 20 * 500, lags), (61_000, Action::Scale(5))])
            }
            // Two of three who decide have lost their volumes, and nobody has vouched for anything.
            Self::CountedByName => of_three(
                seed,
                [(60_000, Action::LoseClaim(1)), (61_000, Action::LoseClaim(2)), (120_000, Action::Template(1))],
            ),
            // One that was rolled already is away for long, and the policy lets two be.
            Self::CopiesOverstated => {
                let mut options = Options::large(seed, 5);
                options.rules.limits.rollout.max_unavailable = 2;
                let lost = 100_000 + seed % 40 * 1_000;
                options.schedule = vec![(60_000, Action::Template(1)), (lost, Action::LoseNode(4, 240_000))];
                Options { faults_end: 360_000, ..options }
            }
            // Who is told to join forgets that again.
            Self::OrderedOnce => {
                let forgets = 63_000 + seed % 30 * 100;
                of_three(seed, [(60_000, Action::Scale(4)), (forgets, Action::LoseMemory(3))])
            }
            // The front end still shows the end of the pod before.
            Self::OwnPodByName => {
                let stale = Action::StaleReads(Whom::Ordinal(1), 90_000);
                of_three(seed, [(60_000, Action::DeletePod(1)), (60_200, stale)])
            }
            Self::FirstMarkForAll => Options::calm(seed, 3),
            Self::RollTakenForDone => Options::rolled(seed),
            Self::LeftToldOnce | Self::LeaverFromList => {
                Options { database: Kind::default(), ..Options::standing(seed) }
            }
            Self::LeaveForgotten => {
                let again = 66_000 + seed % 40 * 1_000;
                let mut options = Options::large(seed, 4);
                options.schedule = vec![(60_000, Action::Scale(3)), (again, Action::Scale(5))];
                Options { faults_end: 240_000, ..options }
            }
        };
        Options { planted: Some(self), ..options }
    }
}

/// Three members that have been there for long, and this happens.
fn of_three(seed: u64, schedule: impl Into<Vec<(u64, Action)>>) -> Options {
    Options { schedule: schedule.into(), faults_end: 200_000, ..Options::large(seed, 3) }
}
