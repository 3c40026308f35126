//! Declared databases and users: each user's Secret, and the pass that applies all entries.

use super::secrets::{Entries, Secrets, Stored, new_password};
use super::{AccessError, nested_databases, within};
use bootstrap::access::client::{Login, Target, Urls};
use bootstrap::access::declared::{DeclaredAccess, DeclaredUser};
use bootstrap::access::{POOLER_LOGINS, PoolerLogin, PoolerLogins};
use driver_core::accounts::{Grant, Need, UsersDriver};
use driver_core::credentials::Credentials;
use policies::assess::approval::APPROVE;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The annotation with the cluster for which a user's Secret was generated. No other Secret is overwritten.
const USER_OF: &str = "pilotmesh.io/user-of";
/// The annotation that appears once the database has the user.
pub(crate) const USER_APPLIED: &str = "pilotmesh.io/user-applied";

/// The annotation with the [`grant_of`] the user that was last applied. A Secret from before 0.4.0 may lack it.
const GRANT_APPLIED: &str = "pilotmesh.io/grant-applied";

fn grant_of(user: &DeclaredUser) -> String {
    serde_json::json!([user.database, user.access]).to_string()
}

/// Whether the database has this user as it is now declared.
pub(crate) fn is_applied(secret: &mut Stored, user: &DeclaredUser) -> bool {
    let annotations = secret.annotations();
    annotations.contains_key(USER_APPLIED)
        && annotations.get(GRANT_APPLIED).is_none_or(|grant| *grant == grant_of(user))
}

/// Whether the Secret with these annotations is of a user that has been given access of any kind to this database.
fn has_access(annotations: &BTreeMap<String, String>, database: &str) -> bool {
    let is_for_database = |grant: &String| {
        serde_json::from_str::<serde_json::Value>(grant).is_ok_and(|grant| grant[0].as_str() == Some(database))
    };
    annotations.contains_key(USER_APPLIED) && annotations.get(GRANT_APPLIED).is_none_or(is_for_database)
}

/// [`Entries`] whose names are computed.
type NamedEntries = Vec<(String, String)>;

/// The Secret of a declared user, and the login that it should have.
pub(crate) struct UserSecret<'a> {
    secrets: &'a Secrets,
    user: &'a DeclaredUser,
    stored: Stored,
    login: Credentials,
}

impl<'a> UserSecret<'a> {
    async fn read(secrets: &'a Secrets, user: &'a DeclaredUser) -> Result<Self, AccessError> {
        let mut stored = secrets.read(&user.secret_name(&secrets.spec.cluster)).await?;
        if stored.annotations().get(USER_OF) != Some(&secrets.spec.cluster) {
            return Err(AccessError::Foreign(stored.name()));
        }
        let password = match &user.password_secret {
            Some(name) => secrets.read_provided(name).await?.line("password")?.to_owned(),
            None => stored.line("password")?.to_owned(),
        };
        Ok(Self { secrets, user, stored, login: Credentials { username: user.name.clone(), password } })
    }

    /// Creates it if it is missing. It is complete at once, because `envFrom` reads it only when a container starts. If a
    /// Secret that it depends on is not there yet, the pilots complete it later.
    pub(crate) async fn create(secrets: &'a Secrets, user: &'a DeclaredUser) -> Result<(), AccessError> {
        let mut stored = secrets.read(&user.secret_name(&secrets.spec.cluster)).await?;
        if stored.exists() {
            return Ok(());
        }
        stored.annotations().insert(USER_OF.to_owned(), secrets.spec.cluster.clone());
        let login = Credentials { username: user.name.clone(), password: new_password() };
        let mut secret = Self { secrets, user, stored, login };
        let entries = secret.first_entries().await.unwrap_or_else(|error| {
            tracing::warn!("the Secret of the user {:?} has no URLs yet: {error}", user.name);
            owned(vec![("username", secret.login.username), ("password", secret.login.password)])
        });
        secrets.write(secret.stored, entries).await
    }

    /// Corrects the hosts in a Secret that was copied from another namespace. They lead to the original.
    pub(crate) async fn correct_hosts(secrets: &'a Secrets, user: &'a DeclaredUser) -> Result<(), AccessError> {
        let mut secret = Self::read(secrets, user).await?;
        let host = secret.stored.text("host");
        if host.is_empty() || host.ends_with(&format!(".{}.svc", secrets.namespace)) {
            return Ok(());
        }
        // The database may not have a newer one yet.
        secret.login.password = secret.stored.line("password")?.to_owned();
        let entries = secret.entries(secret.stored.text("ca.crt"));
        secrets.write(secret.stored, entries).await
    }

    async fn first_entries(&mut self) -> Result<NamedEntries, AccessError> {
        if let Some(name) = &self.user.password_secret {
            self.secrets.read_provided(name).await?.line("password")?.clone_into(&mut self.login.password);
        }
        match &self.secrets.spec.client_tls {
            Some(name) => Ok(self.entries(self.secrets.read_provided(name).await?.checked_text("ca.crt")?)),
            None => Ok(self.entries("")),
        }
    }

    /// A user that has its access already keeps it, because an application may rely on it.
    fn refuse_nested_database(&mut self, driver: &dyn UsersDriver) -> Result<(), AccessError> {
        let annotations = self.stored.annotations();
        let is_approved = annotations.get(APPROVE).is_some_and(|word| word == nested_databases::APPROVAL);
        if is_approved || has_access(annotations, &self.user.database) {
            return Ok(());
        }
        let declared = &self.secrets.spec.users;
        let includes = |outer: &str, inner: &str| driver.includes(outer, inner);
        Ok(nested_databases::check(self.user, &self.stored.name(), declared, includes)?)
    }

    async fn record_applied(mut self, ca: &str) -> Result<(), AccessError> {
        let entries = self.entries(ca);
        let annotations = self.stored.annotations();
        let before = annotations.clone();
        annotations.insert(USER_APPLIED.to_owned(), "true".to_owned());
        annotations.insert(GRANT_APPLIED.to_owned(), grant_of(self.user));
        if *annotations == before {
            self.secrets.write(self.stored, entries).await
        } else {
            self.secrets.store(self.stored, entries).await
        }
    }

    /// The names in lower case are those of the Service Binding format. `ca` is empty without TLS.
    fn entries(&self, ca: &str) -> NamedEntries {
        let Secrets { spec, profile, namespace, .. } = self.secrets;
        let host = |service: Option<&String>| format!("{}.{namespace}.svc", service.unwrap_or(&spec.cluster));
        let ca_file = format!("/etc/database/{}/ca.crt", spec.cluster);
        let target = Target {
            host: &host(spec.services.first()),
            cluster_name: &spec.cluster_name,
            login: Login { username: &self.login.username, password: &self.login.password },
            database: &self.user.database,
            ca_file: (!ca.is_empty()).then_some(&ca_file),
            ca,
        };
        let parts = vec![
            ("type", profile.name.to_owned()),
            ("host", target.host.to_owned()),
            ("read-host", host(spec.services.get(1))),
            ("port", profile.client_port.number.to_string()),
            ("database", self.user.database.clone()),
            ("username", self.login.username.clone()),
            ("password", self.login.password.clone()),
            ("ca.crt", ca.to_owned()),
            ("DATABASE_CA", ca.to_owned()),
        ];
        let mut entries = owned(parts);
        // These drivers take no URL.
        if let Some(data_center) = &spec.data_center {
            entries.extend(owned(vec![
                ("local-datacenter", data_center.clone()),
                ("DATABASE_DATACENTER", data_center.clone()),
                ("DATABASE_HOST", target.host.to_owned()),
                ("DATABASE_NAME", self.user.database.clone()),
                ("DATABASE_USERNAME", self.login.username.clone()),
                ("DATABASE_PASSWORD", self.login.password.clone()),
            ]));
        }
        if let Some(urls_of) = profile.security.urls {
            entries.extend(url_entries(urls_of(&target), "", "DATABASE_URL"));
            let pooler = spec.pooler();
            let pooled = urls_of(&Target { host: &host(pooler.as_ref()), ..target });
            for (entry, url) in url_entries(pooled, "pooler-", "POOLER_URL") {
                entries.push((entry, if pooler.is_some() { url } else { String::new() }));
            }
        }
        entries
    }
}

fn owned(entries: Entries) -> NamedEntries {
    entries.into_iter().map(|(entry, text)| (entry.to_owned(), text)).collect()
}

/// `prefix` is for the names in lower case, and `variable` is the stem of the others.
fn url_entries(urls: Urls, prefix: &str, variable: &str) -> NamedEntries {
    let jdbc = urls.jdbc.unwrap_or_default();
    let mut entries = vec![
        (format!("{prefix}uri"), urls.uri.clone()),
        (variable.to_owned(), urls.uri),
        (format!("{prefix}jdbc-url"), jdbc.clone()),
        (format!("JDBC_{variable}"), jdbc),
    ];
    entries.extend(urls.by_driver.into_iter().map(|(driver, url)| (format!("{variable}_{driver}"), url)));
    entries
}

/// Applies every entry through the member at this address, and describes those that have failed.
///
/// While a database waits for members, a user that only lacks its database has not failed. Its Secret is not marked as applied either.
pub(crate) async fn apply_all(
    secrets: &Secrets,
    driver: &dyn UsersDriver,
    address: IpAddr,
    ca: &str,
    awaits_members: bool,
) -> Vec<String> {
    let spec = &secrets.spec;
    let mut failures = Vec::new();
    let listed = spec.databases.iter().map(|database| &database.name);
    let mut existing = BTreeSet::new();
    for name in BTreeSet::from_iter(listed.chain(spec.users.iter().map(|user| &user.database))) {
        match within(driver.create_database(name)).await {
            Ok(()) => existing.extend([name]),
            Err(error) => failures.push(format!("database {name:?} and its users: {error}")),
        }
    }
    // Before the users, whose migrations may need them.
    for database in spec.databases.iter().filter(|database| existing.contains(&database.name)) {
        for extension in database.extensions.iter().flatten() {
            if let Err(error) = within(driver.create_extension(&database.name, extension)).await {
                failures.push(format!("extension {extension:?} in {:?}: {error}", database.name));
            }
        }
    }
    let mut users: Vec<&DeclaredUser> = spec.users.iter().filter(|user| existing.contains(&user.database)).collect();
    // The others get access to what the owner will create.
    users.sort_by_key(|user| user.access != DeclaredAccess::Owner);
    let mut applied = PoolerLogins::new();
    for user in users {
        match apply_user(secrets, driver, address, user, ca).await {
            Ok(login) => applied.extend([(user.name.clone(), login)]),
            Err(error) if only_waits(&error, awaits_members) => {}
            Err(error) => failures.push(format!("user {:?}: {error}", user.name)),
        }
    }
    failures.extend(update_pooler(secrets, applied).await.err().map(|error| format!("the pooler's users: {error}")));
    failures
}

fn only_waits(error: &AccessError, awaits_members: bool) -> bool {
    awaits_members && error.need() == Some(Need::Database)
}

/// Writes these logins into the pooler's Secret. Any other declared user keeps its last one.
pub(crate) async fn update_pooler(secrets: &Secrets, applied: PoolerLogins) -> Result<(), AccessError> {
    let Some(name) = secrets.spec.pooler() else { return Ok(()) };
    let secret = secrets.read(&name).await?;
    let mut logins: PoolerLogins = serde_json::from_str(secret.text(POOLER_LOGINS)).unwrap_or_default();
    logins.retain(|name, _| secrets.spec.users.iter().any(|user| user.name == *name));
    logins.extend(applied);
    secrets.write(secret, vec![(POOLER_LOGINS, serde_json::json!(logins).to_string())]).await
}

/// The URLs get a new password only after the database has it.
async fn apply_user(
    secrets: &Secrets,
    driver: &dyn UsersDriver,
    address: IpAddr,
    user: &DeclaredUser,
    ca: &str,
) -> Result<PoolerLogin, AccessError> {
    let mut secret = UserSecret::read(secrets, user).await?;
    secret.refuse_nested_database(driver)?;
    match user.access.level().map(|access| Grant { database: user.database.clone(), access }) {
        Some(grant) => within(driver.apply_user(address, &secret.login, &grant)).await?,
        None => within(driver.apply_password(address, &secret.login)).await?,
    }
    let login = PoolerLogin { password: secret.login.password.clone(), database: user.database.clone() };
    secret.record_applied(ca).await?;
    Ok(login)
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::accounts::Unmet;

    #[test]
    fn user_has_access_only_to_the_database_that_was_applied() {
        let mut annotations = BTreeMap::new();
        assert!(!has_access(&annotations, "shop"));
        annotations.insert(USER_APPLIED.to_owned(), "true".to_owned());
        assert!(has_access(&annotations, "shop"), "it was applied before 0.4.0");
        annotations.insert(GRANT_APPLIED.to_owned(), r#"["shop","readOnly"]"#.to_owned());
        assert!(has_access(&annotations, "shop"));
        assert!(!has_access(&annotations, "shop-eu"));
    }

    #[test]
    fn user_waits_only_for_a_database_that_is_awaited() {
        let missing = AccessError::Server(Box::new(Unmet { need: Need::Database, message: String::new() }));
        assert!(only_waits(&missing, true));
        assert!(!only_waits(&missing, false));
        assert!(!only_waits(&AccessError::NotProvided("password".to_owned()), true));
    }
}
