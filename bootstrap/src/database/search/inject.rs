//! The steps of `pilot inject` that are specific to OpenSearch and Elasticsearch.
//!
//! The driver drops the variables of settings that it manages, and runs a server without security unless `driver.yaml` configures it.
//! So a manifest that depends on either is rejected here, before it is applied.

use super::settings::{flatten, is_owned};
use super::{Product, adoption, roles, security};
use crate::injection::Injection;
use crate::injection::Options;
use crate::injection::adoption::hosts;
use crate::injection::edit::{Step, find};
use crate::injection::facts::{Judge, in_container, in_env, in_pod};
use crate::manifest::{Map, Value};
use crate::pod::{self, PilotParts};
use crate::profile::image::Image;

/// Settings that take effect from a configuration file although the pilot manages them, because it sets no variable in their place.
const NOT_OVERRIDDEN: [&str; 6] = [
    "cluster.initial_cluster_manager_nodes",
    "cluster.initial_master_nodes",
    "discovery.type",
    "node.data",
    "node.master",
    "node.roles",
];

const SECURITY_FLAGS: &str = "--credentials-secret, --superuser-secret, --tls-secret and --settings-configmap";

/// A setting in a configuration file that the pod mounts from a ConfigMap of the same manifest.
struct FileSetting {
    /// The volume.
    at: Vec<Step>,
    name: String,
    value: String,
}

/// What the manifest shows of the server's configuration.
pub(super) struct Configuration {
    /// The container's variables under their settings' names. One from a Secret or a field has no value here.
    variables: Vec<(String, Option<String>)>,
    file: Vec<FileSetting>,
}

impl Configuration {
    /// Whether a setting is given, even if its value is not known.
    pub(super) fn has(&self, name: &str) -> bool {
        self.variables.iter().any(|(variable, _)| variable == name) || self.get(name).is_some()
    }

    /// Where a setting is given.
    pub(super) fn place(&self, container: &str, name: &str) -> Vec<Step> {
        let is_variable = self.variables.iter().any(|(variable, _)| variable == name);
        match self.file.iter().find(|setting| setting.name == name) {
            Some(setting) if !is_variable => setting.at.clone(),
            Some(_) | None => in_env(container, name),
        }
    }

    /// The value of a setting, if it is known. A variable overrides the file.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        match self.variables.iter().rfind(|(variable, _)| variable == name) {
            Some((_, value)) => value.as_deref(),
            None => self.file.iter().find(|setting| setting.name == name).map(|setting| setting.value.as_str()),
        }
    }
}

impl Injection for Product {
    fn recognizes(&self, image: &Image<'_>) -> bool {
        image.name() == self.profile.name
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, data: Option<&str>, options: &Options) {
        let at = in_container(container, &["securityContext", "readOnlyRootFilesystem"]);
        if find(judge.set, &at) == Some(&Value::Flag(true)) {
            let rule = "be false, because the pilot and the server write to the image's configuration directory";
            judge.conflict(&at, "true", rule, "remove it; the restricted Pod Security level does not require it");
        }
        let configuration = self.configuration(judge, container);
        roles::check(judge, container, &configuration, options.adopt);
        // An adopted server keeps its roles and discovery, which have their own checks.
        let is_kept = |name: &str| options.adopt && !name.starts_with("cluster.initial_");
        let is_refused = |name: &str| NOT_OVERRIDDEN.contains(&name) && !is_kept(name);
        for setting in configuration.file.iter().filter(|setting| is_refused(&setting.name)) {
            let found = format!("a ConfigMap whose {} sets {}", self.profile.config_file, setting.name);
            let rule = "leave that setting to the pilot, which forms the cluster once and gives every member all roles";
            judge.conflict(&setting.at, &found, rule, "remove the setting from the file");
        }
        if options.adopt {
            return self.check_adoption(judge, container, data, options, &configuration);
        }
        for part in ["command", "args"] {
            let mut words = judge.in_database(container, part).iter().filter_map(Value::text);
            if words.any(|word| word.contains("-plugin install") || word.contains("-keystore add")) {
                let rule = "be removed (it is not run, so the server would start without them)";
                let remedy = "install plugins in your own image, and build the keystore in an init container";
                judge.conflict(&in_container(container, &[part]), "a command that adds plugins or keys", rule, remedy);
            }
        }
        let secrets = [options.credentials.as_deref(), judge.options.superuser.as_deref(), options.tls.as_deref()];
        if secrets.iter().all(Option::is_none) {
            self.check_security_is_off(judge, container, &configuration);
        } else if secrets.contains(&None) || options.settings.is_none() {
            let rule = "get all of them, because the server enables passwords and TLS at once";
            let found = "to get only some of the Secrets for security";
            judge.conflict(&in_container(container, &[]), found, rule, &format!("pass {SECURITY_FLAGS}"));
        }
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
        if options.adopt {
            return Vec::new();
        }
        let variables = judge.environment(container).variables.into_keys();
        let dropped: Vec<String> = variables.filter(|name| is_owned(&setting_of(name))).collect();
        let mut notes = Vec::new();
        if !dropped.is_empty() {
            notes.push(format!("the pilot overrides or removes these variables: {}", dropped.join(", ")));
        }
        let file = self.file_settings(judge).into_iter().map(|setting| setting.name);
        let overridden: Vec<String> = file.filter(|name| is_owned(name)).collect();
        if !overridden.is_empty() {
            notes.push(format!(
                "the pilot manages these settings of {}: {}",
                self.profile.config_file,
                overridden.join(", ")
            ));
        }
        notes
    }

    fn configure(&self, parts: &mut PilotParts) {
        if !parts.adopt {
            parts.internode_tls = parts.client_tls.clone();
        }
    }

    fn instead_of_command(&self) -> Option<&'static str> {
        Some(
            "the launcher runs the image's entrypoint. Move any settings to variables, or to driver.yaml (--settings-configmap)",
        )
    }

    fn mounted_settings(&self, judge: &Judge<'_>) -> Vec<(Vec<Step>, String, String)> {
        self.file_settings(judge).into_iter().map(|setting| (setting.at, setting.name, setting.value)).collect()
    }

    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>) {
        let configuration = self.configuration(judge, container);
        let seeds = hosts(configuration.get("discovery.seed_hosts").unwrap_or_default());
        (configuration.get("cluster.name").map(str::to_owned), seeds)
    }

    fn roles(&self, judge: &Judge<'_>, container: &str) -> Vec<String> {
        roles::of(&self.configuration(judge, container))
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        security::driver_settings(self.profile, true)
            .with("volume", Some(&parts.data))
            .with("config", Some(format!("{}/config", pod::RUN_AT)))
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "ignores cluster.initial_master_nodes, and keeps your other settings, the users and the certificates",
            "lets the pilots write the cluster settings cluster.metadata.pilotmesh.*, cluster.routing.allocation.enable, and \
             include._id and exclude._id below cluster.routing.allocation. A node that they have not admitted gets no shards",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "take a snapshot, and restore it into a new cluster of the same version or a newer one"
    }

    fn removal_note(&self) -> &'static str {
        "the pilots appended the cluster ID to the cluster name. Before you apply this, set cluster.name to the \
         `cluster_name` that `GET /` reports, so that restarted members rejoin the others, and remove \
         cluster.initial_master_nodes or cluster.initial_cluster_manager_nodes. If the pilots configured security, \
         configure the same certificates and users yourself. Afterwards, reset the cluster settings \
         cluster.metadata.pilotmesh.* and cluster.routing.allocation.include._id, or new nodes get no shards"
    }

    fn adopted_removal_note(&self) -> Option<&'static str> {
        Some(adoption::REMOVAL_NOTE)
    }

    fn security_is_fixed(&self) -> bool {
        true
    }

    /// A member serves before its shards have recovered, so the next pod could hold their only current copy.
    fn adopts_by_rolling_update(&self) -> bool {
        false
    }
}

impl Product {
    fn configuration(&self, judge: &Judge<'_>, container: &str) -> Configuration {
        let variables = judge
            .environment(container)
            .variables
            .into_iter()
            .map(|(name, value)| (setting_of(&name), value))
            .collect();
        Configuration { variables, file: self.file_settings(judge) }
    }

    /// The official OpenSearch chart copies its file through an emptyDir, so every ConfigMap volume of the pod counts.
    fn file_settings(&self, judge: &Judge<'_>) -> Vec<FileSetting> {
        let mut settings = Vec::new();
        for volume in judge.set.list_at(&["spec", "template", "spec", "volumes"]) {
            let content = judge.config_map_entry(volume, self.profile.config_file);
            let Some(Ok(file)) = content.map(policies::policy::file::read_object) else { continue };
            let mut at = in_pod(&["volumes"]);
            at.push(Step::named(volume.name().unwrap_or_default()));
            for setting in flatten(&file) {
                let value = Value::from(setting.value);
                let value = value.text().map_or_else(|| serde_json::json!(value).to_string(), str::to_owned);
                settings.push(FileSetting { at: at.clone(), name: setting.name, value });
            }
        }
        settings
    }

    pub(super) fn is_security_off(&self, configuration: &Configuration) -> bool {
        self.security_off.iter().any(|(name, off)| configuration.get(name) == Some(off))
    }

    /// Injection must never disable security silently.
    fn check_security_is_off(&self, judge: &mut Judge<'_>, container: &str, configuration: &Configuration) {
        if let Some((name, off)) = self.security_off.first().filter(|_| !self.is_security_off(configuration)) {
            let found = "a configuration with security enabled, which is the image's default,";
            let rule = "come with Secrets for the pilot, which would otherwise run the server without security";
            let remedy =
                format!("pass {SECURITY_FLAGS}; or to run without security, set the variable {name} to \"{off}\"");
            judge.conflict(&in_container(container, &["env"]), found, rule, &remedy);
        }
    }
}

/// The setting that a variable stands for. In `ES_SETTING_*`, one underscore is a dot and two are an underscore.
fn setting_of(variable: &str) -> String {
    match variable.strip_prefix("ES_SETTING_") {
        Some(encoded) => encoded.to_lowercase().replace('_', ".").replace("..", "_"),
        None => variable.to_owned(),
    }
}
