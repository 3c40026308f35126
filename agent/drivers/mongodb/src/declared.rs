//! Declared users, and the administrator's password. A user's custom data records its grant.

use crate::users::durable;
use crate::wire::{Client, Endpoint, WireError, documents};
use crate::{Mongo, endpoint};
use bootstrap::access::declared::{AccessLevel, DeclaredUser};
use bson::{Document, doc};
use driver_core::accounts::{
    AccountCall, Grant, OpenAccount, PasswordDriver, Refusal, UsersDriver, refuse_own_account, unknown_password,
    without_own_accounts,
};
use driver_core::credentials::Credentials;
use std::net::IpAddr;
use std::path::Path;

pub(crate) const MARK: &str = "pilotmesh";
/// The mark of a user that has had only its password declared. It is no grant, so nothing is ever revoked for it.
pub(crate) const PASSWORD_ONLY: &str = "password";
/// The field of a removed user's custom data. The server has no locks, so that user has a password that is stored nowhere.
const LOCKED: &str = "pilotmeshLocked";
/// A role in one of these reaches beyond its database.
const SYSTEM_DATABASES: [&str; 3] = ["admin", "config", "local"];

impl UsersDriver for Mongo {
    fn declare_users(&self, users: &[DeclaredUser]) {
        self.restored_users.declare(users);
    }

    /// A database begins with its first collection.
    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move { if SYSTEM_DATABASES.contains(&name) { Err(Refusal::Name.into()) } else { Ok(()) } })
    }

    fn apply_user<'a>(&'a self, address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a> {
        Box::pin(async move {
            let name = user.username.as_str();
            refuse_own_account(name, &[self.access.credentials.as_deref(), self.settings.superuser.as_deref()])?;
            let mut client = self.access.connect_as_member(&endpoint(address)).await?;
            let mark = serde_json::to_string(grant)?;
            let reply = client.admin(doc! { "usersInfo": name }).await?;
            let Some(found) = documents(&reply, "users").next() else {
                let create = doc! { "createUser": name, "pwd": &user.password, "roles": [role(grant)], "customData": { MARK: mark } };
                return Ok(write(&mut client, create).await?);
            };
            let mut custom = found.get_document("customData").cloned().unwrap_or_default();
            forget_lock(&mut client, name, &mut custom).await?;
            let last = recorded_grant(&custom);
            let has_password = self.accepts(address, user).await?;
            if !has_password && !is_declared(&custom) {
                return Err(Refusal::Taken.into());
            }
            if last.as_ref() != Some(grant) {
                write(&mut client, doc! { "grantRolesToUser": name, "roles": [role(grant)] }).await?;
                if let Some(last) = &last {
                    write(&mut client, doc! { "revokeRolesFromUser": name, "roles": [role(last)] }).await?;
                }
                custom.insert(MARK, mark);
                write(&mut client, doc! { "updateUser": name, "customData": custom }).await?;
            }
            // Last, so that a restored user never logs in with its earlier role.
            if !has_password {
                write(&mut client, doc! { "updateUser": name, "pwd": &user.password }).await?;
            }
            Ok(())
        })
    }

    fn open_accounts(&self, address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>> {
        Box::pin(async move {
            let mut client = self.access.connect_as_member(&endpoint(address)).await?;
            let reply = client.admin(doc! { "usersInfo": 1 }).await?;
            let mut accounts = Vec::new();
            for user in documents(&reply, "users") {
                let Ok(custom) = user.get_document("customData") else { continue };
                if is_declared(custom) && !custom.contains_key(LOCKED) {
                    let name = user.get_str("user")?.to_owned();
                    accounts.push(OpenAccount { name, has_grant: recorded_grant(custom).is_some() });
                }
            }
            without_own_accounts(accounts, &[self.access.credentials.as_deref(), self.settings.superuser.as_deref()])
        })
    }

    fn lock_user<'a>(&'a self, address: IpAddr, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut client = self.access.connect_as_member(&endpoint(address)).await?;
            let reply = client.admin(doc! { "usersInfo": name }).await?;
            let Some(found) = documents(&reply, "users").next() else { return Ok(()) };
            let mut custom = found.get_document("customData").cloned().unwrap_or_default();
            custom.insert(LOCKED, true);
            Ok(write(&mut client, doc! { "updateUser": name, "pwd": unknown_password(), "customData": custom }).await?)
        })
    }

    fn apply_password<'a>(&'a self, address: IpAddr, user: &'a Credentials) -> AccountCall<'a> {
        Box::pin(async move {
            let name = user.username.as_str();
            refuse_own_account(name, &[self.access.credentials.as_deref(), self.settings.superuser.as_deref()])?;
            let mut client = self.access.connect_as_member(&endpoint(address)).await?;
            let reply = client.admin(doc! { "usersInfo": name }).await?;
            let found = documents(&reply, "users").next().ok_or(Refusal::Missing)?;
            let mut custom = found.get_document("customData").cloned().unwrap_or_default();
            forget_lock(&mut client, name, &mut custom).await?;
            match (is_declared(&custom), self.accepts(address, user).await?) {
                (true, true) => {}
                (true, false) => write(&mut client, doc! { "updateUser": name, "pwd": &user.password }).await?,
                (false, true) => {
                    custom.insert(MARK, PASSWORD_ONLY);
                    write(&mut client, doc! { "updateUser": name, "customData": custom }).await?;
                }
                (false, false) => return Err(Refusal::Taken.into()),
            }
            Ok(())
        })
    }
}

/// The caller then sets the user's password, as for any that differs from its Secret's.
async fn forget_lock(client: &mut Client, name: &str, custom: &mut Document) -> Result<(), WireError> {
    if custom.remove(LOCKED).is_none() {
        return Ok(());
    }
    write(client, doc! { "updateUser": name, "customData": custom.clone() }).await
}

/// Whether a user's custom data has the pilots' mark.
pub(crate) fn is_declared(custom: &Document) -> bool {
    custom.get_str(MARK).is_ok_and(|mark| mark == PASSWORD_ONLY) || recorded_grant(custom).is_some()
}

/// The grant that a user's custom data records.
pub(crate) fn recorded_grant(custom: &Document) -> Option<Grant> {
    serde_json::from_str(custom.get_str(MARK).ok()?).ok()
}

fn role(grant: &Grant) -> Document {
    let role = match grant.access {
        AccessLevel::Owner => "dbOwner",
        AccessLevel::ReadWrite => "readWrite",
        AccessLevel::ReadOnly => "read",
    };
    doc! { "role": role, "db": &grant.database }
}

async fn write(client: &mut Client, command: Document) -> Result<(), WireError> {
    client.admin(durable(command)).await.map(drop)
}

impl PasswordDriver for Mongo {
    fn admin_secret(&self) -> Option<&Path> {
        self.settings.superuser.as_deref()
    }

    fn accepts<'a>(&'a self, address: IpAddr, login: &'a Credentials) -> AccountCall<'a, bool> {
        Box::pin(async move {
            match self.access.open(&endpoint(address)).await?.log_in("admin", login).await {
                Ok(()) => Ok(true),
                Err(WireError::Denied(_)) => Ok(false),
                Err(error) => Err(error.into()),
            }
        })
    }

    fn change_password<'a>(&'a self, address: IpAddr, login: &'a Credentials, password: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut client = self.access.open(&endpoint(address)).await?;
            let hello = client.admin(doc! { "hello": 1 }).await?;
            if !hello.get_bool("isWritablePrimary")? {
                client = self.access.open(&Endpoint::Host(hello.get_str("primary")?.to_owned())).await?;
            }
            client.log_in("admin", login).await?;
            Ok(write(&mut client, doc! { "updateUser": &login.username, "pwd": password }).await?)
        })
    }
}
