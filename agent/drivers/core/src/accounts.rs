//! The parts of a driver that apply declared users, and a changed password of the administrator.

use crate::BoxFuture;
use crate::credentials::Credentials;
use bootstrap::access::declared::{AccessLevel, DeclaredUser};
use bootstrap::access::schema::{DeclaredSchema, SchemaObject};
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::net::IpAddr;
use std::path::Path;

/// A call whose error is reported to the user, and so never holds a password.
pub type AccountCall<'a, T = ()> = BoxFuture<'a, Result<T, AccountError>>;
/// A [`Refusal`], an [`Unmet`] need, or the server's error.
pub type AccountError = Box<dyn Error + Send + Sync>;

/// A declared user's access. It is also stored with the user in the database, which marks that user as declared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The database's name.
    pub database: String,
    /// What the user may do there.
    pub access: AccessLevel,
}

/// An account that the pilots have marked as declared, and that can log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenAccount {
    /// Its name.
    pub name: String,
    /// Whether an entry has given it access. An import or `access: keep` leaves the mark without that.
    pub has_grant: bool,
}

/// How an object has come to be as declared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Applied {
    /// It was so already, or its declaration is new.
    AsDeclared,
    /// A client had changed or deleted it, and that is undone.
    Reverted,
}

/// Why a declared entry is left as it is.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The name is not the user's to declare.
    #[error("the name is too long, or belongs to the server: choose another")]
    Name,
    /// Two Secrets would set its password.
    #[error(
        "a Secret in `authentication` manages this account, and its login keeps working: remove the entry, or declare a user \
         with another name"
    )]
    Managed,
    /// No grant could limit it.
    #[error(
        "the account is a superuser, which `access` cannot limit, and its login keeps working: remove the entry, or declare \
         a user with another name (docs/tasks/users.md#if-your-application-is-a-superuser)"
    )]
    Superuser,
    /// A new password would lock out the account's clients.
    #[error(
        "it exists with another password: name a Secret with that password in `passwordSecret`, or choose another name"
    )]
    Taken,
    /// A new account would have no privileges to keep.
    #[error("there is no such account for `access: keep`: create it with its privileges, or choose another `access`")]
    Missing,
    /// The database has no such objects.
    #[error("this database does not support it: remove it")]
    Unsupported,
}

/// What an entry needs before it can be applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// This many members in all.
    Members(u32),
    /// The user's database.
    Database,
}

/// An error that may pass as the cluster grows. The caller decides that, because a driver does not know the requested size.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Unmet {
    /// What is missing.
    pub need: Need,
    /// The reason and the remedy, in case it does not pass.
    pub message: String,
}

/// Creates what the spec declares. One pilot calls it twice a minute, on the primary if there is one, so a call that finds
/// nothing to do must write nothing. No call drops anything.
pub trait UsersDriver: Send + Sync {
    /// Creates a database if it is missing.
    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a>;

    /// Whether access to the database `outer` is also access to the other database `inner`.
    fn includes(&self, _outer: &str, _inner: &str) -> bool {
        false
    }

    /// Creates an extension if it is missing.
    fn create_extension<'a>(&'a self, _database: &'a str, _extension: &'a str) -> AccountCall<'a> {
        Box::pin(async { Err(Refusal::Unsupported.into()) })
    }

    /// Gives every pilot the declared objects, at its start and after each change.
    fn declare(&self, _schema: &DeclaredSchema) {}

    /// Gives every pilot the declared users too, so that a restore does not bring back their earlier passwords and access.
    fn declare_users(&self, _users: &[DeclaredUser]) {}

    /// Creates or updates an object of a database without a primary. It is not called during a restore.
    fn apply_object<'a>(&'a self, _address: IpAddr, _object: SchemaObject<'a>) -> AccountCall<'a, Applied> {
        Box::pin(async { Err(Refusal::Unsupported.into()) })
    }

    /// Creates a user or sets its password, and replaces its last grant with this one. It undoes [`Self::lock_user`].
    fn apply_user<'a>(&'a self, address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a>;

    /// The marked accounts that no Secret in `authentication` manages. One that [`Self::lock_user`] has locked is left out, even if
    /// an administrator has unlocked it since.
    fn open_accounts(&self, address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>>;

    /// Ends the logins of one of those, and marks it as locked. It keeps its objects and privileges.
    fn lock_user<'a>(&'a self, address: IpAddr, name: &'a str) -> AccountCall<'a>;

    /// Sets the password of an existing user, and changes none of its privileges. It undoes [`Self::lock_user`].
    fn apply_password<'a>(&'a self, _address: IpAddr, _user: &'a Credentials) -> AccountCall<'a> {
        Box::pin(async { Err(Refusal::Unsupported.into()) })
    }
}

/// Changes the administrator's password by logging in with the previous one.
pub trait PasswordDriver: Send + Sync {
    /// The administrator's mounted Secret.
    fn admin_secret(&self) -> Option<&Path>;

    /// Whether the member at this address accepts this login.
    fn accepts<'a>(&'a self, address: IpAddr, login: &'a Credentials) -> AccountCall<'a, bool>;

    /// Gives the user of a working login a new password.
    fn change_password<'a>(&'a self, address: IpAddr, login: &'a Credentials, password: &'a str) -> AccountCall<'a>;
}

/// Refuses a name that one of these mounted Secrets has.
///
/// # Errors
/// Also if one of them cannot be read.
pub fn refuse_own_account(name: &str, secrets: &[Option<&Path>]) -> Result<(), AccountError> {
    for secret in secrets.iter().flatten() {
        if Credentials::read(secret)?.username == name {
            return Err(Refusal::Managed.into());
        }
    }
    Ok(())
}

/// Leaves out the accounts that these mounted Secrets name.
///
/// # Errors
/// If one of them cannot be read.
pub fn without_own_accounts(
    mut accounts: Vec<OpenAccount>,
    secrets: &[Option<&Path>],
) -> Result<Vec<OpenAccount>, AccountError> {
    for secret in secrets.iter().flatten() {
        let own = Credentials::read(secret)?.username;
        accounts.retain(|account| account.name != own);
    }
    Ok(accounts)
}

/// A password that locks an account in a server without locks. The prefix has the characters that password policies demand.
pub fn unknown_password() -> String {
    format!("Pm1-{}", hex::encode(rand::random::<[u8; 24]>()))
}
