//! Where a member keeps its data.

use super::files::value_of;
use super::image_of;
use crate::database::postgresql::{Setting, upgrade};
use crate::injection::Options;
use crate::injection::database::RESTART_LOSES_DATA;
use crate::injection::facts::{Judge, in_env};
use crate::injection::start;
use crate::profile::rules::matches;
use policies::policy::fault::quoted;

/// The volume that the images of 18 declare.
const HOME: &str = "/var/lib/postgresql";
/// The volume that the images up to 17 declare, which is also their data directory.
const DATA_OF_17: &str = "/var/lib/postgresql/data";

/// The data directory within the volume if the container's own is not usable. The driver moves an adopted root there.
const SUBDIRECTORY: &str = "pgdata";
/// The names in the volume that the pilot uses.
const TAKEN: &str = r"\..*|before-upgrade|launcher|pilot|retired|staged";

const VARIABLE: &str = "PGDATA";

/// The path of the data directory within the volume. It is empty for an adopted one at the root.
pub(super) fn data_directory(
    judge: &mut Judge<'_>,
    container: &str,
    settings: &[Setting],
    volume: &str,
    options: &Options,
) -> String {
    // The image's default changes with its major version, but the data stays where it is.
    if let Some(earlier) = judge.earlier_driver.and_then(|driver| driver.text_at(&["data"])) {
        return earlier.to_owned();
    }
    let major = upgrade::major_of(image_of(judge, container));
    let major = major.unwrap_or(if volume == HOME { 18 } else { 17 });
    let Some(directory) = configured(judge, container, settings, major, options) else {
        let rule = "have a value that the input shows, because it names the directory with the data";
        let remedy = "set it in `env` to the result of `SHOW data_directory`, or add the ConfigMaps and Secrets of `envFrom` \
                      to the input";
        judge.conflict(&in_env(container, VARIABLE), "known only to the pod", rule, remedy);
        return String::new();
    };
    let directory = directory.trim_end_matches('/');
    match (within(directory, volume, major), options.adopt) {
        (Some(""), true) => {
            judge
                .notes
                .push(format!("the first start moves the data to {volume}/{SUBDIRECTORY}, by renaming its files"));
            return String::new();
        }
        (Some("") | None, false) => {}
        (Some(path), _) => return path.to_owned(),
        (None, true) => {
            let rule = format!("be on the PVC at {volume}, under a name that the pilot does not use");
            let remedy = format!(
                "if the data is outside the PVC, {RESTART_LOSES_DATA}: leave the pod running, and import it \
                 into a new cluster (docs/tasks/import.md)"
            );
            judge.conflict(&in_env(container, VARIABLE), &quoted(directory), &rule, &remedy);
        }
    }
    SUBDIRECTORY.to_owned()
}

/// The data directory of the container without pilots, unless only the pod knows it.
fn configured(
    judge: &Judge<'_>,
    container: &str,
    settings: &[Setting],
    major: u32,
    options: &Options,
) -> Option<String> {
    if let Some(directory) = value_of(settings, "data_directory") {
        return Some(directory.to_owned());
    }
    match start::variables(judge, container).remove(VARIABLE) {
        Some(directory) if start::is_known(&directory) => Some(directory),
        Some(_) => None,
        None if options.adopt && !judge.environment(container).unseen.is_empty() => None,
        None if major < 18 => Some(DATA_OF_17.to_owned()),
        None => Some(format!("{HOME}/{major}/docker")),
    }
}

/// The path of a directory within the volume, if the pilot can use it.
fn within<'d>(directory: &'d str, volume: &str, major: u32) -> Option<&'d str> {
    // A volume that the image declares hides that part of a PVC that is mounted above it.
    let declared = if major < 18 { DATA_OF_17 } else { HOME };
    if below(directory, declared).is_some() && below(volume, declared).is_none() {
        return None;
    }
    let path = below(directory, volume)?;
    let is_usable = |name: &str| matches(r"[-.\w]+", name) && !matches(TAKEN, name);
    if path.is_empty() || path.split('/').all(is_usable) { Some(path) } else { None }
}

/// The rest of a path that is `parent` or lies below it.
fn below<'p>(path: &'p str, parent: &str) -> Option<&'p str> {
    match path.strip_prefix(parent)? {
        "" => Some(""),
        rest => rest.strip_prefix('/'),
    }
}
