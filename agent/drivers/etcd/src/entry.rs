//! The entry of etcd in the registry of drivers.

use crate::container::Task;
use crate::settings::{Parsed, Settings};
use crate::{Etcd, NAME, backup};
use driver_core::backup::runner::Backups;
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::etcd::{TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database etcd`.
pub const ETCD: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: NAME,
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, parsed) = checked.unwrap_or_else(|| (Settings::from_flags(&args), Parsed::default()));
    let new = || Etcd::new(&args, &settings, &parsed);
    // Backups get a driver of their own, which shares no state with the probes.
    let backups = args.backups.clone().map(|settings| Box::new(Backups { driver: new(), settings }));
    Ok(Arc::new(Etcd { backups, ..new() }))
}
