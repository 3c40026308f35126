//! `pilot backup show` and `export` for a backup of MySQL.

use super::catalog::{Item, Kind};
use super::description;
use crate::archive::BinlogScanner;
use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::{Detail, OfflineBackups};
use driver_core::backup::{Backup, Meter, Repository, Result, io_failure, single};
use futures_util::future::LocalBoxFuture;
use policies::job::backup::time;
use std::path::Path;

pub(crate) struct Offline;

fn list(label: &'static str, texts: Vec<String>) -> Detail {
    Detail::new(label, texts.join(", "), texts.into())
}

fn names<'a>(items: impl Iterator<Item = &'a Item>) -> Vec<String> {
    items.map(|item| item.at.to_string()).collect()
}

impl OfflineBackups for Offline {
    fn recognizes(&self, marker: &Marker) -> bool {
        description::require_own(marker).is_ok()
    }

    fn drop_scanner(&self, _marker: &Marker) -> Option<Box<dyn Scanner>> {
        Some(Box::new(BinlogScanner::default()))
    }

    fn describe<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
    ) -> LocalBoxFuture<'a, Result<Vec<Detail>>> {
        Box::pin(async move {
            let (_, saved) = description::read(repository, backup).await?;
            let until = time::format(saved.until);
            let gtids = saved.executed.to_string();
            let settings = saved.server.settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let databases = saved.catalog.databases.keys().map(|name| name.escape_debug().to_string()).collect();
            let mut details = vec![
                Detail::new("until", until.clone(), until.into()),
                Detail::new("gtids", format!("{gtids} or more"), gtids.into()),
                list("settings", settings),
                list("databases", databases),
                list("tables", names(saved.catalog.of_kind(Kind::Table))),
            ];
            let rowless = names(saved.catalog.items.iter().filter(|item| item.other_engine.is_some()));
            if !rowless.is_empty() {
                details.push(Detail::new("rowless", format!("{} (not InnoDB)", rowless.join(", ")), rowless.into()));
            }
            if !saved.unlogged.is_empty() {
                let text = format!("{} (not the same as on the primary)", saved.unlogged.join(", "));
                details.push(Detail::new("unlogged", text, saved.unlogged.into()));
            }
            if saved.server.is_encrypted {
                details.push(Detail::new("keyring", "needed, and not in the backup".to_owned(), true.into()));
            }
            Ok(details)
        })
    }

    /// Writes `data`, which is a `datadir` as `CLONE` leaves it.
    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let directories = description::read(repository, backup).await?.1.directories;
            let data = folder.join("data");
            single::export(repository, backup, folder, &data, meter).await?;
            for directory in directories {
                std::fs::create_dir_all(data.join(directory)).map_err(io_failure("write to", &data))?;
            }
            Ok(())
        })
    }
}
