//! Which group a member joins, whether its data allows that, and which member it clones.

use super::group::GroupName;
use super::gtid::GtidSet;
use super::marks::Marks;
use super::uuid::Uuid;
use super::view::{self, Member, Peer, State, View};

/// What a server does about its membership.
#[derive(Debug, Clone, PartialEq, Eq)]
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
    // A group with another kind of name was bootstrapped by hand.
    let is_allowed = own.group.is_some_and(|group| group.generation() >= promised);
    if state == State::Error || !is_allowed || is_superseded(own, peers) || is_second_group(id, own, peers) {
        return Course::Leave;
    }
    Course::Stay
}

/// Whether it is alone in a group that also runs without it. Both would assign the same GTIDs.
fn is_second_group(id: Uuid, own: &View, peers: &[Peer]) -> bool {
    let Some(latest) = view::latest(peers) else { return false };
    // The number is 0 while it cannot be read.
    let is_alone = own.members.len() == 1 && own.number > 0;
    is_alone && latest.term() > own.term() && latest.member(id).is_none()
}

/// Whether another member has all that this one has acknowledged on its disk, so that it can leave permanently.
/// No regroup waits for it afterwards.
///
/// Only a primary that has applied its backlog proves that. A secondary may have the last commits in memory only.
pub fn may_leave(id: Uuid, own: &View, peers: &[Peer]) -> bool {
    let Some(view) = target(0, peers) else { return false };
    let Some(primary) = view.primary() else { return false };
    if primary.id == id || own.primary().is_some_and(|primary| primary.id == id) {
        return false;
    }
    peers.iter().any(|peer| peer.id == primary.id && is_online_in(view, peer) && peer.backlog == 0)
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
pub enum Obstacle {
    /// It has these transactions, which the group lacks.
    Errant(GtidSet),
    /// Every member has purged binary logs that it needs.
    Stale,
    /// A transaction of the group fails on it with this error, usually because its data was changed without a GTID.
    Conflict(u64),
}

/// Whether a member may start replication.
#[derive(Debug, Clone, PartialEq, Eq)]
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

impl Admission {
    /// The result for a member whose replication threads have stopped with these errors.
    ///
    /// A conflict counts only once the group is known to have all of the member's transactions.
    #[must_use]
    pub fn after_errors(self, errors: &[u64]) -> Self {
        match conflict(errors) {
            Some(code) if matches!(self, Self::Join { .. }) => Self::Refused(Obstacle::Conflict(code)),
            Some(_) | None => self,
        }
    }
}

/// The first of these errors that shows different data. Others, such as a full disk or a lock's timeout, may pass.
pub fn conflict(errors: &[u64]) -> Option<u64> {
    const ROWS: &[u64] = &[1032, 1062, 1451, 1452];
    const DATABASES_AND_TABLES: &[u64] = &[1007, 1008, 1049, 1050, 1051, 1146];
    const COLUMNS_AND_INDEXES: &[u64] = &[1054, 1060, 1061, 1091, 1677, 13146];
    const PROGRAMS: &[u64] = &[1304, 1305, 1359, 1360, 1537, 1539];
    const ACCOUNTS: &[u64] = &[1133, 1141, 1147, 1396, 1410];
    let kinds = [ROWS, DATABASES_AND_TABLES, COLUMNS_AND_INDEXES, PROGRAMS, ACCOUNTS];
    errors.iter().copied().find(|code| kinds.iter().any(|kind| kind.contains(code)))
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
        let marks = Marks { lineage: group.group().lineage, executed: &peer.executed };
        for (source, numbers) in peer.executed.intervals() {
            if !primary_is_current || *source == group.source() || marks.has_source(source) {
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
