//! Moves the primary role off a pod that stays unready or unlabelled, because the write Service then leads nowhere.
//!
//! The database's own election makes the move, so a wrong decision costs one switchover, and never a durable commit.

use crate::assess::primary;
use crate::policy::Limits;
use crate::policy::health::FailoverMode;
use crate::world::{Context, ObservedState, PodFacts};
use protocol::health::RoleMove;
use protocol::id::{PilotName, Uid};
use protocol::primary::RoleLabel;
use protocol::time::Timestamp;
use std::time::Duration;

/// The kubelet restarts a container at once after its first crash, and ten seconds later after the next.
const WITHOUT_PILOT: Duration = Duration::from_secs(3);
/// The pod's status lags behind a pilot that has just become ready.
const WITH_PILOT: Duration = Duration::from_secs(15);
/// The kubelet pulls a new pilot image only after it has stopped the old one.
const IN_PILOT_UPGRADE: Duration = Duration::from_secs(60);

/// Since when the coordinator has seen the primary's pod unready.
#[derive(Debug, Clone, Default)]
pub struct UnreadyPrimary {
    since: Option<(Uid, Timestamp)>,
    is_in_doubt: bool,
    role_move: Option<RoleMove>,
}

impl UnreadyPrimary {
    /// Takes in one look at the cluster.
    pub fn follow(&mut self, now: Timestamp, world: &ObservedState, limits: Limits) {
        let before = std::mem::take(self);
        let Some(facts) = &world.record else { return };
        let cx = Context::new(limits, world, facts);
        let Some((name, pod)) = presumed_primary(&cx) else { return };
        let Some(role_move) = possible_move(&cx, name) else { return };
        let is_endpoint = has_label(&cx, name, RoleLabel::Primary) && !pod.is_unready();
        self.is_in_doubt = role_move.without_pilot || !is_endpoint;
        if is_endpoint {
            return;
        }
        let since = before.since.filter(|(uid, _)| *uid == pod.object.uid).map_or(now, |(_, since)| since);
        self.since = Some((pod.object.uid.clone(), since));
        if now.since(since) >= patience(world, name, pod) {
            self.role_move = Some(role_move);
        }
    }

    /// Whether the pods should be read again soon.
    pub fn is_in_doubt(&self) -> bool {
        self.is_in_doubt
    }

    /// The move that is due.
    pub fn role_move(&self) -> Option<&RoleMove> {
        self.role_move.as_ref()
    }
}

fn has_label(cx: &Context<'_>, name: &PilotName, label: RoleLabel) -> bool {
    cx.world.role_label(name) == Some(label)
}

/// The primary, unless its label is about to change anyway.
fn presumed_primary<'a>(cx: &Context<'a>) -> Option<(&'a PilotName, &'a PodFacts)> {
    let is_silent = |name: &&PilotName| cx.world.live_report(name).is_none();
    let labelled = cx.record.members.keys().find(|name| has_label(cx, name, RoleLabel::Primary));
    let name = match (primary::current(cx), labelled) {
        (Some(current), _) => labelled.filter(|name| *name == current)?,
        (None, Some(_)) => labelled.filter(is_silent)?,
        // The database can elect a member whose pilot is down, which then never reports that.
        (None, None) => cx.record.members.keys().find(is_silent)?,
    };
    if primary::is_terminating(cx, name) {
        return None;
    }
    cx.world.pods.get_key_value(name)
}

/// `None` unless the other members include a ready majority that has caught up.
fn possible_move(cx: &Context<'_>, from: &PilotName) -> Option<RoleMove> {
    if cx.world.policy.health.failover == FailoverMode::Manual {
        return None;
    }
    let is_ready = |name: &&PilotName| cx.world.pods.get(*name).is_some_and(|pod| !pod.is_unready());
    // A fenced site has no labels, and no clients.
    let others = cx.record.members.keys().filter(|name| *name != from && has_label(cx, name, RoleLabel::Replica));
    let fit = others.filter(is_ready).filter(|name| primary::why_ineligible(cx, name).is_none());
    if fit.clone().count() * 2 <= cx.record.members.len() {
        return None;
    }
    let to = fit.min_by_key(|name| (primary::loss(cx, name).is_some(), name.ordinal()))?;
    Some(RoleMove {
        from: from.clone(),
        to: to.clone(),
        term: cx.world.admin(to)?.term?,
        without_pilot: cx.world.live_report(from).is_none(),
    })
}

fn patience(world: &ObservedState, name: &PilotName, pod: &PodFacts) -> Duration {
    let given = pod.sidecar.as_ref().and_then(|sidecar| sidecar.given.as_ref());
    let is_upgraded = given.is_some_and(|given| world.pilots.get(name).is_none_or(|pilot| pilot.life <= given.life));
    if is_upgraded {
        IN_PILOT_UPGRADE
    } else if world.live_report(name).is_some() {
        WITH_PILOT
    } else {
        WITHOUT_PILOT
    }
}
