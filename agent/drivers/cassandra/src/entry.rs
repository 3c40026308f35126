//! Cassandra's entry in the registry of drivers.

use crate::{Cassandra, Ports, Run, Settings, versions};
use driver_core::backup::format::Marker;
use driver_core::backup::offline::{Detail, OfflineBackups};
use driver_core::backup::{self, Backup, Meter, Repository};
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use futures_util::future::LocalBoxFuture;
use policies::database::DatabaseTraits;
use policies::database::cassandra::TRAITS;
use policies::world::version::VersionRules;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// `--database cassandra`.
pub const ENTRY: &dyn DriverEntry = &Entry;

struct Entry;

impl DriverEntry for Entry {
    fn name(&self) -> &'static str {
        "cassandra"
    }

    fn title(&self) -> &'static str {
        "Cassandra"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn version_rules(&self) -> Option<VersionRules> {
        Some(versions::RULES)
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        let settings = args.read_settings()?.unwrap_or_else(|| official_image(&args));
        let ring_files = args.settings_file.iter().chain(&args.ring_file).cloned().collect();
        let driver = Cassandra { settings_file: args.settings_file, ..Cassandra::new(settings) };
        Ok(Arc::new(driver.with_ring_from(ring_files).with_backups(args.backups)))
    }

    fn offline_backups(&self) -> Option<&dyn OfflineBackups> {
        Some(self)
    }
}

/// The settings for the official image, which apply if there is no settings file.
fn official_image(args: &DriverArgs) -> Settings {
    let run = if args.adopt { Run::EntryPoint } else { Run::Image { conf: PathBuf::from("/etc/cassandra") } };
    Settings {
        ports: Ports { native: args.client_port, ..Ports::default() },
        credentials: args.credentials.clone(),
        ..Settings::new(run, args.data_dir.clone(), args.config_dir.clone())
    }
}

impl OfflineBackups for Entry {
    fn recognizes(&self, marker: &Marker) -> bool {
        marker.members.values().all(|part| !part.member.partitioner.is_empty())
    }

    fn describe<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
    ) -> LocalBoxFuture<'a, backup::Result<Vec<Detail>>> {
        Box::pin(async move {
            let catalog = repository.catalog(backup).await?;
            let tables: Vec<&str> = catalog.schema.tables.keys().map(String::as_str).collect();
            let roles = catalog.roles.get("roles").map_or(0, Vec::len);
            let mut details = vec![
                Detail::new("tables", tables.join(", "), json!(tables)),
                Detail::new("roles", roles.to_string(), json!(roles)),
            ];
            details.extend(crate::backup::describe_losses(repository, backup, &catalog.schema).await?);
            Ok(details)
        })
    }

    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, backup::Result<()>> {
        Box::pin(repository.export(backup, folder, meter))
    }
}
