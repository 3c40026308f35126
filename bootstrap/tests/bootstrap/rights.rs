//! The Role is narrow, and every rule says which feature needs it.

use bootstrap::cluster::{GROUP, roles};
use bootstrap::database::cassandra::PROFILE as CASSANDRA;
use bootstrap::manifest::{Value, print};
use bootstrap::rbac::{self, Subject};
use bootstrap::rights::{Access, Rule, cluster_rules, rules};
use policies::world::Kept;
use std::collections::BTreeSet;

use crate::support::golden;

fn subject() -> Subject {
    Subject {
        set: "orders".into(),
        namespace: Some("shop".into()),
        account: None,
        document: Some(Kept::Object),
        racks: true,
    }
}

#[test]
fn the_printed_rights_are_the_pinned_ones() {
    let objects = rbac::objects(&CASSANDRA, &subject(), &CASSANDRA.labels("orders"));
    golden("rbac.yaml", &print::yaml(&objects).unwrap());
}

#[test]
fn what_belongs_to_no_namespace_is_read_only_by_rights_of_their_own() {
    let objects = rbac::cluster_objects(&CASSANDRA, &subject(), "shop", &CASSANDRA.labels("orders"));
    golden("rbac-nodes.yaml", &print::yaml(&objects).unwrap());
}

/// Kubernetes lets nobody grant what he may not do himself.
#[test]
fn who_administers_a_namespace_may_give_pilots_what_they_need_of_documents() {
    let [edit, view] = roles();
    for label in ["aggregate-to-edit", "aggregate-to-admin"] {
        assert_eq!(edit["metadata"]["labels"][format!("rbac.authorization.k8s.io/{label}")], "true");
    }
    assert_eq!(view["metadata"]["labels"]["rbac.authorization.k8s.io/aggregate-to-view"], "true");
    let may = |role: &serde_json::Value, rule: Rule, verb: &str| {
        let has = |of: &serde_json::Value, word: &str| of.as_array().unwrap().iter().any(|one| one == word);
        let allows = |one: &serde_json::Value| {
            has(&one["apiGroups"], rule.group())
                && has(&one["resources"], rule.resource(&CASSANDRA))
                && has(&one["verbs"], verb)
        };
        role["rules"].as_array().unwrap().iter().any(allows)
    };
    let granted = rules(Some(Kept::Object), true);
    let ours = granted.iter().filter(|(rule, _)| [GROUP, "events.k8s.io"].contains(&rule.group()));
    let mut verbs = 0;
    for (rule, verb) in ours.flat_map(|(rule, verbs)| verbs.iter().map(|verb| (*rule, *verb))) {
        assert!(may(&edit, rule, verb), "{verb} on {}", rule.resource(&CASSANDRA));
        verbs += 1;
    }
    assert_eq!(verbs, 7, "reading and watching the document, telling in it, three for pilots, and Events");
    assert!(may(&view, Rule::Pilots, "list") && !may(&view, Rule::Pilots, "create"));
}

#[test]
fn an_account_that_is_there_gets_the_rights_and_none_is_made() {
    let subject = Subject { account: Some("db".into()), namespace: None, ..subject() };
    let objects = rbac::objects(&CASSANDRA, &subject, &CASSANDRA.labels("orders"));
    let kinds: Vec<&str> = objects.iter().filter_map(|o| o.get("kind")?.text()).collect();
    assert_eq!(kinds, ["Role", "RoleBinding"]);
    let binding = Value::from(objects[1].clone());
    assert_eq!(binding.list_at(&["subjects"])[0].name(), Some("db"));
    assert_eq!(binding.at(&["subjects"]).map(|_| binding.at(&["metadata", "namespace"])), Some(None));
}

#[test]
fn every_access_is_listed_once_and_no_rule_allows_more_than_they_need() {
    let all: BTreeSet<Access> = Access::ALL.into_iter().collect();
    assert_eq!(all.len(), Access::ALL.len());
    let allowed: BTreeSet<_> = Kept::ALL.into_iter().flat_map(|kept| rules(Some(kept), true)).collect();
    let all = allowed
        .iter()
        .map(|(_, verbs)| verbs.iter().filter(|verb| **verb != "watch").collect::<BTreeSet<_>>().len())
        .sum::<usize>()
        + cluster_rules().len();
    assert_eq!(all, Access::ALL.len(), "a verb of a rule that no access needs, or two accesses for one verb");
}

#[test]
fn nothing_can_be_deleted_or_escalated_and_no_secret_is_read() {
    for (rule, verbs) in Kept::ALL.into_iter().flat_map(|kept| rules(Some(kept), true)) {
        assert!(!rule.why(&CASSANDRA).is_empty());
        for verb in verbs {
            let watches_one_object = verb == "watch" && rule.objects("orders").len() == 1;
            assert!(
                watches_one_object || ["get", "list", "create", "update", "patch"].contains(&verb),
                "{verb} on {}",
                rule.resource(&CASSANDRA)
            );
        }
        assert!(!["secrets", "nodes", "pods/exec", "serviceaccounts"].contains(&rule.resource(&CASSANDRA)));
    }
}

#[test]
fn without_racks_no_set_but_the_clusters_own_may_be_touched() {
    let granted = Kept::ALL.into_iter().flat_map(|kept| rules(Some(kept), false));
    for (rule, _) in granted.filter(|(rule, _)| rule.resource(&CASSANDRA) == "statefulsets") {
        assert_eq!(rule.objects("orders"), ["orders"]);
    }
}
