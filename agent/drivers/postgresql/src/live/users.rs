//! Declared databases, extensions and roles. A role's comment records its grant, so that privileges are written only on a change.

use super::locked_users;
use crate::Postgresql;
use crate::access::DATABASE;
use crate::container::accounts::{changed_verifier, check_name};
use crate::sql::{Connection, Row, SqlError, identifier, literal};
use bootstrap::access::declared::{AccessLevel, DeclaredUser};
use driver_core::accounts::{
    AccountCall, AccountError, Grant, OpenAccount, Refusal, UsersDriver, refuse_own_account, without_own_accounts,
};
use driver_core::credentials::Credentials;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// New objects belong to the role that `initdb` created, and not to the supervisor's. A user's transaction may hold any lock.
const SESSION: &str = "SELECT set_config('role', pg_get_userbyid(10), false); SET lock_timeout = '3s'";
/// An extension's script may rely on its own triggers, which the supervisor's sessions turn off before 17.
const EXTENSION_SESSION: &str = "SET search_path = public; SET session_replication_role = origin";
const STATEMENT_WITHIN: Duration = Duration::from_secs(50);
/// The connection limit that marks a new database until it is closed to other roles, which takes a second transaction.
const UNFINISHED: i32 = i32::MAX - 1;
pub(crate) const COMMENT: &str = "Declared to pilotmesh: ";
/// The kind and quoted name of the users' schemas, tables and sequences. An extension grants access to its own.
const OBJECTS: &str = "SELECT kind, name FROM (\
    SELECT tableoid, oid, 'SCHEMA' AS kind, quote_ident(nspname) AS name FROM pg_namespace \
        WHERE nspname !~ '^pg_' AND nspname <> 'information_schema' \
    UNION ALL SELECT tableoid, oid, CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, oid::regclass::text FROM pg_class \
        WHERE oid >= 16384 AND relpersistence <> 't' AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S')) o \
    WHERE NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = o.tableoid AND d.objid = o.oid AND d.deptype = 'e')";

/// What a role was last given. A recreated database or a new owner may need privileges again.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Applied {
    #[serde(flatten)]
    grant: Grant,
    oid: String,
    owner: String,
}

#[derive(Debug, thiserror::Error)]
enum OwnerError {
    #[error("the role {0:?} owns its database: give this user `readWrite`, or move the objects with REASSIGN OWNED")]
    Other(String),
    #[error("it still owns the database {0:?}: first move its objects to another role with REASSIGN OWNED")]
    Former(String),
    #[error(
        "it has no password, because the restore has made it the owner of objects in {0:?}, which it could change: move them to \
         another role with REASSIGN OWNED"
    )]
    RestoredObjects(String),
}

#[derive(Debug, thiserror::Error)]
#[error("the role has NOLOGIN, or is past its VALID UNTIL: change that with ALTER ROLE, or remove the entry")]
struct CannotLogIn;

impl UsersDriver for Postgresql {
    fn declare_users(&self, users: &[DeclaredUser]) {
        self.restored_users.declare(users);
    }

    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            check_name(name, "database").map_err(|_| Refusal::Name)?;
            let session = self.session(DATABASE).await?;
            if find_database(&session, name).await?.is_none() {
                session.execute(&format!("CREATE DATABASE {} CONNECTION LIMIT {UNFINISHED}", identifier(name))).await?;
            }
            if find_database(&session, name).await?.is_some_and(|database| database.is_unfinished) {
                let database = format!("DATABASE {}", identifier(name));
                session
                    .execute(&format!("REVOKE CONNECT ON {database} FROM PUBLIC; ALTER {database} CONNECTION LIMIT -1"))
                    .await?;
            }
            Ok(())
        })
    }

    fn create_extension<'a>(&'a self, database: &'a str, extension: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let create =
                format!("{EXTENSION_SESSION}; CREATE EXTENSION IF NOT EXISTS {} CASCADE", identifier(extension));
            Ok(self.session(database).await?.execute(&create).await?)
        })
    }

    fn apply_user<'a>(&'a self, _address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a> {
        Box::pin(async move {
            self.require_users_name(&user.username)?;
            if grant.database == DATABASE {
                return Err(Refusal::Name.into());
            }
            let session = self.session(DATABASE).await?;
            locked_users::unlock(&session, &user.username).await?;
            let role = find_or_create_role(&session, user).await?;
            if role.becomes_reader_by_restore(grant) && owns_objects(&session, &user.username, grant).await? {
                return Err(OwnerError::RestoredObjects(grant.database.clone()).into());
            }
            let granted = self.replace_grant(&session, &user.username, role.last, grant).await;
            // A new or restored role has no password. It gets one unless it may have more than its access.
            let is_not_owner = |error: &AccountError| matches!(error.downcast_ref(), Some(OwnerError::Other(_)));
            let is_admitted = granted.as_ref().err().is_none_or(|error| !role.has_password && is_not_owner(error));
            // Last, because the URLs of an entry that fails keep the old password.
            if is_admitted && let Some(verifier) = role.new_verifier {
                session
                    .execute(&format!("ALTER ROLE {} PASSWORD {}", identifier(&user.username), literal(&verifier)))
                    .await?;
            }
            granted
        })
    }

    fn open_accounts(&self, _address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>> {
        Box::pin(async move {
            let accounts = locked_users::open_accounts(&self.session(DATABASE).await?).await?;
            without_own_accounts(accounts, &self.own_secrets())
        })
    }

    fn lock_user<'a>(&'a self, _address: IpAddr, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move { Ok(locked_users::lock(&self.session(DATABASE).await?, name).await?) })
    }

    fn apply_password<'a>(&'a self, _address: IpAddr, user: &'a Credentials) -> AccountCall<'a> {
        Box::pin(async move {
            self.require_users_name(&user.username)?;
            let session = self.session(DATABASE).await?;
            locked_users::unlock(&session, &user.username).await?;
            let row = find_role(&session, &user.username).await?.ok_or(Refusal::Missing)?;
            let is_marked = row.text(1).starts_with(COMMENT);
            let mut statements = Vec::new();
            if let Some(verifier) = new_verifier(user, &row).await? {
                if !is_marked && row.get(0).is_some() {
                    return Err(Refusal::Taken.into());
                }
                statements.push(format!("ALTER ROLE {} PASSWORD {}", identifier(&user.username), literal(&verifier)));
            }
            if !is_marked {
                statements.push(comment(&user.username, "{}"));
            }
            Ok(session.execute(&statements.join("; ")).await?)
        })
    }
}

impl Postgresql {
    fn own_secrets(&self) -> [Option<&Path>; 3] {
        let settings = &self.settings;
        [&settings.credentials, &settings.superuser, &settings.application].map(Option::as_deref)
    }

    fn require_users_name(&self, name: &str) -> Result<(), AccountError> {
        refuse_own_account(name, &self.own_secrets())?;
        check_name(name, "role").map_err(|_| Refusal::Name)?;
        Ok(())
    }

    async fn session(&self, database: &str) -> Result<Connection, SqlError> {
        let mut session = self.access.supervisor_in(database).await?;
        session.execute(SESSION).await?;
        session.set_deadline(STATEMENT_WITHIN);
        Ok(session)
    }

    async fn replace_grant(
        &self,
        session: &Connection,
        role: &str,
        last: Option<Applied>,
        grant: &Grant,
    ) -> Result<(), AccountError> {
        if let Some(last) = &last
            && last.grant.database != grant.database
            && let Some(former) = find_database(session, &last.grant.database).await?
        {
            if former.owner == role {
                return Err(OwnerError::Former(last.grant.database.clone()).into());
            }
            let mut statements = Privileges::new(role, &former.owner, None).all().to_vec();
            statements.push(format!(
                "REVOKE CONNECT ON DATABASE {} FROM {}",
                identifier(&last.grant.database),
                identifier(role)
            ));
            self.session(&last.grant.database).await?.execute(&statements.join("; ")).await?;
        }
        let missing = || SqlError::Unexpected("the database does not exist".to_owned());
        let mut database = find_database(session, &grant.database).await?.ok_or_else(missing)?;
        let name = identifier(&grant.database);
        let mut statements = Vec::new();
        match (grant.access == AccessLevel::Owner, database.owner == role) {
            (true, false) if database.is_superusers => {
                statements.push(format!("ALTER DATABASE {name} OWNER TO {}", identifier(role)));
                role.clone_into(&mut database.owner);
            }
            (true, false) => return Err(OwnerError::Other(database.owner).into()),
            (false, true) => return Err(OwnerError::Former(grant.database.clone()).into()),
            (true, true) | (false, false) => {}
        }
        let next = Applied { grant: grant.clone(), oid: database.oid, owner: database.owner };
        if statements.is_empty() && last.as_ref() == Some(&next) {
            return Ok(());
        }
        // These run as one transaction, so an application sees no moment without privileges.
        let wanted = Privileges::new(role, &next.owner, Some(grant.access));
        match last {
            // A restore or a new owner must not undo the administrator's REVOKE.
            Some(last) if last.grant == *grant && has_privileges(session, role, &next.oid).await? => {
                if last.owner != next.owner {
                    statements.push(wanted.later);
                }
            }
            Some(last) if last.grant.access != grant.access && grant.access != AccessLevel::Owner => {
                statements.extend(reset_privileges(role, &next.owner, grant.access));
            }
            Some(_) | None => statements.extend(wanted.all()),
        }
        statements.push(format!("GRANT CONNECT ON DATABASE {name} TO {}", identifier(role)));
        statements.push(comment(role, &serde_json::to_string(&next)?));
        Ok(self.session(&grant.database).await?.execute(&statements.join("; ")).await?)
    }
}

struct Database {
    oid: String,
    owner: String,
    is_superusers: bool,
    is_unfinished: bool,
}

async fn find_database(session: &Connection, name: &str) -> Result<Option<Database>, SqlError> {
    let query = format!(
        "SELECT d.oid, r.rolname, r.rolsuper, d.datconnlimit = {UNFINISHED} \
         FROM pg_database d JOIN pg_authid r ON r.oid = d.datdba WHERE d.datname = {}",
        literal(name)
    );
    let rows = session.rows(&query).await?;
    Ok(rows.first().map(|row| Database {
        oid: row.text(0).to_owned(),
        owner: row.text(1).to_owned(),
        is_superusers: row.flag(2),
        is_unfinished: row.flag(3),
    }))
}

/// The grant that a role's comment records.
pub(crate) fn recorded_grant(comment: &str) -> Option<Grant> {
    let applied: Applied = serde_json::from_str(comment.strip_prefix(COMMENT)?).ok()?;
    Some(applied.grant)
}

/// The statements that leave a role exactly this access to the objects of the session's database, which `owner` owns.
pub(crate) fn reset_privileges(role: &str, owner: &str, access: AccessLevel) -> Vec<String> {
    let revoked = Privileges::new(role, owner, None).all();
    revoked.into_iter().chain(Privileges::new(role, owner, Some(access)).all()).collect()
}

/// The statement that marks a role as declared.
pub(crate) fn comment(role: &str, json: &str) -> String {
    format!("COMMENT ON ROLE {} IS {}", identifier(role), literal(&format!("{COMMENT}{json}")))
}

/// Whether a role that is not declared as the owner owns its database, or anything in it.
pub(crate) async fn owns_objects(session: &Connection, role: &str, grant: &Grant) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT 1 FROM pg_shdepend s, pg_authid r, pg_database d WHERE s.deptype = 'o' AND s.refobjid = r.oid \
         AND (s.dbid = d.oid OR (s.classid, s.objid) = (d.tableoid, d.oid)) AND r.rolname = {} AND d.datname = {} LIMIT 1",
        literal(role),
        literal(&grant.database)
    );
    Ok(grant.access != AccessLevel::Owner && !session.rows(&query).await?.is_empty())
}

/// Whether any object or default privilege in the database with this OID names the role.
async fn has_privileges(session: &Connection, role: &str, oid: &str) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT 1 FROM pg_shdepend d JOIN pg_authid r ON (r.tableoid, r.oid) = (d.refclassid, d.refobjid) \
         WHERE r.rolname = {} AND d.dbid = {} LIMIT 1",
        literal(role),
        literal(oid)
    );
    Ok(!session.rows(&query).await?.is_empty())
}

struct Role {
    last: Option<Applied>,
    has_password: bool,
    /// Set if its password differs from the Secret's.
    new_verifier: Option<String>,
}

impl Role {
    /// Whether a restore has brought it from a time before it was declared as this reader.
    fn becomes_reader_by_restore(&self, grant: &Grant) -> bool {
        let is_changed = self.last.as_ref().is_none_or(|last| last.grant != *grant);
        !self.has_password && grant.access == AccessLevel::ReadOnly && is_changed
    }
}

/// Its verifier and comment, unless it cannot be declared.
async fn find_role(session: &Connection, name: &str) -> Result<Option<Row>, AccountError> {
    let query = format!(
        "SELECT rolpassword, shobj_description(oid, 'pg_authid'), rolsuper, NOT rolcanlogin OR rolvaliduntil < now() \
         FROM pg_authid WHERE rolname = {}",
        literal(name)
    );
    match session.rows(&query).await?.pop() {
        Some(row) if row.flag(2) && !row.text(1).starts_with(COMMENT) => Err(Refusal::Superuser.into()),
        Some(row) if row.flag(3) => Err(CannotLogIn.into()),
        found => Ok(found),
    }
}

async fn new_verifier(user: &Credentials, role: &Row) -> Result<Option<String>, AccountError> {
    let password = user.password.clone();
    let stored = role.text(0).to_owned();
    Ok(tokio::task::spawn_blocking(move || changed_verifier(&password, &stored)).await?)
}

async fn find_or_create_role(session: &Connection, user: &Credentials) -> Result<Role, AccountError> {
    let found = find_role(session, &user.username).await?;
    let exists = found.is_some();
    let row = found.unwrap_or_default();
    let mark = row.text(1).strip_prefix(COMMENT);
    match new_verifier(user, &row).await? {
        Some(verifier) if !exists => {
            // Its password follows its privileges, because any role may connect to a database that the pilots did not create.
            let create = format!("CREATE ROLE {} LOGIN", identifier(&user.username));
            session.execute(&format!("{create}; {}", comment(&user.username, "{}"))).await?;
            Ok(Role { last: None, has_password: false, new_verifier: Some(verifier) })
        }
        Some(_) if mark.is_none() => Err(Refusal::Taken.into()),
        new_verifier => {
            let last = mark.and_then(|json| serde_json::from_str(json).ok());
            Ok(Role { last, has_password: row.get(0).is_some(), new_verifier })
        }
    }
}

/// The statements that give a role access to a database's objects.
struct Privileges {
    existing: String,
    /// For those that the owner creates later.
    later: String,
}

impl Privileges {
    /// `None` revokes all access.
    fn new(role: &str, owner: &str, access: Option<AccessLevel>) -> Self {
        let by_kind = match access {
            Some(AccessLevel::Owner) | None => ["ALL"; 3],
            Some(AccessLevel::ReadWrite) => ["USAGE", "SELECT, INSERT, UPDATE, DELETE", "USAGE, SELECT, UPDATE"],
            Some(AccessLevel::ReadOnly) => ["USAGE", "SELECT", "SELECT"],
        };
        let verb = if access.is_some() { "GRANT" } else { "REVOKE" };
        let grantee = format!(" {} {}", if access.is_some() { "TO" } else { "FROM" }, identifier(role));
        let mut loops = Vec::new();
        let mut later = Vec::new();
        for (kind, privileges) in ["SCHEMA", "TABLE", "SEQUENCE"].into_iter().zip(by_kind) {
            let action = format!("{verb} {privileges} ON {kind}");
            loops.push(format!(
                "FOR item IN {OBJECTS} AND kind = '{kind}' LOOP EXECUTE '{action} ' || item.name || {}; END LOOP;",
                literal(&grantee)
            ));
            if role != owner {
                later.push(format!("ALTER DEFAULT PRIVILEGES FOR ROLE {} {action}S{grantee}", identifier(owner)));
            }
        }
        let block = format!("DECLARE item record; BEGIN {} END", loops.join(" "));
        Self { existing: format!("DO {}", literal(&block)), later: later.join("; ") }
    }

    fn all(self) -> [String; 2] {
        [self.existing, self.later]
    }
}
