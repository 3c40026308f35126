//! The servers of a piloted datacenter, as the sandbox runs them.

use super::entry_point;
use super::site::Site;
use crate::database::cassandra::ENTRY;
use crate::database::{Entry, Pod, Server};
use crate::sandbox::layout::Layout;
use crate::sandbox::secrets::{ADMIN_USER, PILOT_USER, secret};
use crate::sandbox::{backups, manifests};
use driver_cassandra::Run;
use serde_json::Value;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

/// How a datacenter's cluster starts.
#[derive(Debug, Default)]
pub(super) struct Installation {
    pub(super) members: u32,
    /// The `ring` section of the driver's settings, or null.
    pub(super) ring: Value,
    /// Further variables of the agents, one `NAME=VALUE` per line.
    pub(super) variables: String,
    /// For an adoption, the seeds in the user's own configuration. The StatefulSet then starts without pods.
    pub(super) adopted_seeds: Option<Vec<IpAddr>>,
}

#[derive(Debug)]
pub(super) struct Members {
    pub(super) site: Site,
    ring: Mutex<Value>,
    variables: String,
    adopted_seeds: Option<Vec<IpAddr>>,
}

impl Members {
    pub(super) fn new(site: Site, installation: Installation) -> Self {
        let Installation { ring, variables, adopted_seeds, .. } = installation;
        Self { site, ring: Mutex::new(ring), variables, adopted_seeds }
    }

    /// The role that its pilots log in with.
    pub(super) fn pilot_role(&self) -> String {
        format!("pilot_{}", self.site.name)
    }

    /// Sets the `ring` section for containers that start later.
    pub(super) fn set_ring(&self, ring: Value) {
        *self.ring.lock().unwrap_or_else(PoisonError::into_inner) = ring;
    }

    /// The content of a settings file: these settings, with the current `ring` section.
    pub(super) fn with_ring(&self, mut settings: Value) -> io::Result<Vec<u8>> {
        let ring = self.ring.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(settings) = settings.as_object_mut() {
            settings.remove("ring");
            if !ring.is_null() {
                settings.insert("ring".to_owned(), ring);
            }
        }
        Ok(serde_json::to_vec(&settings)?)
    }
}

impl Server for Members {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("{}, datacenter {}", self.site.home.title(), self.site.name)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let mut settings = self.site.settings(pod.address, pod.data.clone(), pod.config.clone());
        if self.site.superuser.is_some() {
            settings.credentials = Some(secret(&pod.options.layout, PILOT_USER));
            settings.superuser = Some(secret(&pod.options.layout, ADMIN_USER));
        }
        if let Some(seeds) = &self.adopted_seeds {
            entry_point::install(&self.site, pod, seeds).map_err(io::Error::other)?;
            settings.run = Run::EntryPoint;
            settings.overrides = None;
        }
        self.with_ring(serde_json::to_value(settings)?)
    }

    fn prepare(&self, layout: &Layout) -> io::Result<()> {
        if let Some(superuser) = &self.site.superuser {
            let pilot = (self.pilot_role(), format!("{:x}", rand::random::<u64>()));
            for (name, (role, password)) in [(ADMIN_USER, superuser), (PILOT_USER, &pilot)] {
                let directory = secret(layout, name);
                fs::create_dir_all(&directory)?;
                fs::write(directory.join("username"), role)?;
                fs::write(directory.join("password"), password)?;
            }
        }
        fs::write(backups::variables_file(layout), format!("PILOT_DATA_CENTER={}\n{}", self.site.name, self.variables))
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        if self.adopted_seeds.is_some() {
            manifests::await_adoption(set);
            entry_point::add_variables(&self.site, set);
        }
    }

    fn is_server_process(&self, command_line: &str) -> bool {
        self.site.home.is_server_process(command_line)
    }
}
