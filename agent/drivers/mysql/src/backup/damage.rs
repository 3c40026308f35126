//! Lets a private server start without a damaged tablespace of one database.

use super::catalog::Catalog;
use driver_core::backup::DatabaseFiles;
use driver_core::backup::format::File;
use driver_core::backup::staging::Staging;
use driver_core::volume::Volume;
use std::io;

impl DatabaseFiles for Catalog {
    /// The log has no rows for a foreign key's cascade, which would silently end at a table without its file.
    const REPLAYS_AROUND_DAMAGE: bool = false;

    fn database(&self, path: &str) -> Option<String> {
        let (directory, _) = path.strip_suffix(".ibd")?.split_once('/')?;
        self.databases.keys().find(|name| directory_of(name) == directory).cloned()
    }

    /// InnoDB refuses to open a table without its file, and to start if the redo log has changes for it.
    fn omit(&self, _: Volume<'_>, _: &Staging<'_>, _: &File) -> io::Result<()> {
        Ok(())
    }
}

/// Most alphabets beyond ASCII have shorter codes. Such a database is not found, so its files count as needed.
fn directory_of(database: &str) -> String {
    let encode = |c: char| match c {
        '0'..='9' | 'A'..='Z' | 'a'..='z' | '_' => c.to_string(),
        _ => format!("@{:04x}", u32::from(c)),
    };
    database.chars().map(encode).collect()
}
