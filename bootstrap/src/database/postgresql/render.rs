//! What a `PostgreSQLCluster` adds to the rendered objects: `driver.yaml`, the Secrets and parts of the pod.

use super::spec::Spec;
use super::{PROFILE, Setting, conf_file, needs_restart, upgrade};
use crate::manifest::print::PrintError;
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod::{self, DATABASE, PilotParts};
use crate::profile::image::Image;
use crate::profile::rules::ImageKind;
use crate::resource::transition::Transition;
use crate::resource::voters::domain;
use crate::resource::{Cluster, DatabaseSpec, SharedSpec, accounts};

/// Decides which settings need a restart if the spec shows no version. Those of 15 and 16 are the same in it.
const ASSUMED_MAJOR: &str = "17";

/// The query with which libpq tries each member until it finds the primary.
pub(super) const MEMBERS_URI: &str = "target_session_attrs=read-write&connect_timeout=2";

const SHARED_MEMORY: &str = "pilot-shm";
pub(super) const SHARED_MEMORY_AT: &str = "/dev/shm";

impl Spec {
    /// Sorted by name, as in the chart.
    fn settings(&self) -> Vec<Setting> {
        let entries = self.settings.iter().flat_map(Map::entries);
        let mut all: Vec<Setting> =
            entries.filter_map(|entry| Some(Setting::new(&entry.key, &text_of(&entry.value)?))).collect();
        all.sort_by(|one, other| one.name.cmp(&other.name));
        all
    }
}

impl DatabaseSpec for Spec {
    fn shared(&self) -> SharedSpec {
        SharedSpec {
            members: self.members,
            version: self.version.clone(),
            image: self.image.clone(),
            resources: self.resources.clone(),
            grace: self.grace,
            spread: self.spread.unwrap_or_default(),
            clients: self.clients.clone(),
            pooler: self.pooler.clone(),
            transition: Transition::new(self.tls.as_ref().and_then(|tls| tls.mode), None),
            ..self.shared.clone()
        }
    }

    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError> {
        let mut driver = accounts::mounts(&PROFILE, PROFILE.data_dir, true, self.tls.is_some())
            .with("application", self.application().map(|_| pod::APPLICATION_AT))
            .with("domain", Some(domain(&cluster.metadata)))
            .with("failover_timeout", self.failover_timeout.as_ref())
            .with("previous_bin", self.upgrade_from.as_ref().map(|_| upgrade::PREVIOUS_BIN));
        let settings = self.settings();
        if !settings.is_empty() {
            driver.set("overrides", conf_file::write(&settings));
        }
        if let Some(rules) = self.hba.as_ref().filter(|rules| !rules.is_empty()) {
            driver.set("hba", format!("{}\n", rules.join("\n")));
        }
        Ok(driver)
    }

    fn driver_comment(&self) -> &'static str {
        "How PostgreSQL is run. `overrides` and `hba` hold your own settings and rules, which the pilots reload."
    }

    fn restart_on(&self) -> Map {
        // During an upgrade, the members may still run an older version.
        let major = major(self).filter(|_| self.upgrade_from.is_none()).map(|major| major.to_string());
        let mut all = Map::default();
        for setting in self.settings() {
            if needs_restart(&setting.name, major.as_deref().unwrap_or(ASSUMED_MAJOR)) {
                all.set(&setting.name, &setting.value);
            }
        }
        all
    }

    fn configure(&self, parts: &mut PilotParts) {
        self.authentication.configure(parts);
        parts.client_tls = self.tls.as_ref().map(|tls| tls.client.secret.clone());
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

/// The major version of the spec's image, unless that is the user's own and `version` is missing.
fn major(spec: &Spec) -> Option<u32> {
    let image = spec.image.as_deref().map(Image::parse);
    let version = match image.as_ref().map(|image| PROFILE.image_kind(image)) {
        Some(ImageKind::Supported(version)) => version,
        Some(ImageKind::Foreign | ImageKind::Unsupported(_) | ImageKind::Unknown) => spec.version.as_deref()?,
        None => spec.version.as_deref().unwrap_or(PROFILE.versions.default),
    };
    version.split('.').next()?.parse().ok()
}

/// A value of `settings` as the server reads it, if it can.
pub(super) fn text_of(value: &Value) -> Option<String> {
    let Value::List(items) = value else { return word_of(value) };
    let words: Vec<String> = items.iter().map(word_of).collect::<Option<_>>()?;
    Some(words.join(", "))
}

fn word_of(value: &Value) -> Option<String> {
    match value {
        Value::Flag(true) => Some("on".to_owned()),
        Value::Flag(false) => Some("off".to_owned()),
        Value::Whole(number) => Some(number.to_string()),
        Value::Fraction(number) => Some(number.to_string()),
        Value::Text(text) if !text.contains(char::is_control) => Some(text.clone()),
        Value::Text(_) | Value::Nothing | Value::List(_) | Value::Map(_) => None,
    }
}

pub(super) fn shared_memory_volume() -> Map {
    map! { "name": SHARED_MEMORY, "emptyDir": map! { "medium": "Memory" } }
        .about("Parallel queries need more than a container's 64 MB of /dev/shm. It counts against the memory limit.")
}

pub(super) fn shared_memory_mount() -> Map {
    map! { "name": SHARED_MEMORY, "mountPath": SHARED_MEMORY_AT }
}
