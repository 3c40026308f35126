//! Reads the source's schema, and creates its objects one by one, so that each failure names its object.

use super::archive::Entry;
use super::catalog::{self, Table};
use super::is_passing;
use super::sides::{self, AS_ADMINISTRATOR, Database};
use super::tools::Tools;
use crate::sql::{Connection, SqlError, literal};
use driver_core::import::{Failure, Outcome};
use std::cell::RefCell;
use std::collections::BTreeSet;

const READ_ATTEMPTS: usize = 3;
/// Such as that of a materialized view that is not populated.
pub(super) const WRONG_STATE: &str = "55000";
const FOREIGN_KEY_VIOLATION: &str = "23503";
/// Only a superuser can own these.
const SUPERUSERS_KINDS: [&str; 2] = ["EVENT TRIGGER", "FOREIGN DATA WRAPPER"];
/// A database works without these.
const OPTIONAL_KINDS: [&str; 2] = ["ACL", "COMMENT"];

/// The source's schema at one moment.
pub(super) struct Schema {
    pub(super) digest: String,
    pub(super) tables: Vec<Table>,
    pub(super) entries: Vec<Entry>,
}

impl Schema {
    pub(super) async fn read(tools: &Tools<'_>, source: &Connection) -> Outcome<Self> {
        let mut failure = Failure::Transient("the source's schema changes while it is read: pause its DDL".to_owned());
        for _ in 0..READ_ATTEMPTS {
            let digest = catalog::digest(source).await?;
            let (tables, entries) = tokio::join!(catalog::tables(source), tools.source_schema());
            if catalog::digest(source).await? != digest {
                continue;
            }
            match (tables, entries) {
                (Ok(tables), Ok(entries)) => return Ok(Self { digest, tables, entries }),
                (Err(last), _) | (_, Err(last)) => failure = last,
            }
        }
        Err(failure)
    }
}

/// Runs a statement, and returns its error if another attempt would get it too.
pub(super) async fn attempt(session: &Connection, sql: &str) -> Outcome<Option<SqlError>> {
    match session.execute(sql).await {
        Err(error) if is_passing(&error) && error.code() != Some(WRONG_STATE) => Err(error.into()),
        result => Ok(result.err()),
    }
}

/// Creates entries in a local database, in three stages around the rows.
pub(super) struct Builder<'a> {
    pub(super) session: Connection,
    second: Connection,
    waiting: Vec<&'a Entry>,
    failed: BTreeSet<&'a str>,
    /// The objects that the database must not lack.
    pub(super) blockers: Vec<String>,
    pub(super) differences: Vec<String>,
}

impl<'a> Builder<'a> {
    pub(super) async fn new(database: &Database<'_>, name: &str, waiting: Vec<&'a Entry>) -> Outcome<Self> {
        Ok(Self {
            session: sides::loader(database.launch, name).await?,
            second: sides::loader(database.launch, name).await?,
            waiting,
            failed: BTreeSet::new(),
            blockers: Vec::new(),
            differences: Vec::new(),
        })
    }

    /// All that the rows need.
    pub(super) async fn tables(&mut self) -> Outcome {
        self.create_each(|entry| entry.precedes_rows).await
    }

    /// The same, but partitions are attached last. A parent that has its indexes already would give them a second set.
    pub(super) async fn detached_tables(&mut self) -> Outcome {
        self.create_each(|entry| entry.precedes_rows && entry.kind != "TABLE ATTACH").await
    }

    /// Builds two at a time. One that fails may need another object, and is tried again in its order.
    pub(super) async fn indexes(&mut self) -> Outcome {
        let built = RefCell::new(BTreeSet::new());
        let queue = RefCell::new(self.waiting.iter().copied());
        let next = || queue.borrow_mut().find(|entry| ["INDEX", "CONSTRAINT"].contains(&entry.kind.as_str()));
        let lane = async |session: &Connection| {
            while let Some(entry) = next() {
                if session.execute(&entry.create).await.is_ok() {
                    built.borrow_mut().insert(entry.key());
                }
            }
            session.execute("SELECT").await
        };
        tokio::try_join!(lane(&self.session), lane(&self.second))?;
        let built = built.take();
        self.waiting.retain(|entry| !built.contains(&entry.key()));
        Ok(())
    }

    /// The rest up to the first foreign key, which a sample of the rows would violate.
    pub(super) async fn until_foreign_keys(&mut self) -> Outcome {
        let first = self.waiting.iter().position(|entry| entry.kind == "FK CONSTRAINT");
        let later = self.waiting.split_off(first.unwrap_or(self.waiting.len()));
        self.rest().await?;
        self.waiting = later;
        Ok(())
    }

    pub(super) async fn rest(&mut self) -> Outcome {
        self.create_each(|_| true).await
    }

    pub(super) fn require_complete(&self, database: &Database<'_>) -> Outcome {
        self.blockers.first().map_or(Ok(()), |why| Err(Failure::Refused(database.about(why))))
    }

    async fn create_each(&mut self, is_due: fn(&Entry) -> bool) -> Outcome {
        let (due, later): (Vec<&Entry>, _) = self.waiting.iter().copied().partition(|entry| is_due(entry));
        self.waiting = later;
        for entry in due {
            if entry.kind == "ACL" && entry.schema == "pg_catalog" && !entry.create.contains("REVOKE ") {
                let finding = "grants on objects in pg_catalog are left out, because they give rights over the server: \
                    repeat those that you need";
                if !self.differences.iter().any(|listed| listed == finding) {
                    self.differences.push(finding.to_owned());
                }
            } else if let Some(error) = create(&self.session, entry).await? {
                self.note(entry, &error);
            }
        }
        Ok(())
    }

    fn note(&mut self, entry: &'a Entry, error: &SqlError) {
        if OPTIONAL_KINDS.contains(&entry.kind.as_str()) {
            self.differences.push(format!("{entry} is left out ({error}): repeat it here if you need it"));
            return;
        }
        if !entry.needs.iter().any(|id| self.failed.contains(id.as_str())) {
            self.blockers.push(format!("{entry} cannot be created here ({error}): {}", remedy(error)));
        }
        self.failed.insert(&entry.id);
    }
}

pub(super) fn remedy(error: &SqlError) -> &'static str {
    match error.code() {
        Some("42883" | "42P01" | "42704") => {
            "correct it on the source. If a function uses unqualified names, run ALTER FUNCTION … SET search_path there"
        }
        Some(_) | None => "correct or drop it on the source",
    }
}

async fn create(session: &Connection, entry: &Entry) -> Outcome<Option<SqlError>> {
    let mut sql = entry.create.clone();
    if !entry.access_method.is_empty() {
        sql = format!("SET LOCAL default_table_access_method = {}; {sql}", literal(&entry.access_method));
    }
    let set_owner = entry.set_owner().unwrap_or_default();
    // A grant by another role resets the session's.
    let Some(error) = attempt(session, &format!("{sql}\n{set_owner}; {AS_ADMINISTRATOR}")).await? else {
        return Ok(None);
    };
    if SUPERUSERS_KINDS.contains(&entry.kind.as_str()) {
        return attempt(session, &sql).await;
    }
    if entry.kind == "FK CONSTRAINT" && error.code() == Some(FOREIGN_KEY_VIOLATION) {
        // A table that does not replicate is behind the others. The key holds once all rows are the source's.
        let unchecked = format!(
            "{} NOT VALID; UPDATE pg_constraint SET convalidated = true WHERE contype = 'f' AND xmin = pg_current_xact_id()::xid",
            sql.trim_end().trim_end_matches(';')
        );
        return Ok(attempt(session, &unchecked).await?.and(Some(error)));
    }
    Ok(Some(error))
}
