//! Makes the logins of clients wait on a server that is about to become the primary, while those of the pilots pass.
//!
//! After its authentication, a backend opens `PG_VERSION` in its database's directory (`InitPostgres` in `postinit.c`). Each of
//! those files becomes a [`Door`]. A backend that waits there has no snapshot, and has not yet told its client that the server
//! is a standby.

use super::door::{Door, Keeper, PASSED_WITHIN};
use super::postmaster::Postmaster;
use super::processes::{self, Title};
use crate::access::SUPERVISOR;
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(2);
/// A failover waits for this.
const CLOSED_WITHIN: Duration = Duration::from_millis(100);
/// Other processes open these files too, such as the WAL sender of a clone. Each pass also restarts the kernel's limit.
const PASS_EVERY: Duration = Duration::from_millis(100);
/// Then a waiting login fails.
const LONGEST_WAIT: Duration = Duration::from_secs(30);
/// The connections that waiting superusers must leave to the supervisor and the pilots.
const OWN_CONNECTIONS: usize = 12;

/// The file of each database.
pub(super) fn door_files(data_dir: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(data_dir.join("base"))? {
        files.insert(entry?.path().join("PG_VERSION"));
    }
    files.retain(|file| file.exists());
    Ok(files)
}

/// Dropping it lets the waiting logins in.
pub(super) struct Hold {
    _keeper: Keeper,
    pub(super) files: BTreeSet<PathBuf>,
    logins: Logins,
    /// The logins that were under way when the doors closed, and may be past them.
    earlier: Vec<u32>,
    refuses_waiting: Arc<AtomicBool>,
}

impl Hold {
    pub(super) fn begin(postmaster: Postmaster, files: BTreeSet<PathBuf>, pilot: String) -> io::Result<Self> {
        let mut doors = Vec::new();
        for file in &files {
            let door = Door::at(file)?;
            door.close(CLOSED_WITHIN)?;
            doors.push(door);
        }
        let logins = Logins { postmaster, pilot };
        let earlier = logins.of_clients();
        let refuses_waiting = Arc::new(AtomicBool::new(false));
        let mut entrance = Entrance {
            doors,
            logins: logins.clone(),
            waiting: BTreeMap::new(),
            passed: Instant::now(),
            refuses_waiting: Arc::clone(&refuses_waiting),
        };
        let keeper = Keeper::repeat(LOOK_EVERY, move || entrance.attend())?;
        Ok(Self { _keeper: keeper, files, logins, earlier, refuses_waiting })
    }

    /// Call this once each earlier login has had the time to finish or to reach a door.
    pub(super) fn forget_earlier(&mut self) {
        self.earlier.clear();
    }

    /// Afterwards, each client either waits or is listed in `pg_stat_activity`.
    pub(super) fn end_earlier(&mut self) {
        processes::signal_all(&std::mem::take(&mut self.earlier), Signal::TERM);
    }

    /// As [`Self::dismiss`], but the doors stay closed for later logins.
    pub(super) fn refuse_waiting(&self) {
        self.refuses_waiting.store(true, Ordering::Relaxed);
    }

    /// Fails the waiting logins with SQLSTATE 57P01, so that none gets a session on a standby.
    pub(super) fn dismiss(self) {
        processes::signal_all(&self.logins.of_clients(), Signal::TERM);
    }
}

/// Finds the backends that have not finished their login.
#[derive(Clone)]
struct Logins {
    postmaster: Postmaster,
    pilot: String,
}

impl Logins {
    fn all(&self) -> Vec<(u32, Title)> {
        let children = processes::children(self.postmaster.pid).into_iter();
        children.map(|pid| (pid, Title::of(pid))).filter(|(_, title)| title.logs_in()).collect()
    }

    fn is_ours(&self, title: &Title) -> bool {
        title.has_user(SUPERVISOR) || title.has_user(&self.pilot)
    }

    fn of_clients(&self) -> Vec<u32> {
        self.all().into_iter().filter(|(_, title)| !self.is_ours(title)).map(|(pid, _)| pid).collect()
    }
}

struct Entrance {
    doors: Vec<Door>,
    logins: Logins,
    /// Since when each client's login has waited.
    waiting: BTreeMap<u32, Instant>,
    passed: Instant,
    refuses_waiting: Arc<AtomicBool>,
}

impl Entrance {
    fn attend(&mut self) {
        let refuses_all = self.refuses_waiting.swap(false, Ordering::Relaxed);
        if !self.doors.iter().any(Door::is_awaited) {
            return;
        }
        let authenticated = self.logins.all().into_iter().filter(|(_, title)| title.is_authenticated());
        let (ours, clients): (Vec<_>, Vec<_>) = authenticated.partition(|(_, title)| self.logins.is_ours(title));
        let since = |pid| self.waiting.get(&pid).copied().unwrap_or_else(Instant::now);
        self.waiting = clients.into_iter().map(|(pid, _)| (pid, since(pid))).collect();
        let refused = if refuses_all { self.waiting.keys().copied().collect() } else { self.refused() };
        if ours.is_empty() && refused.is_empty() && self.passed.elapsed() < PASS_EVERY {
            return;
        }
        processes::signal_all(&refused, Signal::TERM);
        self.let_through(&refused);
        self.passed = Instant::now();
    }

    /// The logins that have waited for too long, or for which there is no room.
    fn refused(&self) -> Vec<u32> {
        let room = self.logins.postmaster.max_connections.saturating_sub(OWN_CONNECTIONS);
        let numbered = self.waiting.iter().enumerate();
        let refused = numbered.filter(|(number, (_, since))| *number >= room || since.elapsed() > LONGEST_WAIT);
        refused.map(|(_, (pid, _))| *pid).collect()
    }

    /// Opens the doors for a moment. The other clients are suspended meanwhile, and the postmaster accepts no new one.
    fn let_through(&self, refused: &[u32]) {
        let postmaster = &self.logins.postmaster;
        if postmaster.check().is_err() {
            return;
        }
        let mut is_suspended = processes::suspend(&[postmaster.pid], PASSED_WITHIN);
        let mut clients = self.logins.of_clients();
        clients.retain(|pid| !refused.contains(pid));
        is_suspended &= processes::suspend(&clients, PASSED_WITHIN);
        let mut awaited = self.doors.iter().filter(|door| is_suspended && door.is_awaited());
        if let Err(error) = awaited.try_for_each(Door::let_through) {
            tracing::warn!(%error, "cannot go on holding the logins, so they fail");
            processes::signal_all(&clients, Signal::TERM);
        }
        processes::signal_all(&clients, Signal::CONT);
        postmaster.signal(Signal::CONT);
    }
}
