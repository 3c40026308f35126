//! Finishes the first start on a clone if the server cannot.
//!
//! A clone has no files of MyISAM and CSV tables, so its first start creates them with `TRUNCATE TABLE`. The server does not
//! escape the names in that statement, and aborts if one has a backtick (`Fixup_data::execute_sql` in `clone0api.cc`).

use super::{TaskError, failed};
use crate::sql::{Connection, identifier};
use driver_core::volume::{Volume, if_found};
use std::path::Path;

/// The server does that work while this file exists.
const DUE: &str = "#clone/#status_fix";
/// Its name once the pilot has taken the work over.
const TAKEN_OVER: &str = "#clone/pilot_fix";
/// All that the server's log says of the failure.
const FAILURE: &str = "Data Dictionary initialization failed";
const TABLES: &str = "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE ENGINE IN ('MyISAM', 'CSV')";

/// Lets the next start skip that work, if the start with this log may have failed in it. Returns whether it did.
pub(super) fn take_over(volume: Volume<'_>, data: &Path, log: &str) -> Result<bool, TaskError> {
    if !log.contains(FAILURE) {
        return Ok(false);
    }
    let renamed = if_found(volume.rename(&data.join(DUE), &data.join(TAKEN_OVER)));
    Ok(renamed.map_err(failed("write to", data))?.is_some())
}

/// Does the work, if it was taken over.
pub(super) async fn finish(volume: Volume<'_>, data: &Path, client: &mut Connection) -> Result<(), TaskError> {
    let marker = data.join(TAKEN_OVER);
    if !volume.exists(&marker).map_err(failed("inspect", data))? {
        return Ok(());
    }
    for table in client.rows(TABLES).await? {
        client.execute(&format!("TRUNCATE TABLE {}.{}", identifier(table.text(0)), identifier(table.text(1)))).await?;
    }
    volume.remove_file(&marker).map_err(failed("remove", &marker))
}
