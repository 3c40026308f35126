//! `pilot why`: the last decisions, newest first, each with its reasons.

use super::paint::{Paint, Tone};
use super::source::Source;
use super::text::{ago, quiet};
use super::{Done, Output, WhyArgs, document, say, status};
use crate::pilot::decisions::Entry;
use crate::pilot::state::{DecisionsDocument, StateDocument};
use policies::plan::{Reason, Rule, Verdict};
use protocol::report::Brief;
use serde_json::Value;

/// Moves each `-n` to the flag that it stands for.
pub(super) fn resolve(mut args: WhyArgs) -> WhyArgs {
    for value in std::mem::take(&mut args.namespace_or_last) {
        match value.parse() {
            Ok(last) => args.last = last,
            Err(_) => args.kube.namespace = Some(value),
        }
    }
    args
}

pub(super) async fn run(args: WhyArgs) -> Done {
    let mut args = resolve(args);
    let source = if args.kube.is_given() {
        Source::connect(&args.kube, args.subject.as_deref(), args.ask.timeout).await?
    } else {
        Source::Url(args.ask)
    };
    args.subject.take_if(|subject| source.cluster().is_some_and(|cluster| cluster.name == *subject));
    match args.output {
        Output::Json | Output::Yaml => {
            let decisions: Value = source.get("/decisions").await?;
            say(&document(&decisions, args.output)?)
        }
        Output::Text | Output::Wide => {
            let decisions: DecisionsDocument = source.get("/decisions").await?;
            let state: StateDocument = source.get("/state").await?;
            say(&render(&state, &decisions, args.subject.as_deref(), args.last, Paint::for_stdout()))?;
            Ok(status::code(&state))
        }
    }
}

/// One decision, whoever told it.
enum Told<'a> {
    Own(&'a Entry, Vec<&'a Reason>),
    Heard(&'a Brief),
}

impl Told<'_> {
    fn order(&self) -> (u64, u64) {
        match self {
            Self::Own(entry, _) => (entry.epoch.0, entry.number),
            Self::Heard(brief) => (brief.epoch.0, brief.number),
        }
    }
}

/// What was decided, newest first, about the subject if one is given.
pub(super) fn render(
    state: &StateDocument,
    decisions: &DecisionsDocument,
    subject: Option<&str>,
    last: usize,
    paint: Paint,
) -> String {
    let about = |text: &str| subject.is_none_or(|subject| text == subject);
    let own = decisions.own.iter().filter_map(|entry| {
        let reasons: Vec<&Reason> = entry.reasons.iter().filter(|reason| about(&reason.subject)).collect();
        (!reasons.is_empty()).then_some(Told::Own(entry, reasons))
    });
    let heard = decisions.heard.iter().filter(|brief| about(brief.text.split(' ').next().unwrap_or_default()));
    let mut told: Vec<Told<'_>> = own.chain(heard.map(Told::Heard)).collect();
    told.sort_by_key(|told| std::cmp::Reverse(told.order()));

    let mut out = String::new();
    if let Some(subject) = subject {
        out.push_str(&present(state, subject));
    }
    if told.is_empty() {
        out.push_str(&nothing(state, subject));
    }
    for told in told.iter().take(last) {
        match told {
            Told::Own(entry, reasons) => {
                let age = ago(state.me.now.since(entry.at));
                let heading = format!("epoch {} #{}, {age}, decided by {}", entry.epoch, entry.number, state.me.name);
                out.push_str(&format!("{}\n", paint.tone(Tone::Dim, &heading)));
                for reason in reasons {
                    out.push_str(&words(reason, paint));
                }
            }
            Told::Heard(brief) => {
                let heading = format!("epoch {} #{}, reported by that epoch's coordinator", brief.epoch, brief.number);
                out.push_str(&format!("{}\n  {}\n", paint.tone(Tone::Dim, &heading), quiet(&brief.text)));
            }
        }
    }
    out
}

/// How a member stands now, before what was decided about it.
fn present(state: &StateDocument, subject: &str) -> String {
    let Some(member) = state.members.iter().find(|m| m.name.as_str() == subject) else { return String::new() };
    let mut line = format!("{subject} now: {}", status::phase_word(member.database.as_ref()));
    for note in status::notes(state, member) {
        line.push_str("; ");
        line.push_str(&quiet(&note));
    }
    if let Some(operation) = state.operation.as_ref().filter(|o| o.subject == subject) {
        line.push_str(&quiet(&format!("; {}: {}", operation.kind, operation.step)));
    }
    line.push_str("\n\n");
    line
}

fn nothing(state: &StateDocument, subject: Option<&str>) -> String {
    let what = subject.map_or_else(String::new, |subject| format!(" about {}", quiet(subject)));
    let whom = match &state.coordinator {
        Some(c) if c.pilot == state.me.name => {
            "it is the coordinator, and keeps only recent decisions since its last restart".to_owned()
        }
        Some(c) => {
            let report = state.members.iter().find(|m| m.name == c.pilot).and_then(|m| m.report.as_ref());
            let place = report.map_or_else(String::new, |r| format!(" at http://{}", r.about.http));
            format!("query the coordinator, {}{place}, which keeps a longer history", c.pilot)
        }
        None => "there is no coordinator, so no decisions are being made; run `pilot status`".to_owned(),
    };
    format!("{} has no recorded decision{what}: {whom}\n", state.me.name)
}

fn words(reason: &Reason, paint: Paint) -> String {
    let tone = match reason.verdict {
        Verdict::Act => Tone::Good,
        Verdict::Wait => Tone::Busy,
        Verdict::Refuse => Tone::Bad,
        Verdict::Done => Tone::Plain,
    };
    let verdict = paint.tone(tone, &format!("{:<7}", reason.verdict.word()));
    let rule = paint.tone(Tone::Dim, &format!("{}: {}", reason.rule.word(), meaning(reason.rule)));
    format!("  {verdict}  {}: {}\n           {rule}\n", quiet(&reason.subject), quiet(&reason.fact))
}

/// What a rule says.
fn meaning(rule: Rule) -> &'static str {
    match rule {
        Rule::FoundOnce => {
            "a cluster is initialized once, when every member reports an empty volume and no PVC records a host ID"
        }
        Rule::AdoptWhole => {
            "an existing cluster is adopted when every member has a pilot, is serving, and sees no other members"
        }
        Rule::Backup => "one backup task runs at a time, and joins and decommissions wait for its snapshots",
        Rule::Restore => "a restore is checked before it changes data, and needs an approval to replace any",
        Rule::OneAtATime => "only one operation runs at a time",
        Rule::AllServing => "operations wait until all members see each other up and serving",
        Rule::SchemaAgreed => "joins and decommissions wait for schema agreement",
        Rule::ReplicasKeepHomes => "a decommission must leave at least as many members as the replication factor",
        Rule::Settle => "the cluster gets time to settle between operations",
        Rule::RollInBudget => "outdated pods are restarted in turn, within the limit on unavailable members",
        Rule::RollStops => "a rollout stops if restarted members do not come back",
        Rule::Bounds => "the replica count must stay within the policy's bounds",
        Rule::LeaveByGrant => "a member decommissions only if it is being scaled in and the coordinator permits it",
        Rule::ReturnOnClaim => "a terminating pod that is not being scaled in drains, then restarts on its PVC",
        Rule::UnfinishedLeave => "a member keeps its pod until its decommission has finished",
        Rule::JoinByGrant => "new members bootstrap one at a time, with the coordinator's permission",
        Rule::RetiredStaysOut => "the data of a retired host ID is moved aside, never started",
        Rule::UnknownDataStays => "data that may still be needed is never overwritten or discarded",
        Rule::PeersDecide => "a member's ring status is taken from its peers, not from the member itself",
        Rule::OneOldLease => {
            "a new coordinator waits one Lease duration, as its predecessor's commands may still be running"
        }
        Rule::StampFirst => "a coordinator first writes its epoch to the objects it manages, to fence its predecessors",
        Rule::UnknownHolds => "nothing is changed while the state of a member or Kubernetes object is uncertain",
        Rule::ReplaceByApproval => {
            "a member is replaced after an approval (or an out-of-service node taint) and a repair of its peers"
        }
        Rule::TombstonesGone => {
            "a member that was down for longer than tombstones are kept stays stopped, or deleted rows would reappear"
        }
        Rule::VersionFits => {
            "a database starts only on data that its version can read, and never skips a major version"
        }
        Rule::OneVersion => "joins and decommissions wait while members run different release lines",
        Rule::DocumentSize => {
            "the StatefulSet follows the desired size, which a CassandraCluster resource sets if there is one"
        }
        Rule::OneSetPerRack => "each rack has its own StatefulSet, kept in sync with the first",
        Rule::RacksBalanced => "members are spread evenly over racks, and joins come before decommissions",
        Rule::DriftCorrected => "Services and the PodDisruptionBudget are kept as rendered",
        Rule::PodReplaced => "the database in a pod is stopped if a newer pod has taken the pod's name",
        Rule::PilotsInPlace => "a new pilot image is rolled out in place, one pod at a time",
        Rule::CleanupFirst => "members are cleaned up after a join, and before a decommission or replacement",
        Rule::RepairInTime => "every table is repaired on a schedule, within its `gc_grace_seconds`",
        Rule::JobRequested => "a job is started or cancelled once for each request",
        Rule::MaintenanceWindow => "jobs and restarts of serving members start only in a maintenance window",
        Rule::UpgradeInSteps => {
            "a major upgrade leaves the old storage format only after approval, and then rewrites the SSTables"
        }
        Rule::Paused => "while the cluster is paused, the coordinator starts and continues nothing",
        Rule::Stopped => "scaling to zero drains all members and decommissions none",
        Rule::VolumesGrow => "data volumes are expanded to the requested size, and never shrunk",
        Rule::PeerDiscovery => {
            "pilots find each other through a headless Service that lists pods before they are ready"
        }
        Rule::DrainFirst => "a member's shards move away before its decommission is granted",
        Rule::AllocationHeld => "replica allocation is held while a member restarts, and resumes before the next does",
        Rule::ExclusionsCleared => "the server's member list and exclusions follow the recorded members",
        Rule::ClusterHealth => "red indices, a missing cluster manager and full disks are reported as conditions",
        Rule::RolesKept => "a quorum of managers and a member for each role that writes need always remain",
        Rule::ReplaceFromCopies => "a lost member is replaced without approval if every shard has another copy",
        Rule::SettingsApplied => "dynamic cluster settings are applied without a restart",
    }
}
