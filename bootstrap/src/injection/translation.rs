//! A `driver.yaml` that is derived from the manifest.
//!
//! It travels in an annotation of the pod template, which the pilot reads as a file. So it needs no other object, it goes away with
//! the pilots, and a change to it replaces the pods.

use super::edit::keys;
use super::facts::{Judge, in_container};
use super::{Options, Work};
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod::{self, PilotParts};
use policies::policy::fault::quiet;

/// The annotation with the content of `driver.yaml`.
const DRIVER: &str = "pilotmesh.io/driver";

/// The `driver.yaml` that an injection stored in this StatefulSet.
pub(crate) fn stored(set: &Map) -> Option<Value> {
    let text = set.get("spec")?.text_at(&["template", "metadata", "annotations", DRIVER])?;
    policies::policy::file::read_object(text).ok().map(|node| Value::from(&node))
}

/// What the database container's own configuration becomes.
pub(crate) struct Translation {
    /// What `driver.yaml` has besides [`super::Injection::driver_settings`].
    pub(crate) settings: Map,
    /// The volume [`pod::CLIENT_TLS`], if clients use TLS.
    pub(crate) client_tls: Option<Map>,
    /// The volume [`pod::INTERNODE_TLS`], if members use TLS.
    pub(crate) internode_tls: Option<Map>,
    /// The volume [`pod::KEY_FILE`], if members authenticate each other with a shared key.
    pub(crate) key_file: Option<Map>,
}

impl Translation {
    /// Makes the parts mount these volumes. The names do not matter, because [`Self::volume`] replaces the volumes' sources.
    pub(super) fn configure(&self, parts: &mut PilotParts) {
        parts.settings = Some(pod::SETTINGS.to_owned());
        parts.client_tls = self.client_tls.is_some().then(|| pod::CLIENT_TLS.to_owned());
        parts.internode_tls = self.internode_tls.is_some().then(|| pod::INTERNODE_TLS.to_owned());
    }

    /// The volume that takes the place of this one of the pilot's.
    pub(super) fn volume(&self, usual: &Map) -> Option<Map> {
        match usual.get("name").and_then(Value::text)? {
            pod::SETTINGS => {
                let field = map! { "fieldPath": format!("metadata.annotations['{DRIVER}']") };
                let file = map! { "path": "driver.yaml", "fieldRef": field };
                Some(map! { "name": pod::SETTINGS, "downwardAPI": map! { "items": list![file] } })
            }
            pod::CLIENT_TLS => self.client_tls.clone(),
            pod::INTERNODE_TLS => self.internode_tls.clone(),
            _ => None,
        }
    }
}

impl Judge<'_> {
    /// Rejects configuration that a translation would miss.
    pub(crate) fn check_translatable(&mut self, container: &str, options: &Options) {
        for source in self.environment(container).unseen {
            let found = format!("taking variables from {source}, which is not in the input,");
            let rule = "show all of them, because they may set URLs, passwords or TLS";
            self.object(&in_container(container, &["envFrom"]), &found, rule, "add that object to the input");
        }
        self.check_no_driver_file(options);
    }

    /// Rejects a `driver.yaml` of the user's, which a translation would replace.
    pub(crate) fn check_no_driver_file(&mut self, options: &Options) {
        if let Some(name) = &options.settings {
            if self.other("ConfigMap", name).is_some() {
                let rule =
                    format!("be absent, because {}'s driver.yaml is derived from the container", self.profile.title);
                let remedy = "remove it from the input, and set its flags in the container";
                self.conflict(&keys(&["--settings-configmap"]), "a ConfigMap of the input", &rule, remedy);
            }
            let note = format!("ConfigMap {} is not used: driver.yaml is derived from the container", quiet(name));
            self.notes.push(note);
        }
    }
}

impl Work {
    pub(super) fn bring_key_file(&mut self, translation: &Translation, agent: &mut Map) {
        let Some(volume) = &translation.key_file else { return };
        agent.append("volumeMounts", [pod::key_file_mount()]);
        self.editor.append(&in_container(&self.container, &["volumeMounts"]), "mountPath", pod::key_file_mount());
        self.bring_volume(volume.clone());
    }

    pub(super) fn annotate_with_driver_settings(&mut self, translation: &Translation, parts: &PilotParts) {
        let mut settings = self.injection.driver_settings(parts);
        for entry in translation.settings.entries() {
            settings.set(&entry.key, entry.value.clone());
        }
        let at = keys(&["spec", "template", "metadata", "annotations", DRIVER]);
        // JSON is YAML as well.
        self.editor.set(&at, format!("{}\n", serde_json::json!(settings)));
    }
}
