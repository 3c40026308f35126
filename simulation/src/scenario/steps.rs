//! The steps that every target shares: form, scale, kill and roll, each with the assertions that hold everywhere.

use super::{ScenarioError, Snapshot, Target, must, wait_until};
use protocol::database::DatabasePhase::{self, Draining, Joining, Leaving, Starting};
use protocol::epoch::Epoch;
use std::time::{Duration, Instant};

/// A completed change of the number of members.
pub struct Change<V> {
    /// The cluster before the change.
    pub before: V,
    /// The cluster after it.
    pub after: V,
    /// The time from the request to completion.
    pub took: Duration,
    /// The part of that time in which a database was starting, streaming or stopping.
    pub in_database: Duration,
}

/// A change of coordinator after a SIGKILL.
pub struct Failover {
    /// The pod whose agent was killed.
    pub killed: String,
    /// When the signal had been sent.
    pub at: Instant,
    /// The time from then until the next coordinator was observed.
    pub took: Duration,
    /// The old and new coordinator with their epochs.
    pub summary: String,
}

/// Waits until the cluster has no operation or cleanup outstanding, whatever its size.
///
/// # Errors
/// If it does not settle.
pub async fn settled<T: Target>(target: &T) -> Result<T::View, ScenarioError> {
    let is_settled = |view: &T::View| view.as_ref().is_settled(view.as_ref().pods.len());
    wait_until(target.views(), "a stable cluster", T::TIMEOUT, is_settled).await
}

/// Waits for a new cluster to reach its size.
///
/// # Errors
/// If it does not, or two members start at once.
pub async fn form<T: Target>(target: &T, members: usize) -> Result<Change<T::View>, ScenarioError> {
    let before = target.views().borrow().clone();
    let mut most_at_once = 0;
    let count = |view: &T::View| most_at_once = most_at_once.max(in_phase(view.as_ref(), &[Starting, Joining]));
    let change = await_size(target, before, members, count).await?;
    must(most_at_once <= 1, format!("{most_at_once} members were starting or joining at once"))?;
    Ok(change)
}

/// Lets the cluster settle, calls `request`, and waits for the new size. `observe` sees every observation meanwhile.
///
/// # Errors
/// If the size is not reached, a remaining database restarts, or a removed member's host ID is not retired.
pub async fn scale<T: Target>(
    target: &T,
    members: usize,
    request: impl FnOnce() -> Result<(), ScenarioError>,
    observe: impl FnMut(&T::View),
) -> Result<Change<T::View>, ScenarioError> {
    let before = settled(target).await?;
    request()?;
    let change = await_size(target, before, members, observe).await?;
    T::check_not_restarted(&change.before, &change.after)?;
    let (before, after) = (change.before.as_ref(), change.after.as_ref());
    for pod in before.pods.iter().filter(|pod| !has_pod(after, &pod.name)) {
        let host_id = before.identity(&pod.name).ok_or_else(|| format!("{} had no host ID", pod.name))?;
        must(is_retired(after, &host_id), format!("{} is gone, but host ID {host_id} is not retired", pod.name))?;
    }
    Ok(change)
}

/// Brings the cluster to a settled state with this many members, before a scenario that starts from there.
///
/// # Errors
/// As [`scale`].
pub async fn resize<T: Target>(target: &T, members: usize) -> Result<(), ScenarioError> {
    if settled(target).await?.as_ref().pods.len() != members {
        scale(target, members, || target.set_replicas(members), |_| {}).await?;
        settled(target).await?;
    }
    Ok(())
}

/// As [`resize`] after a failed scenario, which may have left any operation unfinished. It gives up sooner than a step does.
///
/// # Errors
/// If the cluster does not recover.
pub async fn recover<T: Target>(target: &T, members: usize) -> Result<(), ScenarioError> {
    target.set_replicas(members)?;
    let is_settled = |view: &T::View| view.as_ref().is_settled(members);
    wait_until(target.views(), "the cluster to recover", T::TIMEOUT / 3, is_settled).await.map(drop)
}

/// Kills the coordinator's agent and waits for a higher epoch. `observe` sees every observation meanwhile.
///
/// # Errors
/// If no pilot takes over `within` that time.
pub async fn kill_coordinator<T: Target>(
    target: &T,
    within: Duration,
    mut observe: impl FnMut(&T::View),
) -> Result<Failover, ScenarioError> {
    let has_coordinator = |view: &T::View| view.as_ref().coordinator().is_some();
    let before = wait_until(target.views(), "a coordinator", T::TIMEOUT, has_coordinator).await?;
    let (killed, epoch) = coordinator(before.as_ref())?;
    target.kill_pilot(&before, &killed)?;
    let at = Instant::now();
    let after = wait_until(target.views(), "the next coordinator", within, |view| {
        observe(view);
        view.as_ref().coordinator().is_some_and(|(_, next)| next > epoch)
    })
    .await?;
    let (next, next_epoch) = coordinator(after.as_ref())?;
    let summary = format!("{killed} at epoch {epoch} -> {next} at epoch {next_epoch}");
    Ok(Failover { killed, at, took: at.elapsed(), summary })
}

/// Waits until this many members serve, all in other pods than `before`.
///
/// # Errors
/// If two members are unavailable at once, or one returns with another host ID.
pub async fn await_rollout<T: Target>(target: &T, before: &T::View, members: usize) -> Result<T::View, ScenarioError> {
    let old_pods = &before.as_ref().pods;
    let mut most_at_once = 0;
    let after = wait_until(target.views(), "every pod to be recreated", T::TIMEOUT, |view| {
        most_at_once = most_at_once.max(T::unavailable(view));
        let seen = view.as_ref();
        seen.is_settled(members) && seen.pods.iter().all(|pod| old_pods.iter().all(|old| old.uid != pod.uid))
    })
    .await?;
    must(most_at_once <= 1, format!("{most_at_once} members were unavailable at once"))?;
    check_same_members(before.as_ref(), after.as_ref())?;
    Ok(after)
}

/// Waits until the pilots have recreated the cluster state ConfigMap, which the caller has deleted along with the Lease.
///
/// # Errors
/// If it describes another cluster or other members, or a database restarts.
pub async fn await_recreated_record<T: Target>(target: &T, before: &T::View) -> Result<T::View, ScenarioError> {
    let old = before.as_ref().record.as_ref().ok_or_else(|| "there was no cluster state".to_owned())?;
    // The next coordinator writes its own epoch, which tells the new ConfigMap from a stale observation.
    let is_recreated = |view: &T::View| {
        let seen = view.as_ref();
        seen.record.as_ref().is_some_and(|new| new.epoch > old.epoch) && seen.is_settled(old.members.len())
    };
    let after = wait_until(target.views(), "the cluster state to be recreated", T::TIMEOUT, is_recreated).await?;
    let new = after.as_ref().record.as_ref();
    let is_same = new.is_some_and(|new| new.cluster == old.cluster && new.members == old.members);
    must(is_same, format!("the cluster state was {old:?} and is {new:?}"))?;
    T::check_not_restarted(before, &after)?;
    Ok(after)
}

/// Checks that every pod in both snapshots has kept its host ID.
///
/// # Errors
/// If one has another.
pub fn check_same_members(before: &Snapshot, after: &Snapshot) -> Result<(), ScenarioError> {
    for pod in before.pods.iter().filter(|pod| has_pod(after, &pod.name)) {
        let (old, new) = (before.identity(&pod.name), after.identity(&pod.name));
        must(old == new, format!("{} had host ID {old:?} and now has {new:?}", pod.name))?;
    }
    Ok(())
}

/// Whether the cluster state lists this host ID as retired.
pub fn is_retired(seen: &Snapshot, host_id: &str) -> bool {
    seen.record.as_ref().is_some_and(|record| record.retired.keys().any(|retired| retired.as_str() == host_id))
}

async fn await_size<T: Target>(
    target: &T,
    before: T::View,
    members: usize,
    mut observe: impl FnMut(&T::View),
) -> Result<Change<T::View>, ScenarioError> {
    let begun = Instant::now();
    let (mut in_database, mut busy_since) = (Duration::ZERO, None::<Instant>);
    let after = wait_until(target.views(), &format!("{members} members"), T::TIMEOUT, |view| {
        observe(view);
        in_database += busy_since.map_or(Duration::ZERO, |since| since.elapsed());
        busy_since = (in_phase(view.as_ref(), &[Starting, Joining, Leaving, Draining]) > 0).then(Instant::now);
        T::has_size(view, members)
    })
    .await?;
    Ok(Change { before, after, took: begun.elapsed(), in_database })
}

fn in_phase(seen: &Snapshot, phases: &[DatabasePhase]) -> usize {
    seen.states.keys().filter_map(|pod| seen.phase(pod)).filter(|phase| phases.contains(phase)).count()
}

fn has_pod(seen: &Snapshot, name: &str) -> bool {
    seen.pods.iter().any(|pod| pod.name == name)
}

fn coordinator(seen: &Snapshot) -> Result<(String, Epoch), ScenarioError> {
    seen.coordinator().ok_or_else(|| ScenarioError::Wrong("there is no coordinator".to_owned()))
}
