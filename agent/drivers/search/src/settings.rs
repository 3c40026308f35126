//! The driver's settings, and the user's server settings within them.

use super::Product;
use bootstrap::database::search::{is_owned, is_setting_name};
use driver_core::settings::Tls;
use protocol::search::Roles;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Server settings under their dotted names. Each value is a string or a list of strings, as the server returns them.
pub(super) type Flat = BTreeMap<String, Value>;

/// The content of `driver.yaml`, which all members share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The data volume, which becomes `path.data`.
    pub volume: PathBuf,
    /// A writable directory. With `archive` it holds the server's configuration and logs.
    pub config: PathBuf,
    /// An unpacked distribution to run. Default: the official image, through its entrypoint.
    #[serde(default)]
    pub archive: Option<Archive>,
    /// The command that runs `pilot` in the database's container. Default: `/pilot-bin/pilot`.
    #[serde(default)]
    pub pilot: Vec<String>,
    /// Host names under which other members are found, in addition to the addresses that the mesh knows.
    #[serde(default)]
    pub seed_hosts: Vec<String>,
    /// The heap size, as `-Xmx` takes it. Default: half of the container's memory limit.
    #[serde(default)]
    pub heap: Option<String>,
    /// Further JVM options.
    #[serde(default)]
    pub jvm_options: Vec<String>,
    /// The user's server settings as YAML text, with nested or dotted names.
    #[serde(default)]
    pub overrides: Option<String>,
    /// Persistent cluster settings, in the same form. A change is applied without a restart.
    #[serde(default)]
    pub cluster_settings: Option<String>,
    /// Plugins to install before the server starts, by name, Maven coordinates or URL.
    #[serde(default)]
    pub plugins: Vec<String>,
    /// Mounted Secrets whose entries are added to the server's keystore before it starts.
    #[serde(default)]
    pub keystore: Vec<PathBuf>,
    /// A mounted Secret with the `username` and `password` of the pilot's own user.
    #[serde(default)]
    pub credentials: Option<PathBuf>,
    /// A mounted Secret with the `username` and `password` of the administrator.
    #[serde(default)]
    pub superuser: Option<PathBuf>,
    /// The certificates.
    #[serde(default)]
    pub tls: Tls,
}

/// What differs between members, and so comes from the agent's arguments.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Member {
    /// The pod's name, which becomes `node.name`.
    pub(crate) name: String,
    /// The pool's roles. Empty means the server's default, which is all of them.
    pub(crate) roles: Roles,
    /// The value of `node.attr.zone`.
    pub(crate) zone: Option<String>,
    /// Whether the server keeps the configuration that its container had before there were pilots.
    pub(crate) adopted: bool,
    /// The file that the [`Settings`] came from. It is read again for `cluster_settings`.
    pub(crate) settings_file: Option<PathBuf>,
}

/// An unpacked distribution, which may be read-only and shared between members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archive {
    /// The directory that contains `bin`, `config` and `lib`.
    pub home: PathBuf,
    /// The JDK to run it with. Default: the one that the start script finds.
    #[serde(default)]
    pub java_home: Option<PathBuf>,
}

/// A mistake in the settings.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Mistake {
    #[error("`{key}` is set, but with --adopt the server keeps its container's configuration: remove it")]
    SetWithAdopt { key: &'static str },
    #[error("security needs `credentials`, `superuser` and `tls.internode` together: set all three")]
    PartialSecurity,
    #[error("`heap` is `{0}` but must be a size such as 512m or 4g")]
    Heap(String),
    #[error("the JVM option `{0}` contains whitespace, at which the start script splits it")]
    JvmOption(String),
    #[error("the plugin `{0}` must be a name, Maven coordinates or a URL")]
    Plugin(String),
    #[error("`{key}` is `{value}` but must map setting names to values")]
    NotMapping { key: &'static str, value: Value },
    #[error("`{key}` is not valid YAML: {why}")]
    NotYaml { key: &'static str, why: String },
    #[error("the setting `{name}` is managed by the pilot: remove it from `{key}`")]
    Managed { key: &'static str, name: String },
    #[error("`{name}` in `{key}` is not a setting name: use words joined by dots")]
    NotSettingName { key: &'static str, name: String },
}

/// Every mistake in the settings. The message has one per line.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(Mistake::to_string).collect::<Vec<_>>().join("\n"))]
pub(super) struct InvalidSettings(Vec<Mistake>);

impl Settings {
    /// Lays a pool's own `heap` and `settings`, given as a JSON object, over those that all members share.
    ///
    /// # Errors
    /// With every error in the settings, one per line.
    pub(crate) fn with_pool(mut self, json: &str) -> Result<Self, String> {
        let pool: Value = serde_json::from_str(json).map_err(|error| format!("they are not JSON: {error}"))?;
        if let Some(heap) = pool["heap"].as_str() {
            self.heap = Some(heap.to_owned());
        }
        let mut all = parse("overrides", self.overrides.as_deref()).map_err(|error| error.to_string())?;
        all.extend(parse("settings", Some(&pool["settings"].to_string())).map_err(|error| error.to_string())?);
        self.overrides = Some(Value::from_iter(all).to_string());
        Ok(self)
    }

    /// The server's installation directory.
    pub(super) fn home(&self, product: Product) -> PathBuf {
        self.archive.as_ref().map_or_else(|| product.image_home(), |archive| archive.home.clone())
    }

    /// Checks the settings and returns `overrides`.
    ///
    /// # Errors
    /// With every error, one per line.
    pub(super) fn validate(&self, adopted: bool) -> Result<Flat, InvalidSettings> {
        let mut errors = Vec::new();
        let security = [self.credentials.is_some(), self.superuser.is_some(), self.tls.internode.is_some()];
        if adopted {
            let ignored = [
                ("archive", self.archive.is_some()),
                ("seed_hosts", !self.seed_hosts.is_empty()),
                ("heap", self.heap.is_some()),
                ("jvm_options", !self.jvm_options.is_empty()),
                ("overrides", self.overrides.is_some()),
                ("plugins", !self.plugins.is_empty()),
                ("keystore", !self.keystore.is_empty()),
                ("superuser", self.superuser.is_some()),
                ("tls.internode", self.tls.internode.is_some()),
            ];
            for (key, is_set) in ignored {
                if is_set {
                    errors.push(Mistake::SetWithAdopt { key });
                }
            }
        } else if security.contains(&false) && (security.contains(&true) || self.tls.client.is_some()) {
            errors.push(Mistake::PartialSecurity);
        }
        if let Some(heap) = self.heap.as_ref().filter(|heap| !is_size(heap)) {
            errors.push(Mistake::Heap(heap.clone()));
        }
        for option in self.jvm_options.iter().filter(|option| option.contains(char::is_whitespace)) {
            errors.push(Mistake::JvmOption(option.clone()));
        }
        let is_plugin = |text: &str| !text.is_empty() && !text.starts_with('-') && !text.contains(char::is_whitespace);
        for plugin in self.plugins.iter().filter(|plugin| !is_plugin(plugin)) {
            errors.push(Mistake::Plugin(plugin.clone()));
        }
        parse_into(&mut errors, "cluster_settings", self.cluster_settings.as_deref());
        let overrides = parse_into(&mut errors, "overrides", self.overrides.as_deref());
        if errors.is_empty() { Ok(overrides) } else { Err(InvalidSettings(errors)) }
    }
}

/// Parses the server settings in the value of `key`.
///
/// # Errors
/// With every error, one per line.
pub(super) fn parse(key: &'static str, yaml: Option<&str>) -> Result<Flat, InvalidSettings> {
    let mut errors = Vec::new();
    let flat = parse_into(&mut errors, key, yaml);
    if errors.is_empty() { Ok(flat) } else { Err(InvalidSettings(errors)) }
}

/// [`parse`], which adds its mistakes to `errors`.
fn parse_into(errors: &mut Vec<Mistake>, key: &'static str, yaml: Option<&str>) -> Flat {
    let mut flat = Flat::new();
    match serde_saphyr::from_str(yaml.filter(|text| !text.trim().is_empty()).unwrap_or("{}")) {
        Ok(Value::Null) => {}
        Ok(mapping @ Value::Object(_)) => flatten("", mapping, &mut flat),
        Ok(value) => errors.push(Mistake::NotMapping { key, value }),
        Err(error) => errors.push(Mistake::NotYaml { key, why: error.to_string() }),
    }
    for name in flat.keys() {
        if is_owned(name) {
            errors.push(Mistake::Managed { key, name: name.clone() });
        } else if !is_setting_name(name) {
            errors.push(Mistake::NotSettingName { key, name: name.clone() });
        }
    }
    flat
}

fn is_size(text: &str) -> bool {
    text.strip_suffix(['k', 'K', 'm', 'M', 'g', 'G']).is_some_and(|number| number.parse::<u32>().is_ok_and(|n| n > 0))
}

pub(super) fn flatten(name: &str, value: Value, flat: &mut Flat) {
    let value = match value {
        Value::Null => return,
        Value::Object(entries) => {
            for (key, value) in entries {
                flatten(&if name.is_empty() { key } else { format!("{name}.{key}") }, value, flat);
            }
            return;
        }
        Value::Array(items) => items.iter().map(text).collect(),
        scalar @ (Value::String(_) | Value::Bool(_) | Value::Number(_)) => text(&scalar).into(),
    };
    flat.insert(name.to_owned(), value);
}

/// A scalar as the server stores it.
pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Two values of `path.repo` as one. Each is a list, or a text with commas.
pub(crate) fn joined_folders(first: &Value, second: &Value) -> Value {
    let mut all: Vec<String> = Vec::new();
    for value in [first, second] {
        let folders: Vec<String> = match value.as_array() {
            Some(items) => items.iter().map(text).collect(),
            None => text(value).split(',').map(|folder| folder.trim().to_owned()).collect(),
        };
        for folder in folders {
            if !folder.is_empty() && !all.contains(&folder) {
                all.push(folder);
            }
        }
    }
    // A text takes precedence over a list in the configuration file, whereas numbered names would clash with it.
    all.join(",").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn with(overrides: &str) -> Settings {
        Settings { overrides: Some(overrides.to_owned()), ..Settings::default() }
    }

    #[test]
    fn nested_settings_get_dotted_names_and_text_values() {
        let flat = with("a:\n  b: 1\n  c: ['CN=x,O=y', 2]\nd.e: true\nf.g: []").validate(false).unwrap();
        assert_eq!(json!(flat), json!({ "a.b": "1", "a.c": ["CN=x,O=y", "2"], "d.e": "true", "f.g": [] }));
    }

    #[test]
    fn pool_overrides_the_shared_heap_and_settings() {
        let shared = Settings { heap: Some("1G".into()), ..with("a: {b: 1, c: 2}") };
        let own = shared.clone().with_pool(r#"{"heap":"3G","settings":{"a.b":5,"logger.org.Class":"DEBUG"}}"#).unwrap();
        assert_eq!(own.heap.as_deref(), Some("3G"));
        assert_eq!(json!(own.validate(false).unwrap()), json!({ "a.b": "5", "a.c": "2", "logger.org.Class": "DEBUG" }));
        assert_eq!(shared.clone().with_pool(r#"{"heap":"3G"}"#).unwrap().validate(false), shared.validate(false));
        assert!(shared.with_pool(r#"{"settings":{"node.roles":"data"}}"#).unwrap_err().contains("managed"));
    }

    #[test]
    fn all_errors_are_reported_together_by_name() {
        let settings = Settings {
            heap: Some("1Gi".into()),
            credentials: Some("/c".into()),
            plugins: vec!["--verbose".into()],
            cluster_settings: Some("cluster.routing.allocation.exclude._id: a".into()),
            ..with("cluster: {initial_master_nodes: [a]}\nPATH: x")
        };
        let errors = settings.validate(false).unwrap_err().to_string();
        for named in ["cluster.initial_master_nodes", "exclude._id", "PATH", "1Gi", "superuser", "--verbose"] {
            assert!(errors.contains(named), "{named}: {errors}");
        }
    }

    #[test]
    fn adopted_server_takes_a_login_but_no_configuration() {
        let login = Settings { credentials: Some("/c".into()), ..Settings::default() };
        assert!(login.validate(true).is_ok());
        assert!(with("a.b: 1").validate(true).unwrap_err().to_string().contains("`overrides`"));
    }
}
