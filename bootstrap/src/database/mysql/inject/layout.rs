//! How many members there are, where each keeps its data, and how clients reach the primary.

use super::files;
use crate::database::mysql::{PROFILE, Setting};
use crate::injection::database::RESTART_LOSES_DATA;
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container};
use crate::injection::{Options, member_service, voters};
use crate::manifest::Value;
use crate::profile::rules::matches;
use crate::resource::Quantity;
use policies::policy::fault::quoted;

/// The names in the volume that the pilot uses.
const TAKEN: &str = r"\..*|before-upgrade|launcher|pilot|retired|staged";
/// The memory of a member and a private server, in bytes.
const LEAST_MEMORY: u128 = 1280 << 20;

/// The path of the data directory within the volume, unless the driver's default applies.
pub(super) fn data_directory(
    judge: &mut Judge<'_>,
    container: &str,
    settings: &[Setting],
    volume: &str,
    options: &Options,
) -> Option<String> {
    let configured = settings.iter().rfind(|setting| setting.variable() == "datadir");
    let directory = configured.map_or(PROFILE.data_dir, Setting::text).trim_end_matches('/');
    if directory == volume {
        return Some(String::new());
    }
    let is_within = |path: &str, parent: &str| format!("{path}/").starts_with(&format!("{parent}/"));
    // The image declares its data directory as a volume, which hides that part of a PVC that is mounted above it.
    let is_hidden = is_within(directory, PROFILE.data_dir) && !is_within(volume, PROFILE.data_dir);
    if let Some(path) = directory.strip_prefix(&format!("{volume}/"))
        && !is_hidden
        && path.split('/').all(|name| matches(r"[-.\w]+", name) && !matches(TAKEN, name))
    {
        return Some(path.to_owned());
    }
    if options.adopt {
        let found = format!("keeping its data in {}", quoted(directory));
        let rule = format!("keep it on the PVC at {volume}, under a name that the pilot does not use");
        let remedy = format!(
            "if the data is outside the PVC, {RESTART_LOSES_DATA}: leave the pod running, and import it \
             into a new cluster (docs/tasks/import.md)"
        );
        judge.conflict(&in_container(container, &[]), &found, &rule, &remedy);
    } else {
        judge
            .notes
            .push(format!("MySQL's data directory becomes {volume}/data, because {} is not usable", quoted(directory)));
    }
    None
}

/// What the user should know about the size, the memory, unread files and the Services.
pub(super) fn notes(judge: &Judge<'_>, container: &str) -> Vec<String> {
    let mut notes = Vec::from_iter(voters::size_warning(judge));
    match find(judge.set, &in_container(container, &["resources", "limits", "memory"])) {
        None => {
            notes.push(format!("set a memory limit for container {container}: the pilot sizes the buffer pool from it"))
        }
        Some(limit) if bytes(limit).is_some_and(|bytes| bytes < LEAST_MEMORY) => notes.push(format!(
            "warning: raise the memory limit of container {container} to 2Gi. A member needs about 600Mi, and a backup or \
             restore runs a second server beside it"
        )),
        Some(_) => {}
    }
    if judge.in_database(container, "ports").iter().any(is_x_protocol) {
        notes.push("X Protocol (port 33060) is off unless your options have mysqlx=ON".to_owned());
    }
    for path in files::unread_mounts(judge, container) {
        notes.push(format!(
            "warning: the official image reads no options from {} unless your my.cnf includes it. Use /etc/mysql/conf.d",
            quoted(path)
        ));
    }
    notes.extend(member_service::role_notes(judge));
    notes
}

fn bytes(quantity: &Value) -> Option<u128> {
    match quantity.text() {
        Some(text) => Some(Quantity::parse(text)?.units()),
        None => u128::try_from(quantity.whole()?).ok(),
    }
}

fn is_x_protocol(port: &Value) -> bool {
    port.at(&["containerPort"]).and_then(Value::whole) == Some(33060)
}
