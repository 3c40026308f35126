//! The configuration files that a container gets from its volumes.

use super::facts::Judge;
use super::start::Obstacle;
use crate::manifest::{Map, Value};
use policies::policy::fault::{quiet, quoted};
use std::collections::BTreeMap;

/// The mounts of a container.
pub(crate) struct Mounted<'j, 'a> {
    pub(crate) judge: &'j Judge<'a>,
    pub(crate) container: &'j str,
    /// What to do about a volume whose files the input does not show.
    pub(crate) remedy: &'static str,
}

impl<'a> Mounted<'_, 'a> {
    /// The wanted files of a directory by their paths, with their text.
    pub(crate) fn list(
        &self,
        directory: &str,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, &'a str>, Obstacle> {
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
            files.extend(self.files(mount)?.into_iter().filter(|(path, _)| is_wanted(path)));
        }
        Ok(files)
    }

    /// The files of one mount, by their paths in the container.
    pub(super) fn files(&self, mount: &Value) -> Result<Vec<(String, &'a str)>, Obstacle> {
        let at = mount.text_at(&["mountPath"]).unwrap_or_default().trim_end_matches('/');
        let part = mount.text_at(&["subPath"]).unwrap_or_default();
        let mut files = Vec::new();
        for (name, text) in self.volume(mount, at)? {
            match name.strip_prefix(part) {
                Some(_) if part.is_empty() => files.push((format!("{at}/{name}"), text)),
                Some(rest) if rest.is_empty() || rest.starts_with('/') => files.push((format!("{at}{rest}"), text)),
                Some(_) | None => {}
            }
        }
        Ok(files)
    }

    /// The files in a mount's volume, by their paths within it.
    fn volume(&self, mount: &Value, at: &str) -> Result<Vec<(&'a str, &'a str)>, Obstacle> {
        let set: &'a Value = self.judge.set;
        let obstacle = |what: &str| Obstacle {
            found: format!("taking options at {} from {what}", quoted(at)),
            remedy: self.remedy,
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
