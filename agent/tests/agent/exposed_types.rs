//! The types of `internal` modules that released signatures name. This file stops compiling if one is moved or replaced.
//!
//! The lists of public paths cannot notice that, because they leave out both signatures and `internal` modules.

use driver_core::internal::HealthDriver;
use driver_core::internal::accounts::{PasswordDriver, UsersDriver};
use driver_core::internal::import::agent::ImportDriver;
use driver_core::internal::standby::StandbyDriver;
use driver_core::{BackupDriver, Driver};
use policies::world::DatabaseFacts;
use protocol::admin::AdminReport;
use protocol::internal::health::HealthReports;
use protocol::internal::standby::StandbyReport;

const _: fn(&dyn Driver) -> Option<&dyn ImportDriver> = |driver| driver.imports();
const _: fn(&dyn Driver) -> Option<&dyn UsersDriver> = |driver| driver.users();
const _: fn(&dyn Driver) -> Option<&dyn PasswordDriver> = |driver| driver.passwords();
const _: fn(&dyn Driver) -> Option<&dyn HealthDriver> = |driver| driver.health();
const _: fn(&dyn BackupDriver) -> Option<&dyn StandbyDriver> = |driver| driver.standby();
const _: fn(AdminReport) -> Option<Box<StandbyReport>> = |report| report.standby;
const _: fn(DatabaseFacts) -> HealthReports = |facts| facts.health;
