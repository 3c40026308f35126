//! Settings compared with the pod that they are for. The chart's `_cautions.tpl` makes the same checks.

use super::given::{self, Given};
use crate::manifest::Value;
use crate::pod::DATABASE;
use crate::profile::Profile;
use crate::profile::cautions::Capacity;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Cluster, Quantity};
use policies::policy::fault::quiet;

const DIRECTORY_RULE: &str = "name a path on a volume of the database container";
const DIRECTORY_REMEDY: &str = "remove it, or mount a volume there";
/// What every container can write to.
const WRITABLE: [&str; 5] = ["/dev/shm", "/dev/null", "/dev/stdout", "/dev/stderr", "/proc/self/fd"];

/// Rejects a directory that cannot be written to, and warns of the rest.
pub(super) fn check(reader: &mut Reader, spec: &Found<'_>, cluster: &Cluster, warnings: &mut Vec<String>) {
    let profile = cluster.profile;
    let settings = given::settings(spec, "settings");
    if settings.is_empty() {
        return;
    }
    let Some(set) = cluster.render().ok().and_then(|mut objects| objects.pop()).map(Value::from) else { return };
    let containers = set.list_at(&["spec", "template", "spec", "containers"]);
    let Some(database) = containers.iter().find(|container| container.name() == Some(DATABASE)) else { return };
    let is_read_only = database.at(&["securityContext", "readOnlyRootFilesystem"]) == Some(&Value::Flag(true));
    let container = Container::of(&set, database, profile.data_dir);
    for Given { found, name, value } in settings {
        let value = value.unwrap_or_default();
        warnings.extend(container.warning(profile, &name, &value));
        if !container.lacks_directory(profile, &name, &value) {
            continue;
        }
        if is_read_only {
            reader.beyond(&found, &format!("{DIRECTORY_RULE}, whose root file system is read-only"), DIRECTORY_REMEDY);
        } else {
            warnings.push(Container::directory_warning(&name));
        }
    }
}

/// What a database container has.
pub(crate) struct Container<'a> {
    memory: Option<Quantity>,
    volume: Option<Quantity>,
    mounts: Vec<&'a str>,
}

impl<'a> Container<'a> {
    /// A container of this StatefulSet whose data volume is mounted at `data`.
    pub(crate) fn of(set: &Value, container: &'a Value, data: &str) -> Self {
        let mounts = container.list_at(&["volumeMounts"]);
        let path = |mount: &'a Value| mount.text_at(&["mountPath"]).unwrap_or_default().trim_end_matches('/');
        let claim = mounts.iter().find(|&mount| path(mount) == data).and_then(Value::name);
        let templates = set.list_at(&["spec", "volumeClaimTemplates"]);
        let template = templates.iter().find(|template| template.text_at(&["metadata", "name"]) == claim);
        Self {
            memory: container.at(&["resources", "limits", "memory"]).and_then(quantity),
            volume: template.and_then(|one| one.at(&["spec", "resources", "requests", "storage"])).and_then(quantity),
            mounts: mounts.iter().map(path).chain(WRITABLE).collect(),
        }
    }

    /// The warning for a setting that is risky or too large.
    pub(crate) fn warning(&self, profile: &Profile, name: &str, value: &str) -> Option<String> {
        let cautions = &profile.rules.cautions;
        if let Some(row) = cautions.risky.iter().find(|row| matches(row.names, name) && !matches(row.unless, value)) {
            return Some(format!("setting {} should {}: {}", quiet(name), row.rule, row.remedy));
        }
        let size = cautions.sizes.iter().find(|size| matches(size.names, name))?;
        let (capacity, what, consequence) = match size.of {
            Capacity::Memory => (self.memory.as_ref()?, "the memory limit", "the container can be killed"),
            Capacity::Volume => (self.volume.as_ref()?, "the volume", "the volume can fill up"),
        };
        if bytes(value, size.unit)?.saturating_mul(100) <= capacity.units().saturating_mul(size.percent.into()) {
            return None;
        }
        Some(format!(
            "setting {} is {}, more than {}% of {what} ({capacity}), so {consequence}: lower it, or enlarge {what}",
            quiet(name),
            quiet(value),
            size.percent
        ))
    }

    /// Whether the setting names a path that is on none of the container's volumes.
    pub(crate) fn lacks_directory(&self, profile: &Profile, name: &str, value: &str) -> bool {
        let is_mounted =
            |path: &str| self.mounts.iter().any(|mount| format!("{path}/").starts_with(&format!("{mount}/")));
        matches(profile.rules.cautions.directories, name)
            && value.split([':', ',']).any(|path| path.starts_with('/') && !is_mounted(path))
    }

    /// The warning for such a setting, if the image itself may have that directory.
    pub(crate) fn directory_warning(name: &str) -> String {
        format!(
            "setting {} should {DIRECTORY_RULE}, because the server must write there: {DIRECTORY_REMEDY}",
            quiet(name)
        )
    }
}

fn quantity(value: &Value) -> Option<Quantity> {
    match value.text() {
        Some(text) => Quantity::parse(text),
        None => Quantity::parse(&value.whole()?.to_string()),
    }
}

/// A size as the servers write it, such as `512M` or `1.5 GB`. All count in powers of 1024.
fn bytes(value: &str, unit: u64) -> Option<u128> {
    let suffix = value.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
    let number = value.strip_suffix(suffix)?;
    let unit = match suffix.trim().to_ascii_uppercase().as_str() {
        "" => u128::from(unit),
        "B" => 1,
        prefix => Quantity::parse(&format!("1{}i", prefix.trim_end_matches('B')))?.units(),
    };
    // In thousandths, to keep a fraction.
    Some(Quantity::parse(&format!("{number}k"))?.units().saturating_mul(unit) / 1000)
}
