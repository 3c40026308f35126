//! The pilots' role in a ring whose roles also belong to other datacenters.
//!
//! Cassandra does not record who created a role. So a cluster first creates a marker: a role without a login, named after its
//! datacenter and its pilots' role. A role without that marker is used as it is, and never changed.

use super::seeds;
use super::settings::Ring;
use crate::Settings;
use crate::cql::{may_look, rows_at};
use crate::quote::{literal, name};
use crate::wire::{Connection, CqlError};
use anyhow::{Error, bail};
use driver_core::credentials::Credentials;
use scylla_cql::frame::types::Consistency;
use std::net::IpAddr;

fn marker(datacenter: &str, role: &str) -> String {
    format!("pilotmesh:{datacenter}:{role}")
}

/// Whether a role is a superuser. `None` if it does not exist.
async fn find(connection: &mut Connection, role: &str) -> Result<Option<bool>, CqlError> {
    let statement = format!("SELECT is_superuser FROM system_auth.roles WHERE role = {}", literal(role));
    // A single replica may be a new one that is still empty.
    let found = rows_at::<(Option<bool>,)>(connection, Consistency::Quorum, &statement).await?.pop();
    Ok(found.map(|(is_superuser,)| is_superuser == Some(true)))
}

/// Records that the role belongs to this datacenter.
pub(super) async fn mark(connection: &mut Connection, datacenter: &str, role: &str) -> Result<(), CqlError> {
    connection.run(&format!("CREATE ROLE IF NOT EXISTS {}", name(&marker(datacenter, role)))).await
}

/// Creates the pilots' role if it is missing. An existing one gets its permission, and with `rotated` its password, only if this
/// datacenter created it.
pub(crate) async fn provide(
    connection: &mut Connection,
    datacenter: &str,
    own: &Credentials,
    rotated: bool,
) -> Result<(), CqlError> {
    let role = name(&own.username);
    let options = format!("WITH PASSWORD = {} AND LOGIN = true", literal(&own.password));
    let grant = format!("GRANT SELECT ON KEYSPACE system_views TO {role}");
    let existing = find(connection, &own.username).await?;
    if existing.is_none() {
        mark(connection, datacenter, &own.username).await?;
        connection.run(&format!("CREATE ROLE IF NOT EXISTS {role} {options}")).await?;
    } else if existing == Some(true) || find(connection, &marker(datacenter, &own.username)).await?.is_none() {
        return Err(CqlError::ForeignRole { role, grant });
    } else if rotated {
        connection.run(&format!("ALTER ROLE {role} {options}")).await?;
    }
    connection.run(&grant).await
}

/// Makes sure, before the first member starts, that the superuser is one and that the pilots can log in.
pub(super) async fn provide_through_seed(
    settings: &Settings,
    ring: &Ring,
    seed: IpAddr,
    connection: &mut Connection,
    datacenter: &str,
    [own, superuser]: [&Credentials; 2],
) -> anyhow::Result<()> {
    if find(connection, &superuser.username).await.map_err(Error::msg)? != Some(true) {
        bail!("the role `{}` is not a superuser: put one into the superuser's Secret", superuser.username);
    }
    if let Ok((_, mut own_session)) = seeds::connect(settings, ring, &[seed], Some(own.clone())).await
        && may_look(&mut own_session).await.is_ok()
    {
        return Ok(());
    }
    provide(connection, datacenter, own, true).await.map_err(Error::msg)
}
