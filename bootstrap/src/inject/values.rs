//! `pilot inject --values`: checks the values against the file's StatefulSet, and injects with both.

use super::file::{Done, choose, faults, inject_one, read_file, shares_namespace};
use super::survey::survey;
use crate::database;
use crate::injection::edit::find;
use crate::injection::facts::in_container;
use crate::injection::values::Values;
use crate::injection::{self, Options, remove};
use crate::manifest::{Map, Value};
use crate::values::injected::Manifest;
use crate::values::{ChartValues, CheckedValues, ValuesError};
use policies::policy::fault::{Fault, FaultKind, Position};
use protocol::defaults::Field;

/// The flags that messages name, each with the value that replaces it. A flag precedes those that it begins with.
const FLAGS: [(&str, &str); 9] = [
    ("--credentials-secret", "`authentication.secret`"),
    ("--superuser-secret", "`authentication.superuser`"),
    ("--tls-secret", "`tls`"),
    ("--secure", "`secure`"),
    ("--platform-ids", "`pod.platformIds`"),
    ("--backup-destination", "`backup`"),
    ("--backup-claim", "`backup.claim`"),
    ("--ring-peer-cidr", "`ring.peerCidrs`"),
    ("--settings-configmap", "the values' `settings` or `jvmOptions`"),
];

/// Brings pilots into a file's StatefulSet, with all that the values declare.
///
/// Of the options, only those count that find the StatefulSet and its database, and an `image` that is not empty.
///
/// # Errors
/// With every reason why the values, or else the manifest, cannot be used.
pub fn inject_with_values(
    text: &str,
    source: &str,
    values: ChartValues,
    options: &Options,
) -> Result<Done, ValuesError> {
    let (documents, _) = read_file(text, source)?;
    let in_manifest = |found| faults(source, found);
    let (_, given) = choose(&documents, options.set.as_deref()).map_err(|fault| in_manifest(vec![fault]))?;
    if injection::was_adopted(given) {
        return Err(in_manifest(vec![adopted()]).into());
    }
    let plain = remove(given, &|_| Position::START).map_err(in_manifest)?.object;
    let others = documents.iter().filter_map(|document| document.object.as_ref());
    let others: Vec<&Map> = others.filter(|other| shares_namespace(other, given)).collect();
    let found = survey(&plain, &others, options).map_err(in_manifest)?;

    let set = Value::from(plain);
    let claims = set.list_at(&["spec", "volumeClaimTemplates"]);
    let claim = claims.iter().find(|claim| claim.text_at(&["metadata", "name"]) == Some(&found.claim));
    let has_derived_size = injection::size::wanted(given).is_some();
    let manifest = Manifest {
        profile: found.profile,
        set: &set,
        container: find(&set, &in_container(&found.container, &[])).unwrap_or(&Value::Nothing),
        claim: claim.unwrap_or(&Value::Nothing),
        has_derived_size,
        places_pods: injection::safeguards::places_pods(&set),
        pilot_image: Some(options.image.as_str()).filter(|image| !image.is_empty()),
    };
    let (CheckedValues { warnings, loaded, .. }, written) = values.check_for(&manifest)?;
    let database = database::of(found.profile);
    let mut cluster = loaded.cluster;
    cluster.metadata.namespace = set.text_at(&["metadata", "namespace"]).map(str::to_owned);
    let values = Values { cluster, resource: database.resource, root: loaded.root, written, warnings };

    let options = values.options(database.injection, options);
    let mut done = inject_one(text, source, &options, Some(&values)).map_err(|mut all| {
        for fault in &mut all.faults {
            for text in [&mut fault.path, &mut fault.found, &mut fault.rule, &mut fault.remedy] {
                *text = without_flags(text);
            }
        }
        all
    })?;
    if !has_derived_size && values.cluster.spec.omitted.contains(&Field::FollowMembers) {
        return Err(in_manifest(vec![unknown_owner_of_size()]).into());
    }
    done.notes = done.notes.iter().map(|note| without_flags(note)).collect();
    Ok(done)
}

fn without_flags(message: &str) -> String {
    let mut message = message.replace("repeat the --backup-* flags", "set `backup`");
    message = message.replace("repeat the flag", "repeat that value");
    for (flag, value) in FLAGS {
        message = message.replace(&format!("pass {flag}"), &format!("set {value}")).replace(flag, value);
    }
    message
}

/// `kubectl apply` resets `replicas` to 1 if the previous manifest had that field, and no pilot can prevent it.
fn unknown_owner_of_size() -> Fault {
    Fault {
        at: Position::START,
        path: "the value `followMembers`".to_owned(),
        kind: FaultKind::Missing,
        found: "missing".to_owned(),
        rule: "be set, because applying the output would scale a StatefulSet that already runs to one pod".to_owned(),
        remedy: "for a new cluster, add `followMembers: true` to the values. If it runs with pilots, follow \
                 docs/tasks/inject.md#move-from-flags. If it runs without, use `pilot adopt`"
            .to_owned(),
    }
}

fn adopted() -> Fault {
    Fault {
        at: Position::START,
        path: "the StatefulSet".to_owned(),
        kind: FaultKind::Conflict,
        found: "adopted".to_owned(),
        rule: "be injected without --values, because its server keeps its own configuration".to_owned(),
        remedy: "use the flags, or move it to the chart with `pilot adopt --values` (docs/tasks/adopt.md)".to_owned(),
    }
}
