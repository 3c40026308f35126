//! The conditions for sick volumes, stalled commits and a rejected policy.

use crate::world::Context;
use protocol::health::{CommitState, MAX_ERROR_BYTES, VolumeCondition};

const VOLUME_UNHEALTHY: &str = "VolumeUnhealthy";
/// A condition names at most this many members.
const MAX_NAMED: usize = 3;

/// Each condition's type, with its message if it applies. The messages have no figures, because each change is a write.
pub(super) fn conditions<L>(cx: &Context<'_, L>) -> [(&'static str, Option<String>); 3] {
    [
        (VOLUME_UNHEALTHY, sick_volumes(cx).or_else(|| unconfirmed_recovery(cx))),
        ("CommitsStalled", stalled_commits(cx)),
        ("PolicyInvalid", invalid_policy(cx)),
    ]
}

fn invalid_policy<L>(cx: &Context<'_, L>) -> Option<String> {
    let error = cx.world.pilots.keys().find_map(|name| cx.world.health(name)?.pilot.policy_error.as_ref())?;
    let error = &error[..error.floor_char_boundary(MAX_ERROR_BYTES)];
    Some(format!("the policy is invalid, so none of its changes apply. Correct it: {error}"))
}

fn sick_volumes<L>(cx: &Context<'_, L>) -> Option<String> {
    let sentences = cx.world.pilots.keys().filter_map(|name| {
        let volume = cx.world.health(name)?.volume;
        let remedy = volume.remedy()?;
        Some(format!("the volume of {name} is {volume}: {remedy}"))
    });
    join(sentences.collect(), "; ")
}

/// The recorded message, while a member that it names has not measured its volume. A pilot cannot start on one that takes no writes.
fn unconfirmed_recovery<L>(cx: &Context<'_, L>) -> Option<String> {
    let message = &cx.record.condition(VOLUME_UNHEALTHY)?.message;
    let mut named = cx.record.members.keys().filter(|name| message.split(' ').any(|word| word == name.as_str()));
    named.any(|name| cx.world.volume_condition(name) == VolumeCondition::Unknown).then(|| message.clone())
}

fn stalled_commits<L>(cx: &Context<'_, L>) -> Option<String> {
    let members = cx.record.members.keys();
    let stalled =
        members.filter(|name| cx.world.health(name).is_some_and(|health| health.commits == CommitState::Stalled));
    let names = join(stalled.map(ToString::to_string).collect(), ", ")?;
    Some(format!("clients cannot commit through {names}: run `pilot status` for the database's reason"))
}

fn join(mut parts: Vec<String>, separator: &str) -> Option<String> {
    if parts.len() > MAX_NAMED {
        let more = parts.split_off(MAX_NAMED).len();
        parts.push(format!("and {more} more"));
    }
    (!parts.is_empty()).then(|| parts.join(separator))
}
