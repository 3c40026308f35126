//! What a `PostgreSQLCluster` adds to the rendered objects: `driver.yaml`, the Secrets and parts of the pod.

use super::{PROFILE, Setting, conf_file, needs_restart, upgrade};
use crate::manifest::print::PrintError;
use crate::manifest::tree::{Map, list, map};
use crate::pod::{self, DATABASE, PilotParts};
use crate::resource::DatabaseSpec;
use crate::resource::accounts::{self, Authentication};
use crate::resource::voters::Certificate;

/// Decides which settings need a restart if the spec shows no version. Those of 15 and 16 are the same in it.
const ASSUMED_MAJOR: &str = "17";

/// The query with which libpq tries each member until it finds the primary.
pub(super) const MEMBERS_URI: &str = "target_session_attrs=read-write&connect_timeout=2";

const SHARED_MEMORY: &str = "pilot-shm";
pub(super) const SHARED_MEMORY_AT: &str = "/dev/shm";

/// The input of `driver.yaml`.
#[derive(Debug)]
pub(super) struct Driver {
    /// The DNS name of the headless Service.
    pub(super) domain: String,
    /// The oldest major version that the members may run, if the spec shows it.
    pub(super) major: Option<u32>,
    /// Sorted by name, as in the chart.
    pub(super) settings: Vec<Setting>,
    pub(super) hba: Vec<String>,
    pub(super) failover_timeout: Option<String>,
    pub(super) upgrade_from: Option<String>,
    pub(super) authentication: Authentication,
    pub(super) tls: Option<Certificate>,
}

impl DatabaseSpec for Driver {
    fn driver_settings(&self) -> Result<Map, PrintError> {
        let mut driver = accounts::mounts(&PROFILE, PROFILE.data_dir, true, self.tls.is_some())
            .with("application", self.application().map(|_| pod::APPLICATION_AT))
            .with("domain", Some(&self.domain))
            .with("failover_timeout", self.failover_timeout.as_ref())
            .with("previous_bin", self.upgrade_from.as_ref().map(|_| upgrade::PREVIOUS_BIN));
        if !self.settings.is_empty() {
            driver.set("overrides", conf_file::write(&self.settings));
        }
        if !self.hba.is_empty() {
            driver.set("hba", format!("{}\n", self.hba.join("\n")));
        }
        Ok(driver)
    }

    fn driver_comment(&self) -> &'static str {
        "How PostgreSQL is run. `overrides` and `hba` hold your own settings and rules, which the pilots reload."
    }

    fn restart_on(&self) -> Map {
        let major = self.major.map(|major| major.to_string());
        let mut all = Map::default();
        for setting in &self.settings {
            if needs_restart(&setting.name, major.as_deref().unwrap_or(ASSUMED_MAJOR)) {
                all.set(&setting.name, &setting.value);
            }
        }
        all
    }

    fn configure(&self, parts: &mut PilotParts) {
        self.authentication.configure(parts);
        parts.client_tls = self.tls.as_ref().map(|tls| tls.secret.clone());
    }

    fn pod_parts(&self, parts: &PilotParts) -> Map {
        let mut pod = map! { "volumes": list![shared_memory_volume()] };
        let mut mounts = vec![shared_memory_mount()];
        if let Some(image) = &self.upgrade_from {
            pod.append("initContainers", [upgrade::container(image, parts)]);
            pod.append("volumes", [upgrade::volume()]);
            mounts.push(upgrade::mount());
        }
        pod.set("containers", list![map! { "name": DATABASE, "volumeMounts": mounts }]);
        map! { "spec": pod }
    }

    fn application(&self) -> Option<&str> {
        self.authentication.application.as_deref()
    }
}

pub(super) fn shared_memory_volume() -> Map {
    map! { "name": SHARED_MEMORY, "emptyDir": map! { "medium": "Memory" } }
        .about("Parallel queries need more than a container's 64 MB of /dev/shm. It counts against the memory limit.")
}

pub(super) fn shared_memory_mount() -> Map {
    map! { "name": SHARED_MEMORY, "mountPath": SHARED_MEMORY_AT }
}
