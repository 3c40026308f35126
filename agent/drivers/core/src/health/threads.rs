//! Which threads of the database's container work for no client.

use std::collections::BTreeSet;

/// One thread, or a process without further ones.
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Thread {
    /// Its ID in the container.
    pub id: u32,
    /// Its name, of at most 15 bytes.
    pub name: String,
    /// Whether it belongs to the launcher, a supervisor or a task.
    pub is_pilot: bool,
    /// The CPU time that it has used.
    pub seconds: f64,
}

/// The server's threads for replication, upkeep and the pilots. Any other may work for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OwnThreads {
    /// Those with these IDs.
    Listed(BTreeSet<u32>),
    /// All but those of the clients' connections.
    BesideConnections {
        /// The name of a connection's thread is this, and the connection's number.
        prefix: &'static str,
        /// The connections of pilots and members.
        own: BTreeSet<u64>,
    },
}

impl OwnThreads {
    /// Selects them, and those of the pilot's processes. `None` if the server does not name its threads as expected.
    pub fn among<'a>(&self, threads: &'a [Thread]) -> Option<Vec<&'a Thread>> {
        let is_own = |thread: &&Thread| match self {
            _ if thread.is_pilot => true,
            Self::Listed(ids) => ids.contains(&thread.id),
            Self::BesideConnections { prefix, own } => {
                !thread.name.starts_with(prefix) || connection(thread, prefix).is_some_and(|it| own.contains(&it))
            }
        };
        // Without such names, the clients' threads would pass for the server's own.
        if let Self::BesideConnections { prefix, own } = self
            && !threads.iter().filter_map(|thread| connection(thread, prefix)).any(|number| own.contains(&number))
        {
            return None;
        }
        Some(threads.iter().filter(is_own).collect())
    }
}

fn connection(thread: &Thread, prefix: &str) -> Option<u64> {
    thread.name.strip_prefix(prefix)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_select_threads_only_if_an_own_connection_has_one() {
        let own = OwnThreads::BesideConnections { prefix: "conn", own: [7].into() };
        let selected = |names: &[&str]| {
            let thread =
                |(id, name): (u32, &&str)| Thread { id, name: (*name).to_owned(), is_pilot: false, seconds: 1.0 };
            let threads: Vec<Thread> = (0..).zip(names).map(thread).collect();
            Some(own.among(&threads)?.iter().map(|thread| thread.id).collect::<Vec<_>>())
        };
        assert_eq!(selected(&["conn7", "conn70", "ftdc", "conn123.7890123"]), Some(vec![0, 2]));
        assert_eq!(selected(&["mongod", "mongod"]), None);
    }
}
