//! The entry of MySQL in the registry of drivers.

use crate::command::Task;
use crate::overrides::Overrides;
use crate::settings::Settings;
use crate::{Mysql, NAME, backup};
use driver_core::backup::runner::Backups;
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::mysql::{TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database mysql`.
pub const MYSQL: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: "MySQL",
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, overrides) = checked.unwrap_or_else(|| (Settings::from_flags(&args), Overrides::new()));
    let mut mysql = Mysql::new(&args, settings, overrides);
    mysql.backups = args.backups.map(|settings| Arc::new(Backups { driver: mysql.clone(), settings }));
    Ok(Arc::new(mysql))
}
