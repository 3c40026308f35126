//! The entry of etcd in the registry of drivers.

use crate::container::Task;
use crate::settings::{Certificate, Parsed, Settings, Tls};
use crate::{Etcd, NAME, backup};
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::etcd::{CAPABILITIES, TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database etcd`.
pub const ETCD: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: NAME,
    capabilities: CAPABILITIES,
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, parsed) = checked.unwrap_or_else(|| (without_file(&args), Parsed::default()));
    let new = || Etcd::new(&args, &settings, &parsed);
    let backups = args.backups.clone().map(|settings| Box::new(backup::Backups { etcd: new(), settings }));
    Ok(Arc::new(Etcd { backups, ..new() }))
}

/// These settings have no domain, so a start fails and names it.
fn without_file(args: &DriverArgs) -> Settings {
    Settings {
        volume: args.data_dir.clone(),
        config: args.config_dir.clone(),
        credentials: args.credentials.clone(),
        tls: Tls { client: args.tls.clone().map(Certificate::new), internode: None },
        ..Settings::default()
    }
}
