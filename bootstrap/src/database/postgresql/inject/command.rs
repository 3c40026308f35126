//! The arguments with which a container calls `postgres`.

use crate::database::postgresql::Setting;
use crate::database::postgresql::settings::is_name;
use crate::injection::facts::Judge;
use crate::injection::shell;
use crate::injection::start::{self, Obstacle, POD, Server};
use policies::policy::fault::{quiet, quoted};

const SERVER: Server = Server {
    program: "postgres",
    starters: r"exec|(.*/)?docker-entrypoint\.sh|(.*/)?postgres",
    remedy: "remove `command`, and pass each setting in `args` as -c NAME=VALUE. For a running server, keep them \
             all, and set PGDATA to the result of `SHOW data_directory`. The pilots set up replication. Move other \
             steps to an init container or /docker-entrypoint-initdb.d",
};

/// The short options that take a setting's value.
const SHORT: [(&str, &str); 7] = [
    ("-B", "shared_buffers"),
    ("-D", "data_directory"),
    ("-N", "max_connections"),
    ("-S", "work_mem"),
    ("-h", "listen_addresses"),
    ("-k", "unix_socket_directories"),
    ("-p", "port"),
];

/// The short options that stand for a setting with its value.
const SWITCHES: [(&str, &str); 3] = [("-F", "fsync=off"), ("-i", "listen_addresses=*"), ("-l", "ssl=on")];

/// The settings on the server's command line, in their order.
pub(super) fn arguments(judge: &Judge<'_>, container: &str) -> Result<Vec<Setting>, Obstacle> {
    let variables = start::variables(judge, container);
    let mut words = SERVER.arguments(judge, container)?.into_iter().map(|word| shell::expand(&word, &variables));
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let Some(setting) = assignment(&word, &mut words).as_deref().and_then(setting_of) else {
            let start = word.split('=').next().unwrap_or_default();
            let found = format!("calling postgres with the argument {}", quoted(start));
            return Err(Obstacle { found, remedy: "write each setting as two arguments: -c and NAME=VALUE" });
        };
        if !is_literal(&setting.value) {
            let found = format!("calling postgres with a value of {} that only the pod knows", quiet(&setting.name));
            return Err(Obstacle { found, remedy: "write the value out, or add its ConfigMap to the input" });
        }
        settings.push(setting);
    }
    Ok(settings)
}

/// The `NAME=VALUE` that an option stands for. Its value may be the next word.
fn assignment(word: &str, rest: &mut impl Iterator<Item = String>) -> Option<String> {
    if let Some(long) = word.strip_prefix("--") {
        return Some(long.to_owned());
    }
    if let Some((_, text)) = SWITCHES.iter().find(|(flag, _)| *flag == word) {
        return Some((*text).to_owned());
    }
    let (flag, attached) = word.split_at_checked(2)?;
    let value = if attached.is_empty() { rest.next()? } else { attached.trim_start().to_owned() };
    if flag == "-c" {
        return Some(value);
    }
    let (_, name) = SHORT.iter().find(|(short, _)| *short == flag)?;
    Some(format!("{name}={value}"))
}

fn setting_of(assignment: &str) -> Option<Setting> {
    let (name, value) = assignment.split_once('=')?;
    let name = name.replace('-', "_");
    if !is_name(&name) {
        return None;
    }
    Some(Setting::new(&name, value))
}

/// Whether a value is the same in every pod, and known. The server itself resolves `$user`, `$libdir` and `$system`.
fn is_literal(value: &str) -> bool {
    let rest = value.replace("$user", "").replace("$libdir", "").replace("$system", "");
    start::is_known(&rest) && !rest.contains(POD)
}
