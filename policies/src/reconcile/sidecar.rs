//! Pilots of another image: their containers are changed in place, one pod after the other, and no database notices.

use crate::assess::activity::{Activity, Running};
use crate::assess::availability;
use crate::plan::{Action, Plan, Rule, Verdict};
use crate::world::{Context, GivenImage, ObservedState, Outranked, PodFacts, SidecarFacts};
use protocol::id::{Generation, PilotName};
use protocol::record::entry;
use protocol::record::spares::vacancies;
use protocol::report::Role;
use std::cmp::Reverse;
use std::time::Duration;

/// A kubelet that follows a changed image ends the container within seconds, before it pulls the new one. It looks at each of its pods
/// once a minute at least (`syncFrequency`): this is twice that.
pub const KUBELET_FOLLOWS_WITHIN: Duration = Duration::from_secs(120);

/// What comes before a primary gets a new pilot image, which takes its pod out of the write Service for the whole pull.
pub(crate) enum BeforeUpdate {
    Nothing,
    Command(Box<Plan>),
    Wait(String),
}

/// The pilots in pods that stay.
fn sidecars(world: &ObservedState) -> impl Iterator<Item = (&PilotName, &PodFacts, &SidecarFacts)> {
    let vacancies = world.record.as_ref().map(|facts| vacancies(&facts.record)).unwrap_or_default();
    // The pod of a retired member may stay on its dead node for good.
    let is_abandoned = move |name: &PilotName| vacancies.contains_key(name) && world.live_report(name).is_none();
    let staying = world.pods.iter().filter(move |(name, pod)| !pod.terminating && !is_abandoned(name));
    staying.filter_map(|(name, pod)| Some((name, pod, pod.sidecar.as_ref()?)))
}

/// Gives the next pilot the image that the set's template has now; a plan to return where that is to be done.
///
/// Whatever else is under way goes on: a pilot may end at any moment. One that does not run with the image keeps the others from it,
/// and nothing else from being done. Whoever is down is changed first, since that may be what mends it, then those whose database is away
/// anyway. The coordinator is last, but for the primary, which hands over first.
pub(crate) fn upgrade(
    cx: &Context<'_>,
    plan: &mut Plan,
    hand_over: fn(&Context<'_>, &Plan, &PilotName) -> BeforeUpdate,
) -> Result<Option<Plan>, Outranked> {
    let world = cx.world;
    let Some(wanted) = &world.set.pilot else { return Ok(None) };
    if let Some(name) = image_ignored(world).filter(|_| world.image_ignored_for >= KUBELET_FOLLOWS_WITHIN) {
        let fact = format!(
            "its kubelet has not applied the new pilot image for {} (in-place updates need Kubernetes 1.33), so the \
             other pilots are not updated. Run `kubectl rollout restart` on the StatefulSet to roll out {wanted}",
            humantime::format_duration(KUBELET_FOLLOWS_WITHIN)
        );
        plan.note(Verdict::Refuse, name, Rule::PilotsInPlace, fact);
        return Ok(None);
    }
    if let Some((name, sidecar, why)) = away(world) {
        // Its node may be gone for good. Unless the image itself fails, a pilot that cannot run without it does not wait.
        if sidecar.waits.is_none()
            && let Some(plan) = mend(plan, world)?
        {
            return Ok(Some(plan));
        }
        explain_absence(plan, world, name, sidecar, wanted, &why);
        return Ok(None);
    }
    for (name, pod, _) in sidecars(world) {
        if let Some(why) = refused(world, pod, wanted) {
            let fact = format!(
                "its pilot keeps the old image until the pod is recreated: the Kubernetes API rejected {wanted} \
                     ({why})"
            );
            plan.note(Verdict::Refuse, name, Rule::PilotsInPlace, fact);
        }
    }
    let next = behind(world, wanted).min_by_key(|(name, _, sidecar)| {
        (
            sidecar.waits.is_none(),
            !availability::is_away(world, name),
            // Its pod leaves the write Service until the new pilot runs, so the image has to prove itself elsewhere.
            world.traits.has_primary && world.is_leader(name),
            coordinates(world, name),
            Reverse((name.set(), name.ordinal())),
        )
    });
    let Some(next) = next else { return Ok(None) };
    let (name, _, sidecar) = next;
    // No work ends while the cluster state is unreadable, and the new image is the remedy for that.
    if sidecar.waits.is_none()
        && let Some(facts) = &world.record
        && entry::check(&facts.record).is_ok()
        && let Some(why) = Running::of(&facts.record).paused(world.is_paused()).wait_reason(Activity::PilotUpdate)
    {
        plan.note(Verdict::Wait, name, Rule::PilotsInPlace, format!("the pilot image update waits, because {why}"));
        return Ok(None);
    }
    // Its pod is not ready for a moment, and may be evicted then whatever a budget says.
    if sidecar.waits.is_none()
        && !availability::is_away(world, name)
        && let Some(facts) = &world.record
        && let Some(other) = availability::returning(world, &facts.record).into_iter().find(|other| *other != name)
    {
        plan.note(
            Verdict::Wait,
            name,
            Rule::PilotsInPlace,
            format!("the pilot image update waits until {other} has restarted"),
        );
        return Ok(None);
    }
    if sidecar.waits.is_none()
        && let Some(last) = &world.returning_to_service
    {
        let why = format!("the pilot image update waits until pod {last} is back in its Services");
        plan.note(Verdict::Wait, name, Rule::PilotsInPlace, why);
        return Ok(None);
    }
    if sidecar.waits.is_none() && entry::check(cx.record).is_ok() {
        match hand_over(cx, plan, name) {
            BeforeUpdate::Nothing => {}
            BeforeUpdate::Command(plan) => return Ok(Some(*plan)),
            BeforeUpdate::Wait(why) => {
                plan.note(Verdict::Wait, name, Rule::PilotsInPlace, why);
                return Ok(None);
            }
        }
    }
    give(plan, world, next, wanted).map(Some)
}

/// A pilot that should run with the template's image and does not, with the reason.
pub(super) fn away(world: &ObservedState) -> Option<(&PilotName, &SidecarFacts, String)> {
    let wanted = world.set.pilot.as_ref()?;
    sidecars(world).find_map(|(name, _, sidecar)| Some((name, sidecar, why_away(world, name, sidecar, wanted)?)))
}

/// Reports why a pilot does not run. An update is named only while one is under way.
fn explain_absence(
    plan: &mut Plan,
    world: &ObservedState,
    name: &PilotName,
    sidecar: &SidecarFacts,
    wanted: &str,
    why: &str,
) {
    // The annotation stays on the pod long after its update.
    let is_being_updated = sidecar.given.as_ref().is_some_and(|given| life(world, name) <= given.life);
    if is_being_updated {
        let fact = format!("updating the pilot of {name} to image {wanted}: {why}; the other pilots wait");
        plan.note(Verdict::Wait, name, Rule::PilotsInPlace, fact);
    } else if behind(world, wanted).next().is_some() {
        let fact = format!("the update to image {wanted} waits for the pilot of {name}: {why}");
        plan.note(Verdict::Wait, name, Rule::PilotsInPlace, fact);
    } else if let Some(reason) = &sidecar.waits {
        let fact = format!("the pilot container of {name} is not running ({reason})");
        plan.note(Verdict::Wait, name, Rule::UnknownHolds, fact);
    }
}

/// The same for one that does not run: nothing is lost with it, and it may be what a majority lacks.
pub(crate) fn mend(plan: &Plan, world: &ObservedState) -> Result<Option<Plan>, Outranked> {
    let Some(wanted) = &world.set.pilot else { return Ok(None) };
    let down = behind(world, wanted).find(|(_, _, sidecar)| sidecar.waits.is_some());
    down.map(|down| give(plan, world, down, wanted)).transpose()
}

/// The pilots that can be given this image of the template, and have another.
fn behind<'a>(
    world: &'a ObservedState,
    wanted: &str,
) -> impl Iterator<Item = (&'a PilotName, &'a PodFacts, &'a SidecarFacts)> {
    sidecars(world).filter(move |(_, pod, sidecar)| {
        let in_place = !world.set.rolls_itself && world.revision_for(pod).is_some();
        in_place && refused(world, pod, wanted).is_none() && !has_image(world, pod, sidecar, wanted)
    })
}

/// The pilots that have yet to get the template's image.
pub(crate) fn awaiting_image(world: &ObservedState) -> impl Iterator<Item = &PilotName> {
    let pilots = world.set.pilot.iter().flat_map(|wanted| behind(world, wanted));
    pilots.map(|(name, _, _)| name)
}

/// Whether a pod's spec has this image of the template.
///
/// A webhook may rename the image, so a pod also has it if it was made from a revision with it, or was given it. A template that
/// is changed back has its former revision, whatever its pods were given meanwhile.
fn has_image(world: &ObservedState, pod: &PodFacts, sidecar: &SidecarFacts, wanted: &str) -> bool {
    let origin = pod.revision.as_ref().and_then(|made| world.revisions.get(made));
    let first_image = origin.and_then(|template| template.pilot.as_ref());
    let is_in_revision =
        pod.revision.as_ref() == world.revision_for(pod) || first_image.is_some_and(|image| image == wanted);
    let was_made_with_it = is_in_revision && sidecar.given.is_none() && sidecar.waits.is_none();
    let was_given_it = sidecar.given.as_ref().is_some_and(|given| given.image == wanted);
    was_made_with_it || was_given_it || sidecar.image == wanted
}

/// Whether a pod's spec has the pilot image of its StatefulSet.
pub fn has_pilot_image(world: &ObservedState, pod: &PodFacts) -> bool {
    let Some((wanted, sidecar)) = world.set.pilot.as_ref().zip(pod.sidecar.as_ref()) else { return true };
    has_image(world, pod, sidecar, wanted)
}

/// Whether a pod's pilot runs the image of its StatefulSet. `life` is the pilot's newest generation.
pub fn runs_pilot_image(world: &ObservedState, pod: &PodFacts, life: Generation) -> bool {
    let has_restarted = |sidecar: &SidecarFacts| sidecar.given.as_ref().is_none_or(|given| life > given.life);
    let runs = |sidecar: &SidecarFacts| sidecar.waits.is_none() && has_restarted(sidecar);
    has_pilot_image(world, pod) && pod.sidecar.as_ref().is_none_or(runs)
}

/// Why the API did not let this pod have this image a moment ago.
fn refused<'a>(world: &'a ObservedState, pod: &PodFacts, wanted: &str) -> Option<&'a String> {
    world.images_refused.get(&(pod.object.uid.clone(), wanted.to_owned()))
}

fn give(
    plan: &Plan,
    world: &ObservedState,
    (name, pod, sidecar): (&PilotName, &PodFacts, &SidecarFacts),
    wanted: &str,
) -> Result<Plan, Outranked> {
    let image = GivenImage { image: wanted.to_owned(), life: life(world, name) };
    let act = Action::GiveImage { pod: pod.object.target(world.epoch)?, image, native: sidecar.native };
    let fact = format!("updating its pilot to image {wanted} in place; the database keeps running");
    Ok(plan.clone().act(act, name, Rule::PilotsInPlace, fact))
}

/// Why a pilot does not run with this image although it is to; nothing where it does, or has another one.
fn why_away(world: &ObservedState, name: &PilotName, sidecar: &SidecarFacts, wanted: &str) -> Option<String> {
    let given = sidecar.given.as_ref();
    // A webhook may have renamed the image.
    let was_given_it = given.is_some_and(|given| given.image == wanted);
    if (was_given_it || sidecar.image == wanted)
        && let Some(why) = &sidecar.waits
    {
        return Some(format!("it is not running ({why})"));
    }
    if is_not_restarted(world, name, sidecar) {
        return Some("its kubelet has not restarted it yet".to_owned());
    }
    let silent = was_given_it && world.live_report(name).is_none();
    silent.then(|| "it has been unreachable since the update".to_owned())
}

/// A pilot that is still heard in the life in which it was given another image. Of one that is not heard the node may be away.
pub fn image_ignored(world: &ObservedState) -> Option<&PilotName> {
    let goes_on = |name, sidecar| is_not_restarted(world, name, sidecar) && world.live_report(name).is_some();
    sidecars(world).find_map(|(name, _, sidecar)| goes_on(name, sidecar).then_some(name))
}

/// Whatever it was given: where that is taken back before its kubelet has seen it, nothing is ever restarted.
fn is_not_restarted(world: &ObservedState, name: &PilotName, sidecar: &SidecarFacts) -> bool {
    sidecar.waits.is_none() && sidecar.given.as_ref().is_some_and(|given| life(world, name) <= given.life)
}

/// The newest life of this pilot that is known.
fn life(world: &ObservedState, name: &PilotName) -> Generation {
    world.pilots.get(name).map_or(Generation(0), |pilot| pilot.life)
}

fn coordinates(world: &ObservedState, name: &PilotName) -> bool {
    world.live_report(name).is_some_and(|report| matches!(report.mesh.role, Role::Coordinator { .. }))
}
