//! Raises a condition with the cause of a crash that repeats at every start.

use crate::launch::last_output;
use driver_core::health::crashes::{CrashSigns, Diagnosis};
use driver_core::server_text::withhold;
use policies::reconcile::conditions::DATABASE_CRASHING;
use protocol::admin::AdminReport;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::launcher::{LauncherStatus, ProcessEnd, ProcessState};
use protocol::time::Timestamp;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;

/// The crashes in a row that raise the condition. Some faults are repaired by the second or third start.
const REPEATED: u32 = 3;
/// A start that lasts twice as long as the one that failed, and this much longer, has got past the cause.
const MARGIN: Duration = Duration::from_secs(30);

/// Follows one member's crashes.
pub(super) struct Crashes {
    member: PilotName,
    signs: &'static CrashSigns,
    launcher_socket: PathBuf,
    message: watch::Sender<Option<String>>,
    /// When the message lapses if the database keeps running.
    valid_until: Timestamp,
}

impl Crashes {
    pub(super) fn new(member: PilotName, signs: &'static CrashSigns, launcher_socket: PathBuf) -> Self {
        Self { member, signs, launcher_socket, message: watch::Sender::default(), valid_until: Timestamp::default() }
    }

    /// Takes the result of a probe, and adds the condition to it.
    pub(super) fn follow(
        &mut self,
        now: Timestamp,
        phase: DatabasePhase,
        launcher: Option<&LauncherStatus>,
        report: &mut Option<AdminReport>,
    ) {
        if let Some(end) = launcher.and_then(repeated_crash) {
            self.valid_until = now.plus(Duration::from(end.ran).saturating_mul(2).saturating_add(MARGIN));
            self.diagnose(end.clone());
        } else if phase == DatabasePhase::Serving || now >= self.valid_until {
            self.message.send_replace(None);
        }
        if let Some(message) = self.message.borrow().clone() {
            report.get_or_insert_default().conditions.insert(DATABASE_CRASHING.to_owned(), message);
        }
    }

    /// A later probe gets the result, because the file is read on another thread.
    fn diagnose(&self, end: ProcessEnd) {
        let member = self.member.clone();
        let signs = self.signs;
        let socket = self.launcher_socket.clone();
        let known = self.message.clone();
        tokio::task::spawn_blocking(move || {
            let output = last_output::read(&socket).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the database's last output");
                None
            });
            let message = describe(&member, &end, &signs.diagnose(&end, output.as_deref().unwrap_or_default()));
            known.send_modify(|known| {
                if known.as_ref().is_none_or(|known| output.is_some() && *known != message) {
                    tracing::error!("{message}");
                    *known = Some(message);
                }
            });
        });
    }
}

/// The last exit, while the launcher backs off after several.
fn repeated_crash(launcher: &LauncherStatus) -> Option<&ProcessEnd> {
    let ProcessState::Backoff { failures, crash_loop, .. } = launcher.process else { return None };
    launcher.ends.last().filter(|_| crash_loop || failures >= REPEATED)
}

fn describe(member: &PilotName, end: &ProcessEnd, diagnosis: &Diagnosis) -> String {
    let how = match (end.code, end.signal) {
        (Some(code), _) => format!(" with code {code}"),
        (None, Some(signal)) => format!(" on signal {signal}"),
        (None, None) => String::new(),
    };
    let error = diagnosis.error.as_ref().map(|error| format!(": {}", withhold(error))).unwrap_or_default();
    format!("the database of {member} keeps exiting{how}{error}. {}", diagnosis.remedy)
}
