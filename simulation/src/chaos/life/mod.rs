//! `sandbox chaos --life`: imports, moves, restores and lost sites in a random order, under applications that write.
//!
//! This module draws the steps and provides the sandboxes. The Python program in `assets/life` plays the operator and the
//! applications. It shares no code with the pilots, and so can do only what a user can.

mod plan;
mod player;
mod site;

pub(super) use plan::Life;
pub(super) use player::{Request, play};
pub(crate) use site::{SiteArguments, run_site};

use super::command::ChaosError;
use crate::database::{self, Entry, Server};
use crate::sandbox::distribution::conda::{Installation, Release};
use crate::sandbox::distribution::{FetchError, Progress};
use std::sync::Arc;

/// A database that has imports and standbys.
pub(crate) struct Subject {
    pub(crate) entry: &'static Entry,
    /// A Python with the database's driver.
    pub(crate) python: Release,
    /// The source of the Python module that implements `family.py`.
    pub(crate) module: &'static str,
    /// Finds or downloads the servers. Blocks.
    pub(crate) find: fn(Progress) -> Result<Builds, FetchError>,
}

/// The servers of a life.
pub(crate) struct Builds {
    pub(crate) server: Arc<dyn Server>,
    /// What the sites run at first, and the source of every import.
    pub(crate) first: Installation,
    /// What the sites run after an upgrade.
    pub(crate) upgraded: Installation,
}

fn subject(entry: &Entry) -> Result<&'static Subject, ChaosError> {
    let found = database::LIVES.iter().copied().find(|subject| subject.entry.name == entry.name);
    found.ok_or_else(|| {
        let names: Vec<&str> = database::LIVES.iter().map(|subject| subject.entry.name).collect();
        ChaosError::NoLife { database: entry.name, others: names.join(", ") }
    })
}
