//! Refuses new access to a declared database that includes another, or is part of one. Pure.
//!
//! The users of the outer database could read and delete the inner one's data, although the values seem to keep them apart.

use bootstrap::access::declared::DeclaredUser;
use policies::assess::approval::APPROVE;

/// The value of [`APPROVE`] on a user's Secret that accepts the overlap.
pub(super) const APPROVAL: &str = "nested-database";

/// Two declared databases, of which one includes the other.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the database {outer:?} includes {inner:?}, so its users could use both: rename one. If you intend it, run \
     `kubectl annotate secret {secret} {APPROVE}={APPROVAL}`"
)]
pub(crate) struct NestedDatabase {
    outer: String,
    inner: String,
    secret: String,
}

/// Checks a user that has no access to its database yet. `secret` is the name of its Secret.
pub(super) fn check(
    user: &DeclaredUser,
    secret: &str,
    declared: &[DeclaredUser],
    includes: impl Fn(&str, &str) -> bool,
) -> Result<(), NestedDatabase> {
    for other in declared {
        let pairs = [(&user.database, &other.database), (&other.database, &user.database)];
        for (outer, inner) in pairs {
            if includes(outer, inner) {
                return Err(NestedDatabase { outer: outer.clone(), inner: inner.clone(), secret: secret.to_owned() });
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::access::declared::DeclaredAccess;

    fn owner(database: &str) -> DeclaredUser {
        DeclaredUser {
            name: database.to_owned(),
            database: database.to_owned(),
            access: DeclaredAccess::Owner,
            secret: None,
            password_secret: None,
        }
    }

    #[test]
    fn both_sides_of_a_nested_pair_are_refused() {
        let declared = ["shop", "shop-eu", "logs"].map(owner);
        let includes = |outer: &str, inner: &str| (outer, inner) == ("shop", "shop-eu");
        let [outer, inner, apart] = declared.each_ref().map(|user| check(user, "login", &declared, includes));
        assert_eq!(apart, Ok(()));
        assert_eq!(outer, inner);
        let message = outer.unwrap_err().to_string();
        assert!(message.contains(r#""shop" includes "shop-eu""#), "{message}");
        assert!(message.contains("secret login pilotmesh.io/approve=nested-database"), "{message}");
    }
}
