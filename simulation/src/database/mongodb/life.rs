//! MongoDB in `sandbox chaos --life`.

use super::distribution::{CLIENT, CURRENT};
use super::{ENTRY, Setup};
use crate::chaos::life::{Builds, Subject};
use crate::sandbox::distribution::{FetchError, Progress};

pub(crate) static LIFE: Subject =
    Subject { entry: &ENTRY, python: CLIENT, module: include_str!("../../../assets/life/mongodb.py"), find };

/// An upgrade keeps the version, because a standby cannot follow across release series.
fn find(progress: Progress) -> Result<Builds, FetchError> {
    let current = CURRENT.find(progress)?;
    Ok(Builds { server: Setup::Plain.server(progress)?, first: current.clone(), upgraded: current })
}
