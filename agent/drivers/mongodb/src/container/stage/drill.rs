//! A drill: the staging of a whole restore, followed by a validation and the user's queries.

use super::{prove_whole, replay, set_up_users};
use crate::backup::catalog::{self, Namespace, VIEW};
use crate::backup::handover::{ORDER, Order};
use crate::backup::query::Search;
use crate::backup::staging::Staging;
use crate::container::error::{TaskError, failed, refused};
use crate::launch::Launch;
use crate::volume::new_member_id;
use crate::wire::{Client, WireError};
use bson::{Bson, doc};
use driver_core::backup::drill;
use driver_core::backup::drill::{KIND, Query};
use driver_core::server_text::withhold;
use protocol::backup::Failure;
use protocol::cause::bad_data;

/// What a private server with a full cache takes.
const MEMORY: u64 = 512 << 20;

pub(super) fn plan() -> Result<(), TaskError> {
    drill::require_memory(MEMORY).map_err(TaskError::Backup)
}

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let staging = launch.files.staging(KIND);
    drill::supervise(&staging, async |queries| rehearse(launch, &staging, &queries).await)
        .await
        .map_err(TaskError::Backup)
}

async fn rehearse(launch: &Launch, staging: &Staging<'_>, queries: &[Query]) -> Result<Vec<String>, TaskError> {
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &staging.directory()))?;
    let member = new_member_id();
    let mut server = replay::serve(launch, staging, member, &order.moment, order.target, order.seniority).await?;
    let proof = prove_whole(&mut server.client, &order).await;
    server.checked(proof).await?;
    set_up_users(launch, &mut server.client).await?;

    let collections = collections(&mut server.client).await?;
    for at in &collections {
        let validated = validate(&mut server.client, at).await;
        let name = at.to_string();
        server.checked(validated).await.map_err(|error| Failure::from(error).about(format!("collection {name:?}")))?;
    }
    for query in queries {
        let search = Search::parse(query).map_err(refused)?;
        query.judge(search.run(&mut server.client)).await.map_err(refused)?;
    }
    Ok(vec![format!("validate passed {} collections", collections.len())])
}

/// All collections but those of `local`, which a restore does not keep. A time series is listed by its own name.
async fn collections(client: &mut Client) -> Result<Vec<Namespace>, WireError> {
    let mut found = Vec::new();
    for database in catalog::databases(client).await?.iter().filter(|name| *name != "local") {
        for listed in client.all(database, doc! { "listCollections": 1, "nameOnly": true }).await? {
            let name = listed.get_str("name")?;
            if listed.get_str("type")? != VIEW && !name.starts_with("system.buckets.") {
                found.push(Namespace::new(database, name));
            }
        }
    }
    Ok(found)
}

async fn validate(client: &mut Client, at: &Namespace) -> Result<(), TaskError> {
    let report = client.run(&at.database, doc! { "validate": at.name.as_str(), "full": true }).await?;
    if report.get_bool("valid").unwrap_or(false) {
        return Ok(());
    }
    let fault = report.get_array("errors").ok().and_then(|errors| errors.first()).and_then(Bson::as_str);
    Err(bad_data(format!(
        "it is corrupt: check the member that took the backup, repair or replace it, and \
         take a new backup ({})",
        fault.map_or_else(|| "`validate` gives no reason".to_owned(), withhold)
    ))
    .into())
}
