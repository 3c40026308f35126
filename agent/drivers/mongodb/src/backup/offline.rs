//! `pilot backup show` and `export` for a backup of MongoDB.

use super::Contents;
use crate::archive::OplogScanner;
use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::{Detail, OfflineBackups};
use driver_core::backup::{Backup, Meter, Repository, Result, single};
use futures_util::future::LocalBoxFuture;
use policies::job::backup::time;
use std::path::Path;

pub(crate) struct Offline;

impl OfflineBackups for Offline {
    fn recognizes(&self, marker: &Marker) -> bool {
        Contents::of(marker).is_ok()
    }

    fn drop_scanner(&self, _marker: &Marker) -> Option<Box<dyn Scanner>> {
        Some(Box::new(OplogScanner::default()))
    }

    fn describe<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
    ) -> LocalBoxFuture<'a, Result<Vec<Detail>>> {
        Box::pin(async move {
            let Contents { moment, .. } = Contents::of(&backup.marker)?;
            let objects = repository.catalog(backup).await?.schema.objects;
            let names: Vec<String> = objects.iter().map(|item| format!("{}.{}", item.keyspace, item.name)).collect();
            let text = names.join(", ").escape_debug().to_string();
            let until = time::format(moment.end.time);
            Ok(vec![Detail::new("until", until.clone(), until.into()), Detail::new("collections", text, names.into())])
        })
    }

    /// Writes `data`, which is a `dbPath` as after a crash.
    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            Contents::of(&backup.marker)?;
            single::export(repository, backup, folder, &folder.join("data"), meter).await
        })
    }
}
