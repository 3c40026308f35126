//! Where a StatefulSet gets its own `cassandra.yaml` from, and whether that still takes effect under a pilot.
//!
//! The pilot checks the file itself before each start. This reports what the manifest already shows, before it is applied.

use super::CLIENT_TLS;
use crate::injection::Options;
use crate::injection::edit::Step;
use crate::injection::facts::{Judge, in_container};
use crate::manifest::tree::Value;

const FILE: &str = "cassandra.yaml";
const RACK_FILE: &str = "cassandra-rackdc.properties";
/// The official image's configuration directory, and its link to it.
const DIRECTORIES: [&str; 2] = ["/etc/cassandra", "/opt/cassandra/conf"];

/// A setting that would be lost or would block the start.
struct Problem {
    at: Vec<Step>,
    found: String,
    rule: &'static str,
    remedy: &'static str,
}

/// What a mount contributes to the configuration.
struct Mounted<'a> {
    directory: &'a str,
    /// Whether it mounts just a `cassandra.yaml`.
    is_file: bool,
    /// Whether Cassandra looks in this directory.
    is_read: bool,
    /// Its `cassandra.yaml`, if that is in the input.
    content: Option<&'a str>,
}

impl<'a> Mounted<'a> {
    fn of(judge: &Judge<'a>, container: &str, mount: &'a Value) -> Self {
        let path = mount.text_at(&["mountPath"]).unwrap_or_default();
        let single_file = path.strip_suffix(FILE).and_then(|directory| directory.strip_suffix('/'));
        let directory = single_file.unwrap_or(path).trim_end_matches('/');
        let key = single_file.and(mount.text_at(&["subPath"])).unwrap_or(FILE);
        let is_read = DIRECTORIES.contains(&directory)
            || judge.variable(container, "CASSANDRA_CONF").as_deref() == Some(directory);
        Self { directory, is_file: single_file.is_some(), is_read, content: judge.config_map_entry(mount, key) }
    }
}

/// The `cassandra.yaml` that the container mounts, if it is in the input. The entrypoint edits the file, so an init container
/// usually copies it from a ConfigMap to a writable volume.
pub(super) fn mounted<'a>(judge: &Judge<'a>, container: &str) -> Option<&'a str> {
    let mounts = judge.in_database(container, "volumeMounts").iter().map(|mount| Mounted::of(judge, container, mount));
    let read = mounts.filter(|mounted| mounted.is_read).max_by_key(|mounted| mounted.is_file)?;
    let volumes = judge.set.list_at(&["spec", "template", "spec", "volumes"]);
    read.content.or_else(|| volumes.iter().find_map(|volume| judge.config_map_entry(volume, FILE)))
}

/// Notes about what would keep the pilot from reaching an adopted member.
pub(super) fn review_adopted(judge: &Judge<'_>, container: &str, options: &Options) -> Vec<String> {
    let problems = mounted(judge, container).map(|content| unmet_needs(content, &[], options)).unwrap_or_default();
    let note = |Problem { found, .. }| {
        format!(
            "container {container} has {found}: the rollout stops at the first pod unless you meet the prerequisites in docs/databases/cassandra/adopt.md"
        )
    };
    problems.into_iter().map(note).collect()
}

/// Rejects a configuration that cannot work, and returns notes about the rest.
///
/// Problems are only notes with a `driver.yaml`, which may solve them, and for a StatefulSet that has pilots, which must stay
/// upgradable.
pub(super) fn review(judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
    let (mut notes, mut problems) = (Vec::new(), bypasses(judge, container));
    for mount in judge.in_database(container, "volumeMounts") {
        let Some(path) = mount.text_at(&["mountPath"]) else { continue };
        if path.ends_with(RACK_FILE) {
            notes.push(format!("{path} is replaced by the pilot's: set CASSANDRA_DC and CASSANDRA_RACK instead"));
        }
        let Mounted { directory, is_file, is_read, content } = Mounted::of(judge, container, mount);
        if !is_read {
            if is_file || content.is_some() {
                notes.push(format!(
                    "{directory}/{FILE} is not read: mount it at /etc/cassandra/{FILE}, or set run.image.conf in driver.yaml"
                ));
            }
            continue;
        }
        notes.push(format!(
            "{directory}/{FILE} is the base configuration. The pilot overrides its addresses, ports, seeds, directories, \
             cluster name and snitch, and the stock commitlog_sync. If it enables authentication or client TLS, Cassandra does \
             not start without --credentials-secret or --tls-secret"
        ));
        let mut at = in_container(container, &["volumeMounts"]);
        at.push(Step::item("mountPath", path));
        problems.extend(content.map(|content| unmet_needs(content, &at, options)).unwrap_or_default());
    }
    for Problem { at, found, rule, remedy } in problems {
        if judge.had_pilots || options.settings.is_some() {
            notes.push(format!("container {container} has {found}, which must {rule}: {remedy}"));
        } else {
            judge.conflict(&at, &found, rule, remedy);
        }
    }
    notes
}

/// Ways to configure Cassandra that stop working when the launcher starts it.
fn bypasses(judge: &Judge<'_>, container: &str) -> Vec<Problem> {
    let remedy = "mount the finished file at /etc/cassandra/cassandra.yaml, or write it there in an init container";
    let mut problems = Vec::new();
    for part in ["command", "args"] {
        let mut words = judge.in_database(container, part).iter().filter_map(Value::text);
        if words.any(|word| word.contains(FILE) || DIRECTORIES.iter().any(|directory| word.contains(directory))) {
            let found = "a command that touches Cassandra's configuration".to_owned();
            let rule = "be removed (it is not run, so its settings would be lost, authentication included)";
            problems.push(Problem { at: in_container(container, &[part]), found, rule, remedy });
        }
    }
    for name in ["JVM_OPTS", "JVM_EXTRA_OPTS"] {
        if judge.variable(container, name).is_some_and(|options| options.contains("-Dcassandra.config=")) {
            let mut at = in_container(container, &["env"]);
            at.push(Step::named(name));
            let rule = "be removed (the pilot merges its settings into /etc/cassandra/cassandra.yaml only)";
            problems.push(Problem { at, found: format!("-Dcassandra.config in {name}"), rule, remedy });
        }
    }
    problems
}

/// The Secrets that the pilot needs for this `cassandra.yaml` and is not given. A file that cannot be parsed here is left to the pilot.
fn unmet_needs(content: &str, at: &[Step], options: &Options) -> Vec<Problem> {
    let Ok(file) = policies::policy::file::read_object(content).map(|node| Value::from(&node)) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    let class = file.text_at(&["authenticator"]).or_else(|| file.text_at(&["authenticator", "class_name"]));
    if let Some(class) =
        class.filter(|class| !class.ends_with("AllowAllAuthenticator") && options.credentials.is_none())
    {
        problems.push(Problem {
            at: at.to_vec(),
            found: format!("a {FILE} with authenticator {}", policies::policy::fault::quoted(class)),
            rule: "come with credentials for the pilot",
            remedy: "create a Secret with `username` and `password`, and pass --credentials-secret",
        });
    }
    let is_set = |option: &str| file.at(&[CLIENT_TLS, option]) == Some(&Value::Flag(true));
    let accepts_plain = is_set("optional") || file.at(&["native_transport_port_ssl"]).is_some();
    if is_set("enabled") && !accepts_plain && options.tls.is_none() {
        problems.push(Problem {
            at: at.to_vec(),
            found: format!("a {FILE} with {CLIENT_TLS} enabled"),
            rule: "come with certificates for the pilot",
            remedy: "pass --tls-secret, and --settings-configmap with a driver.yaml that sets tls.client.secret",
        });
    }
    problems
}
