//! The table that is backed up and restored.

use crate::database::postgresql::client::FENCE;
use crate::database::postgresql::sql::{Connection, first};
use crate::scenario::sandbox::{StoryError, must};
use std::time::Duration;

/// Eight rows fill a page. The rest is their index.
const ROWS_PER_MEGABYTE: u64 = 956;
/// The length of a row's random text, and of its constant text.
const TEXT_BYTES: u64 = 480;
/// Only the benchmark's own time limit should end a statement on all the data.
const LONG: Duration = Duration::from_secs(36_000);
const DIGEST: &str = "SELECT count(*) || ' rows with the sum ' || sum(hashtext(note)) FROM public.orders";

/// What the table held after it was loaded.
pub(super) struct Data {
    digest: String,
}

impl Data {
    /// The rows are loaded frozen, so that no vacuum or first read writes them again during a measurement.
    pub(super) async fn load(primary: &Connection, megabytes: u32) -> Result<Self, StoryError> {
        let random_bytes = u64::from(megabytes) * ROWS_PER_MEGABYTE * TEXT_BYTES / 4 * 3;
        let sql = format!(
            "CREATE TABLE public.orders (id serial, note text, terms text DEFAULT repeat('x', {TEXT_BYTES})) \
             WITH (autovacuum_enabled = off); \
             COPY public.orders (note) FROM PROGRAM 'head -c {random_bytes} /dev/urandom | base64 -w {TEXT_BYTES}' (FREEZE); \
             ALTER TABLE public.orders ADD PRIMARY KEY (id)"
        );
        primary.run(&sql, LONG).await?;
        Ok(Self { digest: digest(primary).await? })
    }

    pub(super) async fn check(&self, server: &Connection) -> Result<(), StoryError> {
        let found = digest(server).await?;
        must(found == self.digest, format!("the restored table has {found} instead of {}", self.digest))
    }
}

async fn digest(server: &Connection) -> Result<String, StoryError> {
    Ok(first(&server.run(DIGEST, LONG).await?).to_owned())
}

/// A commit that succeeds only if the table exists.
pub(super) fn commit_on_it() -> String {
    format!("{FENCE} FROM public.orders WHERE id = 1")
}
