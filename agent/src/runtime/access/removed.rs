//! Locks the users that were removed from the values, and keeps the [`History`] that tells them on the member's volume.

use super::Shared;
use crate::access::removed_users::History;
use crate::access::within;
use bootstrap::access::AccessSpec;
use bootstrap::access::declared::DeclaredUser;
use driver_core::volume::{ORDINARY, Volume, if_found};
use policies::reconcile::conditions::USERS_NOT_LOCKED;
use std::io;
use std::path::{Path, PathBuf};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

const FILE: &str = "declared-users";
const LONGEST_FILE: u64 = 256 << 10;

pub(super) struct RemovedUsers {
    state_dir: PathBuf,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// `None` until the file is read.
    history: Option<History>,
    /// The declared users at the last pass, if it found no other open account.
    clean_with: Option<Vec<DeclaredUser>>,
}

impl RemovedUsers {
    pub(super) fn new(state_dir: &Path) -> Self {
        Self { state_dir: state_dir.to_owned(), known: Mutex::default() }
    }

    /// Adds the declared users to the history, and returns that. Every pilot does so, because any may apply the next change.
    pub(super) async fn remember(&self, declared: &[DeclaredUser]) -> History {
        let mut known = self.known.lock().await;
        let before = match known.history.take() {
            Some(history) => history,
            None => self.on_volume(load).await.unwrap_or_default(),
        };
        let mut history = before.clone();
        history.add(declared);
        if history != before {
            let stored = history.clone();
            self.on_volume(move |directory| store(directory, &stored)).await;
        }
        known.history = Some(history.clone());
        history
    }

    /// A failure costs only the history of earlier processes, and their removed users are then named in the condition.
    async fn on_volume<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Option<T> {
        let directory = self.state_dir.clone();
        let result = spawn_blocking(move || work(&directory)).await.unwrap_or_else(|error| Err(error.into()));
        result.inspect_err(|error| tracing::warn!(%error, "cannot keep the names of the declared users")).ok()
    }
}

fn load(directory: &Path) -> io::Result<History> {
    match if_found(Volume::new(directory).read(&directory.join(FILE), LONGEST_FILE))? {
        Some(bytes) => serde_json::from_slice(&bytes).map_err(|_| io::Error::other(format!("{FILE} is damaged"))),
        None => Ok(History::default()),
    }
}

fn store(directory: &Path, history: &History) -> io::Result<()> {
    Volume::new(directory).replace(&directory.join(FILE), &serde_json::to_vec(history)?, ORDINARY)
}

/// Makes one pass, and reports the users that can still log in.
pub(super) async fn lock(shared: &Shared) {
    let Some(driver) = shared.driver.users() else { return };
    // Without a readable list, no user counts as removed. The other pass reports it.
    let Ok(text) = shared.spec_text() else { return };
    // The file goes with the last entry.
    let Ok(spec) = serde_json::from_str::<AccessSpec>(text.as_deref().unwrap_or("{}")) else { return };
    let declared = spec.users;
    let history = shared.removed.remember(&declared).await;
    // A restore may bring a removed user back, so those are looked for in every pass.
    let has_removed = history.has_removed(&declared);
    if !has_removed && shared.removed.known.lock().await.clean_with.as_ref() == Some(&declared) {
        return;
    }
    let accounts = match within(driver.open_accounts(shared.address)).await {
        Ok(accounts) => accounts,
        Err(error) => {
            // The database's health is reported elsewhere, and the next pass tries again.
            tracing::debug!(%error, "cannot look for removed users");
            return;
        }
    };
    let undeclared = history.judge(accounts, &declared);
    let mut problems = Vec::new();
    for name in &undeclared.to_lock {
        match within(driver.lock_user(shared.address, name)).await {
            Ok(()) => tracing::info!(user = name, "locked a user that is no longer declared"),
            Err(error) => problems.push(format!("cannot lock the removed user {name:?}: {error}")),
        }
    }
    if !undeclared.to_name.is_empty() {
        problems.push(format!(
            "these users are no longer declared, but can still log in: {:?}. List each in `users` if it is in use, and \
             otherwise drop it in the database",
            undeclared.to_name
        ));
    }
    shared.removed.known.lock().await.clean_with = problems.is_empty().then_some(declared);
    shared.report(USERS_NOT_LOCKED, (!problems.is_empty()).then(|| problems.join("; ")));
}
