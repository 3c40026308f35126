//! Compares the owners and privileges of both sides, and corrects those of the copy.

use super::archive::Entry;
use super::catalog::{relations, schemas};
use super::schema::attempt;
use super::sides::major;
use crate::sql::{Connection, identifier, literal};
use driver_core::import::Outcome;
use std::collections::{BTreeMap, BTreeSet};

/// What `initdb`'s role owns on the source, that of this cluster owns here.
const EXTENSIONS: &str =
    "SELECT extname, pg_get_userbyid(nullif(extowner, 10)), extversion FROM pg_extension ORDER BY 1";

/// The role or `PUBLIC`, the privilege with any column, and whether it can be passed on.
type Grant = (String, String, bool);

struct Object {
    /// A newer extension may grant less on purpose.
    is_extensions: bool,
    grants: BTreeSet<Grant>,
}

/// By the object's name in `GRANT`.
async fn read(session: &Connection, has_maintain: bool) -> Outcome<BTreeMap<String, Object>> {
    let relations = relations();
    let schemas = schemas();
    let query = format!(
        "SET LOCAL quote_all_identifiers = on; \
         SELECT name, objid IS NOT NULL, (SELECT json_agg(json_build_array(\
                CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, privilege_type || part, is_grantable)) \
            FROM aclexplode(coalesce(acl, acldefault(kind::\"char\", owner))) \
            WHERE ({has_maintain} OR privilege_type <> 'MAINTAIN') AND (objid IS NULL OR grantee <> owner)) \
         FROM (SELECT tableoid, oid, 'TABLE ' || oid::regclass, '', relacl, 'r', relowner {relations} \
                AND relkind IN ('r', 'p', 'v', 'm', 'f') \
            UNION ALL SELECT tableoid, oid, 'SEQUENCE ' || oid::regclass, '', relacl, 's', relowner {relations} AND relkind = 'S' \
            UNION ALL SELECT 'pg_class'::regclass, attrelid, 'TABLE ' || attrelid::regclass, format(' (%I)', attname), attacl, 'c', 0 \
                FROM pg_attribute WHERE attacl IS NOT NULL AND NOT attisdropped AND attrelid IN (SELECT oid {relations}) \
            UNION ALL SELECT tableoid, oid, 'ROUTINE ' || oid::regprocedure, '', proacl, 'f', proowner FROM pg_proc c \
                WHERE pronamespace IN ({schemas}) \
                AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'i')) \
            UNION ALL SELECT tableoid, oid, 'TYPE ' || oid::regtype, '', typacl, 'T', typowner FROM pg_type \
                WHERE typnamespace IN ({schemas}) AND typarray <> 0 AND typtype <> 'm' \
            UNION ALL SELECT tableoid, oid, format('SCHEMA %I', nspname), '', nspacl, 'n', nspowner FROM pg_namespace \
                WHERE oid IN ({schemas}) \
            UNION ALL SELECT tableoid, oid, format('FOREIGN SERVER %I', srvname), '', srvacl, 'S', srvowner FROM pg_foreign_server \
         ) o (catalog, id, name, part, acl, kind, owner) LEFT JOIN pg_depend ON (classid, objid, deptype) = (catalog, id, 'e') \
         WHERE kind <> 'T' OR acl IS NOT NULL OR owner <> 10"
    );
    let mut objects = BTreeMap::new();
    for row in session.rows(&query).await? {
        let empty = Object { is_extensions: row.flag(1), grants: BTreeSet::new() };
        let object = objects.entry(row.text(0).replace("\"json\"", "json")).or_insert(empty);
        object.grants.extend(serde_json::from_str::<Vec<Grant>>(row.text(2)).unwrap_or_default());
    }
    Ok(objects)
}

/// The statements that make an object's privileges the wanted ones.
fn corrections(name: &str, wanted: &Object, found: &Object) -> Vec<String> {
    let mut statements = Vec::new();
    for (role, privilege, _) in found.grants.difference(&wanted.grants) {
        statements.push(format!("REVOKE {privilege} ON {name} FROM {role} CASCADE"));
    }
    for (role, privilege, is_grantable) in wanted.grants.difference(&found.grants) {
        let option = if *is_grantable { " WITH GRANT OPTION" } else { "" };
        statements.push(format!("GRANT {privilege} ON {name} TO {role}{option}"));
    }
    statements
}

/// Returns the differences that remain.
pub(super) async fn align(source: &Connection, target: &Connection) -> Outcome<Vec<String>> {
    let mut differences = align_extensions(source, target).await?;
    let has_maintain = major(source).await? >= 17;
    let wanted = read(source, has_maintain).await?;
    // A revocation also takes what was passed on, and the privileges on columns.
    for is_last in [false, false, true] {
        let mut is_equal = true;
        for (name, found) in read(target, has_maintain).await? {
            let statements = wanted.get(&name).map(|wanted| corrections(&name, wanted, &found)).unwrap_or_default();
            if statements.is_empty() {
                continue;
            }
            is_equal = false;
            if is_last {
                differences.push(format!("privileges differ: for the source's, run {}", statements.join("; ")));
            } else if !found.is_extensions {
                attempt(target, &statements.join("; ")).await?;
            }
        }
        if is_equal {
            break;
        }
    }
    Ok(differences)
}

async fn align_extensions(source: &Connection, target: &Connection) -> Outcome<Vec<String>> {
    let found = target.rows(EXTENSIONS).await?;
    let mut differences = Vec::new();
    for wanted in source.rows(EXTENSIONS).await? {
        let name = wanted.text(0);
        let Some(found) = found.iter().find(|found| found.text(0) == name) else { continue };
        if let Some(owner) = wanted.get(1).filter(|owner| *owner != found.text(1)) {
            // No statement changes the owner of one extension.
            let extension = format!(
                "pg_extension e, pg_database d WHERE extname = {} AND datname = current_database()",
                literal(name)
            );
            let sql = format!(
                "UPDATE pg_extension SET extowner = {}::regrole WHERE extname = {}; \
                 DELETE FROM pg_shdepend USING {extension} AND (dbid, classid, objid, deptype) = (d.oid, e.tableoid, e.oid, 'o'); \
                 INSERT INTO pg_shdepend SELECT d.oid, e.tableoid, e.oid, 0, 'pg_authid'::regclass, extowner, 'o' \
                 FROM {extension} AND extowner <> 10",
                literal(&identifier(owner)),
                literal(name)
            );
            target.execute(&sql).await?;
        }
        let [there, here] = [wanted.text(2), found.text(2)];
        if there != here {
            differences.push(format!("the extension {name} has version {there} on the source, and {here} here"));
        }
    }
    Ok(differences)
}

/// Names the objects that have another owner than on the source.
pub(super) fn other_owners(wanted: &[Entry], found: &[Entry]) -> Vec<String> {
    let owners: BTreeMap<String, &str> = found.iter().map(|entry| (entry.key(), entry.owner.as_str())).collect();
    let mut differences = Vec::new();
    for entry in wanted.iter().filter(|entry| entry.set_owner().is_some()) {
        if let Some(owner) = owners.get(&entry.key()).filter(|owner| **owner != entry.owner) {
            differences.push(format!("{entry} belongs to {:?} on the source, and to {owner:?} here", entry.owner));
        }
    }
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(role: &str, privilege: &str, is_grantable: bool) -> Object {
        let grant = (role.to_owned(), privilege.to_owned(), is_grantable);
        Object { is_extensions: false, grants: BTreeSet::from([grant]) }
    }

    #[test]
    fn differing_privilege_is_revoked_before_it_is_granted() {
        let wanted = object(r#""Web App""#, r#"SELECT ("a b")"#, true);
        let found = object(r#""Web App""#, r#"SELECT ("a b")"#, false);
        assert_eq!(
            corrections(r#"TABLE "s"."t""#, &wanted, &found),
            [
                r#"REVOKE SELECT ("a b") ON TABLE "s"."t" FROM "Web App" CASCADE"#,
                r#"GRANT SELECT ("a b") ON TABLE "s"."t" TO "Web App" WITH GRANT OPTION"#,
            ]
        );
        assert!(corrections(r#"TABLE "s"."t""#, &wanted, &wanted).is_empty());
    }
}
