//! What the database container asks for, and would not get under a pilot.

use super::edit::{Step, find, keys};
use super::facts::{Judge, in_container, in_env, in_pod};
use super::values::Values;
use super::{Companions, Options};
use crate::manifest::Value;
use crate::pod;
use crate::profile::Protection;
use crate::profile::rules::{MOUNT_SINGLE_FILES, WRITABLE};
use crate::resource::Quantity;
use crate::resource::check::jvm::largest_heap;
use policies::policy::fault::quiet;

const MIGRATE: &str = "a running cluster cannot get security: create a new one with the Secrets, and migrate the data";

/// A setting, variable, command line or mount path, with its place and its value if that is known.
type Given = (Vec<Step>, String, Option<String>);

impl Judge<'_> {
    /// An error, or only a warning for a StatefulSet that has pilots, which must stay upgradable.
    pub(crate) fn object(&mut self, at: &[Step], found: &str, rule: &str, remedy: &str) {
        if self.had_pilots {
            self.notes.push(format!("{} is {found} but must {rule}: {remedy}", super::edit::written(at)));
        } else {
            self.conflict(at, found, rule, remedy);
        }
    }

    /// The checks for a database that the pilot configures. An adopted one keeps its own configuration.
    pub(super) fn requests(&mut self, container: &str, options: &Options) {
        let (profile, mounts) = (self.profile, self.mount_paths(container));
        let mut provided = Vec::from_iter(options.credentials.as_ref().map(|_| Protection::Passwords));
        if options.tls.is_some() {
            provided.push(Protection::ClientTls);
            provided.extend(self.has_internode_tls(options).then_some(Protection::InternodeTls));
        }
        for (at, name, value) in self.given(container) {
            for (name, needs) in profile.unmet_requests(&name, value.as_deref(), &provided) {
                let remedy = self.security_remedy(needs);
                let rule = "come with a Secret for the pilot, or the cluster would run without it";
                self.object(&at, &format!("a request for security ({})", quiet(name)), rule, &remedy);
            }
            // Only a warning, because the pod's own privileges and image may allow it.
            for (name, harmful) in profile.harm(&name, value.as_deref().unwrap_or_default(), &mounts) {
                self.notes.push(format!("{} should {}: {}", quiet(name), harmful.rule, harmful.remedy));
            }
        }
        let volumes = find(self.set, &in_pod(&["volumes"])).map(|list| list.list_at(&[])).unwrap_or_default();
        for mount in self.in_database(container, "volumeMounts") {
            if profile.blocks_writes(mount, volumes) {
                let at = in_mounts(container, mount.text_at(&["mountPath"]).unwrap_or_default());
                self.object(&at, "a read-only volume", WRITABLE, MOUNT_SINGLE_FILES);
            }
        }
        self.heap(container);
        self.driver_file(options);
    }

    fn security_remedy(&self, needs: Protection) -> String {
        let is_fixed = self.injection.security_is_fixed();
        if is_fixed && self.had_pilots {
            return MIGRATE.to_owned();
        }
        let what = match needs {
            Protection::Passwords => "--credentials-secret",
            Protection::InternodeTls if !is_fixed => {
                "--tls-secret, and add a driver.yaml with `tls.internode` to the input"
            }
            Protection::ClientTls | Protection::InternodeTls => "--tls-secret",
        };
        format!("pass {what}; remove it only if you want a cluster without that protection")
    }

    /// Whether `--tls-secret` also encrypts the traffic between members. If the input does not show it, the pilot checks at its start.
    fn has_internode_tls(&self, options: &Options) -> bool {
        if self.injection.security_is_fixed() {
            return true;
        }
        if let Some(values) = self.values {
            return values.has_internode_tls();
        }
        match self.driver_yaml(options) {
            Some(file) => file.at(&["tls", "internode"]).is_some(),
            None => self.had_pilots || self.options.companions != Companions::All,
        }
    }

    pub(super) fn driver_yaml(&self, options: &Options) -> Option<Value> {
        // With values, the input can have only the file that this injection replaces.
        let name = options.settings.as_ref().filter(|_| self.values.is_none())?;
        self.yaml_in(name, "driver.yaml")
    }

    /// A YAML file in a ConfigMap of the input.
    pub(super) fn yaml_in(&self, config_map: &str, key: &str) -> Option<Value> {
        let config_map = self.other("ConfigMap", config_map)?;
        let file = policies::policy::file::read_object(config_map.get("data")?.text_at(&[key])?).ok()?;
        Some(Value::from(&file))
    }

    /// A forgotten flag must not turn security off unnoticed, and a new one must not split a running cluster.
    pub(super) fn earlier_secrets(&mut self, options: &Options) {
        let earlier = self.earlier;
        let had = |volume: &str| earlier.iter().any(|name| name == volume);
        for (flag, volume, secret) in [
            ("--credentials-secret", pod::CREDENTIALS, &options.credentials),
            ("--superuser-secret", pod::SUPERUSER, &self.options.superuser),
            ("--tls-secret", pod::CLIENT_TLS, &options.tls),
        ] {
            let is_translated = volume == pod::CLIENT_TLS && self.injection.translates_configuration();
            if !had(volume) || secret.is_some() || is_translated {
                continue;
            }
            if self.injection.security_is_fixed() {
                let rule = "be given as in the earlier injection, or the pilots would lose that Secret";
                let remedy = "repeat the flag, or --secure. If you mean to drop the Secret, inject the original manifest instead";
                self.missing(&keys(&[flag]), rule, remedy);
            } else {
                self.notes.push(format!(
                    "warning: the earlier injection had {flag}, so the members would restart without that Secret: repeat \
                     the flag, unless you mean to drop it"
                ));
            }
        }
        let adds_tls = self.had_pilots && !options.adopt && options.tls.is_some() && !had(pod::CLIENT_TLS);
        if adds_tls && self.injection.security_is_fixed() && !self.values.is_some_and(Values::offers_tls) {
            let rule =
                "be omitted as in the earlier injection, because members with and without TLS cannot communicate";
            self.conflict(&keys(&[super::secure::tls_flag(self, options)]), "new", rule, MIGRATE);
        }
    }

    fn given(&self, container: &str) -> Vec<Given> {
        let mut all = Vec::new();
        for (name, value) in self.environment(container).variables {
            all.push((in_env(container, &name), name, value));
        }
        for part in ["command", "args"] {
            let words: Vec<&str> = self.in_database(container, part).iter().filter_map(Value::text).collect();
            all.push((in_container(container, &[part]), part.to_owned(), Some(words.join(" "))));
        }
        for path in self.mount_paths(container) {
            all.push((in_mounts(container, path), path.to_owned(), None));
        }
        for (at, name, value) in self.injection.mounted_settings(self) {
            all.push((at, name, Some(value)));
        }
        all
    }

    fn heap(&mut self, container: &str) {
        let variable = self.profile.rules.jvm_variable;
        let heap = self.variable(container, variable).and_then(|options| largest_heap(&options));
        let limit = find(self.set, &in_container(container, &["resources", "limits", "memory"]));
        let limit = limit.and_then(Value::text).and_then(Quantity::parse);
        if heap.zip(limit).is_some_and(|(heap, limit)| heap >= limit.units()) {
            let (rule, remedy) = ("stay below the memory limit", "lower -Xms and -Xmx to half the limit");
            self.object(&in_env(container, variable), "a heap that fills the container", rule, remedy);
        }
    }

    /// With a `driver.yaml`, a Secret takes effect only if that file names it.
    fn driver_file(&mut self, options: &Options) {
        let Some(name) = &options.settings else { return };
        let Some(file) = self.driver_yaml(options) else { return };
        for (flag, secret, key) in [
            ("--credentials-secret", &options.credentials, "credentials"),
            ("--superuser-secret", &self.options.superuser, "superuser"),
            ("--tls-secret", &options.tls, "tls"),
        ] {
            if secret.is_some() && file.at(&[key]).is_none_or(|value| *value == Value::Nothing) {
                let found = format!("to use ConfigMap {}, whose driver.yaml lacks `{key}`,", quiet(name));
                let rule = format!("use the Secret of {flag}, or the cluster would run without it");
                let remedy = "add the key; without that ConfigMap in the input, --all prints a complete one";
                self.object(&in_pod(&[]), &found, &rule, remedy);
            }
        }
    }
}

fn in_mounts(container: &str, path: &str) -> Vec<Step> {
    let mut at = in_container(container, &["volumeMounts"]);
    at.push(Step::item("mountPath", path));
    at
}
