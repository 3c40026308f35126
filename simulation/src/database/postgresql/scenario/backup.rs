//! Base backups: their size, and an export.

use super::{Postgres, primary};
use crate::database::postgresql::plain::PlainServer;
use crate::sandbox::unprivileged;
use crate::scenario::sandbox::voters::backup::{Saved, export, second_stores_less};
use crate::scenario::sandbox::voters::{files, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed};
use std::time::Instant;

/// About 40 MB that do not compress.
const FILL: &str = "CREATE TABLE filler AS \
                    SELECT (SELECT string_agg(sha512(int8send(block * 16 + part)), '') FROM generate_series(0, 15) part) \
                    FROM generate_series(1::bigint, 40000) block";

pub(super) async fn is_incremental(stage: &mut Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    // A vacuum between the two backups would change every page.
    for sql in [FILL, "VACUUM (FREEZE, ANALYZE) filler", "CHECKPOINT"] {
        primary.execute(sql).await?;
    }
    second_stores_less::<Postgres>(stage).await
}

/// A server without a pilot recovers an exported backup.
pub(super) async fn export_is_opened_by_a_plain_server(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Postgres>(stage).await?;
    let begun = Instant::now();
    let directory = export(stage).await?;
    unprivileged::hand_over(&directory).map_err(failed)?;
    let exported = files(&directory);
    let control = exported.iter().find(|file| file.ends_with("global/pg_control"));
    let data =
        control.and_then(|file| file.ancestors().nth(2)).ok_or_else(|| failed("the export has no pg_control"))?;
    // The cluster keeps its access rules outside the data directory.
    std::fs::write(data.join("pg_hba.conf"), "host all all all scram-sha-256\n").map_err(failed)?;
    let mut server = PlainServer::new(&stage.sandbox, data.to_owned())?;
    server.start().await?;
    saved.written.check_on(stage, &[server.contact()]).await?;
    server.stop().await?;
    stage.evidence.step("export", begun.elapsed(), None, "a plain postgres has all rows, and is writable");
    writer::write(stage).await
}
