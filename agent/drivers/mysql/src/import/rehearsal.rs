//! Creates the whole schema in scratch databases, and reports all that this cluster refuses.

use super::accounts::Accounts;
use super::definitions::{Digests, fingerprint};
use super::programs::{cannot_create, inert, refusal};
use super::sides::Sides;
use super::{group, text};
use crate::access::PRIVATE;
use crate::backup::catalog::{Catalog, Item, Kind, REHEARSAL};
use crate::container::restore::programs::Definition;
use crate::container::restore::views::Staged;
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::import::Outcome;
use driver_core::volume::Volume;
use std::time::{Duration, UNIX_EPOCH};

/// A file in the configuration directory. It outlasts the step, so that an offline cut-over does not wait for another rehearsal.
const RESULT: &str = "rehearsal";
/// A failure may have a remedy that no digest shows, such as loading the time zones.
const FAILURE_LASTS: Duration = Duration::from_mins(5);
/// A table or a function does not exist.
const MISSING: [u16; 2] = [1146, 1305];

/// The check repeats every few seconds, so an unchanged schema is not tried each time.
pub(super) async fn failures(sides: &mut Sides<'_>, catalog: &Catalog, accounts: &Accounts) -> Outcome<Vec<String>> {
    let call = sides.call;
    clean_up(&mut sides.target).await?;
    let generates_keys = group::generates_keys(&mut sides.target).await?;
    let digests = Digests::read(call, &mut sides.source).await?.0;
    let version = sides.target.value("SELECT VERSION()").await?;
    let input = fingerprint(&format!("{version:?} {generates_keys} {digests:?}"));
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    let launch = sides.launch;
    let volume = Volume::new(&launch.access.config);
    let path = launch.access.config.join(RESULT);
    let kept = volume.read(&path, 2 << 20).unwrap_or_default();
    if let Ok((kept_for, at, failures)) = serde_json::from_slice::<(String, Duration, Vec<String>)>(&kept)
        && kept_for == input
        && (failures.is_empty() || now < at + FAILURE_LASTS)
    {
        return Ok(failures);
    }
    let failures = create_all(sides, catalog, accounts, generates_keys).await;
    clean_up(&mut sides.target).await?;
    let failures = failures?;
    let result = serde_json::json!([input, UNIX_EPOCH.elapsed().unwrap_or_default(), failures]).to_string();
    if let Err(error) = volume.replace(&path, result.as_bytes(), PRIVATE) {
        tracing::warn!(%error, "cannot keep the result of the rehearsal");
    }
    Ok(failures)
}

pub(super) async fn clean_up(target: &mut Connection) -> Outcome {
    for row in target.rows(&format!("SHOW DATABASES LIKE '{REHEARSAL}%'")).await? {
        target.execute(&format!("DROP DATABASE IF EXISTS {}", identifier(row.text(0)))).await?;
    }
    Ok(())
}

fn scratch(database: &str) -> String {
    format!("{REHEARSAL}{}", fingerprint(database))
}

async fn create_all(
    sides: &mut Sides<'_>,
    catalog: &Catalog,
    accounts: &Accounts,
    generates_keys: bool,
) -> Outcome<Vec<String>> {
    for (database, collation) in &catalog.databases {
        let create = format!("CREATE DATABASE {} COLLATE {}", identifier(&scratch(database)), literal(collation));
        sides.target.execute(&create).await?;
    }
    let staged = Staged::new(catalog.items.iter().cloned(), &scratch);
    let mut left =
        Vec::from_iter(catalog.items.iter().filter(|item| group::obstacles(item, generates_keys).is_empty()));
    let has_skipped = left.len() < catalog.items.len();
    // A view that reads another is tried again after that one.
    loop {
        let mut failed = Vec::new();
        for item in left.iter().copied() {
            let created = create(sides, item, &staged, accounts).await;
            failed.extend(refusal(created)?.map(|error| (item, error)));
        }
        if failed.len() < left.len() {
            left = failed.into_iter().map(|(item, _)| item).collect();
            continue;
        }
        let is_cause = |(_, error): &(&Item, SqlError)| !error.code().is_some_and(|code| MISSING.contains(&code));
        if has_skipped || failed.iter().any(is_cause) {
            failed.retain(is_cause);
        }
        return Ok(failed.iter().map(|(item, error)| cannot_create(item, error)).collect());
    }
}

async fn create(sides: &mut Sides<'_>, item: &Item, staged: &Staged, accounts: &Accounts) -> Result<(), SqlError> {
    let Sides { source, target, .. } = sides;
    let database = scratch(&item.at.database);
    if item.kind == Kind::Table {
        return group::create_table(source, target, item, &database).await;
    }
    let trial = |mut definition: Definition| {
        // A view on a view needs that one's definer, which arrives only with the copy.
        if item.kind == Kind::View && accounts.source_has_definer(item) {
            definition.edit(|statement| text::without_definer(statement).unwrap_or_else(|| statement.to_owned()));
        }
        inert(definition)
    };
    let Some(definition) = Definition::read(source, item).await? else { return Ok(()) };
    match trial(definition).create_in(target, &database).await {
        Err(error) if item.kind == Kind::View && error.code().is_some() => {}
        result => return result,
    }
    // The view may name its databases. From elsewhere, the server writes all of them.
    source.execute("USE information_schema").await?;
    let Some(view) = Definition::show(source, item).await? else { return Ok(()) };
    let statement = staged.rewrite(item, view.text());
    trial(view.with_text(statement)).create_in(target, &database).await
}
