//! Backups of files in object storage. The code is in the crate `driver-core`.

pub use driver_core::backup::{
    Backup, BackupSettings, Destination, Meter, Provider, Repository, Result, StorageArgs, WriteArgs, download, format,
    parse_source, upload, with_whole_log,
};
