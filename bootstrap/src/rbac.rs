//! The RBAC objects that `pilot rbac` prints.

pub use crate::permissions::{Subject, objects};

use crate::labels::Labels;
use crate::manifest::tree::{Map, list, map};
use crate::names;
use crate::profile::Profile;
use crate::rights::cluster_rules;

/// A ClusterRole to read volumes and nodes, and what binds the account to it. Names of such objects belong to the whole Kubernetes, so
/// they carry that of the namespace.
pub fn cluster_objects(profile: &Profile, subject: &Subject, namespace: &str, labels: &Labels) -> Vec<Map> {
    let own = names::account(&subject.set);
    let name = format!("{namespace}:{own}");
    let account = subject.account.as_ref().unwrap_or(&own);
    let metadata = || map! { "name": &name }.with("labels", Some(labels.object()));
    let rule = |(rule, verb): (crate::rights::Rule, &'static str)| {
        map! { "apiGroups": list![rule.group()], "resources": list![rule.resource(profile)], "verbs": list![verb] }
            .about(&rule.why(profile))
    };
    let rules: Vec<Map> = cluster_rules().into_iter().map(rule).collect();
    vec![
        map! { "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata(), "rules": rules },
        map! {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": metadata(),
            "roleRef": map! { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": &name },
            "subjects": list![map! { "kind": "ServiceAccount", "name": account, "namespace": namespace }],
        },
    ]
}
