//! What a manifest shows of a container's start: its variables, its script and its mounted files.

use super::facts::Judge;
use super::shell;
use crate::manifest::Value;
use crate::profile::rules::matches;
use std::collections::BTreeMap;

/// Stands for the pod's name in a value.
pub(crate) const POD: &str = "{pod}";

/// Why the input does not show the server's options.
pub(crate) struct Obstacle {
    pub(crate) found: String,
    pub(crate) remedy: &'static str,
}

/// Whether the input shows this value.
pub(crate) fn is_known(value: &str) -> bool {
    !value.contains('$')
}

/// The container's variables, with the fields of the pod that the manifest determines.
pub(crate) fn variables(judge: &Judge<'_>, container: &str) -> BTreeMap<String, String> {
    // `$(hostname)` calls the program, which prints the same as the shell's variable.
    let mut fields = BTreeMap::from(["HOSTNAME", "hostname"].map(|name| (name.to_owned(), POD.to_owned())));
    for variable in judge.in_database(container, "env") {
        let path = variable.text_at(&["valueFrom", "fieldRef", "fieldPath"]);
        if let (Some(name), Some(value)) = (variable.name(), path.and_then(|path| field(judge.set, path))) {
            fields.insert(name.to_owned(), value.to_owned());
        }
    }
    let mut all = fields.clone();
    for (name, value) in judge.environment(container).variables {
        let value = match value {
            Some(value) => shell::expand(&value, &fields),
            None => fields.get(&name).cloned().unwrap_or_else(|| format!("${name}")),
        };
        all.insert(name, value);
    }
    all
}

fn field<'a>(set: &'a Value, path: &str) -> Option<&'a str> {
    match path {
        "metadata.name" => Some(POD),
        "metadata.namespace" => set.text_at(&["metadata", "namespace"]),
        _ => {
            let (section, key) = path.strip_prefix("metadata.")?.strip_suffix("']")?.split_once("['")?;
            set.text_at(&["spec", "template", "metadata", section, key])
        }
    }
}

/// The script that this command runs, if it is written out or in a ConfigMap of the input.
pub(crate) fn script(judge: &Judge<'_>, container: &str, words: &[String]) -> Option<String> {
    let (program, arguments) = words.split_first()?;
    let mut file = program;
    if matches("(.*/)?(a|ba|da)?sh", program) {
        file = arguments.iter().find(|argument| !matches("-.*|errexit|nounset|pipefail|xtrace", argument))?;
        if arguments.iter().any(|argument| matches("-[a-z]*c[a-z]*", argument)) {
            return Some(file.clone());
        }
    }
    let (mount, name) = mounted_file(judge, container, file)?;
    judge.config_map_entry(mount, &name).map(str::to_owned)
}

/// The mount that holds a file, and the file's path within the volume.
pub(crate) fn mounted_file<'a>(judge: &Judge<'a>, container: &str, file: &str) -> Option<(&'a Value, String)> {
    file_in(judge.in_database(container, "volumeMounts"), file)
}

/// The same among the mounts of any container.
pub(crate) fn file_in<'a>(mounts: &'a [Value], file: &str) -> Option<(&'a Value, String)> {
    let mount_at = |path: &str| {
        mounts.iter().find(|mount| mount.text_at(&["mountPath"]).is_some_and(|own| own.trim_end_matches('/') == path))
    };
    if let Some(mount) = mount_at(file) {
        return Some((mount, mount.text_at(&["subPath"])?.to_owned()));
    }
    let (directory, name) = file.rsplit_once('/')?;
    let mount = mount_at(directory)?;
    let path = match mount.text_at(&["subPath"]) {
        Some(inner) => format!("{inner}/{name}"),
        None => name.to_owned(),
    };
    Some((mount, path))
}

/// Whether a container gets this file from a volume that is not an `emptyDir`.
pub(crate) fn is_provided(judge: &Judge<'_>, container: &str, file: &str) -> bool {
    let Some((mount, _)) = mounted_file(judge, container, file) else { return false };
    let volumes = judge.set.list_at(&["spec", "template", "spec", "volumes"]);
    volumes.iter().any(|volume| volume.name() == mount.name() && volume.at(&["emptyDir"]).is_none())
}

/// The Secret and its key that a container with these mounts sees as this file.
pub(crate) fn secret_entry<'a>(judge: &Judge<'a>, mounts: &[Value], file: &str) -> Option<(&'a str, String)> {
    let (mount, path) = file_in(mounts, file)?;
    let volumes = judge.set.list_at(&["spec", "template", "spec", "volumes"]);
    let secret = volumes.iter().find(|volume| volume.name() == mount.name())?.at(&["secret"])?;
    let key = match secret.list_at(&["items"]) {
        [] => path.as_str(),
        items => items.iter().find(|item| item.text_at(&["path"]) == Some(path.as_str()))?.text_at(&["key"])?,
    };
    // A name with a variable differs between pods.
    if key.contains(['$', '{']) {
        return None;
    }
    Some((secret.text_at(&["secretName"])?, key.to_owned()))
}

/// How a container may start a server.
pub(crate) struct Server {
    pub(crate) program: &'static str,
    /// A pattern for the words that lead to the server without changing its options.
    pub(crate) starters: &'static str,
    /// What to do about any other start.
    pub(crate) remedy: &'static str,
}

impl Server {
    /// The words after the server's name. A script must do nothing else, because it is no longer run.
    pub(crate) fn arguments(&self, judge: &Judge<'_>, container: &str) -> Result<Vec<String>, Obstacle> {
        let text = |word: &Value| word.text().map_or_else(|| serde_json::json!(word).to_string(), str::to_owned);
        let command = judge.in_database(container, "command");
        let mut words: Vec<String> = command.iter().chain(judge.in_database(container, "args")).map(text).collect();
        let mut needs_program = !command.is_empty();
        if let Some(script) = script(judge, container, &words) {
            let mut lines = shell::commands(&script);
            lines.retain(|line| line.first().is_some_and(|first| !matches("set|echo", first)) || writes_file(line));
            let [line] = lines.as_slice() else {
                return Err(Obstacle {
                    found: format!("running a script that does more than start {}", self.program),
                    remedy: self.remedy,
                });
            };
            words.clone_from(line);
            needs_program = true;
        }
        let starters = words.iter().take_while(|word| !word.starts_with('-') && matches(self.starters, word)).count();
        let rest = words.split_off(starters);
        if (needs_program && starters == 0) || rest.first().is_some_and(|word| !word.starts_with(['-', '$'])) {
            let found = format!("running a program or script whose call of {} is not in the input", self.program);
            return Err(Obstacle { found, remedy: self.remedy });
        }
        Ok(rest)
    }
}

fn writes_file(line: &[String]) -> bool {
    line.iter().any(|word| word.contains('>'))
}
