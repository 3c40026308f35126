//! Decides whether the writes have moved from a standby's source to another cluster.

use crate::backup::Result;
use crate::backup::clusters::StoredCluster;
use crate::backup::timeline::{Period, Timeline};
use policies::job::backup::time::format;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// Why a copy lacks writes, however closely it follows its source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Outdated {
    #[error(
        "the source lacks any writes after {}, when it had given way to {other}: set `follow.archive` to that site, with \
         `cluster: NAME/CLUSTER-ID`, or restore its backups with `restoreFrom`. If that cluster was lost before it opened, run \
         `pilot demote --undo` at the source",
        format(*.since)
    )]
    HandedOver { since: u64, other: String },
    #[error(
        "{home} was promoted in place of the source at {}, and the source stayed open, so each may have writes that the \
         other lacks: set `follow.archive` to that site, with `cluster: {home}`. If that promotion was given up, remove \
         `follow.archive` at the source",
        format(*.since)
    )]
    Diverged { since: u64, home: String },
    #[error(
        "the source was fenced at an unrecorded time, so its data may be MUCH OLDER than any time shown here: set \
         `follow.archive` to the site that takes the writes, with `cluster: NAME/CLUSTER-ID`"
    )]
    Undated { since: u64 },
    #[error(
        "{home} took the writes from the source, and this cluster's own destination has them up to {}: install again with \
         `restoreFrom`, `backup: {backup}` and `time: latest` in place of `follow.archive`. If they are not needed, \
         choose another `backup.destination`",
        format(*.last_write)
    )]
    OwnIsNewer { since: u64, home: String, backup: String, last_write: u64 },
    #[error(
        "the source has archived nothing since {}, and a later cluster of its name has backups: set \
         `follow.archive.cluster` to {home}",
        format(*.since)
    )]
    Restored { since: u64, home: String },
}

impl Outdated {
    /// The time up to which the source has all writes. `None` if its later log is data too, which a user may choose.
    pub(super) fn since(&self) -> Option<u64> {
        match self {
            Self::Diverged { .. } => None,
            Self::HandedOver { since, .. }
            | Self::Undated { since }
            | Self::OwnIsNewer { since, .. }
            | Self::Restored { since, .. } => Some(*since),
        }
    }
}

/// What a standby knows of its source and itself.
#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    pub(super) source: &'a str,
    pub(super) timeline: &'a Timeline,
    /// The time of the source's last archived entry.
    pub(super) archived: u64,
    /// The home of a cluster that has begun in the source's destination since then.
    pub(super) replacement: Option<&'a str>,
    /// The time of the oldest backup of the source's present history.
    pub(super) began: u64,
    pub(super) own_id: &'a str,
    /// The serial of the standby's last promotion.
    pub(super) completed: Option<u64>,
    /// The other clusters in the standby's own destination, with the latest writes last.
    pub(super) earlier: &'a [StoredCluster],
}

pub(super) fn find(facts: Facts<'_>) -> Option<Outdated> {
    let fence = facts.timeline.fence();
    let source_end = fence.map_or(facts.archived, Period::complete_until);
    let mut earlier = facts.earlier.iter().filter(|cluster| cluster.home != facts.source);
    if let Some(since) = earlier.clone().filter_map(|cluster| took_over(cluster, facts, source_end)).min()
        && let Some(last) = earlier.next_back()
    {
        return Some(Outdated::OwnIsNewer {
            since,
            home: last.home.clone(),
            backup: last.newest.name.clone(),
            last_write: last.last_write,
        });
    }
    if let Some(home) = facts.replacement {
        return Some(Outdated::Restored { since: source_end, home: home.to_owned() });
    }
    if let Some((home, since)) = &facts.timeline.replaced_by {
        return Some(Outdated::Diverged { since: *since, home: home.clone() });
    }
    let fence = fence?;
    let has_moved = match fence.handed_over_to() {
        Some((cluster, serial)) => cluster != facts.own_id || Some(serial) <= facts.completed,
        None => fence.follows || fence.replaced.is_some(),
    };
    if has_moved && fence.undated {
        return Some(Outdated::Undated { since: source_end });
    }
    has_moved.then(|| Outdated::HandedOver { since: source_end, other: fence.other_site() })
}

/// When this cluster took the writes from the source, unless the source has taken them back.
fn took_over(cluster: &StoredCluster, facts: Facts<'_>, source_end: u64) -> Option<u64> {
    let source_promoted = facts.timeline.promoted();
    if let Some(time) = cluster.timeline.promoted_from(facts.source) {
        // A source with an older notice does not say when it was promoted.
        let may_have_it_back = facts.timeline.serial == 0 && cluster.timeline.fence().is_some();
        return (Some(time) > source_promoted && !may_have_it_back).then_some(time.min(source_end));
    }
    // An older notice only shows that the cluster was one of several sites, and whether it was open to its end. A source
    // that has taken over since has begun a new history.
    let was_open_site = cluster.timeline.unrecorded.is_some() && cluster.timeline.fence().is_none();
    let first_backup = cluster.oldest.created.saturating_mul(1000);
    (was_open_site && cluster.last_write > facts.began.min(source_end)).then_some(source_end.min(first_backup))
}

/// What the destinations last said. It is kept on the volume, because a promotion must work without them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) home: String,
    pub(super) timeline: Timeline,
    pub(super) outdated: Option<Outdated>,
}

/// The other clusters in the own destination, and when that was read.
pub(super) type Earlier = (Result<Vec<StoredCluster>>, Instant);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::format::Marker;
    use crate::backup::timeline::End;
    use std::collections::BTreeMap;

    fn with(period: Period) -> Timeline {
        Timeline { serial: 1, periods: vec![period], ..Timeline::default() }
    }

    fn fenced(successor: Option<&str>) -> Timeline {
        with(Period { from: 100, successor: successor.map(str::to_owned), ..Period::default() })
    }

    fn promoted(source: &str, time: u64) -> Timeline {
        let end = Some(End::Promotion { time, serial: 1, history: "h".to_owned() });
        with(Period { source: Some(source.to_owned()), end, ..Period::default() })
    }

    fn lost(timeline: Timeline) -> StoredCluster {
        let name = "b".to_owned();
        let members = BTreeMap::new();
        let oldest =
            Marker { format: 1, name, namespace: String::new(), created: 1, generation: 1, key_id: None, members };
        StoredCluster { home: "orders/lost".to_owned(), newest: oldest.clone(), oldest, last_write: 500, timeline }
    }

    fn since(timeline: &Timeline, earlier: &[StoredCluster]) -> Option<u64> {
        judge(timeline, earlier).map(|outdated| outdated.since().unwrap())
    }

    fn judge(timeline: &Timeline, earlier: &[StoredCluster]) -> Option<Outdated> {
        let facts = Facts {
            source: "orders/east",
            timeline,
            archived: 900,
            replacement: None,
            began: 10,
            own_id: "west",
            completed: Some(3),
            earlier,
        };
        find(facts)
    }

    #[test]
    fn replaced_source_that_stayed_open_keeps_its_later_writes() {
        let timeline = Timeline { replaced_by: Some(("orders/north".to_owned(), 200)), ..Timeline::default() };
        assert_eq!(judge(&timeline, &[]).unwrap().since(), None);
    }

    #[test]
    fn fenced_source_is_outdated_once_it_has_another_successor() {
        assert_eq!(since(&fenced(Some("north.2")), &[]), Some(100));
        assert_eq!(since(&fenced(Some("west.3")), &[]), Some(100));
        assert_eq!(since(&fenced(Some("west.7")), &[]), None);
        assert_eq!(since(&fenced(None), &[]), None);
    }

    #[test]
    fn lost_successor_outranks_the_source_until_that_is_promoted() {
        let earlier = [lost(promoted("orders/east", 200))];
        assert_eq!(since(&Timeline::default(), &earlier), Some(200));
        assert_eq!(since(&promoted("orders/lost", 600), &earlier), None);
    }

    #[test]
    fn only_a_cluster_that_was_a_site_outranks_the_source() {
        assert_eq!(since(&fenced(None), &[lost(Timeline::unknown(999, None))]), Some(100));
        assert_eq!(since(&Timeline::default(), &[lost(Timeline::unknown(999, None))]), Some(900));
        assert_eq!(since(&fenced(None), &[lost(Timeline::default())]), None);
    }
}
