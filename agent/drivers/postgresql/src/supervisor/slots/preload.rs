//! The slot in restored data, which keeps the WAL for the members that preload it. They get their own slots only as they join.

use super::alarms::ASSUMED_CAP;
use super::survey::Survey;

/// Followed by the number of those members, so that the slot itself says when it has done its job.
const PREFIX: &str = "pilotmesh_preload_";

/// The statement that creates it.
pub(crate) fn create(followers: usize) -> String {
    format!("SELECT pg_create_physical_replication_slot('{PREFIX}{followers}', true)")
}

/// Its name, once all members stream. If some never return, as after a scale-in, it goes after a day, or before it raises a
/// condition.
pub(super) fn spent(survey: &Survey) -> Option<&str> {
    let (slot, followers) = survey.slots.iter().find_map(|slot| {
        let followers: usize = slot.name.strip_prefix(PREFIX)?.parse().ok()?;
        Some((slot, followers))
    })?;
    let streaming = survey.slots.iter().filter(|slot| slot.is_for_peer && slot.is_active).count();
    let kept = survey.reached.zip(slot.restart).map_or(0, |(reached, restart)| reached.0.saturating_sub(restart.0));
    let is_too_large = slot.is_invalidated || kept > survey.cap.unwrap_or(ASSUMED_CAP) / 3;
    let follows_another = survey.is_standby && survey.is_streaming;
    (streaming >= followers || is_too_large || follows_another || survey.has_run_for_a_day)
        .then_some(slot.name.as_str())
}

#[cfg(test)]
mod tests {
    use super::super::survey::Listed;
    use super::*;
    use election::Lsn;

    fn restored(streaming: usize, written: u64) -> Survey {
        let own = Listed { name: "pilotmesh_preload_2".to_owned(), restart: Some(Lsn(0)), ..Listed::default() };
        let peers = (0..2).map(|peer| Listed { is_for_peer: true, is_active: peer < streaming, ..Listed::default() });
        Survey { slots: peers.chain([own]).collect(), reached: Some(Lsn(written)), cap: Some(900), ..Survey::default() }
    }

    #[test]
    fn slot_stays_until_all_members_stream_or_it_keeps_too_much() {
        assert_eq!(spent(&restored(1, 300)), None);
        assert_eq!(spent(&restored(2, 300)), Some("pilotmesh_preload_2"));
        assert_eq!(spent(&restored(0, 301)), Some("pilotmesh_preload_2"));
        assert!(spent(&Survey { has_run_for_a_day: true, ..restored(1, 0) }).is_some());
    }

    #[test]
    fn slot_outlasts_a_restart_but_not_a_failover() {
        assert_eq!(spent(&Survey { is_standby: true, ..restored(0, 0) }), None);
        assert!(spent(&Survey { is_standby: true, is_streaming: true, ..restored(0, 0) }).is_some());
    }
}
