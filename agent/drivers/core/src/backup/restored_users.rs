//! Keeps a restore of one member's files from giving a declared user its earlier password or access.
//!
//! The task in the database's container marks each such account in the staged data as declared, and removes its password. No
//! client can then use it until the pilots' next pass, which gives it its access first, and the password in its Secret last.

use crate::accounts::Grant;
use crate::backup::notes::{about, listed};
use crate::backup::staging::Staging;
use crate::backup::{Result, io_failure};
use crate::volume::if_found;
use bootstrap::access::declared::{AccessLevel, DeclaredUser};
use protocol::backup::Failure;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The staging entry with the [`Entries`]. Drills and promotions have none, and take the data as it is.
const DECLARED: &str = "declared-users";
/// The staging entry with the names of the other accounts in the staged data.
const UNDECLARED: &str = "undeclared-users";

/// The declared users by name. One without a grant has only its password declared.
pub type Entries = BTreeMap<String, Option<Grant>>;

/// The agent's side.
#[derive(Debug, Default)]
pub struct RestoredUsers {
    declared: Mutex<Entries>,
}

impl RestoredUsers {
    /// Replaces the list.
    pub fn declare(&self, users: &[DeclaredUser]) {
        let grant = |user: &DeclaredUser| Some(Grant { database: user.database.clone(), access: user.access.level()? });
        *self.entries() = users.iter().map(|user| (user.name.clone(), grant(user))).collect();
    }

    /// Leaves the list for the task that proves the staged data.
    pub fn hand_over(&self, staging: &Staging<'_>) -> Result<()> {
        let entries = self.entries().clone();
        staging.save(DECLARED, &entries).map_err(io_failure("write to", &staging.directory()))
    }

    /// Fails if an account of the staged data has been declared while the restore waited for its approval.
    pub fn recheck(&self, staging: &Staging<'_>) -> Result<()> {
        let undeclared = if_found(staging.load::<BTreeSet<String>>(UNDECLARED));
        let undeclared = undeclared.map_err(io_failure("read", &staging.directory()))?.unwrap_or_default();
        let late = listed(self.entries().keys().filter(|name| undeclared.contains(*name)));
        if late.is_empty() {
            return Ok(());
        }
        Err(Failure::permanent(format!(
            "the staged data has an earlier password for users that were declared since ({late}): start the restore again"
        )))
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.declared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The users that the agent has handed over. `None` if it has not.
pub fn declared(staging: &Staging<'_>) -> io::Result<Option<Entries>> {
    if_found(staging.load(DECLARED))
}

/// Records which accounts of the staged data are not declared.
pub fn record_accounts<'a>(
    staging: &Staging<'_>,
    declared: &Entries,
    accounts: impl IntoIterator<Item = &'a str>,
) -> io::Result<()> {
    let undeclared: BTreeSet<&str> = accounts.into_iter().filter(|name| !declared.contains_key(*name)).collect();
    staging.save(UNDECLARED, &undeclared)
}

/// Whether an account may have more in its database than it is now declared to, and no record of what to revoke.
pub fn may_exceed(recorded: Option<&Grant>, now: &Grant) -> bool {
    now.access != AccessLevel::Owner && recorded.is_none_or(|recorded| recorded.database != now.database)
}

/// The note on the users whose own grants are left out.
pub fn withheld_note<'a>(users: impl IntoIterator<Item = &'a String>) -> Option<String> {
    about("only the declared access, and not the backup's grants in their database, is restored for", users)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::Volume;
    use bootstrap::access::declared::DeclaredAccess;

    fn reader(name: &str) -> DeclaredUser {
        let access = DeclaredAccess::ReadOnly;
        DeclaredUser { name: name.to_owned(), database: "shop".to_owned(), access, secret: None, password_secret: None }
    }

    #[test]
    fn only_a_staged_account_that_is_declared_late_ends_the_restore() {
        let volume = tempfile::tempdir().unwrap();
        let staging = Staging::new(Volume::new(volume.path()), volume.path().join("restore"), "restore");
        staging.clear().unwrap();
        let users = RestoredUsers::default();
        users.declare(&[reader("early")]);
        assert_eq!(declared(&staging).unwrap(), None);
        assert_eq!(users.recheck(&staging), Ok(()));

        users.hand_over(&staging).unwrap();
        record_accounts(&staging, &declared(&staging).unwrap().unwrap(), ["early", "late"]).unwrap();
        users.declare(&[reader("early"), reader("new")]);
        assert_eq!(users.recheck(&staging), Ok(()));
        users.declare(&[reader("early"), reader("late")]);
        assert!(users.recheck(&staging).unwrap_err().message.contains("(late)"));
    }
}
