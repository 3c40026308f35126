//! Stands in for the official image's `docker-entrypoint.sh` and `nodetool`, through which the pilots run an adopted member.

use super::Outcome;
use super::plain::start_context;
use super::site::{Site, shell_words, write_configuration, write_script};
use crate::database::Pod;
use crate::database::cassandra::scenario::tools::nodetool_for;
use driver_cassandra::Cassandra;
use driver_core::{Driver, StartKind};
use serde_json::{Value, json};
use std::net::IpAddr;

const ENTRY_POINT: &str = r#"
if [ -n "$CASSANDRA_SEEDS" ]; then
  sed -i -E "s/(- seeds:).*/\1 \"$CASSANDRA_SEEDS\"/" "$CASSANDRA_CONF/cassandra.yaml"
fi
export JDK_JAVA_OPTIONS="$JDK_JAVA_OPTIONS $JVM_EXTRA_OPTS"
"#;

/// Gives the database container the image's variables.
pub(super) fn add_variables(site: &Site, set: &mut Value) {
    let path = std::env::var("PATH").unwrap_or_default();
    if let Some(env) = set["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut() {
        env.push(json!({ "name": "PATH", "value": format!("$(VOLUME_SHARED)/config/image/bin:{path}") }));
        env.push(json!({ "name": "CASSANDRA_CONF", "value": "$(VOLUME_SHARED)/config/image" }));
        env.push(json!({ "name": "CASSANDRA_HOME", "value": site.home.lib.parent() }));
    }
}

/// Writes a pod's programs and the user's configuration, which has these seeds.
pub(super) fn install(site: &Site, pod: &Pod<'_>, seeds: &[IpAddr]) -> Outcome {
    let image = pod.config.join("image");
    if image.exists() {
        return Ok(());
    }
    let settings = site.settings(pod.address, pod.data.clone(), image.clone());
    let context = start_context(site, StartKind::Return, pod.address, seeds.to_vec());
    let program = Cassandra::new(settings.clone()).program(&context)?;
    write_configuration(&program)?;
    let server = shell_words(&program.run.argv);
    write_script(&image.join("bin/docker-entrypoint.sh"), &format!("{ENTRY_POINT}exec {server}"))?;
    let mut nodetool = nodetool_for(settings)?;
    // The pilot passes the JMX port.
    nodetool.truncate(nodetool.iter().rposition(|word| word == "-p").ok_or("nodetool has no port")?);
    Ok(write_script(&image.join("bin/nodetool"), &format!("exec {} \"$@\"", shell_words(&nodetool)))?)
}
