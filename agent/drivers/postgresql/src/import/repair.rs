//! Proves that the copy's definitions are the source's, and makes them so after DDL. Only altered tables are copied again.
//!
//! It works from what both sides have now, so it can be interrupted anywhere.

use super::archive::Entry;
use super::catalog::{self, Table, listed};
use super::feed::Feed;
use super::publication::{self, Entries};
use super::schema::{Builder, Schema, attempt};
use super::sides::{self, major};
use super::tools::Tools;
use super::{Saved, check, ledger, privileges, rehearsal, rows};
use crate::sql::{Connection, identifier, literal};
use driver_core::import::{Failure, Outcome};
use std::collections::{BTreeMap, BTreeSet};

/// Each round drops what the cascades of the last have damaged.
const MOST_ROUNDS: usize = 10;

type ByKey<'a> = BTreeMap<String, &'a Entry>;

fn by_key(entries: &[Entry]) -> ByKey<'_> {
    entries.iter().map(|entry| (entry.key(), entry)).collect()
}

/// Those of `entries` that `others` lacks or defines otherwise. The text of privileges depends on their history.
fn unmatched<'a>(entries: &'a [Entry], others: &[Entry]) -> Vec<&'a Entry> {
    let others = by_key(others);
    let is_matched = |entry: &Entry| {
        others.get(&entry.key()).is_some_and(|other| entry.kind == "ACL" || entry.is_defined_like(other))
    };
    entries.iter().filter(|entry| !is_matched(entry)).collect()
}

/// The statement that removes an entry of the dump `all`.
fn removal(entry: &Entry, all: &[Entry]) -> Option<String> {
    match entry.kind.as_str() {
        "COMMENT" => {
            let (object, _) = entry.create.split_once(" IS '")?;
            Some(format!("{object} IS NULL"))
        }
        "DEFAULT" | "USER MAPPING" => Some(entry.drop.clone()),
        "ROW SECURITY" => Some(entry.create.replace(" ENABLE ROW LEVEL SECURITY;", " DISABLE ROW LEVEL SECURITY;")),
        // It belongs to an identity column.
        "SEQUENCE" if entry.drop.is_empty() => {
            removal(all.iter().find(|table| table.kind == "TABLE" && entry.needs.contains(&table.id))?, all)
        }
        _ if entry.drop.is_empty() => None,
        _ => Some(format!("{} CASCADE", entry.drop)),
    }
}

struct Repair<'a> {
    feed: &'a Feed<'a>,
    tools: Tools<'a>,
    /// A session on the copy.
    session: Connection,
    schema: Schema,
    entries: Entries,
    /// The source's schema as this server prints it.
    wanted: Vec<Entry>,
}

pub(super) async fn run(feed: &Feed<'_>, saved: &mut Saved) -> Outcome {
    let Feed { database, source, target } = feed;
    let refuse =
        |blockers: &[String]| blockers.first().map_or(Ok(()), |why| Err(Failure::Refused(database.about(why))));
    refuse(&check::blockers(source, target, true).await?)?;
    // The step repeats until the user has changed the source.
    let state = check::state(source, target).await?;
    let earlier: Option<Vec<String>> = database.call.recall(&database.feed, &state);
    refuse(&earlier.unwrap_or_default())?;
    let tools = Tools::new(database).await?;
    let schema = Schema::read(&tools, source).await?;
    let rehearsal = rehearsal::run(database, source, &schema).await?;
    database.call.remember(&database.feed, &state, &rehearsal.blockers)?;
    refuse(&rehearsal.blockers)?;
    ledger::doubt_generated(target, &database.feed).await?;
    let session = sides::loader(database.launch, database.target_name).await?;
    let entries = publication::entries(source, &database.feed).await?;
    let repair = Repair { feed, tools, session, schema, entries, wanted: rehearsal.entries };

    let mut found = repair.clear().await?;
    if repair.skip_backlog().await? {
        found = repair.clear().await?;
    }
    if repair.fill(&found).await? {
        found = repair.tools.local_schema(database.target_name).await?;
    }
    saved.differences = rehearsal.omissions;
    saved.differences.extend(privileges::align(source, target).await?);
    saved.differences.extend(privileges::other_owners(&repair.schema.entries, &found));
    let unequal = [unmatched(&repair.wanted, &found), unmatched(&found, &repair.wanted)].concat();
    let unequal: BTreeSet<String> =
        unequal.iter().filter(|entry| entry.kind != "ACL").map(ToString::to_string).collect();
    for entry in unequal {
        saved.differences.push(format!("{entry} is not defined as on the source: correct it after the cut-over"));
    }
    saved.schema = repair.schema.digest;
    saved.copy_schema = catalog::definitions_digest(target).await?;
    Ok(())
}

impl Repair<'_> {
    /// The source's tables that the copy follows, and the others.
    async fn split(&self) -> Outcome<(Vec<&Table>, Vec<&Table>)> {
        let ledger = ledger::read(&self.session, &self.feed.database.feed).await?;
        Ok(self.schema.tables.iter().partition(|table| ledger::follows(&ledger, table, &self.entries)))
    }

    /// Drops all from the copy that is not as on the source, and returns what is left.
    async fn clear(&self) -> Outcome<Vec<Entry>> {
        let database = self.feed.database;
        let wanted = by_key(&self.wanted);
        for _ in 0..MOST_ROUNDS {
            let mut has_changed = self.drop_unfollowed().await?;
            let found = self.tools.local_schema(database.target_name).await?;
            for entry in &found {
                has_changed |= self.correct(entry, wanted.get(&entry.key()).copied(), &found).await?;
            }
            if !has_changed {
                return Ok(found);
            }
        }
        Err(Failure::Diverged(database.about("the copy's schema keeps changing: run no DDL on the copy")))
    }

    async fn drop_unfollowed(&self) -> Outcome<bool> {
        let (followed, _) = self.split().await?;
        ledger::follow_only(&self.session, &self.feed.database.feed, &followed).await?;
        let kept: BTreeSet<&str> = followed.iter().map(|table| table.name.as_str()).collect();
        let mut others = catalog::tables(&self.session).await?;
        others.retain(|table| !kept.contains(table.name.as_str()));
        for table in &others {
            self.session.execute(&format!("DROP TABLE IF EXISTS {} CASCADE", table.name)).await?;
        }
        Ok(!others.is_empty())
    }

    /// Returns whether it has changed the copy. A statement fails if its object has gone with another, or will.
    async fn correct(&self, entry: &Entry, wanted: Option<&Entry>, all: &[Entry]) -> Outcome<bool> {
        let statements = match wanted {
            Some(wanted) if wanted.is_defined_like(entry) => {
                [wanted.set_owner().filter(|_| wanted.owner != entry.owner), None]
            }
            // This spares the tables that use it.
            Some(wanted) if entry.kind == "FUNCTION" => {
                let key = wanted.key();
                let original = self.schema.entries.iter().find(|other| other.key() == key).unwrap_or(wanted);
                [Some(original.create.replacen("CREATE", "CREATE OR REPLACE", 1)), removal(entry, all)]
            }
            Some(_) | None => [removal(entry, all), None],
        };
        for statement in statements.iter().flatten() {
            if attempt(&self.session, statement).await?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lets the subscription pass the changes of the dropped tables, and returns whether there were any such tables.
    ///
    /// It skips a change only if a local table has that name and those columns, so placeholders stand in for them.
    async fn skip_backlog(&self) -> Outcome<bool> {
        let name = &self.feed.database.feed;
        let (followed, others) = self.split().await?;
        let oids: Vec<&str> = followed.iter().map(|table| table.oid.as_str()).collect();
        publication::retain(&self.feed.source, name, &catalog::is_among(&oids)).await?;
        let ledger = ledger::read(&self.session, name).await?;
        let mut placeholders: BTreeMap<&String, BTreeSet<&String>> = BTreeMap::new();
        for (table, record) in ledger.iter().filter(|(_, record)| !record.is_intact) {
            let now = others.iter().find(|other| other.oid == record.origin);
            let columns = record.columns.iter().chain(now.into_iter().flat_map(|now| &now.column_names));
            for table in now.map(|now| &now.name).into_iter().chain([table]) {
                placeholders.entry(table).or_default().extend(columns.clone());
            }
        }
        for (table, columns) in &placeholders {
            let schema = self.session.row(&format!("SELECT (parse_ident({}))[1]", literal(table))).await?;
            let columns: Vec<String> = columns.iter().map(|column| format!("{} text", identifier(column))).collect();
            let sql = format!(
                "CREATE SCHEMA IF NOT EXISTS {}; CREATE TABLE IF NOT EXISTS {table} ({})",
                identifier(schema.text(0)),
                columns.join(", ")
            );
            self.session.execute(&sql).await?;
        }
        if placeholders.is_empty() {
            self.feed.await_marker(&self.schema.digest, None).await?;
            return Ok(false);
        }
        // The worker remembers which tables it applies.
        self.feed.restart().await?;
        self.feed.await_marker(&self.schema.digest, Some(&listed(placeholders.into_keys()))).await?;
        Ok(true)
    }

    /// Creates and loads what the copy lacks. Returns whether there was any.
    async fn fill(&self, found: &[Entry]) -> Outcome<bool> {
        let Feed { database, source, target } = self.feed;
        let (_, tables) = self.split().await?;
        ledger::announce(target, &database.feed, &tables).await?;
        // A definition that is printed and parsed twice may differ from the rehearsal's.
        let originals = by_key(&self.schema.entries);
        let missing = unmatched(&self.wanted, found);
        let missing: Vec<&Entry> =
            missing.into_iter().map(|entry| originals.get(&entry.key()).copied().unwrap_or(entry)).collect();
        let is_incomplete = !missing.is_empty();
        let mut builder = Builder::new(database, database.target_name, missing).await?;
        builder.detached_tables().await?;
        builder.require_complete(database)?;
        let entries = publication::add(source, &database.feed, &tables).await?;
        if !tables.is_empty() {
            let names = listed(tables.iter().map(|table| &table.name));
            self.load(&mut builder, tables, &entries).await?;
            let why = format!("{names} had to be copied separately, after a change of the schema or a wait for a lock");
            database.call.note_setback(database.about(&why));
        }
        if is_incomplete {
            rows::update_unreplicated(source, target, &self.schema.tables).await?;
            builder.indexes().await?;
            builder.rest().await?;
            builder.require_complete(database)?;
        }
        Ok(is_incomplete)
    }

    async fn load(&self, builder: &mut Builder<'_>, tables: Vec<&Table>, entries: &Entries) -> Outcome {
        let Feed { database, source, target } = self.feed;
        let feed = &database.feed;
        // The subscription waits at this marker, so it cannot pass the snapshot before it knows of the tables.
        target.execute(&format!("BEGIN; LOCK {feed}.marker IN EXCLUSIVE MODE")).await?;
        source.execute(&format!("UPDATE {feed}.marker SET token = NULL")).await?;
        let snapshot = self.tools.later_snapshot(major(source).await?).await?;
        let lsn = snapshot.lsn.clone();
        let loaded = match rows::load(database, tables, Some(&snapshot)).await {
            // Only whole copies are counted, so that a table that never loads ends the import.
            Err(Failure::Refused(why)) => return Err(Failure::Diverged(why)),
            result => result?,
        };
        drop(snapshot);
        builder.indexes().await?;
        ledger::record(target, feed, &loaded.tables, entries, Some(&lsn)).await?;
        target.execute("COMMIT").await?;
        self.feed.await_marker(&self.schema.digest, None).await?;
        // A sender from before the minor releases of May 2025 can miss that a busy table was published.
        self.feed.restart().await?;
        self.feed.await_marker(&self.schema.digest, None).await?;
        loaded.interruption.map_or(Ok(()), |why| Err(Failure::Transient(why)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comment_is_removed_whatever_its_text() {
        let create = r#"COMMENT ON TABLE "s"."t" IS 'it IS ''old'' now';"#.to_owned();
        let comment = Entry { kind: "COMMENT".to_owned(), create, ..Entry::default() };
        assert_eq!(removal(&comment, &[]).as_deref(), Some(r#"COMMENT ON TABLE "s"."t" IS NULL"#));
    }

    #[test]
    fn sequence_of_an_identity_column_is_removed_with_its_table() {
        let drop = r#"DROP TABLE "s"."t""#.to_owned();
        let table = Entry { id: "7".to_owned(), kind: "TABLE".to_owned(), drop, ..Entry::default() };
        let sequence = Entry { kind: "SEQUENCE".to_owned(), needs: vec!["7".to_owned()], ..Entry::default() };
        assert_eq!(removal(&sequence, &[table]).as_deref(), Some(r#"DROP TABLE "s"."t" CASCADE"#));
    }
}
