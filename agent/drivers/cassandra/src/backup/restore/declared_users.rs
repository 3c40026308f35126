//! Keeps a restore from giving a declared user the password or the access that it had in the backup. Pure.
//!
//! The pilots revoke an owner's own grants only while it is an owner, and set no password for a role that is not marked as
//! declared. So no later pass would correct what a restore has brought back.

use super::fit::Mode;
use super::grants::{self, field, role_names};
use super::plan::RestorePlan;
use crate::backup::datacenters::listing;
use crate::backup::roles::{self, Rows, parsed};
use crate::declared::access_role::AccessRole;
use bootstrap::access::declared::AccessLevel;
use driver_core::accounts::Grant;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A grant of the backup that would have given a declared user more than its access.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Withheld {
    user: String,
    resource: String,
}

/// The resource of a grant `ON ALL KEYSPACES`.
const ALL_KEYSPACES: &str = "data";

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
            withheld.extend(remove_wider_access(saved, user, access));
            withheld.extend(remove_earlier_access(saved, user, access));
        }
    }
    let returning = &role_names(saved) - &role_names(live);
    for (user, grant) in declared {
        if returning.contains(user) {
            let access = AccessRole { access: grant.access, keyspace: &grant.database, datacenter };
            withheld.extend(remove_wider_access(saved, user, access));
            withheld.extend(remove_earlier_access(saved, user, access));
            mark_without_password(saved, user, access);
        }
    }
    withheld
}

/// Names the users who do not get back a grant that this restore would otherwise have made.
pub(super) fn note(plan: &RestorePlan, withheld: &[Withheld]) -> Option<String> {
    let is_restored = |grant: &&Withheld| {
        if grant.resource == ALL_KEYSPACES {
            plan.restores_roles
        } else {
            plan.mode != Mode::Rename && grants::has(&plan.schema, &grant.resource)
        }
    };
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

/// This role, and all whose permissions it inherits.
fn with_ancestors(rows: &Rows, name: &str) -> BTreeSet<String> {
    let mut seen = BTreeSet::from([name.to_owned()]);
    let mut pending = vec![name.to_owned()];
    while let Some(name) = pending.pop() {
        let Some(role) = find(rows, &name) else { continue };
        pending.extend(parents(&role).map(str::to_owned).filter(|parent| seen.insert(parent.clone())));
    }
    seen
}

/// The members of a superuser are superusers too.
fn is_superuser(rows: &Rows, name: &str) -> bool {
    with_ancestors(rows, name).iter().filter_map(|name| find(rows, name)).any(|role| role["is_superuser"] == true)
}

/// Whether a grant allows more in the keyspace than this access.
fn exceeds(grant: &Value, now: AccessRole<'_>) -> bool {
    let allowed: &[&str] = match now.access {
        AccessLevel::Owner => return false,
        AccessLevel::ReadWrite => &["SELECT", "EXECUTE", "MODIFY"],
        AccessLevel::ReadOnly => &["SELECT", "EXECUTE"],
    };
    let resource = field(grant, "resource");
    let mut permissions = grant["permissions"].as_array().into_iter().flatten().filter_map(Value::as_str);
    (resource == ALL_KEYSPACES || now.covers(resource)) && permissions.any(|permission| !allowed.contains(&permission))
}

/// Removes what makes a user a superuser. If it had another access in the backup, it also loses the groups and the grants on all
/// keyspaces that allow more than this one.
fn remove_wider_access(saved: &mut Rows, user: &str, now: AccessRole<'_>) -> Vec<Withheld> {
    let Some(mut role) = remove(saved, roles::ROLES, |row| row["role"] == user).pop() else { return Vec::new() };
    let is_changed = !parents(&role).filter_map(AccessRole::parse).any(|held| held.is_like(now));
    let is_wider = |group: &String| {
        let holders = with_ancestors(saved, group);
        let mut grants = parsed(saved, roles::PERMISSIONS).filter(|grant| holders.contains(field(grant, "role")));
        let is_group = AccessRole::parse(group).is_none();
        is_superuser(saved, group) || (is_changed && is_group && grants.any(|grant| exceeds(&grant, now)))
    };
    let (left, kept): (Vec<String>, Vec<String>) = parents(&role).map(str::to_owned).partition(is_wider);
    remove(saved, roles::MEMBERS, |row| row["member"] == user && left.iter().any(|group| row["role"] == *group));
    let is_outdated = |grant: &Value| is_changed && grant["resource"] == ALL_KEYSPACES && exceeds(grant, now);
    let removed = remove(saved, roles::PERMISSIONS, |grant| grant["role"] == user && is_outdated(grant));
    let was_wider = role["is_superuser"] == true || !left.is_empty() || !removed.is_empty();
    role["is_superuser"] = json!(false);
    role["member_of"] = json!(kept);
    saved.entry(roles::ROLES.to_owned()).or_default().push(role.to_string());
    let withheld = Withheld { user: user.to_owned(), resource: ALL_KEYSPACES.to_owned() };
    Vec::from_iter(was_wider.then_some(withheld))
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
    let is_changed = !earlier.iter().any(|held| held.is_like(now));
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
            let expected =
                json!({ "role": "app", "is_superuser": false, "salted_hash": null, "member_of": ["auditors", READER] });
            assert_eq!(find(&rows, "app"), Some(expected));
            assert_eq!(column(&rows, roles::MEMBERS, "role"), ["auditors", READER]);
        }
    }

    #[test]
    fn unmarked_live_role_is_restored_as_saved() {
        assert_eq!(restored(app(&["chief"]), &app(&[])), app(&["chief"]));
    }

    #[test]
    fn declared_user_does_not_return_as_a_superuser() {
        let mut saved = app(&[]);
        let role = json!({ "role": "app", "is_superuser": true, "salted_hash": "old" });
        saved.insert(roles::ROLES.to_owned(), vec![role.to_string()]);
        for saved in [saved, app(&["chief"]), app(&["chief", READER])] {
            let rows = restored(saved, &Rows::new());
            assert!(!is_superuser(&rows, "app"));
            assert_eq!(column(&rows, roles::MEMBERS, "role"), [READER]);
            assert_eq!(find(&rows, "app").map(|role| role["salted_hash"].is_null()), Some(true));
        }
    }

    #[test]
    fn only_groups_and_grants_on_all_keyspaces_that_exceed_a_new_access_stay_out() {
        for live in [app(&[READER]), Rows::new()] {
            for (earlier, resource, permission, is_kept) in [
                (OWNER, ALL_KEYSPACES, "MODIFY", false),
                (OWNER, OWN, "DROP", false),
                (OWNER, ALL_KEYSPACES, "SELECT", true),
                (OWNER, OTHER, "MODIFY", true),
                (READER, ALL_KEYSPACES, "MODIFY", true),
            ] {
                let mut saved = app(&["group", earlier]);
                let grant = |role| json!({ "role": role, "resource": resource, "permissions": [permission] });
                saved.insert(roles::PERMISSIONS.to_owned(), vec![grant("app").to_string(), grant("group").to_string()]);
                let rows = restored(saved, &live);
                let kept = [
                    column(&rows, roles::PERMISSIONS, "role").contains(&"app".to_owned()),
                    column(&rows, roles::MEMBERS, "role").contains(&"group".to_owned()),
                    with_ancestors(&rows, "app").contains("group"),
                ];
                assert_eq!(kept, [is_kept; 3], "{earlier} with {permission} on {resource}");
            }
        }
    }

    #[test]
    fn only_a_grant_beyond_the_present_access_is_reported() {
        let reported = |now| enforce(&mut app(&[OWNER]), &app(&[now]), &BTreeMap::new(), "dc1");
        assert_eq!(reported(OWNER), []);
        assert_eq!(reported(READER), [Withheld { user: "app".to_owned(), resource: OWN.to_owned() }]);
    }
}
