//! How many members there are, where each keeps its data, and how clients reach the primary.

use super::files;
use crate::database::mysql::{MOST_MEMBERS, PROFILE, Setting};
use crate::injection::Options;
use crate::injection::companions::{identity, selects};
use crate::injection::edit::{find, keys};
use crate::injection::facts::{Judge, in_container};
use crate::manifest::{Map, Value};
use crate::names;
use crate::profile::rules::matches;
use crate::resource::Quantity;
use crate::resource::voters::even_size_warning;
use policies::fault::{quiet, quoted};
use protocol::primary::ROLE_LABEL;

/// The names in the volume that the pilot uses.
const TAKEN: &str = r"\..*|before-upgrade|launcher|pilot|retired|staged";
/// The memory of a member and a private server, in bytes.
const LEAST_MEMORY: u128 = 1280 << 20;

fn replicas(judge: &Judge<'_>) -> Option<u32> {
    u32::try_from(judge.set.at(&["spec", "replicas"])?.whole()?).ok()
}

pub(super) fn check_size(judge: &mut Judge<'_>, options: &Options) {
    let Some(replicas) = replicas(judge) else { return };
    let at = keys(&["spec", "replicas"]);
    if options.adopt && !judge.had_pilots && replicas > 1 {
        let rule = "be 1, because only a single server is adopted, and these pods may hold different data";
        let remedy = "if pod 0 has all data and takes all writes, scale to 1 and adopt it. Delete the other PVCs only after a \
                      backup, and then scale out. Otherwise load a dump into a new cluster";
        judge.conflict(&at, &replicas.to_string(), rule, remedy);
    } else if replicas > MOST_MEMBERS {
        let rule = format!("be at most {MOST_MEMBERS}, the largest size of a group");
        judge.conflict(&at, &replicas.to_string(), &rule, "use 3, 5, 7 or 9");
    }
}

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
        let remedy = "if the data is outside the PVC, any restart loses it: leave the pod running, and load a dump into a \
                      new cluster";
        judge.conflict(&in_container(container, &[]), &found, &rule, remedy);
    } else {
        judge
            .notes
            .push(format!("MySQL's data directory becomes {volume}/data, because {} is not usable", quoted(directory)));
    }
    None
}

/// What the user should know about the size, the memory, unread files and the Services.
pub(super) fn notes(judge: &Judge<'_>, container: &str) -> Vec<String> {
    let mut notes = Vec::from_iter(replicas(judge).and_then(|count| even_size_warning("spec.replicas", count)));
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
    let set = judge.own_name();
    notes.push(format!(
        "only the primary accepts writes. With --all, Service {} leads to it, and {} to the secondaries",
        quiet(&names::write_service(set)),
        quiet(&names::read_service(set))
    ));
    for service in judge.others.iter().copied().filter(|object| reaches_all_members(judge, object)) {
        let (_, name) = identity(service);
        let remedy = if judge.set.text_at(&["spec", "serviceName"]) == Some(name) {
            "move its clients to a Service for the primary".to_owned()
        } else {
            format!("once the pods have pilots, add `{ROLE_LABEL}: primary` to its selector")
        };
        notes
            .push(format!("warning: Service {} also leads to secondaries, which reject writes: {remedy}", quiet(name)));
    }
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

fn reaches_all_members(judge: &Judge<'_>, object: &Map) -> bool {
    let (kind, name) = identity(object);
    let selector = object.get("spec").and_then(|spec| spec.at(&["selector"])).and_then(Value::map);
    kind == "Service"
        && name != names::discovery(judge.own_name())
        && selector.is_some_and(|labels| !labels.is_empty() && selects(labels, judge.set))
}
