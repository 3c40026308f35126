//! The checks of `pilot inject --adopt`.
//!
//! An adopted server keeps its variables and files, and starts through the image's entrypoint. The pilot only has to reach it.

use super::inject::Configuration;
use super::{HTTP_PORT, Product, TRANSPORT_PORT, discovery};
use crate::injection::Options;
use crate::injection::database::RESTART_LOSES_DATA;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container};
use policies::policy::fault::quoted;

/// The steps after the last pilot is gone.
pub(super) const REMOVAL_NOTE: &str = concat!(
    "apply this only while the cluster is green and no operation is in progress (`pilot status`). When no pod has a ",
    "pilot any more, send `PUT /_cluster/settings` with ",
    r#"{"persistent":{"cluster.metadata.pilotmesh.*":null,"cluster.routing.allocation.enable":null,"#,
    r#""cluster.routing.allocation.include._id":null,"cluster.routing.allocation.exclude._id":null}}"#,
    ", or nodes that you add later get no shards"
);

impl Product {
    pub(super) fn check_adoption(
        &self,
        judge: &mut Judge<'_>,
        container: &str,
        data: Option<&str>,
        options: &Options,
        configuration: &Configuration,
    ) {
        for part in ["command", "args"] {
            if !judge.in_database(container, part).is_empty() {
                let rule = "be absent, because an adopted server is started by the image's entrypoint";
                let remedy = "move all its settings, also those for passwords and TLS, to variables, install its plugins in your \
                              own image or in an init container, and roll that out first";
                judge.conflict(&in_container(container, &[part]), "set", rule, remedy);
            }
        }
        let data_dir = configuration.get("path.data").unwrap_or(self.profile.data_dir).trim_end_matches('/');
        if let Some(data) = data.filter(|data| *data != data_dir) {
            let (at, found) = (keys(&["spec", "volumeClaimTemplates"]), format!("mounted at {data}"));
            let rule = format!("be mounted at {data_dir}, the server's path.data");
            let remedy = format!(
                "if a ConfigMap sets another path, add it to the input; if the data is in a subdirectory of the PVC, mount that with subPath. \
                 If the server really writes its data outside the PVC, {RESTART_LOSES_DATA}: take a snapshot first"
            );
            judge.conflict(&at, &found, &rule, &remedy);
        }
        for (name, expected) in [("http.port", HTTP_PORT.to_string()), ("transport.port", TRANSPORT_PORT.to_string())] {
            if let Some(value) = configuration.get(name).filter(|value| *value != expected) {
                let (found, rule) = (format!("{name}: {}", quoted(value)), format!("leave {name} at {expected}"));
                judge.conflict(
                    &in_container(container, &[]),
                    &found,
                    &rule,
                    "change it together with the Services, probes and seeds that use it, and roll that out first",
                );
            }
        }
        discovery::check(judge, container, configuration);
        self.check_access(judge, container, options, configuration);
    }

    /// Without access, the adoption would wait forever, and only after every pod was restarted.
    fn check_access(&self, judge: &mut Judge<'_>, container: &str, options: &Options, configuration: &Configuration) {
        if self.is_security_off(configuration) {
            return;
        }
        let at = in_container(container, &[]);
        let unless = format!("if {} says otherwise, add its ConfigMap to the input", self.profile.config_file);
        if options.credentials.is_none() {
            let remedy =
                format!("pass --credentials-secret with the username and password of an existing user; {unless}");
            judge.conflict(&at, "a server with security enabled", "come with a user for the pilot", &remedy);
        }
        let (setting, default) = self.https;
        if configuration.get(setting).map_or(default, |value| value == "true") && options.tls.is_none() {
            let remedy =
                format!("pass --tls-secret with a Secret whose ca.crt signed the server's certificate; {unless}");
            judge.conflict(&at, "a server that uses HTTPS", "come with a CA certificate for the pilot", &remedy);
        }
    }
}
