//! The entry of MySQL in the registry of drivers.

use crate::command::Task;
use crate::overrides::Overrides;
use crate::settings::{Settings, Tls};
use crate::{Certificate, Mysql, NAME, backup};
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::mysql::{CAPABILITIES, TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database mysql`.
pub const MYSQL: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: "MySQL",
    capabilities: CAPABILITIES,
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, overrides) = checked.unwrap_or_else(|| (from_flags(&args), Overrides::new()));
    let mut mysql = Mysql::new(&args, settings, overrides);
    if let Some(destination) = args.backups {
        mysql.backups = Some(Arc::new(backup::Backups::new(mysql.clone(), destination)));
    }
    Ok(Arc::new(mysql))
}

/// The settings without a file. They have no domain, so a start fails and names it.
fn from_flags(args: &DriverArgs) -> Settings {
    Settings {
        tls: Tls { client: args.tls.clone().map(Certificate::new) },
        credentials: args.credentials.clone(),
        config: args.config_dir.clone(),
        volume: args.data_dir.clone(),
        ..Settings::default()
    }
}
