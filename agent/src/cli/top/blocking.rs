//! Orders sessions so that each blocker comes before those that wait for it.

use driver_core::internal::top::Session;
use std::cmp::Reverse;
use std::collections::BTreeMap;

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
