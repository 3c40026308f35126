//! A drill: the staging of a restore, with a check of the snapshot's pages and the user's queries.

use super::error::TaskError;
use super::stage;
use crate::SNAPSHOT_FILE;
use crate::bolt::Database;
use crate::gateway::{Gateway, Range};
use crate::http::ApiError;
use crate::launch::Launch;
use base64::prelude::{BASE64_STANDARD, Engine};
use driver_core::backup::drill;
use driver_core::backup::drill::{Query, Verdict};
use driver_core::backup::staging::Staging;
use driver_core::task_failure::print_refusal;
use protocol::backup::Failure;
use protocol::cause::bad_data;
use serde_json::json;

/// What a private server with few keys takes, with a margin.
const MEMORY: u64 = 96 << 20;

pub(super) fn plan() -> Result<(), Failure> {
    drill::require_memory(MEMORY)
}

pub(super) async fn run(launch: &Launch) -> Result<(), Failure> {
    let staging = launch.files.drill_staging();
    drill::supervise(&staging, async |queries| rehearse(launch, &staging, &queries).await).await
}

/// Fails if another attempt may succeed, and prints a refusal if none will.
pub(super) fn report(result: Result<(), Failure>) -> Result<(), TaskError> {
    match result {
        Err(failure) if failure.permanent => {
            print_refusal(&failure);
            Ok(())
        }
        result => result.map_err(refused),
    }
}

async fn rehearse(launch: &Launch, staging: &Staging<'_>, queries: &[Query]) -> Result<Vec<String>, TaskError> {
    if let Err(error) = Database::open(&staging.path(SNAPSHOT_FILE)).and_then(|snapshot| snapshot.check_pages()) {
        return Err(bad_data(format!(
            "the snapshot has a corrupt page ({error}): replace the member that took it, and \
             take a new backup"
        ))
        .into());
    }
    let (server, staged) = stage::rehearse(launch, &staging.directory()).await?;
    let mut root = server.as_root();
    // The server reads every key and value of every bucket for this.
    root.command("maintenance/hash", json!({})).await?;
    for query in queries {
        query.judge(ask(&mut root, query, staged.revision)).await.map_err(refused)?;
    }
    Ok(vec![format!("the snapshot's hash and pages are intact, and it has {} keys", staged.keys)])
}

/// Looks for `KEY` or `PREFIX*` at a fixed revision, because leases go on expiring in the copy.
async fn ask(gateway: &mut Gateway, query: &Query, revision: u64) -> Result<Verdict, ApiError> {
    let (key, end) = range(&query.text);
    let body = json!({
        "key": BASE64_STANDARD.encode(key),
        "range_end": BASE64_STANDARD.encode(end),
        "count_only": true,
        "revision": revision.to_string(),
    });
    let found: Range = gateway.call("kv/range", body).await?;
    Ok(Verdict::of_match(found.count > 0))
}

/// The first key and the end of a range, as etcd takes them.
fn range(pattern: &str) -> (Vec<u8>, Vec<u8>) {
    let Some(prefix) = pattern.strip_suffix('*') else { return (pattern.into(), Vec::new()) };
    let mut end = Vec::from(prefix);
    let Some(last) = end.last_mut() else { return (vec![0], vec![0]) };
    // UTF-8 has no byte 0xff.
    *last += 1;
    (prefix.into(), end)
}

fn refused(error: impl ToString) -> TaskError {
    TaskError::Refused(error.to_string())
}
