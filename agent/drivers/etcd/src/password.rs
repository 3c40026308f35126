//! Changes the administrator's password, and that of `root` if it is the same.

use crate::Etcd;
use crate::http::ApiError;
use crate::users::ROOT;
use driver_core::accounts::{AccountCall, PasswordDriver};
use driver_core::credentials::Credentials;
use serde_json::json;
use std::net::IpAddr;
use std::path::Path;

impl PasswordDriver for Etcd {
    fn admin_secret(&self) -> Option<&Path> {
        self.settings.superuser.as_deref()
    }

    fn accepts<'a>(&'a self, address: IpAddr, login: &'a Credentials) -> AccountCall<'a, bool> {
        Box::pin(async move {
            match self.gateway(address).log_in_as(login).await {
                Ok(()) => Ok(true),
                Err(ApiError::Denied(_)) => Ok(false),
                Err(error) => Err(error.into()),
            }
        })
    }

    fn change_password<'a>(&'a self, address: IpAddr, login: &'a Credentials, password: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            // The administrator comes last, because a working login counts as done.
            for name in [ROOT, &login.username] {
                let user = Credentials { username: name.to_owned(), password: login.password.clone() };
                if self.accepts(address, &user).await? {
                    let mut gateway = self.gateway(address);
                    gateway.log_in_as(&user).await?;
                    gateway.command("auth/user/changepw", json!({ "name": name, "password": password })).await?;
                }
            }
            Ok(())
        })
    }
}
