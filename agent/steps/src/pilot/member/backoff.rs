//! Shortens the launcher's restart back-off if the earlier exits say nothing about the next start.
//!
//! The launcher only counts exits. The pilot also knows whether the database served in between, and whether its volume has been
//! repaired. This works with launchers of every release.

use crate::effect::LocalAct;
use crate::pilot::Pilot;
use protocol::database::DatabasePhase;
use protocol::launcher::ProcessState;
use protocol::time::Timestamp;
use std::time::Duration;

/// A database that has served for this long had no trouble starting.
const SERVED_ENOUGH: Duration = Duration::from_secs(30);
/// Closer to the launcher's own start, a request could arrive after it, and would stop the new process.
const MARGIN: Duration = Duration::from_secs(2);

/// The pilot's own count of the exits in a row.
#[derive(Debug, Clone, Default)]
pub(crate) struct Backoff {
    /// Whether the current or next exit counts as the first.
    resets: bool,
    /// The number of exits in the launcher's count that the pilot ignores.
    ignored: u32,
    has_seen_launcher: bool,
    serving_since: Option<Timestamp>,
    pause: Option<Pause>,
}

/// A back-off of the launcher.
#[derive(Debug, Clone)]
struct Pause {
    /// The launcher's count of starts, which tells one back-off from the next.
    starts: u64,
    since: Timestamp,
    until: Timestamp,
}

impl Backoff {
    /// Starts the count again.
    pub(crate) fn reset(&mut self) {
        self.resets = true;
    }
}

impl Pilot {
    /// Has the launcher start the database once the back-off by the pilot's count is over.
    pub(crate) fn shorten_backoff(&mut self, now: Timestamp) {
        let is_serving = self.phase() == DatabasePhase::Serving;
        let Some(status) = &self.member.launcher else { return };
        let backoff = &mut self.backoff;
        if !std::mem::replace(&mut backoff.has_seen_launcher, true) {
            // The database, its launcher and its pilot have ended together, as in a power cut.
            backoff.resets |= status.ends.last().is_some_and(|end| end.code.is_none() && end.signal.is_none());
        }
        if is_serving {
            let since = *backoff.serving_since.get_or_insert(now);
            backoff.resets |= now.since(since) >= SERVED_ENOUGH;
        } else {
            backoff.serving_since = None;
        }
        let ProcessState::Backoff { failures, left, .. } = status.process else { return };
        if std::mem::take(&mut backoff.resets) || failures <= backoff.ignored {
            backoff.ignored = failures.saturating_sub(1);
        }
        backoff.pause.take_if(|pause| pause.starts != status.starts);
        let pause =
            backoff.pause.get_or_insert(Pause { starts: status.starts, since: now, until: now.plus(left.into()) });
        let own_pause = self.setup.rules.policy.restart.backoff.pause(failures - backoff.ignored);
        let is_due = backoff.ignored > 0 && now.since(pause.since) >= own_pause && pause.until.since(now) > MARGIN;
        if !is_due || status.leave.is_some() || self.leaving || self.has_missed_too_much() || !self.local.is_idle() {
            return;
        }
        if let Some(pause) = &mut self.backoff.pause {
            pause.until = now;
        }
        let restart = self.local_effect(LocalAct::Restart);
        self.out.push(restart);
    }
}
