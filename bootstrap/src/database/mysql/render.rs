//! What a `MySQLCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::{PROFILE, Setting, option_file};
use crate::manifest::print::PrintError;
use crate::manifest::{Map, Value};
use crate::pod::{self, PilotParts};
use crate::profile::rules::matches;
use crate::resource::DatabaseSpec;
use crate::resource::accounts::{self, Authentication};
use crate::resource::voters::Certificate;

/// The options that are turned on by their name alone. Some of them reject a value.
const SWITCHES: &str = "(loose_)?(skip_.*|ansi)";

/// The input of `driver.yaml`.
#[derive(Debug)]
pub(super) struct Driver {
    /// The DNS name of the headless Service.
    pub(super) domain: String,
    pub(super) settings: Option<Map>,
    /// The settings whose list becomes one line.
    pub(super) joined: Vec<String>,
    pub(super) authentication: Authentication,
    pub(super) tls: Option<Certificate>,
}

impl DatabaseSpec for Driver {
    fn driver_settings(&self) -> Result<Map, PrintError> {
        Ok(accounts::mounts(&PROFILE, PROFILE.data_dir, true, self.tls.is_some())
            .with("application", self.application().map(|_| pod::APPLICATION_AT))
            .with("domain", Some(&self.domain))
            .with("overrides", self.settings.as_ref().map(|settings| overrides(settings, &self.joined))))
    }

    fn driver_comment(&self) -> &'static str {
        "How MySQL is run. `overrides` holds your own my.cnf options. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings.clone())
    }

    fn configure(&self, parts: &mut PilotParts) {
        self.authentication.configure(parts);
        parts.client_tls = self.tls.as_ref().map(|tls| tls.secret.clone());
    }

    fn application(&self) -> Option<&str> {
        self.authentication.application.as_deref()
    }
}

/// The option file for `settings`, sorted by name as in the chart.
fn overrides(settings: &Map, joined: &[String]) -> String {
    let mut all = Vec::new();
    for entry in settings.entries() {
        let Value::List(items) = &entry.value else {
            all.push(setting(&entry.key, &entry.value));
            continue;
        };
        let lines: Vec<Setting> = items.iter().map(|item| setting(&entry.key, item)).collect();
        if joined.contains(&entry.key) {
            let values: Vec<&str> = lines.iter().map(Setting::text).collect();
            all.push(Setting::new(&entry.key, Some(&values.join(","))));
        } else {
            all.extend(lines);
        }
    }
    all.sort_by(|one, other| one.name.cmp(&other.name));
    option_file::write(&all)
}

fn setting(name: &str, value: &Value) -> Setting {
    let text = match value {
        Value::Flag(true) if matches(SWITCHES, name) => None,
        Value::Flag(true) => Some("ON".to_owned()),
        Value::Flag(false) => Some("OFF".to_owned()),
        Value::Whole(number) => Some(number.to_string()),
        Value::Fraction(number) => Some(number.to_string()),
        Value::Text(text) => Some(text.clone()),
        Value::Nothing | Value::List(_) | Value::Map(_) => None,
    };
    Setting::new(name, text.as_deref())
}
