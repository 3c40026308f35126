//! `pilot backup show` and `export` for a backup of etcd.

use super::Contents;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::{Detail, OfflineBackups};
use driver_core::backup::{Backup, Meter, Repository, Result, single};
use futures_util::future::LocalBoxFuture;
use std::path::Path;

pub(crate) struct Offline;

impl OfflineBackups for Offline {
    fn recognizes(&self, marker: &Marker) -> bool {
        Contents::of(marker).is_ok()
    }

    fn describe<'a>(&'a self, _: &'a Repository, backup: &'a Backup) -> LocalBoxFuture<'a, Result<Vec<Detail>>> {
        Box::pin(async move {
            let revision = Contents::of(&backup.marker)?.revision;
            Ok(vec![Detail::new("revision", format!("{revision} or later"), revision.into())])
        })
    }

    /// Writes `snapshot.db`, as `etcdctl snapshot save` does.
    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            Contents::of(&backup.marker)?;
            single::export(repository, backup, folder, folder, meter).await
        })
    }
}
