//! `/metrics`: OpenMetrics text, from the state document and the counts.
//!
//! Names are `pilot_<noun>_<unit>`, or begin with the database's name where it is the one that counts; counters end in `_total`, units
//! are base units. Labels come from enums of ours, or name a datacenter or a rule: the number of series does not grow with members, names or time.

mod certificates;
mod datacenters;
mod families;
mod health;
mod protection;
mod rules;
mod standby;
mod writes;

use super::board::Board;
use super::counters::Counters;
use super::process::{self, ProcessFacts};
use super::summary::{Summary, site};
use crate::gossip::GossipCounters;
use crate::stream::StreamCounters;
use driver_core::{Figure, FigureKind};
use families::Metrics;
use policies::plan::Verdict;
use prometheus_client::metrics::MetricType;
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
    metrics.encode()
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
        let family = metrics.gauge(name, help);
        if let Some(started) = started {
            family.sample(&[], now.saturating_sub(started));
        }
    }
}

fn log_archive(metrics: &mut Metrics, status: Option<&ArchiveStatus>) {
    let help = "The time since the log archive last had every committed write; present only on the primary.";
    let family = metrics.gauge("pilot_log_archive_lag_seconds", help);
    if let Some(until) = status.and_then(|status| status.complete_until) {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        family.sample(&[], now.saturating_sub(std::time::Duration::from_millis(until)).as_secs_f64());
    }
}

fn mesh(metrics: &mut Metrics, state: &StateDocument) {
    metrics
        .family("pilot_build", MetricType::Info, "", "The version of this pilot.")
        .sample(&[("version", &state.me.version)], true);
    let leads = matches!(state.me.role, Role::Coordinator { .. });
    metrics
        .gauge("pilot_role", "This pilot's role: coordinator or follower.")
        .sample(&[("pilot_role", "coordinator")], leads)
        .sample(&[("pilot_role", "follower")], !leads);

    let family =
        metrics.gauge("pilot_coordinator_epoch", "The epoch of the current coordinator; absent if none is known.");
    if let Some(coordinator) = &state.coordinator {
        family.sample(&[], coordinator.epoch.0);
    }
    let degraded = state.coordinator.as_ref().is_some_and(|c| c.degraded.is_some());
    metrics
        .gauge("pilot_coordinator_known", "1 if this pilot knows of a coordinator.")
        .sample(&[], state.coordinator.is_some());
    metrics
        .gauge(
            "pilot_coordinator_degraded",
            "1 if the coordinator cannot make decisions because it lacks a quorum or the Kubernetes API.",
        )
        .sample(&[], degraded);
    let family =
        metrics.gauge("pilot_promise_epoch", "The epoch of this pilot's latest vote; absent before its first vote.");
    if let Some(promise) = &state.me.promise {
        family.sample(&[], promise.epoch.0);
    }
    if let Some((fresh, of)) = state.coordinator.as_ref().and_then(|c| c.promises) {
        metrics
            .gauge(
                "pilot_promises_fresh",
                "Pilots that recently voted for the coordinator; exported by the coordinator only.",
            )
            .sample(&[], fresh);
        metrics
            .gauge(
                "pilot_promises_roster",
                "Pilots that the coordinator requests votes from; exported by the coordinator only.",
            )
            .sample(&[], of);
    }
    metrics
        .gauge("pilot_roster_voters", "Voting members that count towards quorum, as last known to this pilot.")
        .sample(&[], state.roster.len());
    metrics
        .gauge("pilot_operation_running", "1 while an operation is in progress.")
        .sample(&[], state.operation.is_some());
    let family = metrics.gauge(
        "pilot_api_reachable",
        "1 if the Kubernetes API answered the last request, 0 if not; absent before the first request.",
    );
    match state.me.api {
        ApiReach::Untried => {}
        ApiReach::Reachable => _ = family.sample(&[], true),
        ApiReach::Unreachable => _ = family.sample(&[], false),
    }

    let family = metrics.gauge("pilot_pilots", "Known pilots, including this one, by liveness.");
    for (liveness, word) in LIVENESS {
        let number = state.members.iter().filter(|m| m.liveness == liveness).count();
        family.sample(&[("liveness", word)], number);
    }
    let family = metrics.gauge("pilot_members", "Known members, including this one, by last reported phase.");
    for (phase, word) in PHASES {
        let told = |d: &Option<DatabaseReport>| d.as_ref().map_or(DatabasePhase::Unknown, |d| d.phase);
        let number = state.members.iter().filter(|m| told(&m.database) == phase).count();
        family.sample(&[("phase", word)], number);
    }
    metrics
        .gauge("pilot_policy_differing_pilots", "Pilots whose policy differs from this pilot's.")
        .sample(&[], state.policy.differing.len());
    metrics
        .gauge("pilot_gossip_digest_bytes", "Size of the gossip digest, which lists every pilot.")
        .sample(&[], state.gossip.digest_bytes);
    metrics
        .gauge("pilot_gossip_lonely", "1 if other pilots exist but this one can reach none of them.")
        .sample(&[], state.gossip.lonely);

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
            metrics.counter(name, help).sample(&[], count);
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
        let family = metrics.gauge(name, help);
        if let Some(value) = value {
            family.sample(&[], value);
        }
    }
}

/// What the database itself counts, under its own name.
fn of_database(metrics: &mut Metrics, figures: &[Figure]) {
    for figure in figures {
        let kind = match figure.kind {
            FigureKind::Gauge => MetricType::Gauge,
            FigureKind::Counter => MetricType::Counter,
        };
        let family = metrics.family(figure.name, kind, figure.unit, figure.help);
        for (part, value) in &figure.parts {
            let label = [(figure.label, *part)];
            family.sample(if figure.label.is_empty() { &[] } else { &label }, *value);
        }
    }
}

fn happened(metrics: &mut Metrics, counters: &Counters) {
    let family = metrics
        .counter("pilot_decisions", "Reasons recorded in this pilot's decisions as coordinator, by verdict and rule.");
    for ((verdict, rule), number) in &counters.decisions {
        family.sample(&[("verdict", verdict_word(*verdict)), ("rule", rule.word())], *number);
    }
    let family = metrics.counter("pilot_api_requests", "Requests to the Kubernetes API.");
    for ((verb, answered), number) in &counters.calls {
        let outcome = if *answered { "answered" } else { "failed" };
        family.sample(&[("verb", verb), ("outcome", outcome)], *number);
    }
    let family = metrics.counter("pilot_orders_given", "Commands this pilot sent as coordinator.");
    for (order, number) in &counters.given {
        family.sample(&[("order", &order.to_string())], *number);
    }
    let family = metrics.counter("pilot_orders_taken", "Commands this pilot received.");
    for ((order, obeyed), number) in &counters.taken {
        let outcome = if *obeyed { "obeyed" } else { "refused" };
        family.sample(&[("order", &order.to_string()), ("outcome", outcome)], *number);
    }
    let family = metrics.counter("pilot_task_restarts", "Internal tasks that stopped unexpectedly and were restarted.");
    for (task, number) in &counters.restarts {
        family.sample(&[("task", task.word())], *number);
    }
}

fn datagrams(metrics: &mut Metrics, gossip: &GossipCounters) {
    metrics
        .counter("pilot_gossip_datagrams", "Authenticated gossip datagrams.")
        .sample(&[("direction", "received")], gossip.received)
        .sample(&[("direction", "sent")], gossip.sent);
    metrics
        .counter("pilot_gossip_traffic_bytes", "Bytes of authenticated gossip datagrams.")
        .sample(&[("direction", "received")], gossip.received_bytes)
        .sample(&[("direction", "sent")], gossip.sent_bytes);
    let family = metrics.counter("pilot_gossip_dropped_datagrams", "Dropped gossip datagrams, by reason.");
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
        family.sample(&[("reason", reason)], number);
    }
}

fn streams(metrics: &mut Metrics, counted: &StreamCounters) {
    metrics
        .counter("pilot_stream_frames", "Frames on control connections between pilots, including pings.")
        .sample(&[("direction", "received")], counted.received_frames)
        .sample(&[("direction", "sent")], counted.sent_frames);
    metrics
        .counter("pilot_stream_traffic_bytes", "Bytes of frames on control connections between pilots.")
        .sample(&[("direction", "received")], counted.received_bytes)
        .sample(&[("direction", "sent")], counted.sent_bytes);
}

fn own_process(metrics: &mut Metrics, facts: ProcessFacts) {
    if let Some(resident) = facts.resident {
        metrics.gauge("process_resident_memory_bytes", "Resident memory of the pilot process.").sample(&[], resident);
    }
    metrics.counter("process_cpu_seconds", "CPU time used by the pilot process.").sample(&[], facts.cpu);
    if let Some(descriptors) = facts.descriptors {
        metrics.gauge("process_open_fds", "Open file descriptors of the pilot process.").sample(&[], descriptors);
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
