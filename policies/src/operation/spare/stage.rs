//! The stages from a member's failure to its retirement.

use crate::assess::spares::{self as assess, objection};
use crate::assess::{down, size, upgrade, voters};
use crate::database::Replacement;
use crate::guard;
use crate::world::{Context, spares};
use protocol::id::PilotName;
use protocol::record::OperationKind;
use protocol::record::spares::{Spares, vacancies};
use std::collections::BTreeSet;
use std::time::Duration;

/// The members of a token ring gossip about a replaced server for about a minute.
const GOSSIP_LINGERS: Duration = Duration::from_mins(3);

/// Where a pod stands whose member is down or retired.
pub(super) enum Stage {
    /// It gets a spare after this much more time.
    Countdown(Duration),
    /// Nothing is done for it now, for this reason.
    Held(String),
    /// It gets a spare now.
    Due,
    /// This pod is its spare, and has not joined yet.
    AwaitsSpare(PilotName),
    /// This pod takes over its tokens, once the other members are cleaned up and repaired.
    AwaitsTakeover(PilotName),
    /// Its spare has joined, and its retirement waits for this.
    AwaitsRetirement(String),
    /// Its spare has joined, so it can be retired.
    Replaced,
    /// It is retired, and this spare stands in for it.
    Covered(PilotName),
}

/// The wanted pods that are retired, or that stay down while `replace.after` is set.
pub(super) fn all<'a>(cx: &Context<'a>) -> Vec<(&'a PilotName, Stage)> {
    let Context { world, record, .. } = *cx;
    let mut names: BTreeSet<&PilotName> = vacancies(record).into_keys().collect();
    if world.policy.replace.delay().is_some() {
        names.extend(down::members(world, record));
        // An open join is given up first.
        let joiner = record.intent.as_ref().map(|intent| &intent.kind.subject().name);
        let lost = assess::lost_before_join(world, record).into_iter().filter(|name| Some(*name) != joiner);
        names.extend(lost.filter(|name| down::downtime(world, name).is_some()));
    }
    if names.is_empty() {
        return Vec::new();
    }
    let wanted = size::wanted(cx);
    let spares = &record.spares;
    // A member of a token ring cannot be decommissioned while it is down. Its spare is, after the takeover.
    let needs_takeover = |name: &PilotName| assess::take_over(world) && record.members.contains_key(name);
    names.retain(|name| world.set_of(name).is_some() && (needs_takeover(name) || !wanted.exclude(world, name)));
    names.into_iter().map(|name| (name, stage(cx, spares, name))).collect()
}

fn stage(cx: &Context<'_>, spares: &Spares, name: &PilotName) -> Stage {
    let Context { world, record, .. } = *cx;
    let is_member = record.members.contains_key(name);
    match spare_of(cx, spares, name) {
        Some(spare) if is_stuck_on_dead_node(cx, &spare) => {
            Stage::Held(format!("its spare would be {spare}, whose old pod does not end: run `pilot replace {spare}`"))
        }
        Some(spare) if is_member && assess::take_over(world) => match objection(world, record, name) {
            Some(why) => Stage::Held(format!("its spare does not take over while {why}")),
            None => Stage::AwaitsTakeover(spare),
        },
        Some(spare) if is_silent_in_takeover(cx, &spare) => Stage::Held(format!(
            "its spare {spare} went silent during the takeover, and may still claim the tokens: bring its node back, or make \
             sure that the node is off, delete the spare's PVC and force-delete its pod"
        )),
        Some(spare) if !cx.record.members.contains_key(&spare) => {
            match upgrade::mixed(cx.world, cx.record) {
                Some(why) => Stage::Held(format!("its spare cannot join: {why}")),
                None => Stage::AwaitsSpare(spare),
            }
        }
        Some(spare) if has_lost_its_tokens(cx) => Stage::Held(format!(
            "its spare has joined, but the ring still lists the retired server: run `kubectl delete pod {spare}`, so that \
             the spare announces its tokens again, and then `pilot job start repair`"
        )),
        Some(spare) if !is_member => Stage::Covered(spare),
        Some(_) if assess::some_data_is_unavailable(world, record) => Stage::Held(
            "its spare has joined, but it is not retired while it may have the only copy of some data: bring it back, or \
             delete the data that is unavailable"
                .to_owned(),
        ),
        Some(_) => match objection(world, record, name) {
            Some(why) => Stage::Held(format!("its spare has joined, but it is not retired while {why}")),
            None => why_not_retired(cx, name).map_or(Stage::Replaced, Stage::AwaitsRetirement),
        },
        None => without_spare(cx, spares, name),
    }
}

/// Nothing fences a server that has begun to stream, so a second one must not start for the same tokens.
fn is_silent_in_takeover(cx: &Context<'_>, spare: &PilotName) -> bool {
    let kind = cx.record.intent.as_ref().map(|intent| &intent.kind);
    matches!(kind, Some(OperationKind::Replace { joiner, .. }) if joiner.name == *spare)
        && assess::take_over(cx.world)
        && cx.world.live_report(spare).is_none()
        && down::downtime(cx.world, spare).is_some()
}

/// The members ignore the end of a takeover while they see the replaced server up.
fn has_lost_its_tokens(cx: &Context<'_>) -> bool {
    assess::take_over(cx.world)
        && cx.world.quiet_for > GOSSIP_LINGERS
        && voters::listed_retired_member(cx.world, cx.record).is_some()
}

/// The pod of a member that was scaled away while it was down.
fn is_stuck_on_dead_node(cx: &Context<'_>, name: &PilotName) -> bool {
    let is_terminating = cx.world.pods.get(name).is_some_and(|pod| pod.terminating);
    is_terminating && cx.world.live_report(name).is_none() && vacancies(cx.record).contains_key(name)
}

/// The spares take the ordinals above the requested size. Those of retired members were there first.
fn spare_of(cx: &Context<'_>, spares: &Spares, name: &PilotName) -> Option<PilotName> {
    let is_member = |name: &PilotName| cx.record.members.contains_key(name);
    if let Some(pod) = &spares.0.get(name)?.pod
        && (is_member(name) || (cx.world.declares(pod) && !is_member(pod)))
    {
        return Some(pod.clone());
    }
    let set = cx.world.set_of(name)?;
    let requested = size::requested(cx).of(name.set());
    let mut covered = spares::covered(spares, set, requested);
    if !covered.contains(&name) {
        return None;
    }
    let first = set.start.checked_add(requested)?;
    let ordinals = (first..).take(covered.len());
    let mut pods: Vec<_> =
        ordinals.filter_map(|ordinal| PilotName::parse(&format!("{}-{ordinal}", name.set())).ok()).collect();
    // A spare that is lost itself stands in for no other pod, and passes its place on to the last one.
    let lost: Vec<&PilotName> = covered.iter().copied().filter(|pod| !is_member(pod) && pods.contains(pod)).collect();
    covered.retain(|pod| !lost.contains(pod));
    pods.retain(|pod| !lost.contains(&pod));
    covered.sort_by_key(|name| is_member(name));
    match covered.iter().position(|covered| *covered == name) {
        Some(index) => pods.get(index).cloned(),
        None => pods.pop(),
    }
}

fn without_spare(cx: &Context<'_>, spares: &Spares, name: &PilotName) -> Stage {
    let policy = &cx.world.policy.replace;
    let Some(delay) = policy.delay() else { return Stage::Held("`replace.after` is not set".to_owned()) };
    let member = assess::member_awaiting(cx.record, name).unwrap_or(name);
    let can_take_over = assess::take_over(cx.world) && cx.record.members.contains_key(member);
    if cx.world.traits.replacement != Replacement::RemoveThenAdd && !can_take_over {
        return Stage::Held("it gets no spare: bring it back, or run `pilot replace`".to_owned());
    }
    // A pod that has returned cannot join beside a dead member of a token ring, but it can take over from that one.
    let has_idle_pod = can_take_over && !assess::returned(cx.world, cx.record).is_empty();
    if u32::try_from(spares.0.len()).unwrap_or(u32::MAX) >= policy.spares && !has_idle_pod {
        return Stage::Held(format!("it gets no spare, because `replace.spares` allows only {}", policy.spares));
    }
    let left = delay.saturating_sub(down::downtime(cx.world, name).unwrap_or_default());
    match objection(cx.world, cx.record, member) {
        Some(why) => Stage::Held(format!("it gets no spare while {why}")),
        None if left.is_zero() => Stage::Due,
        None => Stage::Countdown(left),
    }
}

/// Its spare shows that it has been down for long enough, so a new coordinator does not count again.
fn why_not_retired(cx: &Context<'_>, name: &PilotName) -> Option<String> {
    let Context { world, record, .. } = *cx;
    // A restart of this member would never end.
    let is_own_restart =
        |kind: &OperationKind| matches!(kind, OperationKind::Restart { member, .. } if member.name == *name);
    if let Some(intent) = record.intent.as_ref().filter(|intent| !is_own_restart(&intent.kind)) {
        return Some(format!("operation {} is running", intent.operation));
    }
    // A retired member's data is never served again.
    let rules = world.database_rules();
    if rules.lacks_replicas(world) {
        return Some("some data lacks a replica".to_owned());
    }
    if let Some((_, why)) = rules.rollout_objection(world) {
        return Some(why);
    }
    let checked = guard::old_commands_expired(cx).and_then(|()| guard::enough_serving(world, record, None));
    checked.err().map(|blocked| blocked.why)
}
