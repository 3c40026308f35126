//! Lets a private server recover without a damaged file of one database.

use super::description::Description;
use crate::access::DATABASE;
use driver_core::backup::DatabaseFiles;
use driver_core::backup::format::File;
use driver_core::backup::staging::Staging;
use driver_core::volume::{ORDINARY, Volume};
use std::io;

impl DatabaseFiles for Description {
    const REPLAYS_AROUND_DAMAGE: bool = true;

    fn database(&self, path: &str) -> Option<String> {
        let (oid, _) = path.strip_prefix("base/")?.split_once('/')?;
        let name = self.names_by_oid.get(oid).cloned().unwrap_or_else(|| format!("OID {oid}"));
        // The restore's own session needs that one.
        (name != DATABASE).then_some(name)
    }

    fn omit(&self, volume: Volume<'_>, staging: &Staging<'_>, file: &File) -> io::Result<()> {
        let path = staging.data().join(&file.path);
        // The replay works on zeros, because the first change of each page logs all of it.
        volume.create(&path, ORDINARY)?.set_len(file.size)?;
        // Zeros read as an empty table. Without this file, the server refuses every session in the database, also after the
        // replay has renamed it or copied its files.
        volume.remove_file(&path.with_file_name("PG_VERSION"))
    }
}
