//! Keeps a restore from giving a declared user the password or the access that it had in the backup. Pure.
//!
//! The pilots revoke an owner's own grants only while it is an owner, and set no password for a role that is not marked as
//! declared. So no later pass would correct what a restore has brought back.

use super::fit::Mode;
use super::grants::{self, field, role_names};
use super::plan::RestorePlan;
use crate::backup::datacenters::listing;
use crate::backup::roles::{self, Rows, parsed};
use crate::declared::AccessRole;
use bootstrap::internal::AccessLevel;
use driver_core::internal::accounts::Grant;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A grant of the backup that would have given a declared user more than its access.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Withheld {
    user: String,
    resource: String,
}

/// Changes the backup's rows so that they fit the declared users.
pub(super) fn enforce(
    saved: &mut Rows,
    live: &Rows,
    declared: &BTreeMap<String, Grant>,
    datacenter: &str,
) -> Vec<Withheld> {
    let mut withheld = Vec::new();
    // A live role is declared only if the pilots have marked it. The name alone may be that of another's role.
    for row in parsed(live, roles::ROLES) {
        let user = field(&row, "role");
        if let Some(access) = parents(&row).find_map(AccessRole::parse) {
            withheld.extend(remove_earlier_access(saved, user, access));
        }
    }
    let returning = &role_names(saved) - &role_names(live);
    for (user, grant) in declared {
        // The pilots leave a superuser as it is, so it needs its old password.
        if returning.contains(user) && !is_superuser(saved, user) {
            let access = AccessRole { access: grant.access, keyspace: &grant.database, datacenter };
            withheld.extend(remove_earlier_access(saved, user, access));
            mark_without_password(saved, user, access);
        }
    }
    withheld
}

/// Names the users who do not get back a grant that this restore would otherwise have made.
pub(super) fn note(plan: &RestorePlan, withheld: &[Withheld]) -> Option<String> {
    let is_restored = |grant: &&Withheld| plan.mode != Mode::Rename && grants::has(&plan.schema, &grant.resource);
    let users: BTreeSet<&String> = withheld.iter().filter(is_restored).map(|grant| &grant.user).collect();
    listing("declared users that do not get their earlier grants back", &Vec::from_iter(users))
}

/// The roles that this one is a member of.
fn parents(role: &Value) -> impl Iterator<Item = &str> {
    role["member_of"].as_array().into_iter().flatten().filter_map(Value::as_str)
}

fn find(rows: &Rows, name: &str) -> Option<Value> {
    parsed(rows, roles::ROLES).find(|row| row["role"] == name)
}

/// The members of a superuser are superusers too.
fn is_superuser(rows: &Rows, name: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut pending = vec![name.to_owned()];
    while let Some(name) = pending.pop() {
        let Some(role) = find(rows, &name) else { continue };
        if role["is_superuser"] == true {
            return true;
        }
        pending.extend(parents(&role).map(str::to_owned).filter(|parent| seen.insert(parent.clone())));
    }
    false
}

/// Removes the rows of a table that match, and returns them.
fn remove(rows: &mut Rows, table: &str, matches: impl Fn(&Value) -> bool) -> Vec<Value> {
    let (removed, kept): (Vec<Value>, Vec<Value>) = parsed(rows, table).partition(matches);
    if !removed.is_empty() {
        rows.insert(table.to_owned(), kept.iter().map(Value::to_string).collect());
    }
    removed
}

/// A user's own grant stays if it is on another keyspace, or if an administrator has added it to this same access.
fn remove_earlier_access(saved: &mut Rows, user: &str, now: AccessRole<'_>) -> Vec<Withheld> {
    let Some(role) = find(saved, user) else { return Vec::new() };
    let earlier: Vec<AccessRole<'_>> = parents(&role).filter_map(AccessRole::parse).collect();
    let is_changed = !earlier.iter().any(|held| held.access == now.access && held.keyspace == now.keyspace);
    let owns = |held: &AccessRole<'_>, resource: &str| held.access == AccessLevel::Owner && held.covers(resource);
    let is_outdated =
        |resource: &str| (is_changed && now.covers(resource)) || earlier.iter().any(|held| owns(held, resource));
    remove(saved, roles::MEMBERS, |row| row["member"] == user && AccessRole::parse(field(row, "role")).is_some());
    let removed = remove(saved, roles::PERMISSIONS, |row| row["role"] == user && is_outdated(field(row, "resource")));
    let resources = removed.iter().map(|row| field(row, "resource")).filter(|resource| !owns(&now, resource));
    resources.map(|resource| Withheld { user: user.to_owned(), resource: resource.to_owned() }).collect()
}

/// The next pass then gives the role the password in its Secret. Until then, it cannot log in.
fn mark_without_password(saved: &mut Rows, user: &str, access: AccessRole<'_>) {
    let Some(mut role) = remove(saved, roles::ROLES, |row| row["role"] == user).pop() else { return };
    let others = parents(&role).filter(|parent| AccessRole::parse(parent).is_none());
    let member_of: Vec<String> = others.map(str::to_owned).chain([access.name()]).collect();
    role["member_of"] = json!(member_of);
    role["salted_hash"] = Value::Null;
    saved.entry(roles::ROLES.to_owned()).or_default().push(role.to_string());
    let membership = json!({ "role": access.name(), "member": user });
    saved.entry(roles::MEMBERS.to_owned()).or_default().push(membership.to_string());
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWNER: &str = "pilotmesh-access:owner:shop:dc1";
    const READER: &str = "pilotmesh-access:readOnly:shop:dc1";
    const OWN: &str = "data/shop/items";
    const OTHER: &str = "data/stock/items";

    /// The role `app` with a grant in its keyspace and one in another, beside a superuser.
    fn app(member_of: &[&str]) -> Rows {
        let roles = [
            json!({ "role": "app", "salted_hash": "old", "member_of": member_of }),
            json!({ "role": "chief", "is_superuser": true }),
        ];
        let members = member_of.iter().map(|role| json!({ "role": role, "member": "app" }).to_string());
        let grants = [OWN, OTHER].map(|on| json!({ "role": "app", "resource": on, "permissions": ["MODIFY"] }));
        Rows::from([
            (roles::ROLES.to_owned(), roles.iter().map(Value::to_string).collect()),
            (roles::MEMBERS.to_owned(), members.collect()),
            (roles::PERMISSIONS.to_owned(), grants.iter().map(Value::to_string).collect()),
        ])
    }

    /// What is restored while `app` is declared as a reader of `shop`.
    fn restored(mut saved: Rows, live: &Rows) -> Rows {
        let grant = Grant { database: "shop".to_owned(), access: AccessLevel::ReadOnly };
        enforce(&mut saved, live, &BTreeMap::from([("app".to_owned(), grant)]), "dc1");
        saved
    }

    fn column(rows: &Rows, table: &str, name: &str) -> Vec<String> {
        parsed(rows, table).map(|row| field(&row, name).to_owned()).collect()
    }

    #[test]
    fn grants_of_an_earlier_access_stay_out_of_a_live_or_a_new_cluster() {
        for live in [app(&[READER]), Rows::new()] {
            for (earlier, expected) in [
                (&[OWNER][..], &[OTHER][..]),
                (&[], &[OTHER]),
                (&["pilotmesh-access:owner:stock:dc1"], &[]),
                (&["pilotmesh-access:readOnly:shop:renamed"], &[OWN, OTHER]),
            ] {
                let rows = restored(app(earlier), &live);
                assert_eq!(column(&rows, roles::PERMISSIONS, "resource"), expected, "{earlier:?}");
                assert!(column(&rows, roles::MEMBERS, "role").iter().all(|role| role == READER));
            }
        }
    }

    #[test]
    fn returning_role_is_marked_as_declared_and_has_no_password() {
        for earlier in [&["auditors"][..], &["auditors", OWNER]] {
            let rows = restored(app(earlier), &Rows::new());
            let expected = json!({ "role": "app", "salted_hash": null, "member_of": ["auditors", READER] });
            assert_eq!(find(&rows, "app"), Some(expected));
            assert_eq!(column(&rows, roles::MEMBERS, "role"), ["auditors", READER]);
        }
    }

    #[test]
    fn superuser_and_unmarked_live_role_are_restored_as_saved() {
        assert_eq!(restored(app(&["chief"]), &Rows::new()), app(&["chief"]));
        assert_eq!(restored(app(&[]), &app(&[])), app(&[]));
    }

    #[test]
    fn only_a_grant_beyond_the_present_access_is_reported() {
        let reported = |now| enforce(&mut app(&[OWNER]), &app(&[now]), &BTreeMap::new(), "dc1");
        assert_eq!(reported(OWNER), []);
        assert_eq!(reported(READER), [Withheld { user: "app".to_owned(), resource: OWN.to_owned() }]);
    }
}
