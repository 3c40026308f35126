//! Changes the administrator's password in OpenSearch. Elasticsearch reads it from a file that the pilot rewrites.

use crate::client::{ApiError, Client};
use crate::{Product, Search};
use driver_core::accounts::{AccountCall, PasswordDriver};
use driver_core::credentials::Credentials;
use hyper::Method;
use serde_json::json;
use std::net::IpAddr;
use std::path::Path;

impl PasswordDriver for Search {
    fn admin_secret(&self) -> Option<&Path> {
        if self.product != Product::OpenSearch || self.member.adopted {
            return None;
        }
        self.settings.superuser.as_deref()
    }

    fn accepts<'a>(&'a self, address: IpAddr, login: &'a Credentials) -> AccountCall<'a, bool> {
        Box::pin(async move {
            let mut client = Client::with_login(self.endpoint(address), login);
            match client.send(Method::GET, "/_plugins/_security/authinfo", None).await {
                Ok(_) => Ok(true),
                Err(ApiError::Denied(_)) => Ok(false),
                Err(error) => Err(error.into()),
            }
        })
    }

    fn change_password<'a>(&'a self, address: IpAddr, login: &'a Credentials, password: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut client = Client::with_login(self.endpoint(address), login);
            let body = json!({ "current_password": login.password, "password": password });
            client.send(Method::PUT, "/_plugins/_security/api/account", Some(&body)).await?;
            Ok(())
        })
    }
}
