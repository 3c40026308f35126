//! The rights of a set's pilots as Kubernetes objects.

use crate::labels::Labels;
use crate::manifest::tree::{Map, list, map};
use crate::names;
use crate::profile::Profile;
use crate::rights::rules;
use policies::world::Kept;

/// Whose rights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// The StatefulSet.
    pub set: String,
    /// Its namespace; none leaves it to whoever applies the objects.
    pub namespace: Option<String>,
    /// An account that is there already and gets the rights; none makes one of its own.
    pub account: Option<String>,
    /// The cluster has a document in the API, which pilots follow.
    pub document: Option<Kept>,
    /// That names racks.
    pub racks: bool,
}

/// The account, where it is to be made, its Role, and what binds them.
pub fn objects(profile: &Profile, subject: &Subject, labels: &Labels) -> Vec<Map> {
    let name = names::account(&subject.set);
    let account = subject.account.as_ref().unwrap_or(&name);
    let metadata =
        || map! { "name": &name }.with("namespace", subject.namespace.as_ref()).with("labels", Some(labels.object()));
    let mut objects = Vec::new();
    if subject.account.is_none() {
        objects.push(
            map! {
                "apiVersion": "v1",
                "kind": "ServiceAccount",
                "metadata": metadata(),
                "automountServiceAccountToken": false,
            }
            .note(
                "automountServiceAccountToken",
                "Only the pilot container mounts a token; the database container gets none.",
            ),
        );
    }
    objects.push(map! {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "Role",
        "metadata": metadata(),
        "rules": role(profile, subject),
    });
    objects.push(map! {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": metadata(),
        "roleRef": map! { "apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": &name },
        "subjects": list![map! { "kind": "ServiceAccount", "name": account }.with("namespace", subject.namespace.as_ref())],
    });
    objects
}

/// Adds the permission of `resizeInPlace` to the pilots' Role.
pub(crate) fn allow_resize(role: &mut Map) {
    let rule = map! { "apiGroups": list![""], "resources": list!["pods/resize"], "verbs": list!["patch"] };
    role.append("rules", [rule.about("Change the CPU and memory of running pods.")]);
}

fn role(profile: &Profile, subject: &Subject) -> Vec<Map> {
    let rule = |(rule, verbs): (crate::rights::Rule, Vec<&'static str>)| {
        let mut objects = rule.objects(&subject.set);
        if rule == crate::rights::Rule::Services && profile.has_primary {
            objects.push(names::read_service(&subject.set));
        }
        map! { "apiGroups": list![rule.group()], "resources": list![rule.resource(profile)] }
            .with("resourceNames", Some(objects).filter(|names| !names.is_empty()))
            .with("verbs", Some(verbs))
            .about(&rule.why(profile))
    };
    rules(subject.document, subject.racks).into_iter().map(rule).collect()
}
