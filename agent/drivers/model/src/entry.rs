//! The model database's entry in the registry of drivers.

use crate::Model;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::{DatabaseTraits, cassandra};
use std::sync::Arc;

/// `--database model`.
pub const ENTRY: &dyn DriverEntry = &Entry;

struct Entry;

impl DriverEntry for Entry {
    fn name(&self) -> &'static str {
        "model"
    }

    fn title(&self) -> &'static str {
        "the model database"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &cassandra::TRAITS
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        match args.read_settings()? {
            Some(settings) => Ok(Arc::new(Model::new(settings))),
            None => Err(BuildError::Missing { driver: self.name(), setting: "program" }),
        }
    }
}
