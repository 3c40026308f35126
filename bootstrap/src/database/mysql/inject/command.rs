//! The arguments with which a container calls `mysqld`.

use crate::database::mysql::Setting;
use crate::database::mysql::settings::is_name;
use crate::injection::facts::Judge;
use crate::injection::shell;
use crate::injection::start::{self, Obstacle, POD, Server, is_known};
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};

/// The short options that take a value, with their names.
const SHORT: [(&str, &str); 6] = [
    ("-C", "character_set_server"),
    ("-P", "port"),
    ("-b", "basedir"),
    ("-h", "datadir"),
    ("-t", "tmpdir"),
    ("-u", "user"),
];

/// Options that may differ between pods, because the pilot replaces them.
const PER_POD: &str = "server_id|report_host|log_bin|relay_log";

const USE_ARGS: &str = "remove `command`, and pass the options in `args` or in a ConfigMap at /etc/mysql/conf.d. For a running \
                        server, keep them all, above all datadir and the certificates. The pilots set server_id and \
                        replication. Move other steps to an init container or /docker-entrypoint-initdb.d";

const SERVER: Server =
    Server { program: "mysqld", starters: r"exec|(.*/)?(docker-)?entrypoint\.sh|(.*/)?mysqld", remedy: USE_ARGS };

/// The options on the server's command line.
pub(super) fn arguments(judge: &Judge<'_>, container: &str) -> Result<Vec<Setting>, Obstacle> {
    let variables = start::variables(judge, container);
    let mut settings: Vec<Setting> = Vec::new();
    for word in SERVER.arguments(judge, container)? {
        let word = shell::expand(&word, &variables);
        if let Some(setting) = option(&word) {
            settings.push(setting);
        } else if let Some(last) = settings.last_mut().filter(|last| last.value.is_none() && !word.starts_with('-')) {
            last.value = Some(word);
        } else {
            let name = word.split('=').next().unwrap_or_default();
            let found = format!("calling mysqld with the argument {}", quoted(name));
            return Err(Obstacle { found, remedy: "write each option as one argument, in the form --NAME=VALUE" });
        }
    }
    for setting in settings.iter().filter(|setting| !matches(PER_POD, setting.variable())) {
        if !is_known(setting.text()) || setting.text().contains(POD) {
            let found = format!("calling mysqld with a value of {} that only the pod knows", quiet(&setting.name));
            return Err(Obstacle { found, remedy: "write the value out, or add its ConfigMap to the input" });
        }
    }
    Ok(settings)
}

fn option(word: &str) -> Option<Setting> {
    let Some(long) = word.strip_prefix("--") else {
        let (name, value) = SHORT.iter().find_map(|(flag, name)| Some((*name, word.strip_prefix(*flag)?)))?;
        return Some(Setting::new(name, Some(value).filter(|value| !value.is_empty())));
    };
    let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
    if !is_name(name) {
        return None;
    }
    Some(Setting::new(name, value))
}
