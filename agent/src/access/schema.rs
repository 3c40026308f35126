//! The pass over the declared objects of a database that has no primary.

use super::within;
use bootstrap::internal::{AccessSpec, SchemaObject};
use driver_core::internal::accounts::UsersDriver;
use protocol::record::ClusterRecord;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Applies every object through the member at this address, and describes those that have failed.
pub(crate) async fn apply_all(
    spec: &AccessSpec,
    driver: &dyn UsersDriver,
    address: IpAddr,
    record: &ClusterRecord,
    wanted_members: u32,
) -> Vec<String> {
    let wanted_members = wanted_members.max(spec.members.unwrap_or_default());
    let members = record.members.len().max(wanted_members as usize);
    let mut objects = spec.schema.objects();
    for name in BTreeSet::from_iter(spec.users.iter().map(|user| user.database.as_str())) {
        if !spec.schema.lists(name) {
            objects.push(SchemaObject::UserDatabase { name, members });
        }
    }
    let mut failures = Vec::new();
    for object in objects {
        if let Err(error) = within(driver.apply_object(address, object)).await {
            failures.push(format!("{object}: {error}"));
        }
    }
    failures
}
