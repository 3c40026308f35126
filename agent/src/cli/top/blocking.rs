//! Orders sessions so that each blocker comes before those that wait for it.

use driver_core::top::Session;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A blocker that is younger will probably have ended by itself before the command is typed.
const LASTING_SECONDS: f64 = 5.0;
/// So many locked objects are named.
const MOST_OBJECTS: usize = 3;

pub(super) struct Entry<'a> {
    pub(super) session: &'a Session,
    /// The distance from the root of its tree.
    pub(super) depth: usize,
    /// How many sessions wait for it, directly or not.
    pub(super) blocks: usize,
}

impl Entry<'_> {
    pub(super) fn is_in_tree(&self) -> bool {
        self.blocks > 0 || !self.session.blocked_by.is_empty()
    }
}

/// Whether this blocker has lasted so long that ending it is a remedy.
pub(super) fn lasts(blocker: &Session, sessions: &[Session]) -> bool {
    // The time of an idle session says nothing about its lock, which it may have taken after it was read.
    let has_waited = |waiter: &Session| {
        waiter.blocked_by.contains(&blocker.id) && waiter.seconds.is_some_and(|seconds| seconds >= LASTING_SECONDS)
    };
    blocker.age() >= LASTING_SECONDS && (!blocker.idle || sessions.iter().any(has_waited))
}

/// The objects with the most waiters, as a clause that is not escaped yet.
pub(super) fn locked_objects(sessions: &[Session]) -> Option<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for session in sessions.iter().filter(|session| !session.wait_object.is_empty()) {
        *counts.entry(session.wait_object.as_str()).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let clauses = counts.into_iter().take(MOST_OBJECTS).map(|(object, count)| match count {
        1 => format!("1 session waits for {object}"),
        _ => format!("{count} sessions wait for {object}"),
    });
    clauses.reduce(|list, clause| format!("{list}; {clause}"))
}

/// Each session once: the largest tree first, then the other busy sessions by age, then the idle ones.
pub(super) fn order(sessions: &[Session]) -> Vec<Entry<'_>> {
    let mut sessions: Vec<&Session> = sessions.iter().collect();
    sessions.sort_by(|a, b| a.idle.cmp(&b.idle).then(b.age().total_cmp(&a.age())));
    let indices: BTreeMap<&str, usize> = sessions.iter().map(|session| session.id.as_str()).zip(0..).collect();
    let mut waiters = vec![Vec::new(); sessions.len()];
    for (index, session) in sessions.iter().enumerate() {
        for blocker in session.blocked_by.iter().filter_map(|id| indices.get(id.as_str())) {
            waiters[*blocker].push(index);
        }
    }
    let behind = |index| walk(index, &waiters, &mut vec![false; sessions.len()]).len() - 1;
    let blocks: Vec<usize> = (0..sessions.len()).map(behind).collect();
    for list in &mut waiters {
        list.sort_by_key(|index| Reverse(blocks[*index]));
    }
    // A root blocks more than any session behind it. A deadlock has no root, and starts with its oldest session.
    let mut starts: Vec<usize> = (0..sessions.len()).collect();
    starts.sort_by_key(|index| Reverse(blocks[*index]));
    let mut seen = vec![false; sessions.len()];
    let walked = starts.into_iter().flat_map(|start| walk(start, &waiters, &mut seen));
    walked.map(|(index, depth)| Entry { session: sessions[index], depth, blocks: blocks[index] }).collect()
}

/// The index and depth of each unseen session from `start` on, depth first.
fn walk(start: usize, waiters: &[Vec<usize>], seen: &mut [bool]) -> Vec<(usize, usize)> {
    let mut found = Vec::new();
    let mut pending = vec![(start, 0)];
    while let Some((index, depth)) = pending.pop() {
        if !std::mem::replace(&mut seen[index], true) {
            found.push((index, depth));
            pending.extend(waiters[index].iter().rev().map(|waiter| (*waiter, depth + 1)));
        }
    }
    found
}
