//! Changes the superuser's password.

use crate::Cassandra;
use crate::cql::has_other_datacenters;
use crate::quote::{literal, name};
use crate::wire::{Connection, CqlError, access};
use driver_core::accounts::{AccountCall, PasswordDriver};
use driver_core::credentials::Credentials;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

impl Cassandra {
    pub(crate) async fn log_in(&self, address: IpAddr, login: &Credentials) -> Result<Connection, CqlError> {
        let server = SocketAddr::new(address, self.settings.ports.native);
        Connection::open_as(server, access(&self.settings, true), Some(login.clone())).await
    }
}

impl PasswordDriver for Cassandra {
    fn admin_secret(&self) -> Option<&Path> {
        self.settings.superuser.as_deref()
    }

    fn accepts<'a>(&'a self, address: IpAddr, login: &'a Credentials) -> AccountCall<'a, bool> {
        Box::pin(async move {
            match self.log_in(address, login).await {
                Ok(_) => Ok(true),
                Err(CqlError::NotLetIn(_)) => Ok(false),
                Err(error) => Err(error.into()),
            }
        })
    }

    fn change_password<'a>(&'a self, address: IpAddr, login: &'a Credentials, password: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut session = self.log_in(address, login).await?;
            if has_other_datacenters(&mut session).await? {
                return Err(CqlError::Refused(
                    "other datacenters share the role, so run ALTER ROLE yourself".to_owned(),
                )
                .into());
            }
            Ok(session
                .run(&format!("ALTER ROLE {} WITH PASSWORD = {}", name(&login.username), literal(password)))
                .await?)
        })
    }
}
