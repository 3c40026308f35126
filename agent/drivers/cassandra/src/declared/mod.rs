//! Declared users and keyspaces. Nothing here drops a keyspace, a table or a role.

pub(crate) mod access_role;
mod caches;
mod factor;
mod keyspaces;
mod locked_users;
mod users;

use crate::Cassandra;
use crate::mutex::locked;
use crate::roles::COPIES;
use crate::wire::{Access, Connection, CqlError, access};
use bootstrap::access::declared::DeclaredUser;
use bootstrap::access::schema::{DeclaredSchema, SchemaObject};
use driver_core::accounts::{
    AccountCall, AccountError, Applied, Grant, Need, OpenAccount, Refusal, Unmet, UsersDriver, refuse_own_account,
    without_own_accounts,
};
use driver_core::credentials::Credentials;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Mutex;

/// What the driver keeps between two passes.
#[derive(Default)]
pub(crate) struct Declared {
    keyspaces: Mutex<keyspaces::Keyspaces>,
    verified: Mutex<BTreeMap<String, users::Verified>>,
}

/// Why an entry is not applied.
#[derive(Debug, thiserror::Error)]
enum DeclaredError {
    #[error(transparent)]
    Server(#[from] CqlError),
    #[error(transparent)]
    Refusal(#[from] Refusal),
    #[error(transparent)]
    Keyspace(#[from] factor::Obstacle),
    #[error("Cassandra does not answer on this member: it is tried again")]
    NotServing,
    #[error("Cassandra mishandles an apostrophe in a role's name: choose another")]
    Apostrophe,
    #[error("its role has `LOGIN = false`: set `LOGIN = true` with `ALTER ROLE`, or remove the entry")]
    Disabled,
    #[error("its keyspace does not exist yet")]
    NoKeyspace,
    #[error("the cluster has no passwords: set `authentication`, or remove the entry")]
    NoPasswords,
    #[error(
        "datacenter {0} declares it with another password or access: declare it alike, with the same password in \
         `passwordSecret`, or choose another name"
    )]
    OtherDatacenter(String),
}

impl DeclaredError {
    /// Marks the errors that may pass as the cluster grows.
    fn for_caller(self) -> AccountError {
        let message = self.to_string();
        if let Self::Keyspace(factor::Obstacle::TooFewMembers { wanted, .. }) = self {
            return Box::new(Unmet { need: Need::Members(wanted), message });
        }
        if matches!(self, Self::NoKeyspace) {
            return Box::new(Unmet { need: Need::Database, message });
        }
        Box::new(self)
    }
}

impl Cassandra {
    /// Logs in as the superuser, if the pilots have its Secret.
    async fn administer(&self, address: IpAddr) -> Result<Connection, CqlError> {
        let access = access(&self.settings, true);
        let superuser = self.superuser();
        let credentials = superuser.as_deref().or(access.credentials);
        Connection::open(SocketAddr::new(address, self.settings.ports.native), Access { credentials, ..access }).await
    }
}

impl UsersDriver for Cassandra {
    fn declare(&self, schema: &DeclaredSchema) {
        let factors = schema.keyspaces.iter().map(|keyspace| (keyspace.name.clone(), keyspace.replication_factor));
        let factors: BTreeMap<String, u32> = factors.collect();
        if let Some(backups) = &self.backups {
            locked(&backups.declared_factors).factors.clone_from(&factors);
        }
        locked(&self.declared.keyspaces).declare(factors);
    }

    fn declare_users(&self, users: &[DeclaredUser]) {
        let Some(backups) = &self.backups else { return };
        let grants = users.iter().filter_map(|user| {
            let grant = Grant { database: user.database.clone(), access: user.access.level()? };
            // No pass would give a refused entry its password.
            users::check_entry(&user.name, &grant).is_ok().then(|| (user.name.clone(), grant))
        });
        *locked(&backups.declared_users) = grants.collect();
    }

    fn apply_object<'a>(&'a self, address: IpAddr, object: SchemaObject<'a>) -> AccountCall<'a, Applied> {
        Box::pin(async move {
            let (name, factor) = match object {
                SchemaObject::Keyspace(keyspace) => (keyspace.name.as_str(), keyspace.replication_factor),
                SchemaObject::UserDatabase { name, members } => (name, u32::try_from(members.min(COPIES))?),
                SchemaObject::Json(..) => return Err(Refusal::Unsupported.into()),
            };
            self.ensure_keyspace(address, name, factor).await.map_err(DeclaredError::for_caller)?;
            Ok(Applied::AsDeclared)
        })
    }

    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move { Ok(factor::check_name(name)?) })
    }

    fn open_accounts(&self, address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>> {
        Box::pin(async move {
            let Some(superuser) = self.superuser() else { return Ok(Vec::new()) };
            let accounts = locked_users::open_accounts(&mut self.administer(address).await?).await?;
            without_own_accounts(accounts, &[self.settings.credentials.as_deref(), Some(&superuser)])
        })
    }

    fn lock_user<'a>(&'a self, address: IpAddr, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move { Ok(locked_users::lock(&mut self.administer(address).await?, name).await?) })
    }

    fn apply_user<'a>(&'a self, address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a> {
        Box::pin(async move {
            let own = self.settings.credentials.as_deref().ok_or(DeclaredError::NoPasswords)?;
            refuse_own_account(&user.username, &[Some(own), self.superuser().as_deref()])?;
            self.ensure_user(address, user, grant).await.map_err(DeclaredError::for_caller)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::factor::Obstacle;
    use super::*;

    fn need_of(error: DeclaredError) -> Option<Need> {
        error.for_caller().downcast_ref::<Unmet>().map(|unmet| unmet.need)
    }

    #[test]
    fn only_missing_members_and_a_missing_keyspace_are_needs() {
        let too_few = Obstacle::TooFewMembers { wanted: 3, members: 1 };
        assert_eq!(need_of(DeclaredError::Keyspace(too_few)), Some(Need::Members(3)));
        assert_eq!(need_of(DeclaredError::NoKeyspace), Some(Need::Database));
        assert_eq!(need_of(DeclaredError::Keyspace(Obstacle::SharedRing)), None);
        assert_eq!(need_of(DeclaredError::Disabled), None);
    }
}
