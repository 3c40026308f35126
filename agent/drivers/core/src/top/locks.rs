//! Derives who blocks whom from a list of locks.
//!
//! The servers' own views pair each waiter with all that are ahead of it: half a million rows for a queue of a thousand.

use super::Session;
use std::collections::BTreeMap;

/// A waiter names at most so many holders, the oldest first.
pub const MOST_BLOCKERS: usize = 10;

/// A lock that a session holds or waits for.
pub struct Lock<'a> {
    /// What is locked.
    pub resource: &'a str,
    /// The session's ID.
    pub session: &'a str,
    /// The server's name for the mode.
    pub mode: &'a str,
    /// Whether it is held.
    pub is_granted: bool,
}

/// Sets each waiter's blockers: the holders in a conflicting mode, or else the first conflicting waiter.
///
/// Waiters must be listed in the order of their queue.
pub fn link(sessions: &mut [Session], locks: &[Lock<'_>], conflicts: fn(&str, &str) -> bool) {
    let ages: BTreeMap<&str, f64> = sessions.iter().map(|session| (session.id.as_str(), session.age())).collect();
    let age = |lock: &Lock<'_>| ages.get(lock.session).copied().unwrap_or_default();
    let mut resources: BTreeMap<&str, Vec<&Lock<'_>>> = BTreeMap::new();
    for lock in locks {
        resources.entry(lock.resource).or_default().push(lock);
    }
    let mut blockers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for locks in resources.into_values() {
        let (mut holders, waiters): (Vec<_>, Vec<_>) = locks.into_iter().partition(|lock| lock.is_granted);
        holders.sort_by(|a, b| age(b).total_cmp(&age(a)).then(a.session.cmp(b.session)));
        for waiter in &waiters {
            let blocks = |other: &&&Lock<'_>| other.session != waiter.session && conflicts(waiter.mode, other.mode);
            let mut found: Vec<_> = holders.iter().filter(blocks).take(MOST_BLOCKERS).collect();
            if found.is_empty() {
                found.extend(waiters.iter().find(blocks));
            }
            found.dedup_by_key(|lock| lock.session);
            blockers.insert(waiter.session, found.iter().map(|lock| lock.session.to_owned()).collect());
        }
    }
    for session in sessions {
        session.blocked_by.extend(blockers.remove(session.id.as_str()).unwrap_or_default());
    }
}

/// Sets each waiter's object to the description of its resource.
pub fn name_objects(sessions: &mut [Session], locks: &[Lock<'_>], describe: fn(&str) -> String) {
    let waiting = locks.iter().filter(|lock| !lock.is_granted);
    let resources: BTreeMap<&str, &str> = waiting.map(|lock| (lock.session, lock.resource)).collect();
    for session in sessions {
        if let Some(resource) = resources.get(session.id.as_str()) {
            session.wait_object = describe(resource);
        }
    }
}
