//! Members of different versions, and those that are held because theirs does not fit their data.

use crate::world::version::{Version, skips_gate, to_keep_up_with};
use crate::world::{ObservedState, PodFacts};
use protocol::database::Versions;
use protocol::id::PilotName;
use protocol::maintenance::StorageMode;
use protocol::record::ClusterState;
use protocol::report::Report;
use std::collections::{BTreeMap, BTreeSet};

/// Why this pod's database is held: what its image holds must not be started on what lies on its volume.
pub(crate) fn refused(world: &ObservedState, name: &PilotName) -> Option<String> {
    // What runs is to be found out for those that are down alone: this is asked of every member in turn.
    let down = world.live_report(name)?.database.phase.is_down();
    down.then(|| refused_beside(world, &running(world), name)).flatten()
}

/// The same for who asks about many, and finds out once what runs.
pub(crate) fn refused_beside(world: &ObservedState, running: &Running<'_>, name: &PilotName) -> Option<String> {
    let database = &world.live_report(name)?.database;
    if !database.phase.is_down() {
        return None;
    }
    let others = || running.iter().map(|(runs, who)| (*who, *runs));
    let refused = world.versions?.refuse_beside(&database.versions, others());
    refused.or_else(|| skips_gate(world.traits.upgrade_gates, &database.versions, others()))
}

/// The versions that run, or ran last where nothing runs, each with one of those who run it.
pub(crate) type Running<'a> = BTreeMap<&'a str, &'a PilotName>;

/// Why this pod's database is not started even without any data: members could not follow it.
pub(crate) fn goes_too_far(world: &ObservedState, name: &PilotName) -> Option<String> {
    let program = world.live_report(name)?.database.versions.program.clone();
    let without_data = Versions { program, ..Versions::default() };
    let others = || who_runs_what(world).filter(|(_, who)| *who != name).map(|(runs, who)| (who, runs));
    let refused = world.versions?.refuse_beside(&without_data, others());
    refused.or_else(|| skips_gate(world.traits.upgrade_gates, &without_data, others()))
}

/// Finds that out; nothing where versions have no rules.
pub(crate) fn running(world: &ObservedState) -> Running<'_> {
    if world.versions.is_none() { Running::new() } else { who_runs_what(world).collect() }
}

fn who_runs_what(world: &ObservedState) -> impl Iterator<Item = (&str, &PilotName)> {
    let record = world.record.as_ref().map(|facts| &facts.record);
    let runs = move |name| to_keep_up_with(record, name, &world.live_report(name)?.database);
    world.pods.keys().filter_map(move |name| Some((runs(name)?, name)))
}

/// The versions that the image of the set's present template holds, as pods that were made from it say.
pub(crate) fn offered(world: &ObservedState) -> BTreeSet<&str> {
    let present =
        |pod: &PodFacts| pod.revision.is_some() && world.revision_for(pod).is_some() && !world.is_outdated(pod);
    let pods = world.pods.iter().filter(|(_, pod)| world.versions.is_some() && present(pod));
    pods.filter_map(|(name, _)| world.live_report(name)?.database.versions.program.as_deref()).collect()
}

/// Why this member, which serves, is not restarted with the set's present template.
pub(crate) fn template_refused(world: &ObservedState, offered: &BTreeSet<&str>, name: &PilotName) -> Option<String> {
    let (rules, now) = (world.versions?, &world.live_report(name)?.database.versions);
    let in_new_pod = |program: &&str| Versions { program: Some((*program).to_owned()), ..now.clone() };
    let others = || who_runs_what(world).map(|(runs, who)| (who, runs));
    let refused = |new: Versions| rules.refuse(&new).or_else(|| skips_gate(world.traits.upgrade_gates, &new, others()));
    offered.iter().map(in_new_pod).find_map(refused)
}

/// Whether the template's image is too old for a member that still writes the older format. Its schema is then the cause.
pub(crate) fn schema_prevents_rollback(world: &ObservedState, record: &ClusterState) -> bool {
    let Some(rules) = world.versions else { return false };
    let Some(oldest) = offered(world).into_iter().filter_map(|version| rules.line_of(version)).min() else {
        return false;
    };
    record.members.keys().filter_map(|name| world.live_report(name)).any(|report| {
        let needed = report.database.versions.readable_from.as_deref().and_then(|version| rules.line_of(version));
        let mode = report.jobs.facts.and_then(|facts| facts.storage_mode);
        mode == Some(StorageMode::Compatible) && needed.is_some_and(|needed| needed > oldest)
    })
}

/// The release line that this member runs; `None` where that is not known.
pub(crate) fn line(world: &ObservedState, name: &PilotName) -> Option<Version> {
    world.versions?.line_of(world.live_report(name)?.database.version.as_deref()?)
}

/// The release lines that members run, each with one of those who do.
fn lines<'a>(world: &ObservedState, record: &'a ClusterState) -> BTreeMap<Version, &'a PilotName> {
    record.members.keys().filter_map(|name| Some((line(world, name)?, name))).collect()
}

/// Why nobody joins or leaves now: data does not stream between members of different release lines, and schemas differ.
pub(crate) fn mixed(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let lines = lines(world, record);
    let said: Vec<String> = lines.iter().map(|(line, name)| format!("{name} runs {line}")).collect();
    if lines.len() > 1 {
        return Some(format!("{}: all members must run the same release line first", said.join(" and ")));
    }
    // Members in different storage modes write different SSTable formats.
    world.next_storage_mode().map(|mode| format!("the upgrade is moving all members to storage mode {mode} first"))
}

/// Why this new member does not join: its image holds another release line than the members run.
pub(crate) fn keeps_out(world: &ObservedState, record: &ClusterState, joiner: &Report) -> Option<String> {
    let program = joiner.database.versions.program.as_ref()?;
    let line = world.versions?.line_of(program)?;
    // Such a member runs the old line like the others. Without it, the upgrade could not begin after a lost volume.
    let may_be_ahead = world.database_rules().converts_data();
    let is_unfit = |other: &Version| if may_be_ahead { *other > line } else { *other != line };
    let (other, name) = lines(world, record).into_iter().find(|(other, _)| is_unfit(other))?;
    Some(format!(
        "its image has version {program}, but {name} runs {other}: all members must run the same release line first"
    ))
}

/// The earliest release line of the members. Who is not heard may be as far behind as the record says.
pub(crate) fn behind(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let rules = world.versions?;
    let ran = |name| rules.line_of(world.live_report(name)?.database.runs_or_ran()?);
    let known: Vec<Version> = record.members.keys().filter_map(ran).collect();
    let recorded = record.behind.as_ref().and_then(|line| rules.line_of(line));
    if known.len() == record.members.len() {
        known.into_iter().min()
    } else {
        recorded.map(|recorded| known.into_iter().fold(recorded, Version::min))
    }
    .map(|line| line.to_string())
}
