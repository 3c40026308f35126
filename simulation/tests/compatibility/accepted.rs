//! What this release breaks on purpose, and what users add to keep a cluster as it is. The changelog has a step for each.

use serde_json::{Value, json};

// None: the upgrade steps change defaults that neither the help nor a schema declares. The lines below cover those.
pub(crate) const FLAGS: &[&str] = &[];

// The comparison reports every changed pattern. This one accepts all earlier versions and those of four parts, so it needs no step.
pub(crate) const SCHEMAS: &[&str] = &[
    r#"bootstrap/chart/values.schema.json: /then/version had pattern "^(8\\.4|9\\.[0-9])\\.[0-9]{1,3}$", has "^(8\\.4|9\\.[0-9])(\\.[0-9]{1,3}){1,2}$""#,
];
pub(crate) const CRDS: &[&str] = &[
    r#"mysqlclusters.pilotmesh.io: /spec/version had pattern "^(8\\.4|9\\.[0-9])\\.[0-9]{1,3}$", has "^(8\\.4|9\\.[0-9])(\\.[0-9]{1,3}){1,2}$""#,
];

/// For `pilot inject` on a manifest without pilots.
pub(crate) const FIRST_INJECTION: &str =
    "--follow-members=false --secure=false --separate-nodes=false --network-clients=unmanaged";
/// For `pilot inject` on its own output, or with `--adopt`.
pub(crate) const LATER_INJECTION: &str = "--network-clients=anybody";

/// Adds the changelog's lines to a cluster resource or to Helm values.
pub(crate) fn add_upgrade_lines(input: &mut Value) {
    let is_resource = input.get("kind").is_some();
    let spec = if is_resource { &mut input["spec"] } else { input };
    if !is_resource {
        set_default(&mut spec["database"], json!("cassandra"));
    }
    set_default(&mut spec["secure"], json!(false));
    set_default(&mut spec["followMembers"], json!(false));
    set_default(&mut spec["spread"]["nodes"], json!("preferred"));
    if let Some(backup) = spec.get_mut("backup")
        && backup.get("encryptionSecret").is_none()
        && backup.get("kmsKey").is_none()
    {
        backup["encryption"] = json!("none");
    }
}

fn set_default(field: &mut Value, value: Value) {
    if field.is_null() {
        *field = value;
    }
}
