//! The option files that the server reads from a container's volumes.

use super::Obstacle;
use crate::database::mysql::Setting;
use crate::database::mysql::check::OPTION_PATHS;
use crate::database::mysql::option_file::{self, Line};
use crate::injection::facts::Judge;
use crate::manifest::{Map, Value};
use crate::profile::rules::matches;
use policies::fault::{quiet, quoted};
use std::collections::BTreeMap;

const MAIN_FILE: &str = "/etc/my.cnf";
const SECOND_FILE: &str = "/etc/mysql/my.cnf";
/// The directory that the image's own main file includes.
const DROP_INS: &str = "/etc/mysql/conf.d";
/// How many includes are followed in all, which ends a cycle.
const MOST_INCLUDES: usize = 200;

const USE_CONFIG_MAP: &str = "mount the options from a ConfigMap, and add that to the input. Omit server_id and replication, \
                              which the pilots set";

/// Whether this argument chooses the option files.
pub(super) fn selects_files(argument: &Setting) -> bool {
    matches("no_defaults|defaults_(extra_)?file", &argument.name)
}

/// The options in the files that a server with these arguments reads.
pub(super) fn settings(judge: &Judge<'_>, container: &str, arguments: &[Setting]) -> Result<Vec<Setting>, Obstacle> {
    let argument = |name: &str| arguments.iter().find(|argument| argument.name == name).map(Setting::text);
    let mut files = Files { judge, container, settings: Vec::new(), includes: 0 };
    if argument("no_defaults").is_some() {
        return Ok(Vec::new());
    }
    if let Some(path) = argument("defaults_file").filter(|path| *path != MAIN_FILE) {
        files.require(path)?;
        return Ok(files.settings);
    }
    if !files.read(MAIN_FILE)? {
        files.read_directory(DROP_INS)?;
    }
    if argument("defaults_file").is_none() {
        files.read(SECOND_FILE)?;
    }
    if let Some(path) = argument("defaults_extra_file") {
        files.require(path)?;
    }
    Ok(files.settings)
}

/// The mounts at paths from which other MySQL images read options, and the official one does not.
pub(super) fn unread_mounts<'a>(judge: &Judge<'a>, container: &str) -> Vec<&'a str> {
    let mut paths = judge.mount_paths(container);
    paths.retain(|path| matches(OPTION_PATHS, path) && matches(r".*/(my\.cnf|mysql\.conf)\.d(/.*)?", path));
    paths
}

struct Files<'j, 'a> {
    judge: &'j Judge<'a>,
    container: &'j str,
    settings: Vec<Setting>,
    includes: usize,
}

impl<'a> Files<'_, 'a> {
    fn require(&mut self, path: &str) -> Result<(), Obstacle> {
        if self.read(path)? {
            return Ok(());
        }
        Err(Obstacle { found: format!("reading {}, which is in no ConfigMap,", quoted(path)), remedy: USE_CONFIG_MAP })
    }

    /// Reads a file, and returns whether a volume provides it.
    fn read(&mut self, path: &str) -> Result<bool, Obstacle> {
        let (directory, _) = path.rsplit_once('/').unwrap_or_default();
        let Some(text) = self.list(directory, |file| file == path)?.remove(path) else { return Ok(false) };
        let lines = option_file::lines(text).map_err(|error| Obstacle {
            found: format!("reading {}, whose line {} is {},", quoted(path), error.line, error.found),
            remedy: error.remedy,
        })?;
        for (_, line) in lines {
            match line {
                Line::Setting(setting) => self.settings.push(setting),
                Line::Include(file) => {
                    self.count_include()?;
                    self.require(&file)?;
                }
                Line::IncludeDirectory(directory) => {
                    self.count_include()?;
                    self.read_directory(directory.trim_end_matches('/'))?;
                }
            }
        }
        Ok(true)
    }

    fn count_include(&mut self) -> Result<(), Obstacle> {
        self.includes += 1;
        if self.includes > MOST_INCLUDES {
            let found = "reading option files that include each other".to_owned();
            return Err(Obstacle { found, remedy: "remove the include that closes the cycle" });
        }
        Ok(())
    }

    fn read_directory(&mut self, directory: &str) -> Result<(), Obstacle> {
        let is_read = |file: &str| {
            file.rsplit_once('/').is_some_and(|(parent, name)| parent == directory && matches(r".*\.cnf", name))
        };
        for path in self.list(directory, is_read)?.into_keys() {
            self.read(&path)?;
        }
        Ok(())
    }

    /// The wanted files of a directory by their paths, with their text.
    fn list(&self, directory: &str, is_wanted: impl Fn(&str) -> bool) -> Result<BTreeMap<String, &'a str>, Obstacle> {
        let mut mounts = Vec::from_iter(self.judge.in_database(self.container, "volumeMounts"));
        // A deeper mount hides a part of one above it.
        mounts.sort_by_key(|mount| mount.text_at(&["mountPath"]).map(str::len));
        let mut files: BTreeMap<String, &'a str> = BTreeMap::new();
        for mount in mounts {
            let at = mount.text_at(&["mountPath"]).unwrap_or_default().trim_end_matches('/');
            let below = format!("{at}/");
            if !format!("{directory}/").starts_with(&below) && !is_wanted(at) {
                continue;
            }
            files.retain(|path, _| path != at && !path.starts_with(&below));
            let part = mount.text_at(&["subPath"]).unwrap_or_default();
            for (name, text) in self.volume(mount, at)? {
                let path = match name.strip_prefix(part) {
                    Some(_) if part.is_empty() => format!("{below}{name}"),
                    Some(rest) if rest.is_empty() || rest.starts_with('/') => format!("{at}{rest}"),
                    Some(_) | None => continue,
                };
                if is_wanted(&path) {
                    files.insert(path, text);
                }
            }
        }
        Ok(files)
    }

    /// The files in a mount's volume, by their paths within it.
    fn volume(&self, mount: &Value, at: &str) -> Result<Vec<(&'a str, &'a str)>, Obstacle> {
        let set: &'a Value = self.judge.set;
        let obstacle = |what: &str| Obstacle {
            found: format!("taking options at {} from {what}", quoted(at)),
            remedy: USE_CONFIG_MAP,
        };
        let volumes = set.list_at(&["spec", "template", "spec", "volumes"]);
        let volume = volumes.iter().find(|volume| volume.name() == mount.name()).unwrap_or(&Value::Nothing);
        if mount.at(&["subPathExpr"]).is_some() {
            return Err(obstacle("a path that only the pod knows"));
        }
        if volume.at(&["emptyDir"]).is_some() {
            if self.is_shared(mount) {
                return Err(obstacle("a volume that another container fills"));
            }
            return Ok(Vec::new());
        }
        let mut sources = Vec::from_iter(volume.list_at(&["projected", "sources"]));
        if sources.is_empty() {
            sources.push(volume);
        }
        let mut files = Vec::new();
        for source in sources {
            let source = source.at(&["configMap"]).ok_or_else(|| obstacle("a volume that is not a ConfigMap"))?;
            let name = source.name().unwrap_or_default();
            let object = self.judge.other("ConfigMap", name);
            let object =
                object.ok_or_else(|| obstacle(&format!("ConfigMap {}, which is not in the input,", quiet(name))))?;
            if object.get("binaryData").and_then(Value::map).is_some_and(|data| !data.is_empty()) {
                return Err(obstacle("a ConfigMap with binaryData"));
            }
            files.extend(entries(source, object));
        }
        Ok(files)
    }

    /// Whether another container mounts this volume.
    fn is_shared(&self, mount: &Value) -> bool {
        let containers = |kind: &str| self.judge.set.list_at(&["spec", "template", "spec", kind]);
        let all = containers("initContainers").iter().chain(containers("containers"));
        all.filter(|other| other.name() != Some(self.container))
            .flat_map(|other| other.list_at(&["volumeMounts"]))
            .any(|other| other.name() == mount.name())
    }
}

/// The files that a volume's `configMap` makes of that object.
fn entries<'a>(source: &'a Value, config_map: &'a Map) -> Vec<(&'a str, &'a str)> {
    let Some(data) = config_map.get("data").and_then(Value::map) else { return Vec::new() };
    let items = source.list_at(&["items"]);
    if items.is_empty() {
        return data.entries().iter().filter_map(|entry| Some((entry.key.as_str(), entry.value.text()?))).collect();
    }
    items
        .iter()
        .filter_map(|item| Some((item.text_at(&["path"])?, data.get(item.text_at(&["key"])?)?.text()?)))
        .collect()
}
