//! Has PostgreSQL check the extensions, tables, indexes and pages of a drill's copy.

use super::corrupt;
use super::whole::{DATABASES, can_open};
use super::{explained, refused};
use crate::backup::files;
use crate::container::binaries::Binaries;
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, literal, name_column};
use driver_core::server_text::withhold;
use protocol::cause::bad_data;
use std::path::Path;

const MISSING_EXTENSIONS: &str = "SELECT extname FROM pg_extension EXCEPT SELECT name FROM pg_available_extensions";
const LIBRARIES: &str = "SELECT DISTINCT probin FROM pg_proc p JOIN pg_language l ON l.oid = prolang \
    WHERE lanname = 'c' AND p.oid >= 16384 AND proname <> 'pilotmesh_statements'";
const HAS_AMCHECK: &str = "SELECT EXISTS (SELECT FROM pg_available_extensions WHERE name = 'amcheck')";
/// The user's own installation may be of an older version, or in any schema.
const INSTALL_AMCHECK: &str = "DROP EXTENSION IF EXISTS amcheck CASCADE; CREATE EXTENSION amcheck SCHEMA pg_catalog";
/// The heaps and valid B-trees, and whether each is an index.
const RELATIONS: &str = concat!(
    "SELECT c.oid, ",
    name_column!("c.oid::regclass"),
    ", relkind = 'i' FROM pg_class c JOIN pg_am a ON a.oid = relam \
    LEFT JOIN pg_index ON indexrelid = c.oid WHERE relpersistence = 'p' \
    AND (amname = 'heap' AND relkind IN ('r', 'm', 't') OR amname = 'btree' AND relkind = 'i' AND indisvalid AND indisready)"
);
const ADD_EXTENSION: &str = "use an image that has it, or drop it and take a new backup";
const REPAIR: &str = "check the member that took the backup, repair or replace it, and take a new backup";

/// Checks every database that takes connections. Returns a note.
pub(super) async fn check_databases(server: &PrivateServer) -> Result<String, TaskError> {
    let has_amcheck = server.client.row(HAS_AMCHECK).await?.flag(0);
    let mut relations = 0;
    for database in server.client.rows(DATABASES).await?.iter().filter(|database| can_open(database)) {
        let name = database.text(0);
        load_extensions(&server.connect(name).await?, name).await?;
        if has_amcheck {
            relations += check_relations(&server.connect(name).await?, name).await?;
        }
    }
    if !has_amcheck {
        return Ok("the image lacks amcheck, so the structure of tables and indexes was not checked".to_owned());
    }
    Ok(format!("amcheck passed {relations} tables and indexes"))
}

async fn load_extensions(session: &Connection, database: &str) -> Result<(), TaskError> {
    if let Some(missing) = session.rows(MISSING_EXTENSIONS).await?.first() {
        let name = missing.text(0);
        return Err(refused(format!(
            "the database {database:?} needs the extension {name:?}, which this image lacks: {ADD_EXTENSION}"
        )));
    }
    for library in session.rows(LIBRARIES).await? {
        let problem = format!("cannot load the library of an extension in the database {database:?}");
        let loaded = session.execute(&format!("LOAD {}", literal(library.text(0)))).await;
        loaded.map_err(|error| explained(error, &problem, ADD_EXTENSION))?;
    }
    Ok(())
}

async fn check_relations(session: &Connection, database: &str) -> Result<usize, TaskError> {
    session.execute(INSTALL_AMCHECK).await?;
    let relations = session.rows(RELATIONS).await?;
    for relation in &relations {
        let oid = relation.text(0);
        let check = if relation.flag(2) {
            format!("SELECT NULL FROM bt_index_check({oid}::oid::regclass)")
        } else {
            format!("SELECT format('block %s: %s', blkno, msg) FROM verify_heapam({oid}::oid::regclass, true)")
        };
        let problem =
            format!("{} in the database {database:?} is corrupt", relation.name(1).to_string().escape_debug());
        let faults = session.rows(&check).await.map_err(|error| corrupt(error, &problem, REPAIR))?;
        if let Some(fault) = faults.first().and_then(|row| row.get(0)) {
            return Err(bad_data(format!("{problem} ({}): {REPAIR}", withhold(fault))).into());
        }
    }
    Ok(relations.len())
}

/// Verifies the page checksums of data whose server has shut down. Returns a note.
pub(super) async fn check_pages(launch: &Launch, binaries: &Binaries, data: &Path) -> Result<String, TaskError> {
    if binaries.control(data).await?.number::<u32>("Data page checksum version") == Some(0) {
        return Ok("the data has no page checksums to verify".to_owned());
    }
    // No WAL repairs a page of a free space map that was copied while it was written. The server rebuilds such a page.
    let volume = launch.files.volume();
    for (name, path) in files::list(volume, data).map_err(refused)?.files {
        if name.contains("_fsm") {
            volume.remove_file(&path).map_err(failed("remove", &path))?;
        }
    }
    let checked = binaries.output("pg_checksums", [Path::new("--check"), data]).await;
    match checked {
        Ok(_) => Ok("all page checksums match".to_owned()),
        Err(TaskError::Backup(error)) if error.server_text.contains("checksum verification failed") => {
            Err(bad_data(format!("the copy has corrupt pages: {REPAIR} ({error})")).into())
        }
        Err(error) => Err(refused(format!("the copy may have corrupt pages: {REPAIR} ({error})"))),
    }
}
