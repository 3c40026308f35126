//! Which accounts are locked because their entry was removed from `users`. Pure.
//!
//! The database marks each account that was ever declared, but not when its entry went. So every pilot keeps the names that it has
//! seen declared. An account without that history may have an application that relies on it, and is only named.

use bootstrap::access::declared::{DeclaredAccess, DeclaredUser};
use driver_core::accounts::OpenAccount;
use serde::{Deserialize, Serialize};

/// Beyond this, the oldest names are forgotten. Their accounts were locked long ago.
const MOST_NAMES: usize = 1024;
/// The name of the default user, and of its database.
const DEFAULT_USER: &str = "app";

/// The names that a pilot has seen declared, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History(Vec<String>);

/// The open accounts that are not declared.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Undeclared {
    /// Those whose removal this pilot has seen.
    pub(crate) to_lock: Vec<String>,
    /// The others.
    pub(crate) to_name: Vec<String>,
}

impl History {
    /// Adds the declared users.
    pub(crate) fn add(&mut self, declared: &[DeclaredUser]) {
        // The user has never written this entry, so listing the first users of their own does not mean to lock it out.
        if is_only_the_default(declared) {
            return;
        }
        for user in declared {
            if !self.0.contains(&user.name) {
                self.0.push(user.name.clone());
            }
        }
        let surplus = self.0.len().saturating_sub(MOST_NAMES);
        self.0.drain(..surplus);
    }

    /// Whether any of the names is no longer declared.
    pub(crate) fn has_removed(&self, declared: &[DeclaredUser]) -> bool {
        self.0.iter().any(|name| !is_declared(name, declared))
    }

    pub(crate) fn judge(&self, accounts: Vec<OpenAccount>, declared: &[DeclaredUser]) -> Undeclared {
        let mut undeclared = Undeclared::default();
        for account in accounts {
            if is_declared(&account.name, declared) {
                continue;
            }
            if self.0.contains(&account.name) {
                undeclared.to_lock.push(account.name);
            } else if account.has_grant {
                undeclared.to_name.push(account.name);
            }
        }
        undeclared
    }
}

fn is_declared(name: &str, declared: &[DeclaredUser]) -> bool {
    declared.iter().any(|user| user.name == name)
}

fn is_only_the_default(declared: &[DeclaredUser]) -> bool {
    let default = DeclaredUser {
        name: DEFAULT_USER.to_owned(),
        database: DEFAULT_USER.to_owned(),
        access: DeclaredAccess::Owner,
        secret: None,
        password_secret: None,
    };
    declared == [default]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owners(names: &[&str]) -> Vec<DeclaredUser> {
        let owner = |name: &&str| DeclaredUser {
            name: (*name).to_owned(),
            database: (*name).to_owned(),
            access: DeclaredAccess::Owner,
            secret: None,
            password_secret: None,
        };
        names.iter().map(owner).collect()
    }

    fn account(name: &str, has_grant: bool) -> OpenAccount {
        OpenAccount { name: name.to_owned(), has_grant }
    }

    #[test]
    fn only_a_user_whose_removal_was_seen_is_locked() {
        let mut history = History::default();
        history.add(&owners(&["shop", "contractor", "auditor"]));
        let accounts = vec![
            account("shop", true),
            account("contractor", true),
            account("auditor", false),
            account("earlier", true),
            account("imported", false),
        ];
        let undeclared = history.judge(accounts, &owners(&["shop"]));
        assert_eq!(undeclared.to_lock, ["contractor", "auditor"]);
        assert_eq!(undeclared.to_name, ["earlier"]);
    }

    #[test]
    fn default_user_is_locked_only_if_it_was_listed() {
        let mut history = History::default();
        history.add(&owners(&["app"]));
        assert_eq!(history.judge(vec![account("app", true)], &owners(&["reports"])).to_name, ["app"]);
        history.add(&owners(&["app", "reports"]));
        assert_eq!(history.judge(vec![account("app", true)], &owners(&["reports"])).to_lock, ["app"]);
    }

    #[test]
    fn history_does_not_grow_without_end() {
        let mut history = History::default();
        for number in 0..=MOST_NAMES {
            history.add(&owners(&[&format!("user{number}")]));
        }
        assert_eq!(history.0.len(), MOST_NAMES);
        assert_eq!(history.0[0], "user1");
    }
}
