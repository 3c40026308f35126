//! The CPU time of each thread in the database's container. Only a process inside it can read that.

use super::cgroup;
use driver_core::health::threads::Thread;
use std::fs;

/// The kernel reports times in these units on every architecture that pilots run on.
const TICKS_PER_SECOND: f64 = 100.0;
/// The start of the process name of the pilot's binary, and of its copies.
const PILOT: &str = "pilot";

/// The threads that have used any CPU. Empty outside a container.
pub(crate) fn of_own_container() -> Vec<Thread> {
    let mut threads = Vec::new();
    for pid in cgroup::processes() {
        let is_pilot = fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.starts_with(PILOT));
        for task in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
            let stat = fs::read_to_string(task.path().join("stat")).unwrap_or_default();
            threads.extend(parse(&stat, is_pilot).filter(|thread| thread.seconds > 0.0));
        }
    }
    threads
}

fn parse(stat: &str, is_pilot: bool) -> Option<Thread> {
    let (id, rest) = stat.split_once(" (")?;
    // The name may have parentheses of its own.
    let (name, rest) = rest.rsplit_once(") ")?;
    let mut times = rest.split(' ').skip(11);
    let user: f64 = times.next()?.parse().ok()?;
    let system: f64 = times.next()?.parse().ok()?;
    Some(Thread { id: id.parse().ok()?, name: name.to_owned(), is_pilot, seconds: (user + system) / TICKS_PER_SECOND })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_has_its_user_and_system_time_without_that_of_children() {
        let stat = "42 (a) (b) S 1 42 42 0 -1 4194560 900 0 3 0 120 30 7000 8000 20 0 1 0 55";
        let expected = Thread { id: 42, name: "a) (b".to_owned(), is_pilot: false, seconds: 1.5 };
        assert_eq!(parse(stat, false), Some(expected));
        assert_eq!(parse("", false), None);
    }
}
