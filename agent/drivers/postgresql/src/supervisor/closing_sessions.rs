//! Closes sessions between two transactions, however short that moment is.
//!
//! After a `SIGHUP`, a backend reads its settings between receiving its next message and executing it (`PostgresMain` in
//! `postgres.c`). Those include two empty files, which become two [`Door`]s. One of them is always closed, so a backend whose
//! title is `idle` cannot begin anything, and is terminated. Any other gets the signal again, and passes with its message.

use super::door::{Door, Keeper, PASSED_WITHIN};
use super::processes::{self, Title};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;

const LOOK_EVERY: Duration = Duration::from_micros(400);
/// Each pass delays a message by about a millisecond. After this many, only sessions that are seen to end a transaction are
/// stopped at the doors, so that one with thousands of statements can finish.
const MOST_PASSES: u32 = 200;

/// Closes the sessions of the listed backends, until the result is dropped.
pub(super) fn begin(files: [PathBuf; 2], backends: watch::Receiver<Vec<u32>>) -> io::Result<Keeper> {
    let mut exit = Exit { files: Some(files), doors: None, signalled: BTreeSet::new(), passes: 0 };
    Keeper::repeat(LOOK_EVERY, move || {
        let backends = backends.borrow().clone();
        if let Err(error) = exit.attend(&backends) {
            tracing::warn!(%error, "cannot stop sessions between transactions, so a busy one may lose its next");
            exit.doors = None;
        }
    })
}

struct Exit {
    /// Until the first round.
    files: Option<[PathBuf; 2]>,
    doors: Option<[Door; 2]>,
    /// The backends that will stop at the first door.
    signalled: BTreeSet<u32>,
    passes: u32,
}

impl Exit {
    fn attend(&mut self, backends: &[u32]) -> io::Result<()> {
        if let Some([first, second]) = self.files.take() {
            let first = Door::at(&first)?;
            first.close(PASSED_WITHIN)?;
            self.doors = Some([first, Door::at(&second)?]);
        }
        let awaited = self.doors.as_ref().filter(|[first, _]| first.is_awaited());
        let stopped = self.signalled.clone();
        if let Some([first, second]) = awaited {
            second.close(PASSED_WITHIN)?;
            first.let_through()?;
            self.signalled.clear();
            self.passes += 1;
        }
        for pid in backends {
            let title = Title::of(*pid);
            let is_next = self.passes < MOST_PASSES || title.is_idle() || title.ends_transaction();
            if title.is_idle() && stopped.contains(pid) {
                processes::signal(*pid, Signal::TERM);
            } else if is_next && self.signalled.insert(*pid) {
                processes::signal(*pid, Signal::HUP);
            }
        }
        if let Some([_, second]) = awaited {
            second.open();
        }
        Ok(())
    }
}
