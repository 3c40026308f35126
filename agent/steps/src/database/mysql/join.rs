//! Which group a member joins, whether its data allows that, and which member it clones.

use super::group::GroupName;
use super::gtid::GtidSet;
use super::uuid::Uuid;
use super::view::{self, Member, Peer, State, View};

/// What a server does about its membership.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Course {
    /// It is in the right group.
    Stay,
    /// It is in a group that it must not be in, or has failed: close it to clients, and stop replication.
    Leave,
    /// It is in no group, and there is none that it may join.
    Wait,
    /// There is a group to join: apply the backlog, read `gtid_executed`, read the peers again, and call [`admission`].
    Prepare,
}

/// The next step of the server `id`, which has promised to be in no generation below `promised`.
pub fn course(id: Uuid, own: &View, promised: u64, peers: &[Peer]) -> Course {
    let state = own.state_of(id);
    if state == State::Offline {
        return if target(promised, peers).is_some() { Course::Prepare } else { Course::Wait };
    }
    let breaks_promise = own.group.is_some_and(|group| group.generation() < promised);
    if state == State::Error || breaks_promise || is_superseded(own, peers) { Course::Leave } else { Course::Stay }
}

/// Whether a peer is in a later generation than this view's.
pub fn is_superseded(own: &View, peers: &[Peer]) -> bool {
    let Some(group) = own.group else { return false };
    let mut groups = peers.iter().filter(|peer| peer.view.state_of(peer.id).votes()).filter_map(|peer| peer.view.group);
    groups.any(|other| other.generation() > group.generation())
}

/// The view of the group that a member with this promise may join.
pub fn target(promised: u64, peers: &[Peer]) -> Option<&View> {
    let latest = view::latest(peers)?;
    if latest.group?.generation() < promised || is_superseded(latest, peers) {
        return None;
    }
    Some(latest)
}

/// Why a member cannot join with the data that it has.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// It has these transactions, which the group lacks.
    Errant(GtidSet),
    /// Every member has purged binary logs that it needs.
    Stale,
}

/// Whether a member may start replication.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Admission {
    /// It may.
    Join {
        /// The value for `group_replication_group_name`.
        group: GroupName,
        /// The hosts for `group_replication_group_seeds`.
        seeds: Vec<String>,
    },
    /// The peers' answers do not decide it yet, for this reason.
    Wait(&'static str),
    /// It must be cloned again.
    Refused(Obstacle),
}

/// Compares a member's transactions with the group's.
///
/// `executed` must be read with replication stopped and the backlog applied, and before `peers`. Otherwise the group's latest
/// transactions look errant.
pub fn admission(id: Uuid, executed: &GtidSet, promised: u64, peers: &[Peer]) -> Admission {
    let Some((view, group)) = target(promised, peers).and_then(|view| Some((view, view.group?))) else {
        return Admission::Wait("no peer is in a group with a majority");
    };
    if view.member(id).is_some() {
        return Admission::Wait("the group has not expelled this member's previous process yet");
    }
    let members: Vec<&Peer> = peers.iter().filter(|peer| is_online_in(view, peer)).collect();
    let primary = members.iter().find(|peer| view.primary().is_some_and(|primary| primary.id == peer.id));
    // A secondary may have errant transactions of its own, but only a lagging primary lacks any that the group has.
    let mut known = primary.map(|primary| primary.executed.clone()).unwrap_or_default();
    let primary_is_current = primary.is_some_and(|primary| primary.backlog == 0);
    for peer in &members {
        for (source, numbers) in peer.executed.intervals() {
            if !primary_is_current || *source == group.source() {
                known.insert_range(source, numbers);
            }
        }
    }
    let extra = executed.subtract(&known);
    if !extra.is_empty() {
        if !primary_is_current {
            return Admission::Wait("waiting for a primary that has applied its backlog, to compare GTID sets");
        }
        return Admission::Refused(Obstacle::Errant(extra));
    }
    if !members.iter().any(|peer| executed.contains(&peer.purged)) {
        if members.len() < view.online().count() {
            return Admission::Wait("the members that answer have purged binary logs that this member needs");
        }
        return Admission::Refused(Obstacle::Stale);
    }
    Admission::Join { group, seeds: view.online().map(|member| member.host.clone()).collect() }
}

/// Why no member can be cloned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NoDonor {
    /// There is no group to join.
    #[error("no peer is ONLINE in a group with a majority")]
    NoGroup,
    /// MySQL clones only within a release series.
    #[error(
        "this member runs MySQL {own}, and can only clone a member of that release series, but the group runs \
         {found}: finish the upgrade, or set the image back"
    )]
    OtherSeries {
        /// The new member's version.
        own: String,
        /// A version in the group.
        found: String,
    },
}

/// The member that a new one of this version clones. Secondaries come first, the least lagging one before the others.
///
/// `attempt` counts the failed clones, so that one broken donor does not block the join.
///
/// # Errors
/// If no member that answered can be the donor.
pub fn donor<'a>(version: &str, peers: &'a [Peer], attempt: usize) -> Result<&'a Peer, NoDonor> {
    let view = target(0, peers).ok_or(NoDonor::NoGroup)?;
    let mut donors: Vec<(&Peer, &Member)> = Vec::new();
    let mut refusal = NoDonor::NoGroup;
    for peer in peers.iter().filter(|peer| is_online_in(view, peer)) {
        let Some(member) = view.member(peer.id) else { continue };
        if view::is_same_series(version, &member.version) {
            donors.push((peer, member));
        } else {
            refusal = NoDonor::OtherSeries { own: version.to_owned(), found: member.version.clone() };
        }
    }
    if donors.is_empty() {
        return Err(refusal);
    }
    donors.sort_by_key(|(peer, member)| (member.is_primary, peer.backlog, peer.id));
    Ok(donors[attempt % donors.len()].0)
}

fn is_online_in(view: &View, peer: &Peer) -> bool {
    peer.is_online() && peer.view.group == view.group && view.state_of(peer.id) == State::Online
}

#[cfg(test)]
mod tests;
