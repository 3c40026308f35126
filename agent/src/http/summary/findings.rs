//! What stands between the cluster and good health, and what the user can do about it.

use super::admin::AdminView;
use super::site::FencedSite;
use super::{Level, cluster_name, disk_percent, is_datacenter_removed, is_rebuilding, overview, phase, phase_name};
use super::{coordinator, headline, hold, protection, rules, writes};
use crate::clock::unix_now;
use policies::database::Terms;
use policies::job::backup::LOG_ARCHIVE_GAP;
use policies::plan::Rule;
use protocol::admin::HealthLevel;
use protocol::database::DatabasePhase;
use protocol::overview::Notice;
use protocol::view::Liveness;
use serde::Serialize;
use steps::pilot::state::{MemberState, StateDocument};

/// A volume this full, in percent, needs the user.
const DISK_FULL: u64 = 90;
/// For how many gossip intervals a pilot that has just appeared may be silent.
const NEW_PILOT_ROUNDS: f64 = 10.0;
const NOTHING: &str = "nothing: this ends by itself";
/// The conditions that can be the reason why clients cannot write. In an outage, all others are listed last.
const OUTAGE_CONDITIONS: [&str; 19] = [
    "ClientsHeld",
    "DataInconsistent",
    "DataLost",
    "DatabaseCrashing",
    "DatacenterRemoval",
    "DatacenterRemoved",
    "DiskPressure",
    "ForeignVolume",
    "GroupDown",
    "JoinFailing",
    "NoClusterManager",
    "QuotaExceeded",
    "RestoreIncomplete",
    "RingProblem",
    "ServerFailing",
    "ShardsUnavailable",
    "TransactionIdsExhausted",
    "UnknownMember",
    "VersionRefused",
];

#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    /// `Healthy` for a mere note, `Working` for a wait.
    pub(crate) level: Level,
    pub(crate) message: String,
    pub(crate) action: String,
    /// Set if it comes from the coordinator.
    pub(crate) notice: Option<Notice>,
}

impl Finding {
    pub(super) fn new(level: Level, message: impl Into<String>, action: impl Into<String>) -> Self {
        Self { level, message: message.into(), action: action.into(), notice: None }
    }

    pub(crate) fn first_sentence(&self) -> &str {
        headline::first_sentence(&self.message)
    }

    fn condition(&self) -> Option<&str> {
        self.notice.as_ref()?.condition.as_deref()
    }

    /// Whether this is a condition that cannot explain an outage, such as a backup that has failed.
    pub(super) fn is_background(&self) -> bool {
        self.condition().is_some_and(|condition| !OUTAGE_CONDITIONS.contains(&condition))
    }

    /// Whether this only records a task or request that failed earlier, and changed nothing.
    fn is_past(&self) -> bool {
        matches!(self.condition(), Some("RestoreFailed" | "BackupFailed" | "DrillFailed" | "VolumeExpansionRefused"))
    }

    pub(crate) fn awaits_approval(&self) -> bool {
        self.notice.as_ref().is_some_and(|notice| notice.approval.is_some() && !notice.approved)
    }
}

/// All findings, the most urgent first.
pub(super) fn all(state: &StateDocument, admin: &AdminView, namespace: Option<&str>) -> Vec<Finding> {
    let namespace = namespace.map(|name| format!(" -n {name}")).unwrap_or_default();
    let notices = overview(state).into_iter().flat_map(|overview| &overview.notices);
    let notices = notices.filter(|notice| !admin.writes.repeats(notice) && !is_refused_request(notice));
    let failed_hand_over = writes::failed_hand_over(state, admin);
    let is_blocked = failed_hand_over.as_ref().is_some_and(|finding| finding.level == Level::Attention);
    let mut findings = admin.writes.sick_volumes();
    findings.extend(mesh(state, &namespace));
    // Sessions that wait for a lock soon take every connection.
    findings.extend(admin.bottlenecks(state, &namespace));
    // A full server also raises conditions, which do not name the cause.
    findings.extend(admin.writes.failed_logins(&namespace));
    findings.extend(failed_hand_over);
    findings.extend(notices.map(|notice| of_notice(state, notice, &admin.traits.terms, &namespace)));
    if protection::is_closing_gap(state, admin) {
        let is_gap = |finding: &&mut Finding| finding.condition() == Some(LOG_ARCHIVE_GAP);
        for finding in findings.iter_mut().filter(is_gap) {
            finding.level = Level::Working;
            finding.action = NOTHING.to_owned();
        }
    }
    if is_blocked {
        // The pause between two attempts ends by itself, but the failure does not.
        findings.retain(|finding| finding.action != NOTHING || finding.notice.as_ref().is_some_and(|it| it.approved));
    }
    findings.extend(admin.writes.stalled_commits());
    findings.extend(admin.writes.unready_primary());
    findings.extend(admin.writes.crashing_pilots());
    findings.extend(unlisted_crashes(state, admin, &findings, &namespace));
    findings.extend(admin.writes.gossip_over_tcp());
    findings.extend(admin.writes.differing_settings());
    findings.extend(rules::findings(&admin.writes.rules, unix_now()));
    // An isolated pilot knows nothing about the others, and must not suggest replacing them.
    let is_isolated = is_isolated(state);
    if !is_isolated {
        findings.extend(writes::missing_primary(state, admin));
    }
    let members = state.members.iter().filter(|member| !is_isolated || member.name == state.me.name);
    // A sick volume explains whatever its database does.
    let members = members.filter(|member| !admin.writes.has_sick_volume(&member.name));
    // The condition says what happens to a member that is down.
    let members = members.filter(|member| !gets_spare(state, member));
    if !is_datacenter_removed(state) {
        findings.extend(members.filter_map(|member| of_member(state, member, &namespace)));
    }
    findings.extend(database_health(admin));
    findings.extend(FencedSite::of(state, admin).as_ref().and_then(FencedSite::wait));
    // It comes last, because any other wait, such as that for a switchover, explains it.
    if !is_isolated {
        findings.extend(writes::unrouted_primary(state, admin));
    }
    // An open operation may stop all members, and a condition may then be why it does not finish.
    let is_planned = state.operation.is_some() || state.backups.as_ref().is_some_and(|backups| backups.restoring);
    let is_outage = is_outage(state, admin);
    let is_degraded = headline::is_degraded(state, admin);
    findings.sort_by_key(|finding| {
        let is_last = is_outage && (finding.is_background() || finding.level == Level::Healthy);
        let is_unrelated = is_degraded && headline::is_unrelated(finding);
        (is_last && !is_planned, std::cmp::Reverse(finding.level), is_last, is_unrelated, finding.is_past())
    });
    hold::explain(&mut findings);
    if let Some(restored) = super::copies::finding(state, &namespace) {
        // The missing quorum and the stopped members follow from it, and their advice would mislead.
        findings.retain(Finding::awaits_approval);
        findings.insert(0, restored);
    }
    findings
}

fn gets_spare(state: &StateDocument, member: &MemberState) -> bool {
    let mut notices = overview(state).into_iter().flat_map(|overview| &overview.notices);
    let names_it = |notice: &Notice| notice.message.split(' ').any(|word| word == member.name.as_str());
    member.liveness != Liveness::Live
        && notices
            .any(|notice| notice.condition.as_deref() == Some("MemberDown") && heals_itself(notice) && names_it(notice))
}

/// Whether this is the refusal of a switchover, a job or a backup. The request has ended, and its command and the history say why.
fn is_refused_request(notice: &Notice) -> bool {
    let is_request = notice.rule == Rule::JobRequested.word() || notice.rule == Rule::Backup.word();
    is_request && notice.refused && notice.condition.is_none()
}

/// Whether clients cannot write now.
pub(super) fn is_outage(state: &StateDocument, admin: &AdminView) -> bool {
    let serves = |member: &MemberState| member.liveness == Liveness::Live && phase(member) == DatabasePhase::Serving;
    let is_unseen = |member: &MemberState| member.liveness != Liveness::Live || phase(member) == DatabasePhase::Unknown;
    // A pilot that has just started knows neither its peers nor its own server.
    if is_isolated(state) && state.members.iter().all(is_unseen) {
        return false;
    }
    !state.members.iter().any(serves)
        || admin.writes.is_stalled()
        || (admin.lacks_leader() && !writes::has_unreported_primary(state, admin))
        || admin.health.as_ref().is_some_and(|health| health.level == HealthLevel::Unavailable)
}

fn is_isolated(state: &StateDocument) -> bool {
    state.roster.len() > 1 && state.members.iter().filter(|member| member.liveness == Liveness::Live).count() == 1
}

fn mesh(state: &StateDocument, namespace: &str) -> Vec<Finding> {
    let (me, mut findings) = (&state.me.name, Vec::new());
    let mut add = |message: String, action: &str| findings.push(Finding::new(Level::Attention, message, action));
    if let Some(trouble) = &state.me.trouble {
        add(format!("{me}: {trouble}"), &format!("read `kubectl{namespace} logs {me} -c pilot`"));
    }
    if is_isolated(state) {
        add(
            format!("{me} cannot reach any other pilot"),
            "check their pods, the headless Service, any firewall for ports 7301/TCP and 7302 (UDP or TCP), and the mesh keys",
        );
    }
    findings.extend(coordinator::finding(state));
    findings
}

fn of_notice(state: &StateDocument, notice: &Notice, terms: &Terms, namespace: &str) -> Finding {
    let cluster = cluster_name(state);
    let level = match notice.condition.as_deref() {
        _ if notice.approved => Level::Working,
        // This rule also refuses for the few seconds that a new pod needs to report. If it lasts, `Stalled` is set.
        _ if notice.refused && notice.rule != "UnknownHolds" => Level::Attention,
        // `SizeRefused` stays after the replica count was put back.
        Some("SizeRefused" | "RepairDelegated" | "EvenSize" | "Imported" | "Standby" | "Demoted") => Level::Healthy,
        Some("Paused") if notice.rule == Rule::DefaultsKept.word() => Level::Attention,
        Some("PolicyRuleUnsupported" | "MemoryLimitRaised" | "OOMKilled") => Level::Healthy,
        // A rule may wait for hours, while the cluster has all that was requested.
        None if notice.rule == Rule::PolicyRule.word() => Level::Healthy,
        Some("UpgradeUnfinished") if notice.approval.is_none() => Level::Working,
        Some("RebuildNeeded") if is_rebuilding(state) => Level::Working,
        // Their repair starts by itself. If it is cancelled, the next step is the user's.
        Some("RepairAfterRebuild" | "DatacenterRemoval") if notice.approval.is_none() && is_busy(state) => {
            Level::Working
        }
        Some("ReplicationChanging") if notice.approval.is_none() && notice.rule == Rule::RepairInTime.word() => {
            Level::Working
        }
        Some("MemberDown" | "MemberRetired") if heals_itself(notice) => Level::Working,
        Some("Paused" | "VolumesExpanding" | "TopologyChangeBlocked" | "Importing") | None => Level::Working,
        Some(_) => Level::Attention,
    };
    let (message, action) = match &notice.approval {
        Some(operation) if notice.approved => (format!("{operation} is approved"), NOTHING.to_owned()),
        Some(operation) => (notice.message.clone(), format!("pilot approve{namespace} {operation}")),
        None => (notice.message.clone(), remedy(notice, terms, level)),
    };
    let message = match &notice.subject {
        Some(subject) if subject != cluster && !message.contains(subject) => format!("{subject}: {message}"),
        Some(_) | None => message,
    };
    Finding { level, message, action, notice: Some(notice.clone()) }
}

/// Whether a spare is on its way or stands in. The coordinator gives any other case the reason `AllServing`.
fn heals_itself(notice: &Notice) -> bool {
    notice.rule == Rule::ReplaceFromCopies.word()
}

fn is_busy(state: &StateDocument) -> bool {
    state.operation.is_some() || !state.jobs.is_empty()
}

/// Rules are matched by name, because the coordinator may run a newer release.
fn remedy(notice: &Notice, terms: &Terms, level: Level) -> String {
    if notice.rule == "SchemaAgreed"
        && let Some(command) = terms.compare_schemas
    {
        return format!("if this lasts, compare the schema versions with `{command}`");
    }
    let remedy = match notice.rule.as_str() {
        _ if matches!(notice.condition.as_deref(), Some("Standby" | "Demoted")) => {
            "nothing, unless this site should take writes: see docs/tasks/standby.md"
        }
        "AllServing" | "UnknownHolds" => "if this lasts, check the pod, log and node of what is named",
        "PeersDecide" => "if this lasts, check the member's log and the network between the members",
        "ReplicasKeepHomes" => "lower the replication factor first, or request more members",
        "Bounds" => "change the replica count, or `scale.bounds` in the policy",
        "RollInBudget" => "if this lasts, look for a member that is down or a PodDisruptionBudget that refuses",
        "RollStops" => "fix or revert the pod template",
        "VersionFits" => "set an image that can read the data",
        // The image is not at fault. A coordinator of 0.4.0 gives this wait no condition.
        "PilotsInPlace" if notice.message.contains("rollout.disposableTables") => {
            "keep those rows or give them up: see docs/reference/unreplicated-tables.md"
        }
        "PilotsInPlace" => "if this lasts, fix or revert the pilot image",
        "UnknownDataStays" => "attach the right volume, or move the data off this one",
        "FoundOnce" | "AdoptWhole" | "JoinByGrant" | "LeaveByGrant" | "RacksBalanced" => {
            "if this lasts, check the member's pod and log"
        }
        "UnfinishedLeave" => "if this repeats, raise `grace`",
        "OneVersion" => "let the upgrade finish",
        "ReplaceFromCopies" if matches!(notice.condition.as_deref(), Some("MemberDown" | "MemberRetired")) => {
            "repair its node or volume; if they are gone for good, add a node and run `pilot replace` for that member"
        }
        "Paused" => "run `pilot resume`",
        "DefaultsKept" => hold::REMEDY,
        "MaintenanceWindow" => "wait for the window, or change it in the policy",
        "PolicyRule" if notice.condition.is_none() => {
            "`pilot why` shows each rule, and docs/reference/autoscaling.md what holds one"
        }
        "Settle" | "OneOldLease" => NOTHING,
        _ if level == Level::Working => "wait, and follow the progress with `pilot status --watch`",
        _ => "follow the message; docs/reference/conditions-events.md explains each rule and condition",
    };
    remedy.to_owned()
}

fn of_member(state: &StateDocument, member: &MemberState, namespace: &str) -> Option<Finding> {
    let (name, phase) = (&member.name, phase(member));
    let is_subject = state.operation.as_ref().is_some_and(|operation| operation.subject == name.as_str());
    // A member that was scaled in stays listed for a while.
    let should_serve = !is_subject && state.roster.iter().any(|voter| voter.name == *name);
    let describe = || format!("check `kubectl{namespace} describe pod {name}`");
    let in_phase = |level, action: String| Finding::new(level, format!("{name} is {}", phase_name(phase)), action);
    match member.liveness {
        Liveness::Silent | Liveness::Departed if !should_serve => None,
        // A new process counts as unreachable until its second heartbeat, from which it has a timeout.
        Liveness::Silent if member.timeout.is_none() && member.phi.is_some_and(|phi| phi < NEW_PILOT_ROUNDS) => {
            Some(Finding::new(Level::Working, format!("the pilot of {name} has not answered yet"), NOTHING))
        }
        Liveness::Silent => {
            let action = format!(
                "{} and the log of its container `pilot`; if its node and disk are gone, run `pilot replace{namespace} {name}`",
                describe()
            );
            Some(Finding::new(Level::Attention, format!("the pilot of {name} is unreachable"), action))
        }
        Liveness::Departed => {
            let action = format!("if it does not return, {}", describe());
            Some(Finding::new(Level::Working, format!("the pilot of {name} has shut down"), action))
        }
        Liveness::Live => {
            if matches!(phase, DatabasePhase::CrashLooping | DatabasePhase::Unresponsive | DatabasePhase::JoinFailed) {
                return Some(in_phase(Level::Attention, format!("read `kubectl{namespace} logs {name}`")));
            }
            if let Some(percent) = disk_percent(member).filter(|percent| *percent >= DISK_FULL) {
                let message = format!("the volume of {name} is {percent}% full");
                return Some(Finding::new(Level::Attention, message, "expand the volumes, or delete snapshots"));
            }
            let action = format!("if this lasts, read `kubectl{namespace} logs {name} --all-containers`");
            let message = format!("{name} is {}", policies::assess::peers::phase_word(phase));
            (should_serve && phase != DatabasePhase::Serving).then(|| Finding::new(Level::Working, message, action))
        }
    }
}

/// The condition has one member's cause, and none before the cluster has formed.
fn unlisted_crashes(state: &StateDocument, admin: &AdminView, listed: &[Finding], namespace: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in state.members.iter().filter(|member| member.liveness == Liveness::Live) {
        if let Some(message) = admin.crashes.get(&member.name)
            && !listed.iter().any(|finding| finding.message.starts_with(message.split(':').next().unwrap_or(message)))
        {
            let action = format!("if that does not help, read `kubectl{namespace} logs {}`", member.name);
            findings.push(Finding::new(Level::Attention, message, action));
        }
    }
    findings
}

fn database_health(admin: &AdminView) -> Option<Finding> {
    let health = admin.health.as_ref()?;
    let level = match health.level {
        HealthLevel::Healthy => return None,
        HealthLevel::Degraded => Level::Working,
        HealthLevel::Unavailable => Level::Attention,
    };
    Some(Finding::new(level, &health.problem, &health.remedy))
}
