//! Copies the source's accounts with their privileges in the imported databases, and with no usable password.
//!
//! Clients get new addresses here, so each name arrives for any host. A definer also arrives for its own host.

use super::grants::{Grants, Rights, Scope};
use super::programs::refusal;
use super::schema::is_true;
use super::sides::database_list;
use crate::backup::catalog::{Catalog, Item};
use crate::live::application::without_wildcards;
use crate::live::users::{IMPORTED, MARK_OF_ACCOUNT, attribute};
use crate::prepare::is_usable;
use crate::sql::{Connection, account, identifier, literal};
use driver_core::backup::notes::listed;
use driver_core::import::container::Call;
use driver_core::import::{Outcome, Survey};
use std::collections::{BTreeMap, BTreeSet};

/// The digest of MySQL's own system accounts, which no password has.
const NO_PASSWORD: &str = "$A$005$THISISACOMBINATIONOFINVALIDSALTANDPASSWORDTHATMUSTNEVERBRBEUSED";
/// Starts the names of the accounts with which providers manage a server.
const PROVIDERS: [&str; 5] = ["rdsadmin", "rdsrepladmin", "rdsproxyadmin", "cloudsql", "azure_superuser"];
const ROLES: &str = "SELECT TO_USER, TO_HOST, FROM_USER, FROM_HOST, @@activate_all_roles_on_login OR \
    (TO_USER, TO_HOST, FROM_USER, FROM_HOST) IN (SELECT USER, HOST, DEFAULT_ROLE_USER, DEFAULT_ROLE_HOST \
    FROM mysql.default_roles) FROM mysql.role_edges";

#[derive(Clone)]
struct Account {
    user: String,
    host: String,
    /// False for a role, a locked account and the session's own.
    is_client: bool,
    /// Whether an import has created it, and it has no password yet. No other account is ever changed.
    is_unclaimed: bool,
    /// Whether it has a `REQUIRE` clause.
    requires_tls: bool,
    /// Includes the roles that are active after a login.
    grants: Grants,
    inactive_roles: Vec<String>,
}

impl Account {
    /// Its form as a definer.
    fn name(&self) -> String {
        format!("{}@{}", self.user, self.host)
    }

    fn quoted(&self) -> String {
        account(&self.user, &self.host)
    }
}

async fn read_all(session: &mut Connection, databases: &[String]) -> Outcome<Vec<Account>> {
    let is_literal = is_true(session, "@@partial_revokes").await?;
    let roles = session.rows(ROLES).await?;
    let query = format!(
        "SELECT User, Host, account_locked = 'N' AND CONCAT(User, '@', Host) <> CURRENT_USER(), \
         {MARK_OF_ACCOUNT} = '{IMPORTED}' AND authentication_string = '{NO_PASSWORD}', ssl_type <> '' \
         FROM mysql.user ORDER BY User, Host <> '%', Host"
    );
    let mut accounts = Vec::new();
    for row in session.rows(&query).await? {
        let user = row.text(0).to_owned();
        let host = row.text(1).to_owned();
        let mut active = Vec::new();
        let mut inactive_roles = Vec::new();
        for role in roles.iter().filter(|role| role.text(0) == user && role.text(1) == host) {
            let list = if role.flag(4) { &mut active } else { &mut inactive_roles };
            list.push(account(role.text(2), role.text(3)));
        }
        let using = if active.is_empty() { String::new() } else { format!("USING {}", active.join(", ")) };
        let lines = session.rows(&format!("SHOW GRANTS FOR {} {using}", account(&user, &host))).await?;
        let grants = Grants::parse(&Vec::from_iter(lines.iter().map(|line| line.text(0))), databases, is_literal);
        accounts.push(Account {
            user,
            host,
            is_client: row.flag(2),
            is_unclaimed: row.flag(3),
            requires_tls: row.flag(4),
            grants,
            inactive_roles,
        });
    }
    Ok(accounts)
}

/// What becomes of the source's accounts.
#[derive(Default)]
pub(super) struct Accounts {
    databases: Vec<String>,
    /// Those that the import creates.
    wanted: Vec<Account>,
    on_source: BTreeSet<String>,
    on_target: BTreeSet<String>,
    pub(super) differences: Vec<String>,
}

impl Accounts {
    pub(super) async fn read(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome<Self> {
        let databases = call.import.source.databases.clone();
        let list = database_list(call);
        let definers = [("VIEWS", "TABLE"), ("ROUTINES", "ROUTINE"), ("TRIGGERS", "TRIGGER"), ("EVENTS", "EVENT")]
            .map(|(view, kind)| format!("SELECT DEFINER FROM information_schema.{view} WHERE {kind}_SCHEMA IN {list}"));
        let definers = source.rows(&definers.join(" UNION ")).await?.iter().map(|row| row.text(0).to_owned()).collect();
        let theirs = read_all(source, &databases).await?;
        let ours = read_all(target, &databases).await?;
        Ok(Self { databases, ..Self::plan(&theirs, &ours, &definers) })
    }

    fn plan(theirs: &[Account], ours: &[Account], definers: &BTreeSet<String>) -> Self {
        let names = |accounts: &[Account]| accounts.iter().map(Account::name).collect();
        let mut plan = Self { on_source: names(theirs), on_target: names(ours), ..Self::default() };
        let mut users = BTreeMap::<&str, Vec<&Account>>::new();
        for one in theirs {
            let is_managing = !is_usable(&one.user) || PROVIDERS.iter().any(|start| one.user.starts_with(start));
            let has_access = !one.grants.rights.is_empty() || !one.inactive_roles.is_empty();
            if definers.contains(&one.name()) || (one.is_client && has_access && !is_managing) {
                users.entry(&one.user).or_default().push(one);
            }
        }
        for (user, accounts) in users {
            let here = Vec::from_iter(ours.iter().filter(|one| one.user == user));
            // An account for another host, or an anonymous one, could take the logins of an existing account.
            if user.is_empty() || !is_usable(user) || here.iter().any(|one| !one.is_unclaimed) {
                for one in accounts {
                    plan.leave(one, &here, definers.contains(&one.name()));
                }
            } else {
                plan.bring(&accounts, definers);
            }
        }
        plan
    }

    /// Plans the accounts of one name. That for any host comes first, if there is one.
    fn bring(&mut self, accounts: &[&Account], definers: &BTreeSet<String>) {
        let Some(first) = accounts.first() else { return };
        let mut anywhere = Account { host: "%".to_owned(), ..(*first).clone() };
        if first.host != "%" {
            for other in accounts {
                anywhere.grants.rights.retain(|right| other.grants.rights.contains(right));
            }
        }
        self.differences.push(format!(
            "the account {:?} arrives for any host, without its password: declare it in `users` with `access: keep`. Another \
             `access` replaces its privileges, also as a definer",
            first.user
        ));
        for one in accounts {
            let name = one.name();
            self.compare(one, &anywhere);
            if !one.grants.global.is_empty() {
                let global = listed(&one.grants.global);
                self.differences.push(format!(
                    "the account {name} gets privileges only in the imported databases: grant what else it needs of {global}"
                ));
            }
            if !one.inactive_roles.is_empty() {
                let roles = listed(&one.inactive_roles);
                self.differences
                    .push(format!("the account {name} loses what needs SET ROLE {roles}: create those roles"));
            }
            if one.requires_tls {
                self.differences.push(format!(
                    "the account {name} loses its REQUIRE clause, so a password is enough: set that again with ALTER USER"
                ));
            }
            if one.host != "%" && definers.contains(&name) {
                if !one.grants.rights.is_subset(&anywhere.grants.rights) {
                    self.differences.push(format!(
                        "the definer {name} has more privileges than {}, and a declared password opens both: give its \
                         objects a definer of another name if clients connect from that host",
                        anywhere.name()
                    ));
                }
                self.wanted.push((*one).clone());
            }
        }
        self.wanted.push(anywhere);
    }

    /// Lists what differs for an account whose name this cluster has in use.
    fn leave(&mut self, theirs: &Account, here: &[&Account], is_definer: bool) {
        let name = theirs.name();
        let Some(ours) = here.iter().find(|one| one.host == theirs.host).or(here.first()) else {
            self.differences.push(format!("the account {name} is not copied: create it with its grants"));
            return;
        };
        if ours.is_unclaimed {
            self.wanted.push(Account { host: ours.host.clone(), ..theirs.clone() });
            return;
        }
        self.compare(theirs, ours);
        if is_definer && !ours.grants.global.is_empty() && !theirs.grants.global.contains("CREATE USER") {
            self.differences.push(format!(
                "the definer {name} has global privileges here, which its objects can use: review them, or change the definer"
            ));
        }
    }

    fn compare(&mut self, theirs: &Account, ours: &Account) {
        for (from, to, verb, remedy) in [(theirs, ours, "lacks", "grant"), (ours, theirs, "also has", "revoke")] {
            for (scope, privileges) in surplus(&from.grants.rights, &to.grants.rights) {
                self.differences.push(format!(
                    "compared with the source's {}, the account {} here {verb} {} ON {}: {remedy} that if it matters",
                    theirs.name(),
                    ours.name(),
                    privileges.join(", "),
                    clause(scope, true)
                ));
            }
        }
    }

    pub(super) fn source_has_definer(&self, item: &Item) -> bool {
        item.definer.as_ref().is_some_and(|definer| self.on_source.contains(definer))
    }

    pub(super) fn check_definers(&self, catalog: &Catalog, survey: &mut Survey) {
        for item in &catalog.items {
            let Some(definer) = &item.definer else { continue };
            if !self.source_has_definer(item) {
                survey
                    .warnings
                    .push(format!("the source lacks {definer}, the definer of the {item}: correct or drop that"));
            } else if !self.on_target.contains(definer) && !self.wanted.iter().any(|one| one.name() == *definer) {
                survey.blockers.push(format!(
                    "the {item} needs its definer {definer}, and this cluster has that name for another host: create the \
                     account here with its grants"
                ));
            }
        }
    }

    /// Makes the unclaimed accounts agree with the plan. Returns the statements that the server has refused, in words.
    pub(super) async fn copy(&self, target: &mut Connection) -> Outcome<Vec<String>> {
        let is_literal = is_true(target, "@@partial_revokes").await?;
        let present = read_all(target, &self.databases).await?;
        let none = Rights::new();
        let mut statements = Vec::new();
        let mut unwanted = Vec::new();
        for new in self.wanted.iter().filter(|one| !present.iter().any(|other| other.name() == one.name())) {
            let login = format!("IDENTIFIED WITH caching_sha2_password AS {}", literal(NO_PASSWORD));
            target.execute(&format!("CREATE USER {} {login} {}", new.quoted(), attribute(IMPORTED))).await?;
            statements.extend(changes(new, &none, &new.grants.rights, is_literal));
        }
        for old in present.iter().filter(|one| one.is_unclaimed) {
            let wanted = self.wanted.iter().find(|one| one.name() == old.name()).map(|one| &one.grants.rights);
            statements.extend(changes(old, &old.grants.rights, wanted.unwrap_or(&none), is_literal));
            if wanted.is_none() && !old.grants.rights.is_empty() {
                unwanted.push(old.quoted());
            }
        }
        let mut failures = Vec::new();
        for statement in statements {
            if let Some(error) = refusal(target.execute(&statement).await)? {
                failures.push(format!("this cluster refuses {statement} ({error}): run it by hand if it matters"));
            }
        }
        for name in unwanted {
            // It may have privileges from an earlier import.
            let left = target.rows(&format!("SHOW GRANTS FOR {name}")).await?;
            if left.iter().all(|line| line.text(0).starts_with("GRANT USAGE ON ")) {
                target.execute(&format!("DROP USER {name}")).await?;
            }
        }
        Ok(failures)
    }
}

/// Removes what was copied for these databases.
pub(super) async fn withdraw(target: &mut Connection, databases: &[String]) -> Outcome {
    for failure in (Accounts { databases: databases.to_vec(), ..Accounts::default() }).copy(target).await? {
        tracing::warn!("{failure}");
    }
    Ok(())
}

/// What only the first has.
fn surplus<'a>(first: &'a Rights, second: &'a Rights) -> BTreeMap<&'a Scope, Vec<&'a str>> {
    let mut scopes = BTreeMap::<_, Vec<_>>::new();
    for (scope, privilege) in first.difference(second) {
        scopes.entry(scope).or_default().push(privilege.as_str());
    }
    scopes
}

fn clause(scope: &Scope, is_literal: bool) -> String {
    match scope {
        Scope::Database(name) if is_literal => format!("{}.*", identifier(name)),
        Scope::Database(name) => format!("{}.*", identifier(&without_wildcards(name))),
        Scope::Object(object) => object.clone(),
    }
}

fn changes(account: &Account, from: &Rights, to: &Rights, is_literal: bool) -> Vec<String> {
    let mut statements = Vec::new();
    for (scopes, verb, preposition) in [(surplus(from, to), "REVOKE", "FROM"), (surplus(to, from), "GRANT", "TO")] {
        for (scope, privileges) in scopes {
            // `ALL PRIVILEGES` must stand alone.
            let size = if privileges.contains(&"ALL PRIVILEGES") { 1 } else { privileges.len() };
            for some in privileges.chunks(size) {
                let scope = clause(scope, is_literal);
                statements.push(format!("{verb} {} ON {scope} {preposition} {}", some.join(", "), account.quoted()));
            }
        }
    }
    statements
}
