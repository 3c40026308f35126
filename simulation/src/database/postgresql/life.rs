//! PostgreSQL in `sandbox chaos --life`.

use super::distribution::{install, selected};
use super::{ENTRY, Setup};
use crate::chaos::life::{Builds, Subject};
use crate::sandbox::distribution::conda::Release;
use crate::sandbox::distribution::pins::Pin;
use crate::sandbox::distribution::{FetchError, Progress};

const PSYCOPG: Release = Release {
    pin: Pin::of("psycopg"),
    program: "python3",
    version_arguments: &["-I", "-c", "import psycopg; print(psycopg.__version__)"],
    remedy: "run `python3 -m venv DIR && DIR/bin/pip install psycopg[binary]` and set \
             PILOT_E2E_PSYCOPG to DIR/bin",
};

pub(crate) static LIFE: Subject =
    Subject { entry: &ENTRY, python: PSYCOPG, module: include_str!("../../../assets/life/postgresql.py"), find };

fn find(progress: Progress) -> Result<Builds, FetchError> {
    let major = selected()?;
    Ok(Builds {
        server: Setup::MinorUpgrade.server(progress)?,
        first: install(major.before, progress)?,
        upgraded: install(major.current, progress)?,
    })
}
