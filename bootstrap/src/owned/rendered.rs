//! The Services and the disruption budget of a cluster: as they are rendered, and so as pilots keep them.

pub mod budget;

pub use crate::services::{all_objects, objects};

use super::racks::RACK_OF;
use super::{merge, owner, remove};
use crate::profile::Profile;
use policies::world::{Drift, ObjectRead, Owned};
use serde_json::{Value, json};

/// With this annotation, `ignore`, a person takes one of them over.
pub const DRIFT: &str = "pilotmesh.io/drift";

/// How one of them has drifted, in the cluster whose first set is this; none where it has not, or is not for pilots to correct.
/// The budget must let `unavailable` pods be unavailable.
pub fn drift(
    profile: &Profile,
    first: &ObjectRead,
    owned: &Owned,
    found: Option<&(ObjectRead, Value)>,
    unavailable: u64,
) -> Option<Drift> {
    let (_, meant) = all_objects(profile, &first.name, None).into_iter().find(|(one, _)| one == owned)?;
    let mut meant = json!(meant);
    if meant["spec"]["maxUnavailable"].is_u64() {
        meant["spec"]["maxUnavailable"] = json!(unavailable.max(1));
    }
    // A limit of 0 needs its annotation, or it would count as the user's below.
    if matches!(owned, Owned::Budget(_))
        && let Some(found) = found.filter(|(_, budget)| unavailable == 0 || budget::is_closed_by_pilots(budget))
        && let Some(change) = budget::allow_unavailable(found, unavailable)
    {
        return Some(change);
    }
    let Some((object, found)) = found else {
        meant["metadata"]["ownerReferences"] = owner(first);
        return Some(Drift::Missing(meant));
    };
    if found["metadata"]["annotations"][DRIFT] == "ignore" {
        return None;
    }
    // The client Service is rendered with this label if the first pool has dedicated managers.
    if *owned == Owned::Service(first.name.clone()) && found["spec"]["selector"][RACK_OF] == first.name {
        meant["spec"]["selector"][RACK_OF] = json!(first.name);
    }
    // Whoever forbids evictions means it: pilots honour a budget, and do not loosen it to get past. And of the two numbers only one may be.
    let most = &found["spec"]["maxUnavailable"];
    if *most == 0 || most == "0%" || !found["spec"]["minAvailable"].is_null() {
        remove(&mut meant, "/spec", "maxUnavailable");
    }
    merge::drift(object, found, &merge::merge(&Value::Null, &json!({ "spec": meant["spec"] }), found))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::cassandra::PROFILE as CASSANDRA;
    use crate::manifest::Map;
    use protocol::primary::ROLE_LABEL;

    fn selected_roles(profile: &Profile) -> Vec<(String, Value)> {
        let services = all_objects(profile, "orders", None).into_iter();
        let services = services.filter(|(owned, _)| matches!(owned, Owned::Service(_)));
        let role = |service: Map| json!(service)["spec"]["selector"][ROLE_LABEL].clone();
        services.map(|(owned, service)| (owned.name().to_owned(), role(service))).collect()
    }

    #[test]
    fn pilots_reopen_only_a_budget_that_they_have_closed() {
        let object = ObjectRead {
            name: "orders".to_owned(),
            uid: protocol::id::Uid::new("u"),
            version: policies::world::ResourceVersion("1".to_owned()),
            stamp: protocol::epoch::Epoch(1),
        };
        let owned = Owned::Budget("orders".to_owned());
        let limit_after = |limit: u64, note: Value, unavailable: u64| {
            let (_, rendered) =
                all_objects(&CASSANDRA, "orders", None).into_iter().find(|(one, _)| *one == owned).unwrap();
            let mut found = json!(rendered);
            found["spec"]["maxUnavailable"] = json!(limit);
            found["metadata"]["annotations"] = json!({ "pilotmesh.io/raised-to": note });
            let drift = drift(&CASSANDRA, &object, &owned, Some(&(object.clone(), found)), unavailable)?;
            let Drift::Changed { patch, .. } = drift else { return None };
            patch["spec"]["maxUnavailable"].as_u64()
        };
        assert_eq!(limit_after(1, Value::Null, 0), Some(0));
        assert_eq!(limit_after(0, json!("0"), 0), None);
        assert_eq!(limit_after(0, json!("0"), 1), Some(1));
        assert_eq!(limit_after(0, Value::Null, 1), None);
    }

    #[test]
    fn only_a_database_with_a_primary_routes_by_role() {
        let plain = json!([["orders-members", null], ["orders", null]]);
        assert_eq!(json!(selected_roles(&CASSANDRA)), plain);
        let routed = json!([["orders-members", null], ["orders", "primary"], ["orders-read", "replica"]]);
        assert_eq!(json!(selected_roles(&Profile { has_primary: true, ..CASSANDRA })), routed);
    }
}
