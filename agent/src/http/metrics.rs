//! `/metrics`: OpenMetrics text, from the state document and the counts.
//!
//! Names are `pilot_<noun>_<unit>`, or begin with the database's name where it is the one that counts; counters end in `_total`, units
//! are base units. Labels come from enums of ours, or name a datacenter or a rule: the number of series does not grow with members, names or time.

mod certificates;
mod datacenters;
mod encode;
mod health;
mod protection;
mod rules;
mod standby;
mod writes;

use super::board::Board;
use super::counters::Counters;
use super::process::{self, ProcessFacts};
use super::summary::{Summary, site};
use crate::driver::{Figure, FigureKind};
use crate::gossip::GossipCounters;
use crate::stream::StreamCounters;
use encode::{Kind, Metrics};
use policies::plan::Verdict;
use protocol::archive::ArchiveStatus;
use protocol::database::DatabasePhase;
use protocol::report::{ApiReach, DatabaseReport, Role};
use protocol::view::Liveness;
use std::sync::Arc;
use steps::pilot::state::StateDocument;

/// All figures as they are now.
pub(super) fn render(board: &Board) -> String {
    let latest = board.latest();
    let mut metrics = Metrics::default();
    if let Some(published) = &latest {
        mesh(&mut metrics, &published.document);
        let admin = published.admin_view();
        let summary = Summary::of(&published.document, &admin, None);
        protection::render(&mut metrics, &published.document, &published.writes, &summary.protection);
        rules::render(&mut metrics, &published.writes.rules);
        let own = published.admin.get(&published.document.me.name);
        if !site::is_fenced(&published.document, &admin) {
            backups(&mut metrics, &published.document);
            log_archive(&mut metrics, own.and_then(|report| report.archive.as_ref()));
        }
        if let Some(report) = own.and_then(|report| report.standby.as_deref()) {
            standby::render(&mut metrics, report);
        }
        health::render(&mut metrics, &published.document, &admin, &summary, own.map(Arc::as_ref));
        if let Some(health) = published.writes.members.get(&published.document.me.name) {
            writes::member(&mut metrics, health);
        }
        if let Some(status) = &published.writes.primary {
            writes::primary(&mut metrics, status);
        }
        if let Some(report) = own.and_then(|report| report.datacenters.as_ref()) {
            datacenters::render(&mut metrics, &published.document, report);
        }
    }
    certificates::render(&mut metrics, &board.tls_directories());
    happened(&mut metrics, &board.counters());
    if let Some(gossip) = board.gossip() {
        datagrams(&mut metrics, &gossip);
    }
    if let Some(counted) = board.streams() {
        streams(&mut metrics, &counted);
    }
    of_database(&mut metrics, &board.figures());
    of_database(&mut metrics, &board.vitals().figures);
    own_process(&mut metrics, process::look());
    metrics.end()
}

fn backups(metrics: &mut Metrics, state: &StateDocument) {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let (newest, verified) = state.backups.as_ref().map_or((None, None), |all| (all.newest, all.newest_verified));
    for (name, help, started) in [
        ("pilot_backup_age_seconds", "The age of the newest complete backup; absent if there is none.", newest),
        (
            "pilot_backup_verified_age_seconds",
            "The age of the newest verified backup; absent if there is none.",
            verified,
        ),
    ] {
        let mut family = metrics.family(name, Kind::Gauge, "seconds", help);
        if let Some(started) = started {
            family.sample("", &[], now.saturating_sub(started));
        }
    }
}

fn log_archive(metrics: &mut Metrics, status: Option<&ArchiveStatus>) {
    let help = "The time since the log archive last had every committed write; present only on the primary.";
    let mut family = metrics.family("pilot_log_archive_lag_seconds", Kind::Gauge, "seconds", help);
    if let Some(until) = status.and_then(|status| status.complete_until) {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        family.sample("", &[], now.saturating_sub(std::time::Duration::from_millis(until)).as_secs_f64());
    }
}

fn mesh(metrics: &mut Metrics, state: &StateDocument) {
    metrics.family("pilot_build", Kind::Info, "", "The version of this pilot.").sample(
        "_info",
        &[("version", &state.me.version)],
        1,
    );
    let leads = matches!(state.me.role, Role::Coordinator { .. });
    metrics
        .family("pilot_role", Kind::StateSet, "", "This pilot's role: coordinator or follower.")
        .sample("", &[("pilot_role", "coordinator")], flag(leads))
        .sample("", &[("pilot_role", "follower")], flag(!leads));

    let mut family = metrics.family(
        "pilot_coordinator_epoch",
        Kind::Gauge,
        "",
        "The epoch of the current coordinator; absent if none is known.",
    );
    if let Some(coordinator) = &state.coordinator {
        family.sample("", &[], coordinator.epoch.0);
    }
    let degraded = state.coordinator.as_ref().is_some_and(|c| c.degraded.is_some());
    metrics.family("pilot_coordinator_known", Kind::Gauge, "", "1 if this pilot knows of a coordinator.").sample(
        "",
        &[],
        flag(state.coordinator.is_some()),
    );
    metrics
        .family(
            "pilot_coordinator_degraded",
            Kind::Gauge,
            "",
            "1 if the coordinator cannot make decisions because it lacks a quorum or the Kubernetes API.",
        )
        .sample("", &[], flag(degraded));
    let mut family = metrics.family(
        "pilot_promise_epoch",
        Kind::Gauge,
        "",
        "The epoch of this pilot's latest vote; absent before its first vote.",
    );
    if let Some(promise) = &state.me.promise {
        family.sample("", &[], promise.epoch.0);
    }
    if let Some((fresh, of)) = state.coordinator.as_ref().and_then(|c| c.promises) {
        metrics
            .family(
                "pilot_promises_fresh",
                Kind::Gauge,
                "",
                "Pilots that recently voted for the coordinator; exported by the coordinator only.",
            )
            .sample("", &[], count(fresh));
        metrics
            .family(
                "pilot_promises_roster",
                Kind::Gauge,
                "",
                "Pilots that the coordinator requests votes from; exported by the coordinator only.",
            )
            .sample("", &[], count(of));
    }
    metrics
        .family(
            "pilot_roster_voters",
            Kind::Gauge,
            "",
            "Voting members that count towards quorum, as last known to this pilot.",
        )
        .sample("", &[], count(state.roster.len()));
    metrics.family("pilot_operation_running", Kind::Gauge, "", "1 while an operation is in progress.").sample(
        "",
        &[],
        flag(state.operation.is_some()),
    );
    let mut family = metrics.family(
        "pilot_api_reachable",
        Kind::Gauge,
        "",
        "1 if the Kubernetes API answered the last request, 0 if not; absent before the first request.",
    );
    match state.me.api {
        ApiReach::Untried => {}
        ApiReach::Reachable => _ = family.sample("", &[], 1),
        ApiReach::Unreachable => _ = family.sample("", &[], 0),
    }

    let mut family = metrics.family("pilot_pilots", Kind::Gauge, "", "Known pilots, including this one, by liveness.");
    for (liveness, word) in LIVENESS {
        let number = state.members.iter().filter(|m| m.liveness == liveness).count();
        family.sample("", &[("liveness", word)], count(number));
    }
    let mut family =
        metrics.family("pilot_members", Kind::Gauge, "", "Known members, including this one, by last reported phase.");
    for (phase, word) in PHASES {
        let told = |d: &Option<DatabaseReport>| d.as_ref().map_or(DatabasePhase::Unknown, |d| d.phase);
        let number = state.members.iter().filter(|m| told(&m.database) == phase).count();
        family.sample("", &[("phase", word)], count(number));
    }
    metrics
        .family("pilot_policy_differing_pilots", Kind::Gauge, "", "Pilots whose policy differs from this pilot's.")
        .sample("", &[], count(state.policy.differing.len()));
    metrics
        .family(
            "pilot_gossip_digest_bytes",
            Kind::Gauge,
            "bytes",
            "Size of the gossip digest, which lists every pilot.",
        )
        .sample("", &[], count(state.gossip.digest_bytes));
    metrics
        .family("pilot_gossip_lonely", Kind::Gauge, "", "1 if other pilots exist but this one can reach none of them.")
        .sample("", &[], flag(state.gossip.lonely));

    if let Some(own) = state.members.iter().find(|m| m.name == state.me.name).and_then(|m| m.database.as_ref()) {
        database(metrics, own);
    }
}

fn database(metrics: &mut Metrics, own: &DatabaseReport) {
    // The launcher counts them, and where it is not heard nobody knows.
    if own.starts > 0 {
        let ends = "Unexpected exits of this pod's database process.";
        for (name, help, count) in [
            ("pilot_database_starts", "Starts of this pod's database process.", own.starts),
            ("pilot_database_unintended_ends", ends, own.unintended_ends),
        ] {
            metrics.family(name, Kind::Counter, "", help).sample("_total", &[], count);
        }
    }
    for (name, help, value) in [
        ("pilot_database_load_bytes", "Size of this member's data.", own.load),
        ("pilot_database_disk_used_bytes", "Used space on this member's data volume.", own.disk.map(|d| d.used)),
        ("pilot_database_disk_size_bytes", "Capacity of this member's data volume.", own.disk.map(|d| d.total)),
        (
            "pilot_database_streamed_bytes",
            "Data transferred so far by the current streaming operation.",
            own.streaming.map(|s| s.done),
        ),
        (
            "pilot_database_to_stream_bytes",
            "Total data to transfer in the current streaming operation.",
            own.streaming.map(|s| s.total),
        ),
    ] {
        // Unknown is not zero: it is absent.
        let mut family = metrics.family(name, Kind::Gauge, "bytes", help);
        if let Some(value) = value {
            family.sample("", &[], value);
        }
    }
}

/// What the database itself counts, under its own name.
fn of_database(metrics: &mut Metrics, figures: &[Figure]) {
    for figure in figures {
        let (kind, suffix) = match figure.kind {
            FigureKind::Gauge => (Kind::Gauge, ""),
            FigureKind::Counter => (Kind::Counter, "_total"),
        };
        let mut family = metrics.family(figure.name, kind, figure.unit, figure.help);
        for (part, value) in &figure.parts {
            let label = [(figure.label, *part)];
            family.sample(suffix, if figure.label.is_empty() { &[] } else { &label }, value);
        }
    }
}

fn happened(metrics: &mut Metrics, counters: &Counters) {
    let mut family = metrics.family(
        "pilot_decisions",
        Kind::Counter,
        "",
        "Reasons recorded in this pilot's decisions as coordinator, by verdict and rule.",
    );
    for ((verdict, rule), number) in &counters.decisions {
        family.sample("_total", &[("verdict", verdict_word(*verdict)), ("rule", rule.word())], *number);
    }
    let mut family = metrics.family("pilot_api_requests", Kind::Counter, "", "Requests to the Kubernetes API.");
    for ((verb, answered), number) in &counters.calls {
        let outcome = if *answered { "answered" } else { "failed" };
        family.sample("_total", &[("verb", verb), ("outcome", outcome)], *number);
    }
    let mut family =
        metrics.family("pilot_orders_given", Kind::Counter, "", "Commands this pilot sent as coordinator.");
    for (order, number) in &counters.given {
        family.sample("_total", &[("order", &order.to_string())], *number);
    }
    let mut family = metrics.family("pilot_orders_taken", Kind::Counter, "", "Commands this pilot received.");
    for ((order, obeyed), number) in &counters.taken {
        let outcome = if *obeyed { "obeyed" } else { "refused" };
        family.sample("_total", &[("order", &order.to_string()), ("outcome", outcome)], *number);
    }
    let mut family = metrics.family(
        "pilot_task_restarts",
        Kind::Counter,
        "",
        "Internal tasks that stopped unexpectedly and were restarted.",
    );
    for (task, number) in &counters.restarts {
        family.sample("_total", &[("task", task.word())], *number);
    }
}

fn datagrams(metrics: &mut Metrics, gossip: &GossipCounters) {
    metrics
        .family("pilot_gossip_datagrams", Kind::Counter, "", "Authenticated gossip datagrams.")
        .sample("_total", &[("direction", "received")], gossip.received)
        .sample("_total", &[("direction", "sent")], gossip.sent);
    metrics
        .family("pilot_gossip_traffic_bytes", Kind::Counter, "bytes", "Bytes of authenticated gossip datagrams.")
        .sample("_total", &[("direction", "received")], gossip.received_bytes)
        .sample("_total", &[("direction", "sent")], gossip.sent_bytes);
    let mut family =
        metrics.family("pilot_gossip_dropped_datagrams", Kind::Counter, "", "Dropped gossip datagrams, by reason.");
    for (reason, number) in [
        ("malformed", gossip.malformed),
        ("unknown-key", gossip.unknown_key),
        ("forged", gossip.forged),
        ("replayed", gossip.replayed),
        ("stale-generation", gossip.stale_generation),
        ("twin", gossip.twin),
        ("reflected", gossip.reflected),
        ("over-budget", gossip.over_budget),
        ("incomplete", gossip.incomplete),
        ("inbox-full", gossip.inbox_full),
        ("send-failed", gossip.send_failed),
        ("receive-failed", gossip.receive_failed),
        ("cut", gossip.cut),
        ("undecodable", gossip.undecodable),
        ("foreign", gossip.foreign),
    ] {
        family.sample("_total", &[("reason", reason)], number);
    }
}

fn streams(metrics: &mut Metrics, counted: &StreamCounters) {
    metrics
        .family(
            "pilot_stream_frames",
            Kind::Counter,
            "",
            "Frames on control connections between pilots, including pings.",
        )
        .sample("_total", &[("direction", "received")], counted.received_frames)
        .sample("_total", &[("direction", "sent")], counted.sent_frames);
    metrics
        .family(
            "pilot_stream_traffic_bytes",
            Kind::Counter,
            "bytes",
            "Bytes of frames on control connections between pilots.",
        )
        .sample("_total", &[("direction", "received")], counted.received_bytes)
        .sample("_total", &[("direction", "sent")], counted.sent_bytes);
}

fn own_process(metrics: &mut Metrics, facts: ProcessFacts) {
    if let Some(resident) = facts.resident {
        metrics
            .family("process_resident_memory_bytes", Kind::Gauge, "bytes", "Resident memory of the pilot process.")
            .sample("", &[], resident);
    }
    metrics.family("process_cpu_seconds", Kind::Counter, "seconds", "CPU time used by the pilot process.").sample(
        "_total",
        &[],
        facts.cpu,
    );
    if let Some(descriptors) = facts.descriptors {
        metrics.family("process_open_fds", Kind::Gauge, "", "Open file descriptors of the pilot process.").sample(
            "",
            &[],
            descriptors,
        );
    }
}

const LIVENESS: [(Liveness, &str); 3] =
    [(Liveness::Live, "live"), (Liveness::Silent, "silent"), (Liveness::Departed, "departed")];

const PHASES: [(DatabasePhase, &str); 13] = [
    (DatabasePhase::Unknown, "unknown"),
    (DatabasePhase::Held, "held"),
    (DatabasePhase::Starting, "starting"),
    (DatabasePhase::Joining, "joining"),
    (DatabasePhase::Serving, "serving"),
    (DatabasePhase::Leaving, "leaving"),
    (DatabasePhase::Left, "left"),
    (DatabasePhase::Draining, "draining"),
    (DatabasePhase::Unresponsive, "unresponsive"),
    (DatabasePhase::Restarting, "restarting"),
    (DatabasePhase::CrashLooping, "crash-looping"),
    (DatabasePhase::Stopped, "stopped"),
    (DatabasePhase::JoinFailed, "join-failed"),
];

fn verdict_word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Act => "act",
        Verdict::Wait => "wait",
        Verdict::Refuse => "refuse",
        Verdict::Done => "done",
    }
}

fn flag(holds: bool) -> u64 {
    u64::from(holds)
}

fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}
